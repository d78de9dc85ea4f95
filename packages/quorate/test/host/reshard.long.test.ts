// Hosts of a resharded store restart, join, change their storage and reload their code.
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { freePorts } from '@quorate/test-support/system/free-port'
import { expect, onTestFinished, test } from 'vitest'
import { namesToSetAside, setAsidePath } from '../../src/host/storage-swap.ts'
import { connect, defineStore, openStore } from '../../src/index.ts'
import type { RunningStore, StoreOptions } from '../../src/index.ts'

const POLL = { timeout: 30_000, interval: 20 }
const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`)
const COMMON = {
  consensus: raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 }),
  kv: { managed: { intervalMs: 30 } },
  host: { logger: silentLogger, drainTimeoutMs: 0 },
}

const tallyOf = (shards: number) =>
  defineStore({
    name: 'tally',
    shards,
    perKey: { count: 0 },
    commands: { add: (state) => ++state.count },
  })

function directory(): { data: string; open: (options: StoreOptions) => Promise<RunningStore> } {
  const data = mkdtempSync(join(tmpdir(), 'quorate-reshard-'))
  const stores: RunningStore[] = []
  onTestFinished(async () => {
    await Promise.all(stores.map((store) => store.close()))
    rmSync(data, { recursive: true })
  })
  async function open(options: StoreOptions): Promise<RunningStore> {
    const store = await openStore({ data, ...COMMON, ...options })
    stores.push(store)
    return store
  }
  return { data, open }
}

async function reshard({ kv }: RunningStore, shards: number, store?: string): Promise<void> {
  await kv.admin.reshard(shards, { store })
  const isComplete = async () =>
    (await kv.admin.placement()).reshards?.every(({ floors, steps }) => floors.length === steps)
  await expect.poll(isComplete, POLL).toBe(true)
}

const fill = ({ kv }: RunningStore) =>
  kv.batch(KEYS.map((key) => ({ type: 'put', key, value: key })))

test('a store opens with every number of shards that it has had, and names reshard for another', async () => {
  const { open } = directory()
  const first = await open({ shards: 2 })
  await fill(first)
  await reshard(first, 4)
  await reshard(first, 3)
  await first.close()
  for (const shards of [2, 3, 4, undefined]) {
    await using store = await open({ shards })
    expect(await store.kv.count()).toBe(KEYS.length)
    expect((await store.kv.status()).shards.map(({ shard }) => shard)).toEqual([6, 7, 8])
  }
  await expect(open({ shards: 5 })).rejects.toThrow(/resharded to 3: .*"quorate reshard 5"/)
})

test('hot reload accepts a definition with the new number of shards', async () => {
  const { open } = directory()
  const [before, after] = [tallyOf(2), tallyOf(4)]
  const first = await open({ shards: 1, stores: [before] })
  await Promise.all(KEYS.map((key) => first.use(before).key(key).add()))
  await reshard(first, 4, 'tally')
  const second = await open({ shards: 1, stores: [after] })
  const counts = await Promise.all(KEYS.map((key) => second.use(after).key(key).add()))
  expect(counts).toEqual(KEYS.map(() => 2))
})

test('a host joins a resharded cluster, and another replaces its storage, with the new number of shards', async () => {
  const { data, open } = directory()
  const ports = await freePorts(4)
  const address = (id: string): string => `ws://127.0.0.1:${ports['abcd'.indexOf(id)]}`
  const peers = { a: address('a'), b: address('b'), c: address('c') }
  const [a, b] = (await Promise.all(
    Object.keys(peers).map((id) => open({ id, peers, shards: 2, clients: 0 })),
  )) as [RunningStore, RunningStore]
  await fill(a)
  await reshard(a, 4)
  await b.kv.count()
  await b.close()
  mkdirSync(setAsidePath(data, 'b'))
  for (const name of namesToSetAside(data, 'b'))
    renameSync(join(data, name), join(setAsidePath(data, 'b'), name))
  const swapped = await open({ id: 'b', peers, shards: 4 })
  await swapped.ready({ timeoutMs: 30_000 })
  expect(await swapped.kv.count()).toBe(KEYS.length)

  const joining = { id: 'd', peers: { d: address('d') }, join: a.clientAddress }
  await expect(open({ ...joining, shards: 8 })).rejects.toThrow('the cluster has shards 4, not 8')
  const d = await open({ ...joining, shards: 4 })
  const held = async () => (await d.kv.status()).shards.filter(({ voters }) => voters.includes('d'))
  await expect.poll(held, POLL).not.toEqual([])
  expect((await d.kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(KEYS)
}, 120_000)

test('a client that first meets an empty host with the new number of shards finds the keys', async () => {
  const [{ open }, empty] = [directory(), directory()]
  const ports = await freePorts(3)
  const peers = Object.fromEntries(ports.map((port, at) => ['abc'[at]!, `ws://127.0.0.1:${port}`]))
  const hosts = await Promise.all(['a', 'b', 'c'].map((id) => open({ id, peers, shards: 2 })))
  await fill(hosts[0]!)
  await reshard(hosts[0]!, 4)
  for (const { kv } of hosts) await kv.count()
  await Promise.all(hosts.map((host) => host.close()))
  const replaced = await empty.open({ id: 'b', peers, shards: 4, clients: 0 })
  await using client = await connect(replaced.clientAddress!)
  await Promise.all(['a', 'c'].map((id) => open({ id, peers, shards: 4 })))
  const read = async () =>
    (await client.getMany(KEYS, { timeoutMs: 1_000 })).map((entry) => entry?.text())
  await expect.poll(read, POLL).toEqual(KEYS)
}, 120_000)

async function threeHosts() {
  const { data, open } = directory()
  const ports = await freePorts(3)
  const peers = Object.fromEntries(ports.map((port, at) => ['abc'[at]!, `ws://127.0.0.1:${port}`]))
  const start = (id: string, shards?: number, more?: StoreOptions) =>
    open({ id, peers, shards, ...more })
  const hosts = await Promise.all([start('a', 2), start('b', 2), start('c', 2)])
  await fill(hosts[0])
  await Promise.all(hosts.map((host) => host.ready({ timeoutMs: 30_000 })))
  return { data, start, hosts }
}

async function expectServes(store: RunningStore): Promise<void> {
  await store.ready({ timeoutMs: 30_000 })
  expect((await store.kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(KEYS)
}

test.each([
  [2, 'after'],
  [4, 'after'],
  [4, 'before'],
])(
  'a host that has missed a reshard starts with %i shards %s its peers',
  async (shards, when) => {
    const { data, start, hosts } = await threeHosts()
    const [a, b, c] = hosts
    await c.close()
    // The command needs all hosts, so its entry is proposed as if c had failed just after its response.
    const voters = Array.from({ length: 4 }, () => ['a', 'b', 'c'])
    const change = { type: 'reshard', from: 0, hash: 'murmur3', voters, group: 'kv-s{set}-{shard}' }
    const propose = ({ host }: RunningStore) =>
      host.replica('kv-map')!.propose(Buffer.from(JSON.stringify(change)))
    await expect.poll(() => Promise.any([a, b].map(propose)), POLL).toBeDefined()
    await reshard(a, 4)
    await b.kv.count()
    expect(readFileSync(join(data, 'c.hosts.json'), 'utf8')).not.toContain('reshards')
    if (when === 'before') await Promise.all([a.close(), b.close()])
    const restarted = await start('c', shards)
    if (when === 'before') await Promise.all([start('a', 4), start('b', 4)])
    await expectServes(restarted)
  },
  120_000,
)

test('a host refuses another number of shards if its peers know of no reshard', async () => {
  const { start, hosts } = await threeHosts()
  await hosts[2].close()
  await expect(start('c', 4)).rejects.toThrow(
    /shards 4, but its stored data has shards 2.*reshard/s,
  )
  await expectServes(await start('c'))
}, 120_000)

test.each([2, 4])(
  'an empty host with rejoin and %i shards starts before its peers',
  async (shards) => {
    const { data, start, hosts } = await threeHosts()
    await reshard(hosts[0], 4)
    for (const { kv } of hosts) await kv.count()
    await Promise.all(hosts.map((host) => host.close()))
    for (const name of ['c', 'c.hosts.json']) rmSync(join(data, name), { recursive: true })
    const first = await start('c', shards, { rejoin: true })
    expect(await first.kv.identity.decided).toBe('rejoin')
    await first.close()
    const alone = await start('c', shards)
    expect(alone.kv.identity.status()).toMatchObject({ state: 'joining', replacesDisk: true })
    await Promise.all([start('a', 4), start('b', 4)])
    await expectServes(alone)
  },
  120_000,
)
