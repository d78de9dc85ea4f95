// Hosts of `serve` on real files and sockets, always with unchanged settings: lost volumes, scaling, and topic hosts.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { freePorts } from '@quorate/test-support/system/free-port'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { defined, silentLogger } from '@quorate/core'
import type { Log } from '@quorate/log'
import { statusLines } from '../../../src/cli/cluster/status.ts'
import type { RunningHost } from '../../../src/cli/host/run-host.ts'
import { runHost } from '../../../src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../../src/cli/host/serve.ts'
import { withTopics } from '../../../src/cli/topics/connect-topics.ts'
import type { NodeOptions } from '../../../src/config/host-options.ts'
import { resolveSettings } from '../../../src/config/resolve.ts'
import { adminAuthorization } from '../../../src/host/admin-sign-in.ts'
import { tellOfLeaving } from '../../../src/membership/join.ts'

const MANIFEST = new URL('../../../../../deploy/kubernetes/quorate.yaml', import.meta.url)
const PATIENCE = { timeout: 120_000, interval: 200 }
const PASSWORD = 'password-of-root'
const pods = new Map<number, RunningHost>()
let root: string
/** Four peer ports, then four client ports. */
let ports: readonly number[]

const pod = (n: number): RunningHost => defined(pods.get(n), `pod ${n}`)
const volume = (n: number): string => join(root, `volume-${n}`)
const wipe = (n: number): Promise<void> => rm(volume(n), { recursive: true })
const addressTable = (n: number): Promise<string> =>
  readFile(join(volume(n), `quorate-${n}.hosts.json`), 'utf8')

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-pods-'))
  ports = await freePorts(8)
  const [configMap] = parseAllDocuments(await readFile(MANIFEST, 'utf8'))
  const settings = String(configMap?.getIn(['data', 'quorate.yaml']))
    .replaceAll(/quorate-(\d)\.quorate-hosts:7501/g, (_, n) => `127.0.0.1:${ports[Number(n)]}`)
    .replace('quorate:7401', `127.0.0.1:${ports[4]}`)
    .replaceAll('/etc/quorate-secrets/', '')
  await writeFile(join(root, 'quorate.yaml'), settings)
  await writeFile(join(root, 'secret'), 'a-secret-of-16-bytes')
  await writeFile(join(root, 'admin-password'), PASSWORD)
})
afterEach(async () => {
  await Promise.all([...pods.keys()].map(stop))
  await rm(root, { recursive: true, force: true })
})

async function start(n: number, ...flags: string[]): Promise<void> {
  const own = `--id quorate-${n} --bind 127.0.0.1 --peer-port ${ports[n]} --client-port ${ports[n + 4]} --shards 1 --shutdown-delay 0`
  const command = withServe(new Command('serve')).exitOverride()
  command.parse([...own.split(' '), '--data', volume(n), ...flags], { from: 'user' })
  await resolveSettings(command, join(root, 'quorate.yaml'), {})
  pods.set(n, await runHost(servedHost(command.opts<NodeOptions>()), silentLogger))
}

async function stop(n: number): Promise<void> {
  await pod(n).close()
  pods.delete(n)
}

async function ready(...all: number[]): Promise<void> {
  for (const n of all) {
    const status = async (): Promise<number> =>
      (await fetch(`${pod(n).dashboard}/readyz?strict`)).status
    await expect.poll(status, PATIENCE).toBe(200)
  }
}

function topics<T>(n: number, use: (log: Log) => Promise<T>): Promise<T> {
  const signIn = { user: 'root', passwordFile: join(root, 'admin-password') }
  return withTopics(
    { ...signIn, connect: pod(n).clientAddress, data: root, timeout: 60_000 },
    't',
    use,
  )
}

it('the StatefulSet loses a volume, and scales from 3 to 4, 1 and 4', async () => {
  await Promise.all([0, 1, 2].map((n) => start(n)))
  await ready(0, 1, 2)
  const { clientAddress } = pod(0)
  let { kv } = pod(0)
  expect(await kv.admin.users()).toMatchObject([{ name: 'root' }])
  await kv.put('key', 'value')
  await stop(2)
  await wipe(2)
  await start(2)
  expect(await pod(2).kv.identity.decided).toBe('rejoin')
  await ready(2)
  await start(3)
  await ready(3)
  await kv.admin.setReplicas(1)
  for (const n of [1, 2, 3]) await kv.admin.drain(`quorate-${n}`)
  for (const n of [3, 2, 1]) {
    await eventuallyPasses(() => kv.admin.leave(`quorate-${n}`), 200)
    await tellOfLeaving([clientAddress], `quorate-${n}`, {
      authorization: adminAuthorization(PASSWORD),
    })
    await stop(n)
    await expect(start(n)).rejects.toThrow(/has left the cluster.*empty data directory/)
    await wipe(n)
  }
  // The last host accepts the new replication factor, and a flag left over from a lost disk.
  await stop(0)
  await start(0, '--replicas', '1', '--rejoin')
  kv = pod(0).kv
  await Promise.all([1, 2, 3].map((n) => start(n)))
  await expect
    .poll(async () => Object.keys((await kv.admin.placement()).hosts), PATIENCE)
    .toHaveLength(4)
  await kv.admin.setReplicas(3)
  await expect
    .poll(async () => (await kv.admin.placement()).shards[0]?.voters, PATIENCE)
    .toHaveLength(3)
  for (const n of [1, 2, 3]) expect((await pod(n).kv.get('key'))?.text()).toBe('value')
})

it('a single host grows and restarts only with --no-bootstrap, and then rejoins on an empty disk', async () => {
  await writeFile(join(root, 'quorate.yaml'), 'replicas: 3')
  await start(0)
  await pod(0).kv.put('key', 'value')
  const remedy = 'start host quorate-0 with --no-bootstrap'
  await expect(start(1, '--join', pod(0).clientAddress)).rejects.toThrow(remedy)
  expect(await addressTable(0)).not.toContain('quorate-1')
  await stop(0)
  await start(0, '--no-bootstrap')
  for (const n of [1, 2]) await start(n, '--join', pod(0).clientAddress)
  await expect.poll(async () => (await pod(1).kv.status()).failuresTolerated, PATIENCE).toBe(1)
  await stop(0)
  await expect(start(0)).rejects.toThrow(remedy)
  await wipe(0)
  await start(0, '--no-bootstrap')
  expect((await pod(0).kv.get('key', { timeoutMs: 60_000 }))?.text()).toBe('value')
  expect(await pod(0).kv.identity.decided).toBe('rejoin')
  await ready(0)
  expect(await addressTable(0)).toMatch(/quorate-1.*quorate-2/s)
  // Without the flag and with all peers down, it cannot know of the cluster. It stops at first contact, and the peer keeps its addresses.
  await Promise.all([0, 1, 2].map(stop))
  await wipe(0)
  await start(0)
  await start(1, '--join', pod(0).clientAddress)
  expect(String(await pod(0).failed)).toMatch(
    /Writes to the new store are only in its data directory/,
  )
  expect(await addressTable(1)).toContain('quorate-2')
})

it('a removed host reports its removal in /readyz', async () => {
  await writeFile(join(root, 'quorate.yaml'), 'replicas: 1')
  await start(0)
  await stop(0)
  await start(0, '--no-bootstrap')
  const { kv, clientAddress } = pod(0)
  await start(1, '--join', clientAddress)
  await kv.admin.drain('quorate-1')
  await eventuallyPasses(() => kv.admin.leave('quorate-1'), 200)
  await tellOfLeaving([clientAddress], 'quorate-1')
  const response = await fetch(`${pod(1).dashboard}/readyz`)
  expect(response.status).toBe(503)
  expect(await response.text()).toContain('REMOVED')
})

it('a switch to memory counts the latest writes against the quota', async () => {
  await writeFile(join(root, 'quorate.yaml'), 'replicas: 1')
  await start(0, '--state', 'disk')
  for (let at = 0; at < 15; at++) await pod(0).kv.put(`key ${at}`, 'x'.repeat(100_000))
  await stop(0)
  const refused = start(0, '--state', 'memory', '--quota-bytes', '1048576')
  await expect(refused).rejects.toThrow(/exceed its quota/)
  await start(0)
  expect((await pod(0).kv.get('key 14'))?.text()).toHaveLength(100_000)
  expect(statusLines(await pod(0).kv.status()).join('\n')).toContain('keys on disk')
})

it('the only topic host cannot leave, running or not, until its topics are deleted', async () => {
  const flags = ['--topics', '--topic-hosts', 'quorate-3']
  await Promise.all([0, 1, 2].map((n) => start(n)))
  await start(3, ...flags)
  await eventuallyPasses(() => topics(3, (log) => log.createTopic('t')), 200)
  const { admin } = pod(0).kv
  const leave = (): Promise<string> => admin.leave('quorate-3').then(() => 'left', String)
  await admin.drain('quorate-3')
  await expect.poll(leave, PATIENCE).toMatch(/topics.*\bt\b/)
  await stop(3)
  await expect.poll(leave, PATIENCE).toMatch(/topics.*\bt\b/)
  await start(3, ...flags)
  await topics(3, (log) => log.deleteTopic('t'))
  await expect.poll(leave, PATIENCE).toBe('left')
})

it('a topic host whose volume is removed fails, and gets its topics back at the restart', async () => {
  await Promise.all([0, 1, 2].map((n) => start(n, '--topics')))
  await ready(0, 1, 2)
  await topics(0, (log) => log.createTopic('t'))
  await eventuallyPasses(() => wipe(2), 200)
  const write = (): Promise<unknown> => pod(0).kv.put('key', 'value')
  await expect
    .poll(() => Promise.race([pod(2).failed, write().catch(String)]), PATIENCE)
    .toMatchObject({ code: 'STORAGE_FAILED' })
  await stop(2).catch(() => {})
  await rm(volume(2), { recursive: true, force: true })
  await start(2, '--topics')
  await ready(2)
  await expect.poll(() => topics(2, (log) => log.topics()), PATIENCE).toMatchObject([{ name: 't' }])
})

it('a host that its peers refuse fails, and starts once its options are corrected', async () => {
  await start(2, '--replicas', '1')
  await Promise.all([0, 1].map((n) => start(n)))
  expect(await pod(2).failed).toMatchObject({ code: 'INVALID_OPTIONS' })
  expect((await fetch(`${pod(2).dashboard}/readyz`)).status).toBe(503)
  await stop(2)
  await start(2)
  await ready(2)
})
