// The built command against three hosts of `createCluster` and `serveStores`: what it can do there, what it
// cannot, and who may do it.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCluster, defineStore, hostStore, serveStores, untilCaughtUp } from '@quorate/cluster'
import type { ClusterAction, ServeStoresOptions } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { KvStatus } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, switchable } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { bearerTokens, webSocketListener, webSockets } from '@quorate/transport-ws'
import { openStore } from 'quorate'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { freePort, freePorts, runCommand } from '../support/processes.ts'

vi.setConfig({ testTimeout: 180_000, hookTimeout: 60_000 })

const POLL = { timeout: 60_000, interval: 200 }
const [USAGE, CONFLICT, UNAVAILABLE, UNAUTHORIZED, NOT_SUPPORTED] = [2, 4, 6, 7, 8]
const TOKENS = { operator: 'operator-0123456789abcdef', viewer: 'viewer-0123456789abcdef' }
const MEMBERS = ['a', 'b', 'c']
const KEYS = ['ann', 'bob', 'cyd', 'dan', 'eve', 'fay']
const counters = defineStore({
  name: 'counters',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (counter) => ++counter.count },
  queries: { read: (counter) => counter.count },
})

const folder = await mkdtemp(join(tmpdir(), 'quorate-composed-'))
const [backup, lines] = [join(folder, 'backup'), join(folder, 'lines.ndjson')]
const ports = await freePorts(4)
const peerOf = (id: string): string => `ws://127.0.0.1:${ports['abcd'.indexOf(id)]}`
const actions: ClusterAction[] = []
const hosts = new Map<string, Awaited<ReturnType<typeof start>>>()
const hostOf = (id: string) => hosts.get(id)!

async function start(id: string) {
  const transport = webSockets({
    listen: { host: '127.0.0.1', port: Number(new URL(peerOf(id)).port) },
    peers: Object.fromEntries(MEMBERS.map((member) => [member, peerOf(member)])),
  })
  const host = await createHost({ id, transport, storage: memoryStorage(), logger: silentLogger })
  const consensus = switchable(raft(), paxos())
  const cluster = await createCluster({ host, members: MEMBERS, consensus })
  const store = hostStore(cluster, counters)
  const authenticate = bearerTokens(TOKENS)
  const listener = webSocketListener({ port: await freePort(), path: '/stores', authenticate })
  const server = await serveStores({
    cluster,
    stores: [store],
    listener,
    allowRecords: () => true,
    allowCluster(action, { identity }) {
      actions.push(action)
      return action.isReadOnly || identity === 'operator'
    },
  })
  const close = async (): Promise<void> => {
    hosts.delete(id)
    for (const part of [server, store, cluster, host]) await part.close()
  }
  return { cluster, store, address: `ws://127.0.0.1:${listener.port}/stores`, close }
}

/** Runs a command as the operator, at host `a` unless `more` says otherwise. */
function quorate(line: string, ...more: string[]) {
  const [words, program] = line.split(' -- ') as [string, string?]
  const options = ['--connect', hostOf('a').address, '--token-file', join(folder, 'operator')]
  return runCommand(...words.split(' '), ...options, ...more, ...(program ? ['--', program] : []))
}

async function output(line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await quorate(line, ...more)
  expect(code, `${line}: ${err}`).toBe(0)
  return out
}

const failure = (code: number, text: string) => ({ code, err: expect.stringContaining(text) })
const placement = () => hostOf('a').cluster.admin.placement()
const counts = () => Promise.all(KEYS.map((key) => hostOf('a').store.key(key).read()))

/** Another server on host `a`, without a token. */
async function serveWith(options: Partial<ServeStoresOptions>, path = '/stores'): Promise<string> {
  const { cluster, store } = hostOf('a')
  const listener = webSocketListener({ port: await freePort(), path })
  const server = await serveStores({ ...options, cluster, stores: [store], listener })
  onTestFinished(() => server.close())
  return `ws://127.0.0.1:${listener.port}`
}

beforeAll(async () => {
  for (const [name, token] of Object.entries({ ...TOKENS, wrong: 'x'.repeat(25) }))
    await writeFile(join(folder, name), `${token}\n`)
  await writeFile(lines, '{"key":"k","value":"v"}\n')
  hosts.set('a', await start('a'))
})

afterAll(async () => {
  await Promise.all([...hosts.values()].map(({ close }) => close()))
  await rm(folder, { recursive: true })
})

describe('status', () => {
  it('says what a lone host waits for before the bootstrap', async () => {
    const result = await quorate('status')
    for (const id of ['b', 'c']) hosts.set(id, await start(id))
    for (const key of KEYS) await hostOf('a').store.key(key, { timeoutMs: 60_000 }).add()
    await Promise.all(MEMBERS.map((id) => untilCaughtUp(hostOf(id).cluster)))
    await writeFile(backup, hostOf('a').cluster.backup())
    expect(result.code).toBe(UNAVAILABLE)
    expect(result.out).toContain('waiting to bootstrap or join')
  })

  it('shows hosts, fault tolerance and stores, as text and as JSON', async () => {
    await expect.poll(() => output('status'), POLL).toContain('fault tolerance: 1 host failure')
    expect(await output('status')).toMatch(/^b +up +leads \d +2 replicas[^]*^counters +2 /m)
    const status = JSON.parse(await output('status --json')) as KvStatus
    expect(status).toMatchObject({
      hosts: MEMBERS.map((id) => ({ id, reachable: true, replicas: 2 })),
      sets: [{ name: 'counters', shards: 2 }],
      map: { available: MEMBERS },
    })
  })

  it('finds a host without the path, at another path, and after an address that is down', async () => {
    const bare = hostOf('b').address.replace('/stores', '')
    const other = `${await serveWith({ allowCluster: () => true }, '/admin')}/admin`
    for (const addresses of [bare, other, `${peerOf('d')},${bare}`])
      expect(await output('members', '--connect', addresses)).toMatch(/^c +active +yes +2 /m)
  })

  it('names the path that a listener at / needs', async () => {
    const address = await serveWith({ allowCluster: () => true }, '/')
    expect(await quorate('status --timeout 1500', '--connect', address)).toMatchObject(
      failure(UNAVAILABLE, "the path '/stores'"),
    )
  })
})

describe('permissions', () => {
  const yes = (): boolean => true
  const no = (): boolean => false

  it.each([
    ['by default', {}],
    ['under every other policy', { allow: yes, allowAdmin: yes, allowRecords: yes }],
    ['if allow refuses everything', { allow: no }],
    ['if allowCluster returns a truthy string', { allowCluster: (): boolean => 'yes' as never }],
  ])('cluster commands are refused %s, and the error names allowCluster', async (_, policies) => {
    const address = await serveWith(policies)
    for (const line of ['status', 'plan pause'])
      expect(await quorate(line, '--connect', address)).toMatchObject(
        failure(UNAUTHORIZED, 'allowCluster'),
      )
    expect((await placement()).paused).toBe(false)
  })

  it('allowCluster admits an operator whom allow refuses, but not to stores or records', async () => {
    const address = await serveWith({ allow: no, allowRecords: yes, allowCluster: yes })
    expect(await output('status', '--connect', address)).toContain('1 custom store')
    for (const line of ['stores', 'stores get counters ann'])
      expect(await quorate(line, '--connect', address)).toMatchObject(
        failure(UNAUTHORIZED, 'describe'),
      )
  })

  it('a wrong or missing token is refused before the policy runs', async () => {
    actions.length = 0
    const wrong = await quorate('status', '--token-file', join(folder, 'wrong'))
    expect(wrong).toMatchObject(failure(UNAUTHORIZED, 'token is wrong'))
    const bare = hostOf('a').address.replace('/stores', '')
    expect(await runCommand('status', '--connect', bare)).toMatchObject(
      failure(UNAUTHORIZED, '--token-file'),
    )
    expect(actions).toEqual([])
  })

  it('a read-only identity neither verifies nor cordons', async () => {
    const viewer = ['--token-file', join(folder, 'viewer')]
    for (const line of ['verify --no-restore', 'members cordon b'])
      expect(await quorate(line, ...viewer)).toMatchObject(failure(UNAUTHORIZED, 'allowCluster'))
    expect(actions.at(-1)).toEqual({ operation: 'cordon', host: 'b', isReadOnly: false })
    expect((await placement()).hosts['b']).toBe('active')
  })

  it('the stores of a key-value store take no cluster commands', async () => {
    const own = await openStore({
      storage: memoryStorage(),
      shards: 1,
      clients: await freePort(),
      stores: [counters],
    })
    onTestFinished(() => own.close())
    const listener = webSocketListener({ port: await freePort() })
    const options = { cluster: own.kv.cluster, stores: [own.use(counters)], listener }
    await expect(serveStores({ ...options, allowCluster: yes })).rejects.toThrow('createCluster')
    expect(await quorate('plan pause', '--connect', `${own.clientAddress}/stores`)).toMatchObject(
      failure(NOT_SUPPORTED, 'client port'),
    )
  })
})

describe('commands that need keys, users, topics or blobs', () => {
  it.each([
    ['get k', 'createKv'],
    ['lock name -- true', 'createKv'],
    ['import LINES', 'createKv'],
    ['backup -', 'cluster.backup()'],
    ['restore BACKUP', 'cluster.restore()'],
    ['top', 'cluster.status()'],
    ['user list', 'bearerTokens()'],
    ['token', 'bearerTokens()'],
    ['leaders balance', 'cluster.admin.drain()'],
    ['move 0 --to b', 'cluster.admin.drain()'],
    ['topic', 'serveLog'],
    ['blob put name LINES', 'createBlobs'],
  ])('%s names %s', async (line, call) => {
    const result = await quorate(line.replace('LINES', lines).replace('BACKUP', backup))
    expect(result).toMatchObject(failure(NOT_SUPPORTED, call))
    expect(result.err).toContain(`"quorate ${line.split(' ')[0]}" does not work`)
  })

  it('topic names serveLog at an address without a path', async () => {
    const bare = hostOf('a').address.replace('/stores', '')
    expect(await quorate('topic', '--connect', bare)).toMatchObject(
      failure(NOT_SUPPORTED, 'serveLog'),
    )
  })
})

describe('changes', () => {
  it('plan pause and resume reach the shard map', async () => {
    await output('plan pause')
    expect((await placement()).paused).toBe(true)
    expect(await output('plan')).toContain('paused')
    await output('plan resume')
    expect((await placement()).paused).toBe(false)
  })

  it('members cordon and uncordon change the state of a host', async () => {
    expect(await quorate('members cordon constructor')).toMatchObject(failure(USAGE, 'no host'))
    await output('members cordon b')
    expect((await placement()).hosts['b']).toBe('cordoned')
    await output('members uncordon b')
    expect((await placement()).hosts['b']).toBe('active')
  })

  it('reshard needs a store, and keeps its records', async () => {
    expect(await quorate('reshard 3')).toMatchObject(failure(USAGE, '--store'))
    await output('reshard 3 --store counters --wait')
    await expect.poll(() => hostOf('a').store.shards, POLL).toBe(3)
    expect(await counts()).toEqual(KEYS.map(() => 1))
  })

  it('consensus changes the algorithm of every group', async () => {
    await output('consensus paxos --wait')
    expect(await output('status')).toContain('consensus: paxos')
  })

  it('members add, replicas, drain and members leave replace a host', async () => {
    expect(await quorate('drain c')).toMatchObject(failure(CONFLICT, 'quorate members add'))
    hosts.set('d', await start('d'))
    expect(await quorate('members add d')).toMatchObject(failure(USAGE, '--address'))
    await output(`members add d --address ${peerOf('d')}`)
    await output('replicas 4 --wait')
    expect((await hostOf('a').cluster.status()).sets[0]?.hosts).toEqual({ a: 3, b: 3, c: 3, d: 3 })
    await output('replicas 3')
    // The host that is removed can take the commands itself.
    const atC = ['--connect', hostOf('c').address]
    await output('drain c --wait', ...atC)
    await output('members leave c', ...atC)
    await hostOf('c').close()
    expect(Object.keys((await placement()).hosts)).toEqual(['a', 'b', 'd'])
    expect(await counts()).toEqual(KEYS.map(() => 1))
    expect(await output('verify')).toContain('store-counters')
  })
})

it('status and members show an outage, and status exits with 6 without a quorum', async () => {
  await hostOf('b').close()
  await expect.poll(() => output('members'), POLL).toMatch(/^b +active +(no|suspect) /m)
  await hostOf('d').close()
  const { code, out } = await quorate('status')
  expect(code).toBe(UNAVAILABLE)
  expect(out).toContain('a quorum is already lost')
  expect(await output('members --timeout 2000')).toContain('the map cannot be read')
  expect((await quorate('plan pause --timeout 1000')).code).toBe(UNAVAILABLE)
})
