// For every stored change, the last release without it is started on the data. That release must refuse what it cannot
// read, and the data must be whole after the next upgrade.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// Hosts do not report when they know each other's features, and a task must wait in real time.
import { setTimeout as sleep } from 'node:timers/promises'
import { createCluster, hostStore, recoverCluster, shardedStore, withTasks } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { CallOptions, HostStorage } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { defineStore, openStore } from 'quorate'
import type { RunningStore, StoreOptions } from 'quorate'
import { assert, describe, expect, onTestFinished, test } from 'vitest'
import {
  hasReleases,
  V0_1_0,
  V0_2_0,
  V0_3_0,
  V0_4_0,
  V0_5_0,
  V0_6_0,
} from '../../../../scripts/release/releases.mjs'
import { sampledCases } from '../simulation/sample.ts'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const CALL = { timeoutMs: 60_000 }
const BRIEF = { timeoutMs: 4_000 }
const POLL = { timeout: 60_000 }
const COMMITS = {
  '0.1.0': V0_1_0,
  '0.2.0': V0_2_0,
  '0.3.0': V0_3_0,
  '0.4.0': V0_4_0,
  '0.5.0': V0_5_0,
  '0.6.0': V0_6_0,
}
/** Each of two shards has some of them. */
const KEYS = ['one', 'two', 'three', 'four', 'five', 'six']
const ONE_SHARD = { shards: 1, shardOf: () => 0 }
const TALLY = { name: 'tally', commands: { add: (state: { count: number }) => ++state.count } }

const current = { createCluster, createHost, defineStore, hostStore, openStore, raft, shardedStore }
type Library = typeof current

async function libraryOf(release: keyof typeof COMMITS): Promise<Library> {
  return (await import((await buildRelease(COMMITS[release])).library)) as Library
}

const tallies = new Map<Library, ReturnType<typeof defineTally>>()
const defineTally = (library: Library) =>
  library.defineStore({ ...TALLY, shards: 2, perKey: { count: 0 } })

function tallyOf(library: Library): ReturnType<typeof defineTally> {
  if (!tallies.has(library)) tallies.set(library, defineTally(library))
  return tallies.get(library)!
}

/** The hosts on which a task can end. */
const mayEnd = new WeakSet<RunningStore>()
const states = new WeakMap<RunningStore, ReturnType<typeof hostState>>()

/** The store `tally` with one state, a timer and a task. */
function hostState(store: RunningStore) {
  const definition = defineStore({
    name: 'tally',
    partitioner: ONE_SHARD,
    initial: { count: 0, ended: 0 },
    commands: {
      ...TALLY.commands,
      remind() {
        this.schedule('reminder', 3_600_000, 'add')
      },
      forget(): boolean {
        return this.cancel('reminder')
      },
      begin() {
        this.task('wait', [], { done: 'end' })
      },
      end: (state) => ++state.ended,
    },
    queries: { ended: (state) => state.ended },
  })
  const withWait = withTasks(definition, {
    async wait() {
      while (!mayEnd.has(store) && store.host.status === 'open') await sleep(20)
      return null
    },
  })
  return hostStore(store.kv.cluster!, withWait)
}

function hostedState(store: RunningStore): ReturnType<typeof hostState> {
  if (!states.has(store)) states.set(store, hostState(store))
  return states.get(store)!
}

/** Raises some counters by one, and has a promise for the new value of each. */
type Count = (options: CallOptions) => Promise<unknown>[]

/** The ways to open a host with counters. */
const SUBJECTS = {
  async keys(library: Library, options: StoreOptions) {
    const store = await library.openStore(options)
    const count: Count = (call) => KEYS.map((key) => store.kv.increment(key, 1, call))
    return { store, count }
  },
  async records(library: Library, options: StoreOptions) {
    const tally = tallyOf(library)
    const store = await library.openStore({ ...options, stores: [tally] })
    const client = store.use(tally)
    const count: Count = (call) => KEYS.map((key) => client.key(key, call).add())
    return { store, count }
  },
  async state(library: Library, options: StoreOptions) {
    const store = await library.openStore(options)
    const program = { ...TALLY, partitioner: ONE_SHARD, initial: { count: 0 } }
    const tally =
      library === current
        ? Promise.resolve(hostedState(store))
        : library.shardedStore({ cluster: store.kv.cluster!, ...program })
    tally.catch(() => {})
    const count: Count = (call) => [tally.then((client) => client.shard(0, call).add())]
    return { store, count }
  },
}

interface Row {
  readonly name: string
  /** The last release without the change. */
  readonly release: keyof typeof COMMITS
  readonly subject: keyof typeof SUBJECTS
  /** Makes the change, and resolves with a check of the data that it has added. */
  change(store: RunningStore, data: string): Promise<Check | void>
  /** The release that makes the change, after which the current one runs once. */
  readonly changedBy?: keyof typeof COMMITS
  /** The options of the upgraded hosts. */
  readonly options?: StoreOptions
  /** One letter for each host. */
  readonly hosts?: string
  /** Default: all hosts. */
  readonly downgraded?: string
  /** Whether the release serves the counters, which the change does not concern. */
  readonly serves?: true
}

const running = new Map<string, { store: RunningStore; count: Count }>()

type Check = (store: RunningStore) => Promise<void>

function reshard(name: string | undefined, until: 'begun' | 'complete' | 'retired'): Row['change'] {
  return async ({ kv, host }) => {
    await kv.admin.reshard!(4, { store: name, ...CALL })
    if (until === 'begun') return
    const last = async () => (await kv.admin.placement(CALL)).reshards!.at(-1)!
    await expect.poll(async () => (await last()).floors.length, POLL).toBe(2)
    if (until === 'complete') return
    // The leader of the map would propose this after ten minutes.
    const retire = JSON.stringify({ type: 'reshard-retire', id: (await last()).id })
    const map = host.replica('kv-map')!
    const leader = () => running.get(map.consensus().leader!)!.store.host.replica('kv-map')!
    await expect.poll(() => leader().propose(Buffer.from(retire), CALL), POLL).toBeDefined()
    const isOld = (group: string): boolean =>
      name === undefined ? /^kv-[01]$/.test(group) : /^kv-s\d+-0$/.test(group)
    await expect.poll(() => host.stored!().filter(isOld).length, POLL).toBe(name ? 1 : 0)
  }
}

const RESHARDS = (
  [
    ['that has retired its old shards', 'retired', {}],
    ['on three hosts', 'complete', { hosts: 'abc' }],
    ['by 0.6.0', 'retired', { changedBy: '0.6.0' }],
    ['that has just begun', 'begun', {}],
    ['on one of three hosts', 'retired', { hosts: 'abc', downgraded: 'c' }],
    ['on a host without the shard map', 'retired', { hosts: 'ab', downgraded: 'b' }],
  ] as const
).flatMap(([name, until, more]) =>
  (['records', 'keys'] as const).map((subject): Row => ({
    name: `a reshard of ${subject} ${name}`,
    release: '0.5.0',
    subject,
    change: reshard(subject === 'keys' ? undefined : 'tally', until),
    ...more,
  })),
)

const orders = defineStore({
  name: 'orders',
  shards: 1,
  perKey: { count: 0 },
  commands: TALLY.commands,
})

const OTHERS: readonly Row[] = [
  {
    name: 'an idempotency key',
    release: '0.4.0',
    subject: 'records',
    async change(store) {
      const once = async (opened: RunningStore): Promise<void> => {
        const client = opened.use(tallyOf(current))
        for (const key of KEYS)
          expect(await client.key(`{${key}}`, { idempotencyKey: 'k', ...CALL }).add()).toBe(1)
      }
      await once(store)
      return once
    },
  },
  {
    name: 'a change of the consensus algorithm',
    release: '0.4.0',
    subject: 'keys',
    async change({ kv }) {
      await kv.admin.setConsensus!('paxos', CALL)
      await expect.poll(async () => (await kv.status()).consensus?.pending, POLL).toBe(0)
    },
  },
  {
    name: 'a store with perKey',
    release: '0.3.0',
    subject: 'keys',
    serves: true,
    async change({ kv }) {
      await hostStore(kv.cluster!, orders).key('k', CALL).add()
      return async (store) =>
        expect(await hostStore(store.kv.cluster!, orders).key('k', CALL).add()).toBe(2)
    },
  },
  {
    name: 'the effects of commands',
    release: '0.2.0',
    subject: 'state',
    change: () => Promise.resolve(),
  },
  {
    name: 'a timer',
    release: '0.2.0',
    subject: 'state',
    async change(store) {
      await hostedState(store).shard(0, CALL).remind()
      return async (later) => expect(await hostedState(later).shard(0, CALL).forget()).toBe(true)
    },
  },
  {
    name: 'a task',
    release: '0.3.0',
    subject: 'state',
    serves: true,
    async change(store) {
      await hostedState(store).shard(0, CALL).begin()
      return async (later) => {
        mayEnd.add(later)
        await expect.poll(() => hostedState(later).shard(0, CALL).ended(), POLL).toBe(1)
      }
    },
  },
  {
    name: 'a tuple key',
    release: '0.3.0',
    subject: 'keys',
    serves: true,
    async change({ kv }) {
      await kv.put(['user', 7], 'v')
      return async (store) => expect((await store.kv.get(['user', 7]))?.text()).toBe('v')
    },
  },
  {
    name: 'a joined host',
    release: '0.5.0',
    subject: 'records',
    hosts: 'abc',
    options: { clients: 0 },
    serves: true,
    async change({ kv, clientAddress }, data) {
      const peers = { d: `ws://127.0.0.1:${(await freePorts(1))[0]}` }
      const options = { id: 'd', peers, join: clientAddress, data, host: { logger: silentLogger } }
      await using joined = (await SUBJECTS.records(current, options)).store
      await expect.poll(async () => (await kv.admin.placement()).hosts['d'], POLL).toBe('active')
      await joined.ready(CALL)
      return async (store) => expect((await store.kv.admin.placement()).hosts).toHaveProperty('d')
    },
  },
  {
    name: 'a zone',
    release: '0.2.0',
    subject: 'keys',
    options: { zone: 'west' },
    async change({ kv }) {
      await expect.poll(async () => (await kv.admin.placement()).zones, POLL).toBeDefined()
    },
  },
  {
    name: 'a set of shards',
    release: '0.1.0',
    subject: 'keys',
    async change({ kv }) {
      await hostStore(kv.cluster!, orders).key('k', CALL).add()
      return async (store) =>
        expect(await hostStore(store.kv.cluster!, orders).key('k', CALL).add()).toBe(2)
    },
  },
  {
    name: 'a batch of commands',
    release: '0.1.0',
    subject: 'keys',
    async change({ kv }) {
      const keys = Array.from({ length: 200 }, (_, at) => `batch-${at}`)
      // Hosts learn each other's features shortly after their start.
      await sleep(1_000)
      await Promise.all(keys.map((key) => kv.put(key, key)))
      return async (store) => expect(await store.kv.count({ prefix: 'batch-' })).toBe(200)
    },
  },
  {
    name: 'a transaction across shards',
    release: '0.1.0',
    subject: 'keys',
    async change({ kv }) {
      await kv.atomically(async (tx) => {
        for (const key of KEYS) tx.put(`tx-{${key}}`, 'v')
      }, CALL)
      // The shards take their snapshots in the background.
      await sleep(1_000)
      return async (store) => expect(await store.kv.count({ prefix: 'tx-' })).toBe(KEYS.length)
    },
  },
  {
    name: 'a change of the replication factor',
    release: '0.1.0',
    subject: 'keys',
    hosts: 'abc',
    async change({ kv }) {
      await kv.admin.setReplicas(2, CALL)
      return async (store) =>
        expect((await store.kv.admin.placement(CALL)).replicationFactor).toBe(2)
    },
  },
]

const ROWS = [...RESHARDS, ...OTHERS].map(
  (row) => [`${row.release} after ${row.name}`, row] as const,
)

async function expectWholeData(row: Row): Promise<void> {
  const { hosts = 'a', downgraded = hosts } = row
  const released = await libraryOf(row.release)
  const data = await mkdtemp(join(tmpdir(), 'quorate-downgrade-'))
  const ports = await freePorts(hosts.length)
  const peers = Object.fromEntries(ports.map((port, at) => [hosts[at]!, `ws://127.0.0.1:${port}`]))
  async function stop(ids: string): Promise<void> {
    await Promise.allSettled(ids.split('').map(async (id) => running.get(id)?.store.close()))
    for (const id of ids) running.delete(id)
  }
  onTestFinished(async () => {
    await stop(hosts)
    await rm(data, { recursive: true, force: true })
  })
  async function start(library: Library, id: string): Promise<void> {
    const options = {
      data,
      shards: 2,
      host: { logger: silentLogger },
      ...(hosts.length > 1 && { id, peers }),
      ...(library !== released && row.options),
    }
    running.set(id, await SUBJECTS[row.subject](library, options))
  }
  let expected = 0
  async function countOn(id: string): Promise<void> {
    const counts = await Promise.all(running.get(id)!.count(CALL))
    expect(new Set(counts.map(Number))).toEqual(new Set([++expected]))
  }
  async function restartAll(library: Library): Promise<RunningStore> {
    await stop(hosts)
    await Promise.all(hosts.split('').map((id) => start(library, id)))
    for (const id of hosts) await countOn(id)
    return running.get('a')!.store
  }

  // The release creates the data, which shows that it accepts these options and calls.
  await restartAll(released)
  const changing = row.changedBy === undefined ? current : await libraryOf(row.changedBy)
  const check = await row.change(await restartAll(changing), data)
  if (changing !== current) await restartAll(current)
  for (const { store } of running.values()) await store.kv.admin.placement(CALL)

  await stop(downgraded)
  await Promise.all(
    downgraded.split('').map(async (id) => {
      const refusal = await start(released, id).catch((error: unknown) => error)
      if (row.serves) return assert.isUndefined(refusal)
      if (refusal !== undefined) return assert.propertyVal(refusal, 'name', 'QuorateError')
      const outcomes = await Promise.allSettled(running.get(id)!.count(BRIEF))
      expect(outcomes.filter(({ status }) => status === 'fulfilled')).toEqual([])
    }),
  )

  if (row.serves) for (const id of downgraded) await countOn(id)

  const upgraded = await restartAll(current)
  await check?.(upgraded)
  const maps = [...running.values()].flatMap(({ store }) => store.host.replica('kv-map') ?? [])
  const placements = async () =>
    new Set(
      await Promise.all(
        maps.map(async (map) => String(Buffer.from(await map.query(new Uint8Array(0), CALL)))),
      ),
    )
  await expect.poll(async () => (await placements()).size, POLL).toBe(1)
}

// A shallow clone has no release to build.
describe.skipIf(!hasReleases())('a downgrade', { timeout: 300_000 }, () => {
  test.for(sampledCases(ROWS, 5))('to %s leaves the data whole', ([, row]) => expectWholeData(row))

  test('to 0.6.0 after the recovery of a composed host serves its resharded records', async () => {
    const disks = { a: memoryDisk(), b: memoryDisk(), c: memoryDisk() }
    const storageOf = (id: keyof typeof disks): HostStorage => memoryStorage({ disk: disks[id] })
    const network = memoryNetwork()
    async function start(library: Library, id: keyof typeof disks = 'a') {
      const parts = { storage: storageOf(id), transport: network.transport() }
      const host = await library.createHost({
        id,
        ...parts,
        logger: silentLogger,
        drainTimeoutMs: 0,
      })
      const options = { host, consensus: library.raft(), members: Object.keys(disks) }
      const cluster = await library.createCluster(options).catch(async (error: unknown) => {
        await host.close()
        throw error
      })
      const store = library.hostStore(cluster, tallyOf(library))
      async function close(): Promise<void> {
        for (const part of [store, cluster, host]) await part.close()
      }
      onTestFinished(close)
      const count = async () =>
        new Set(await Promise.all(KEYS.map((key) => store.key(key, CALL).add())))
      return { host, cluster, store, count, close }
    }
    const released = await libraryOf('0.6.0')
    const hosts = await Promise.all([start(current), start(current, 'b'), start(current, 'c')])
    const [{ cluster, store, host, count }] = hosts
    await count()
    await cluster.admin.reshard!(4, { store: 'tally', ...CALL })
    await expect.poll(() => store.shards, POLL).toBe(4)
    await count()
    // Whatever its timeout, a barrier fails if an election outlasts `readTimeoutMs`.
    const barriers = (): Promise<number[]> =>
      Promise.all(host.replicas().map((replica) => replica.readBarrier('quorum', CALL)))
    await expect.poll(barriers, POLL).toBeDefined()
    expect(host.stored!()).toContain('cluster--reshards-host')
    await Promise.all(hosts.map(({ close }) => close()))

    const recover = (storage: HostStorage) =>
      recoverCluster({ id: 'a', storage, consensus: raft(), lost: ['b', 'c'] })
    /** Fails at the first use of a group once the recovery has written its journal. */
    function failingAt(method: 'group' | 'drop', group: string): HostStorage {
      const storage = storageOf('a')
      const original = storage[method].bind(storage) as (...given: unknown[]) => unknown
      const hasJournal = (): boolean => storage.groups().some(({ id }) => id === JOURNAL)
      return Object.assign(storage, {
        [method](...given: unknown[]) {
          if (given[0] === group && hasJournal()) throw new Error('interrupted')
          return original(...given)
        },
      })
    }
    const JOURNAL = 'cluster--recovery-host'
    await expect(recover(failingAt('group', 'cluster-map'))).rejects.toThrow('interrupted')
    await expect(start(released)).rejects.toThrow('a recovery was interrupted')
    await recover(storageOf('a'))
    for (const [at, library] of [released, current].entries()) {
      const survivor = await start(library)
      expect(await survivor.count()).toEqual(new Set([3 + at]))
      await survivor.close()
    }
  })
})
