// Hosts with certificates and a secret, made by the commands of the guide: who is let in by each interface,
// and how certificates are replaced while a host runs.
import { execFile } from 'node:child_process'
import { copyFile, readFile, rename, writeFile } from 'node:fs/promises'
import { request } from 'node:https'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { promisify } from 'node:util'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { guideCertificates, renewCertificates } from '../support/guide-certificates.ts'
import { runCommand } from '../support/processes.ts'
import type { ServedHost, ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts
let a: ServedHost

const file = (name: string): string => join(hosts.directory, name)
const settings = (id: string): readonly string[] => {
  const tls = `--tls-cert ${file(`${id}.crt`)} --tls-key ${file(`${id}.key`)} --tls-ca ${file('ca.crt')}`
  return `--id ${id} --cluster orders --shards 2 --secret-file ${file('secret')} ${tls}`.split(' ')
}
const asAda = (): readonly string[] => {
  const tls = `--tls-cert ${file('ada.crt')} --tls-key ${file('ada.key')} --tls-ca ${file('ca.crt')}`
  return `--connect ${a.clientAddress} ${tls}`.split(' ')
}

async function bash(script: string): Promise<void> {
  await promisify(execFile)('bash', ['-ec', script], { cwd: hosts.directory })
}

/** The status of a request over HTTPS, with a certificate or without one. */
async function statusOf(path: string, name?: string): Promise<number> {
  const ca = await readFile(file('ca.crt'))
  const own =
    name === undefined
      ? {}
      : { cert: await readFile(file(`${name}.crt`)), key: await readFile(file(`${name}.key`)) }
  return new Promise((resolve, reject) => {
    const sent = request(`${a.dashboard}${path}`, { ca, ...own, agent: false }, (response) => {
      response.resume()
      resolve(response.statusCode ?? 0)
    })
    sent.on('error', reject).end()
  })
}

beforeAll(async () => {
  hosts = await servedHosts()
  await guideCertificates(hosts.directory)
  await writeFile(file('secret'), 'a secret of all hosts\n')
  a = await hosts.serveFirst(...settings('a'))
})
afterAll(() => hosts.remove())

describe('a host with certificates', () => {
  it('serves clients that show one, and hosts that join', async () => {
    expect(a.clientAddress).toMatch(/^wss:/)
    expect(await runCommand('put', 'k', 'v', ...asAda())).toMatchObject({ code: 0 })
    const certificate = ['--join', a.clientAddress, ...settings('b')]
    await hosts.serve(...certificate)
    // A host that has just started may miss the second in which it has to report.
    const { out } = await eventually(
      () => runCommand('members', '--json', ...asAda()),
      (result) => !result.out.includes('"reachable":false'),
      250,
    )
    expect(JSON.parse(out)).toMatchObject({
      hosts: [
        { id: 'a', reachable: true },
        { id: 'b', reachable: true },
      ],
    })
  })

  it('refuses the others, by every interface', async () => {
    const bare = ['--connect', a.clientAddress, '--tls-ca', file('ca.crt'), '--timeout', '3000']
    const command = await runCommand('get', 'k', ...bare)
    expect(command).toMatchObject({ code: 7, err: expect.stringContaining('status 401') as string })
    for (const path of ['/', '/api/cluster', '/api/key?key=k', '/api/hosts?id=a']) {
      expect([path, await statusOf(path)]).toEqual([path, 403])
      expect([path, await statusOf(path, 'ada')]).toEqual([path, 200])
    }
  })

  it('refuses a host without the secret of all', async () => {
    await writeFile(file('other'), 'another secret of some host\n')
    const joining = hosts.serve(
      '--join',
      a.clientAddress,
      ...settings('c'),
      '--secret-file',
      file('other'),
    )
    void joining.catch(() => undefined)
    while (!a.log().includes('UNAUTHORIZED')) await statusOf('/', 'ada')
    expect(a.log()).toMatch(/"code":"UNAUTHORIZED"/)
  })

  it('shows a new certificate once its files are replaced, and keeps the old one until then', async () => {
    const { hostname, port } = new URL(a.clientAddress)
    const serial = (): Promise<string> =>
      new Promise((resolve, reject) => {
        const socket = connect({ host: hostname, port: Number(port), rejectUnauthorized: false })
        socket.once('secureConnect', () => {
          resolve(socket.getPeerCertificate().serialNumber)
          socket.destroy()
        })
        socket.once('error', reject)
      })
    const before = await serial()
    await copyFile(file('a.crt'), file('old.crt'))
    await renewCertificates(hosts.directory)
    await bash('cp a.key old.key; mv renewed/a.crt a.crt; mv renewed/a.key new.key')
    process.kill(a.pid, 'SIGHUP')
    while (!a.log().includes('the previous credentials stay in use')) await serial()
    expect(await serial()).toBe(before)
    await rename(file('new.key'), file('a.key'))
    process.kill(a.pid, 'SIGHUP')
    while ((await serial()) === before);
    expect(await runCommand('get', 'k', ...asAda())).toMatchObject({ code: 0, out: 'v' })
  })

  it('does not take the certificate of another host', async () => {
    const from = a.log().length
    await bash('cp c.crt a.crt; cp c.key a.key')
    process.kill(a.pid, 'SIGHUP')
    const verdict = await eventually(
      async () => /lacks the alternative name/.exec(a.log().slice(from))?.[0],
    )
    expect(verdict).toBe('lacks the alternative name')
  })
})

it.each([
  [['--tls-cert', 'none'], /tls-cert: none cannot be read: ENOENT/],
  [['--tls-cert', __filename], /tls-key/],
  [['--tls-ca', __filename], /set tls-cert and tls-key/],
])('a host does not start with %j alone', async (options, message) => {
  await expect(hosts.serve(...options)).rejects.toThrow(message)
})
