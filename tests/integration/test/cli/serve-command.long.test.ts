// `quorate serve` as a process: one host by default, three by one file that they share, and what it
// says of a file that is wrong.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePorts, runCommand } from '../support/processes.ts'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts

beforeEach(async () => {
  hosts = await servedHosts()
})
afterEach(() => hosts.remove())

it('founds a cluster from one file that all hosts share', async () => {
  const ports = await freePorts(3)
  const [one, two, three] = ports
  const file = join(hosts.directory, 'quorate.yaml')
  await writeFile(
    file,
    `peers:
  a: ws://127.0.0.1:${one}
  b: ws://127.0.0.1:${two}
  c: ws://127.0.0.1:${three}
shards: 4
`,
  )
  expect(await runCommand('config', 'check', file)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/is valid: 2 settings\n.*\nshards +file +4\n/s) as string,
  })
  const started = await Promise.all(
    ['a', 'b', 'c'].map((id, at) =>
      hosts.serve('--config', file, '--id', id, '--peer-port', String(ports[at])),
    ),
  )
  expect(started.map(({ id }) => id)).toEqual(['a', 'b', 'c'])
  const connect = ['--connect', started[2]?.clientAddress ?? '']
  expect(await runCommand('put', 'k', 'v', ...connect)).toMatchObject({ code: 0 })
  const status = await runCommand('status', '--json', ...connect)
  expect(JSON.parse(status.out)).toMatchObject({
    hosts: [{ id: 'a' }, { id: 'b' }, { id: 'c' }],
    shards: Array.from({ length: 4 }, () => ({ voters: ['a', 'b', 'c'] })),
  })
})

it('is a store of its own without other hosts', async () => {
  const { clientAddress, log } = await hosts.serve()
  const connect = ['--connect', clientAddress]
  expect(await runCommand('put', 'k', 'v', ...connect)).toMatchObject({ code: 0 })
  expect(await runCommand('get', 'k', ...connect)).toMatchObject({ code: 0, out: 'v' })
  expect(log()).not.toContain('rejected')
})

it('warns of a wildcard as advertise, also in config check', async () => {
  const file = join(hosts.directory, 'quorate.yaml')
  await writeFile(file, 'advertise: 0.0.0.0\n')
  const warning = 'advertise is the wildcard 0.0.0.0'
  const [checked, { log }] = await Promise.all([
    runCommand('config', 'check', file),
    hosts.serve('--config', file),
  ])
  expect(checked).toMatchObject({ code: 0, err: expect.stringContaining(warning) as string })
  await expect.poll(log).toContain(warning)
})

it('does not echo the password of a mistyped address', async () => {
  const file = join(hosts.directory, 'quorate.yaml')
  const address = 'ws:/ada:hunter2@127.0.0.1:70o1'
  await writeFile(file, `peers:\n  b: ${address}\n${address}: 1\n`)
  const results = await Promise.all([
    runCommand('config', 'check', file),
    runCommand('serve', '--peers', `b=${address}`),
    runCommand('serve', `--peer=b=${address}`),
  ])
  for (const { out, err } of results) {
    expect(out + err).toContain('***@127.0.0.1:70o1')
    expect(out + err).not.toContain('hunter2')
  }
})

it('refuses a file with an unknown name, and says which was meant', async () => {
  const file = join(hosts.directory, 'quorate.yaml')
  await writeFile(file, 'id: a\nclient-prot: 1\n')
  const meant = /quorate\.yaml:2: "client-prot" is unknown; did you mean "client-port"\?/
  expect(await runCommand('serve', '--config', file)).toMatchObject({
    code: 8,
    err: expect.stringMatching(meant) as string,
  })
  expect(await runCommand('config', 'check', file)).toMatchObject({
    code: 8,
    out: expect.stringMatching(meant) as string,
  })
  expect(await runCommand('config', 'check', join(hosts.directory, 'none'))).toMatchObject({
    code: 8,
    err: expect.stringContaining('cannot be read: ENOENT') as string,
  })
})
