// `quorate serve --redis`: a port for Redis clients, which asks for no less than the other ports of a host.
import { readFile } from 'node:fs/promises'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { connect as connectSecurely } from 'node:tls'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { guideCertificates } from '../support/guide-certificates.ts'
import { freePort, runCommand } from '../support/processes.ts'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts

beforeEach(async () => {
  hosts = await servedHosts()
})
afterEach(() => hosts.remove())

/** Sends lines of commands, and resolves with all replies. */
async function talk(socket: Socket, lines: string): Promise<string> {
  let replies = ''
  socket.on('data', (chunk: Buffer) => (replies += chunk.toString()))
  // A host that refuses a client may end the connection at any moment.
  socket.on('error', () => {})
  socket.write(lines)
  await new Promise((resolve) => socket.once('close', resolve))
  return replies
}

/** Repeats commands that timed out on a slow machine. */
async function talkUntilServed(port: number, lines: string): Promise<string> {
  for (;;) {
    const replies = await talk(connect(port, '127.0.0.1'), lines)
    if (!/^-(CLUSTERDOWN|OUTCOME_UNKNOWN)/m.test(replies)) return replies
  }
}

async function redisPort(...settings: string[]): Promise<number> {
  const { redis = '' } = (await hosts.serve('--redis', '0', ...settings)) as { redis?: string }
  return Number(new URL(redis).port)
}

it('serves Redis clients', async () => {
  const port = await redisPort('--shards', '2')
  const replies = await talkUntilServed(port, 'SET k v EX 60\r\nGET k\r\nQUIT\r\n')
  expect(replies).toBe('+OK\r\n$1\r\nv\r\n+OK\r\n')
})

it('shards by slot with --redis-slots, for all clients and hosts, and keeps that choice', async () => {
  const settings = ['--shards', '4', '--peer-port', String(await freePort())]
  const first = await hosts.serveFirst(...settings, '--redis-slots')
  const port = await redisPort('--id', 'b', '--join', first.clientAddress)
  // One slot, and two shards by the default hash.
  const replies = await talkUntilServed(port, 'MSET k0 v k12773 w\r\nQUIT\r\n')
  expect(replies).toBe('+OK\r\n+OK\r\n')
  const read = await runCommand('get', 'k12773', '--connect', first.clientAddress)
  expect(read.out.trim()).toBe('w')
  await first.stop()
  const restarted = await redisPort(...settings, '--no-bootstrap')
  const again = await talkUntilServed(restarted, 'MGET k0 k12773\r\nQUIT\r\n')
  expect(again).toBe('*2\r\n$1\r\nv\r\n$1\r\nw\r\n+OK\r\n')
})

it('refuses --redis-slots for a store that was created without it', async () => {
  await (await hosts.serve('--shards', '4')).stop()
  await expect(hosts.serve('--redis-slots')).rejects.toThrow('created with no --redis-slots')
})

it.each([
  ['localhost', 'localhost'],
  ['[::1]', '::1'],
])('sends clients of clusters to where others reach the host, %s', async (advertise, told) => {
  const port = await redisPort('--shards', '2', '--advertise', advertise)
  const replies = await talk(connect(port, '127.0.0.1'), 'CLUSTER SLOTS\r\nQUIT\r\n')
  expect(replies).toContain(`\r\n${told}\r\n:${port}\r\n`)
})

it('serves only those with a certificate where the host has one', async () => {
  await guideCertificates(hosts.directory)
  const file = (name: string): string => join(hosts.directory, name)
  const tls = ['--tls-cert', file('a.crt'), '--tls-key', file('a.key'), '--tls-ca', file('ca.crt')]
  const port = await redisPort('--shards', '2', ...tls)
  const ca = await readFile(file('ca.crt'))
  const [cert, key] = await Promise.all([readFile(file('ada.crt')), readFile(file('ada.key'))])
  const host = '127.0.0.1'
  const ping = 'PING\r\nQUIT\r\n'
  expect(await talk(connectSecurely({ host, port, ca, cert, key }), ping)).toBe('+PONG\r\n+OK\r\n')
  expect(await talk(connectSecurely({ host, port, ca }), ping)).toBe('')
  expect(await talk(connect(port, host), ping)).not.toContain('PONG')
})

it('does not start where every machine could use the port', async () => {
  const data = join(hosts.directory, 'data')
  const command = ['serve', '--data', data, '--bind', '0.0.0.0', '--redis', '0']
  const ports = ['--client-port', '0', '--peer-port', '0']
  expect(await runCommand(...command, ...ports)).toMatchObject({
    code: 8,
    err: expect.stringContaining('set redis-password-file, or certificates') as string,
  })
})
