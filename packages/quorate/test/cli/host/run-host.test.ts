// A host with the settings of `serve`, in this process: what reaches its parts, and what it says.
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { Command } from 'commander'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import type { NodeOptions } from '../../../src/config/host-options.ts'
import { withConnection } from '../../../src/cli/options/options.ts'
import { servedHost, withServe } from '../../../src/cli/host/serve.ts'
import { statusLines } from '../../../src/cli/cluster/status.ts'
import { runHost } from '../../../src/cli/host/run-host.ts'
import type { RunningHost } from '../../../src/cli/host/run-host.ts'
import { needsOpenssl } from '../../platform.ts'

let data: string
let host: RunningHost | undefined

beforeEach(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-run-'))
})
afterEach(async () => {
  await host?.close()
  host = undefined
  await rm(data, { recursive: true, force: true })
})

/** Starts it on free ports; returns its warnings. */
async function run(...flags: string[]): Promise<readonly string[]> {
  const command = withServe(new Command('serve')).exitOverride()
  const own = ['--data', data, '--client-port', '0', '--peer-port', '0', '--shards', '1']
  command.parse([...own, ...flags], { from: 'user' })
  const warnings: string[] = []
  const warn = (_fields: object, message: string): void => void warnings.push(message)
  const settings = servedHost(command.opts<NodeOptions>())
  host = await runHost(settings, { ...silentLogger, warn })
  return warnings
}

it.each(['--no-lock', '--on-damage=repair'])('refuses %s with SQLite', async (flag) => {
  await expect(run('--storage', 'sqlite', flag)).rejects.toThrow('always locks its data')
})

it('records --zone in the shard map, refuses an invalid one, and reports a misspelt --leader-zone', async () => {
  await expect(run('--zone', 'a,b')).rejects.toThrow('zone must be')
  await run('--storage', 'memory', '--zone', 'eu-1.a', '--leader-zone', 'eu-1a')
  await expect
    .poll(async () => (await host?.kv.admin.placement())?.zones, { timeout: 30_000 })
    .toEqual({ a: 'eu-1.a' })
  expect(statusLines(await host!.kv.status())).toContain(
    'warning: leader zone eu-1a, set on a, has no effect: no host is in that zone',
  )
})

it('accepts as many clients from one address as it is set to', async () => {
  await run('--storage', 'memory', '--connections-per-address', '1')
  const { port } = new URL(host?.clientAddress ?? '')
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
  }
  const sockets: Duplex[] = []
  const dial = (): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const asking = request({ port, path: '/client', headers }, (answer) => {
        answer.resume()
        resolve(answer.statusCode)
      })
      asking.on('error', reject)
      asking.on('upgrade', (answer, socket) => {
        sockets.push(socket.on('error', () => {}))
        resolve(answer.statusCode)
      })
      asking.end()
    })
  expect(await dial()).toBe(101)
  expect(await dial()).toBe(503)
  const options = { connect: host?.clientAddress, data, timeout: 300 }
  let failure = ''
  // On a busy machine the deadline can pass before the answer.
  while (!failure.includes('status 503')) {
    failure = await withConnection(options, (client) => client.status()).then(String, String)
  }
  expect(failure).toContain('too many clients')
  for (const socket of sockets) socket.destroy()
})

it('uses data that another process has locked only with --no-lock, and warns', async () => {
  const other = fsStorage(join(data, 'a'), { segmentBytes: 16_384, ballastBytes: 0 })
  const context = { cluster: 'playground', host: 'a', clock: systemClock() }
  await other.open({ ...context, logger: silentLogger, metrics: noMetrics })
  try {
    await expect(run()).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    expect(await run('--no-lock')).toContainEqual(expect.stringMatching(/data is not locked/))
  } finally {
    await host?.close()
    await other.close()
  }
})

it('names the certificate file that other hosts would refuse', async ({ skip }) => {
  needsOpenssl(skip)
  const [cert, key] = [join(data, 'ada.crt'), join(data, 'ada.key')]
  const issue = 'req -x509 -newkey ed25519 -nodes -subj /CN=ada'.split(' ')
  execFileSync('openssl', [...issue, '-out', cert, '-keyout', key], { stdio: 'pipe' })
  const warnings = await run(
    '--storage',
    'memory',
    '--tls-cert',
    cert,
    '--tls-key',
    key,
    '--tls-ca',
    cert,
  )
  expect(warnings).toContain(`other hosts will refuse the certificate ${cert}`)
})
