// Changes that the recorded data lacks. A release, built from git history, makes each of them, and today's hosts go on from there.
import { createCluster, hostStore, recoverCluster } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import type { HostStorage } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { memoryNetwork } from '@quorate/transport-memory'
import { defineStore, openStore } from 'quorate'
import type { RunningStore } from 'quorate'
import { describe, expect, onTestFinished, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import type { Version } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

/** Each of two shards has some of them. */
const KEYS = ['one', 'two', 'three', 'four', 'five', 'six']

const current = {
  createCluster,
  createHost,
  defineStore,
  hostStore,
  openStore,
  raft,
  recoverCluster,
}
type Library = typeof current

const libraryOf = async (version: Version): Promise<Library> =>
  (await import((await buildRelease(version)).library)) as Library

const tallyOf = (library: Library) =>
  library.defineStore({
    name: 'tally',
    shards: 2,
    perKey: { count: 0 },
    commands: { add: (state) => ++state.count },
  })

interface Row {
  readonly name: string
  readonly release: Version
  /** One letter for each host. */
  readonly hosts: string
  readonly hasRecords?: true
  change(store: RunningStore): Promise<unknown>
  check(store: RunningStore): Promise<unknown>
}

async function reshardBoth({ kv }: RunningStore): Promise<void> {
  for (const store of [undefined, 'tally']) await kv.admin.reshard(4, { store, ...PATIENT })
}

const untilResharded = ({ kv }: RunningStore): Promise<void> =>
  expect
    .poll(async () => (await kv.admin.placement()).reshards?.map(({ floors }) => floors.length))
    .toEqual([2, 2])

const ROWS: readonly Row[] = [
  {
    name: 'a change of the replication factor',
    release: '0.2.0',
    hosts: 'abc',
    change: ({ kv }) => kv.admin.setReplicas(2, PATIENT),
    check: async ({ kv }) => expect((await kv.admin.placement(PATIENT)).replicationFactor).toBe(2),
  },
  {
    name: 'reshards that have just begun',
    release: '0.6.0',
    hosts: 'a',
    hasRecords: true,
    change: reshardBoth,
    check: untilResharded,
  },
  {
    name: 'reshards on a host without the shard map',
    release: '0.7.0',
    hosts: 'ab',
    hasRecords: true,
    change: (store) => reshardBoth(store).then(() => untilResharded(store)),
    check: untilResharded,
  },
]

// A shallow clone has no release to build.
describe.skipIf(!hasReleases())('hosts keep their data', () => {
  test.for(ROWS)('after $name in $release', async (row) => {
    const [directory, ids] = [temporaryDirectory(), row.hosts.split('')]
    const ports = await freePorts(ids.length)
    const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    let expected = 0
    /** Starts all hosts, raises the counters through each, and stops them after `use`. */
    async function run(library: Library, use: Row['change']): Promise<void> {
      const tallies = row.hasRecords ? [tallyOf(library)] : []
      const options = { data: directory.path, peers, shards: 2, host: { logger: silentLogger } }
      const stores = await Promise.all(
        ids.map(async (id) => {
          const own = { id, ...(row.hasRecords && { stores: tallies }) }
          return directory.own(await library.openStore({ ...options, ...own }))
        }),
      )
      for (const store of stores) {
        const counts = KEYS.flatMap((key): Promise<unknown>[] => [
          store.kv.increment(key, 1, PATIENT),
          ...tallies.map((tally) => store.use(tally).key(key, PATIENT).add()),
        ])
        expect(new Set((await Promise.all(counts)).map(Number))).toEqual(new Set([++expected]))
      }
      await use(stores[0]!)
      await Promise.all(stores.map((store) => store.close()))
    }
    await run(await libraryOf(row.release), (store) => row.change(store))
    await run(current, (store) => row.check(store))
  })

  test('after a recovery that was interrupted in 0.7.0, once it is repeated', async () => {
    const JOURNAL = 'cluster--recovery-host'
    const disks = { a: memoryDisk(), b: memoryDisk(), c: memoryDisk() }
    const storageOf = (id: keyof typeof disks): HostStorage => memoryStorage({ disk: disks[id] })
    const network = memoryNetwork()
    async function start(library: Library, id: keyof typeof disks) {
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
        new Set(await Promise.all(KEYS.map((key) => store.key(key, PATIENT).add())))
      return { host, cluster, store, count, close }
    }
    const released = await libraryOf('0.7.0')
    const hosts = await Promise.all([
      start(released, 'a'),
      start(released, 'b'),
      start(released, 'c'),
    ])
    const [{ cluster, store, host, count }] = hosts
    await count()
    await cluster.admin.reshard(4, { store: 'tally', ...PATIENT })
    await expect.poll(() => store.shards).toBe(4)
    await count()
    // Whatever its timeout, a barrier fails if an election outlasts `readTimeoutMs`.
    const barriers = (): Promise<number[]> =>
      Promise.all(host.replicas().map((replica) => replica.readBarrier('quorum', PATIENT)))
    await expect.poll(barriers).toBeDefined()
    await Promise.all(hosts.map(({ close }) => close()))

    const recover = (library: Library, storage: HostStorage) =>
      library.recoverCluster({ id: 'a', storage, consensus: library.raft(), lost: ['b', 'c'] })
    // This storage fails at the first use of the shard map once the recovery has written its journal.
    const failing = storageOf('a')
    const group = failing.group.bind(failing)
    failing.group = (...given) => {
      if (given[0] === 'cluster-map' && failing.groups().some(({ id }) => id === JOURNAL))
        throw new Error('interrupted')
      return group(...given)
    }
    await expect(recover(released, failing)).rejects.toThrow('interrupted')
    await expect(start(current, 'a')).rejects.toThrow('a recovery was interrupted')
    await recover(current, storageOf('a'))
    expect(await (await start(current, 'a')).count()).toEqual(new Set([3]))
  })
})
