// What a host makes of a directory whose log was rewritten, by a repair or by the collection of old segments.
import type { DurableState, Entry, NodeId } from '@quorate/core'
import {
  createRandom,
  encodeUtf8,
  noMetrics,
  noTracer,
  resolveLimits,
  silentLogger,
  systemClock,
} from '@quorate/core'
import { createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { bestSurvivor, planQuorumLoss } from '@quorate/raft/recovery'
import { hashRing, rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { createHost } from '@quorate/runtime'
import type { CrashFs } from '@quorate/sim'
import { CoreCluster, crashFs } from '@quorate/sim'
import type { FsStorage } from '@quorate/storage-fs'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { memoryNetwork } from '@quorate/transport-memory'
import { describe, expect, test, vi } from 'vitest'
import { repairStoreOn } from '../../../../packages/storage-fs/src/repair/cut.ts'
import { dumpStoreOn } from '../../../../packages/storage-fs/src/repair/inspect.ts'
import type { DumpedRecord } from '../../../../packages/storage-fs/src/repair/inspect.ts'
import { salvageStoreOn } from '../../../../packages/storage-fs/src/repair/salvage.ts'
import { live } from '../simulation/cores/compound-faults.ts'

const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })
const patient = { timeoutMs: 15_000 }

function storageOn(fs: CrashFs): FsStorage {
  const platform = { fs, pace: async () => {}, newStore: () => new Uint8Array(16) }
  const sizes = { segmentBytes: 262_144, ringBytes: 65_536, lowWaterBytes: 0, ballastBytes: 0 }
  return fsStorageOn(platform, '/data', { ...sizes, onDamage: 'repair' })
}

/** Damages the payload of the record at a position of the first segment. */
function damage(fs: CrashFs, position: number): void {
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  file.writev([Uint8Array.of(0xff)], 4_096 + position + 32)
  file.close()
}

/** Damages the payload of the first record that matches, if any does, and salvages the store. */
function salvage(fs: CrashFs, isHit: (record: DumpedRecord) => boolean = () => false): number {
  const records: DumpedRecord[] = []
  dumpStoreOn(fs, '/data', (record) => records.push(record))
  const hit = records.find(isHit)
  if (hit !== undefined) damage(fs, hit.position)
  return salvageStoreOn(fs, '/data', { dryRun: false, segmentBytes: 262_144 }).namelessGroups
}

describe('a host on a repaired store', () => {
  /** Hosts whose disks outlive them. */
  function machines(...ids: readonly NodeId[]) {
    const network = memoryNetwork()
    const disks = new Map(ids.map((id) => [id, crashFs()]))
    const hosts = new Map<NodeId, Host>()
    const disk = (id: NodeId): CrashFs => disks.get(id) as CrashFs
    return {
      disk,
      async start(id: NodeId): Promise<Host> {
        const parts = { transport: network.transport(), storage: storageOn(disk(id)) }
        const host = await createHost({ id, drainTimeoutMs: 0, ...parts })
        hosts.set(id, host)
        return host
      },
      stop: async (id: NodeId) => hosts.get(id)?.close(),
      async [Symbol.asyncDispose]() {
        for (const host of hosts.values()) await host.close()
      },
    }
  }

  test('has no vote in a group that the repair has dropped', async () => {
    const members = ['a', 'b', 'c']
    await using cluster = machines(...members)
    const partitioner = hashRing({ members, shards: 1, replicas: 3 })
    const start = async (id: NodeId) =>
      createKv({ host: await cluster.start(id), consensus, partitioner })
    const [c, ...before] = await Promise.all([start('c'), start('a'), start('b')])
    await c.put('k', 'old', patient)
    await c.close()
    await cluster.stop('c')
    // Only a and b have the write, and b forgets it.
    await before[0].put('k', 'v', patient)
    for (const kv of before) await kv.close()
    for (const id of ['a', 'b']) await cluster.stop(id)
    // Only the shard has entries.
    let shard = -1
    dumpStoreOn(cluster.disk('b'), '/data', ({ type, group }) => {
      if (type === 'entry') shard = group
    })
    const isOfShard = ({ type, group }: DumpedRecord): boolean =>
      type === 'state' && group === shard
    expect(salvage(cluster.disk('b'), isOfShard)).toBe(1)
    await using b = await start('b')
    await using _c = await start('c')
    await expect(b.get('k', { timeoutMs: 2_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await using _a = await start('a')
    expect((await b.get('k', patient))?.text()).toBe('v')
  })

  test('founds a group of which it is the only member', async () => {
    await using cluster = machines('a')
    await (await cluster.start('a')).close()
    salvage(cluster.disk('a'))
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    await using kv = await createKv({ host: await cluster.start('a'), consensus, partitioner })
    expect(await kv.get('k', patient)).toBeUndefined()
  })

  test.each([
    ['Raft', consensus],
    ['Paxos', paxos({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })],
  ])('serves a %s shard after a cut and a salvage with a later snapshot', async (_, algorithm) => {
    await using cluster = machines('a')
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const snapshots = { everyEntries: 25, keepEntries: 5 }
    const life = async (writes: number): Promise<string | undefined> => {
      const host = await cluster.start('a')
      try {
        await using kv = await createKv({ host, consensus: algorithm, partitioner, snapshots })
        for (let key = 0; key < writes; key++) await kv.put(`k${key}`, 'v', patient)
        return (await kv.get('k0', patient))?.text()
      } finally {
        await cluster.stop('a')
      }
    }
    // Each start has a later term.
    for (const writes of [40, 1, 1, 70]) await life(writes)
    const fs = cluster.disk('a')
    const positions: number[] = []
    dumpStoreOn(fs, '/data', ({ type, index, position }) => {
      if (type === 'entry' && index === 32) positions.push(position)
    })
    repairStoreOn(fs, '/data', positions[0] as number)
    await expect(life(0)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    fs.endProcess()
    salvage(fs)
    expect([await life(3), await life(3)]).toEqual(['v', 'v'])
  })

  test.each([
    ['Raft', consensus],
    ['Paxos', paxos({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })],
  ])('serves a %s shard whose later votes are lost, and not its entries', async (_, algorithm) => {
    await using cluster = machines('a')
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const life = async (key: string): Promise<string | undefined> => {
      const host = await cluster.start('a')
      try {
        await using kv = await createKv({ host, consensus: algorithm, partitioner })
        await kv.put(key, 'v', patient)
        return (await kv.get('third', patient))?.text()
      } finally {
        await cluster.stop('a')
      }
    }
    const fs = cluster.disk('a')
    const votes = (): number[] => {
      const positions: number[] = []
      dumpStoreOn(fs, '/data', ({ type, position }) => {
        if (type === 'hard-state') positions.push(position)
      })
      return positions
    }
    await life('first')
    const kept = votes().length
    for (const key of ['second', 'third']) await life(key)
    for (const position of votes().slice(kept)) damage(fs, position)
    fs.unlink('/data/meta')
    salvage(fs)
    expect([await life('fourth'), await life('fifth')]).toEqual(['v', 'v'])
  })

  test('does not serve a shard that has moved away behind the cut', async () => {
    const members = ['a', 'b', 'c']
    await using cluster = machines(...members)
    const partitioner = hashRing({ members, shards: 3, replicas: 1 })
    const managed = { intervalMs: 50, balanceLeaders: false }
    const start = async (id: NodeId) =>
      createKv({ host: await cluster.start(id), consensus, partitioner, managed })
    // Two later snapshots of the map would remove the one that the cut needs, and a salvage would then take the newest.
    const fs = cluster.disk('a')
    const unlink = fs.unlink.bind(fs)
    vi.spyOn(fs, 'unlink').mockImplementation((path) => {
      if (!path.endsWith('.snap')) unlink(path)
    })
    const before = await Promise.all([start('a'), start('b'), start('c')])
    const [first, , target] = before
    await first.admin.pause(patient)
    const { shards } = await first.admin.placement(patient)
    const shard = shards.findIndex(({ voters }) => voters.includes('a'))
    const keys = Array.from({ length: 16 }, (_, at) => `k${at}`)
    const key = keys.find((one) => first.shardOf(one) === shard) as string
    await first.put(key, 'old', patient)
    // The cut takes the last record.
    await first.put(key, 'old', patient)
    let position = 0
    dumpStoreOn(fs, '/data', (record) => void (position = record.position))
    await first.admin.move(shard, 'a', 'c', patient)
    await vi.waitUntil(() => first.replica(shard) === undefined, { timeout: patient.timeoutMs })
    await target.put(key, 'new', patient)
    for (const kv of before) await kv.close()
    for (const id of members) await cluster.stop(id)
    repairStoreOn(fs, '/data', position)
    await using a = await start('a')
    await expect(a.get(key, { timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await using _b = await start('b')
    await using _c = await start('c')
    expect((await a.get(key, patient))?.text()).toBe('new')
  })

  test('serves its shards without the map, if no other host has that', async () => {
    await using cluster = machines('a')
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const start = async () =>
      createKv({ host: await cluster.start('a'), consensus, partitioner, managed: {} })
    const before = await start()
    await before.put('k', 'v', patient)
    await before.admin.pause(patient)
    await before.close()
    await cluster.stop('a')
    // The map is the first group.
    salvage(
      cluster.disk('a'),
      ({ type, group, index }) => type === 'entry' && group === 1 && index === 2,
    )
    await using kv = await start()
    expect((await kv.get('k', patient))?.text()).toBe('v')
  })

  test('founds a range that is split off afterwards', async () => {
    const members = ['a', 'b']
    await using cluster = machines(...members)
    const partitioner = rangeTable({ members, splits: [], replicas: 2 })
    const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
    const start = async (id: NodeId) =>
      createKv({ host: await cluster.start(id), consensus, partitioner, managed })
    await using a = await start('a')
    const before = await start('b')
    await a.put('z', 'v', patient)
    await a.admin.placement(patient)
    await before.close()
    await cluster.stop('b')
    salvage(cluster.disk('b'))
    await using b = await start('b')
    // It starts its replica once it has read the map: ranges that are not in that one are new.
    await vi.waitUntil(() => b.replica(0), { timeout: patient.timeoutMs })
    await a.admin.split('m', patient)
    await vi.waitFor(
      async () => {
        const { shards } = await a.admin.placement(patient)
        expect(shards.filter(({ range, forgetting }) => range && !forgetting)).toHaveLength(2)
      },
      { timeout: patient.timeoutMs },
    )
    expect((await a.get('z', patient))?.text()).toBe('v')
  })
})

describe('a Raft log of several terms after a salvage', () => {
  /** A group in its second term, in which one follower lacks the last write. */
  function history() {
    const group = new CoreCluster<unknown>({ consensus, members: { voters: ['a', 'b', 'c'] } })
    live(group, 1_000)
    const write = (text: string): void => {
      const call = group.propose(group.leader() as NodeId, encodeUtf8(text))
      group.stabilize()
      expect(group.calls.get(call).state).toBe('done')
    }
    write('first')
    const behind = group.leader() as NodeId
    group.crash(behind)
    live(group, 2_000)
    write('second')
    return { group, behind, ahead: group.leader() as NodeId }
  }

  /** What a start finds of a replica's disk, once `change` has had it. */
  async function reloaded(
    host: NodeId,
    { hardState, entries }: { hardState: Uint8Array | undefined; entries: readonly Entry[] },
    change: (fs: CrashFs) => unknown,
  ): Promise<DurableState> {
    const fs = crashFs()
    const open = async (): Promise<FsStorage> => {
      const storage = storageOn(fs)
      const parts = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
      await storage.open({ cluster: 'test', host, ...parts })
      return storage
    }
    const first = await open()
    await first.group('g', consensus).write({ seq: 1, hardState, append: entries })
    await first.close()
    change(fs)
    await using second = await open()
    return await second.group('g', consensus).load()
  }

  test('is the best survivor where it has the latest entries', async () => {
    const { group, behind, ahead } = history()
    const states = new Map([
      [behind, await reloaded(behind, group.replica(behind).durable, () => {})],
      [ahead, await reloaded(ahead, group.replica(ahead).durable, salvage)],
    ])
    expect(bestSurvivor(states)).toBe(ahead)
    const { epoch } = group.replica(ahead).running.status()
    expect(planQuorumLoss(ahead, states.get(ahead) as DurableState).lastTerm).toBe(epoch)
  })

  test('votes for no log that lacks its unreadable entries', async () => {
    const { group, behind, ahead } = history()
    const recovered = await reloaded(ahead, group.replica(ahead).durable, (fs) =>
      salvage(fs, ({ type, index }) => type === 'entry' && index === 2),
    )
    expect(recovered.faulty).toEqual([{ first: 2, last: 2 }])
    const core = consensus.create({
      id: ahead,
      group: 'g',
      recovered,
      bootstrap: undefined,
      appliedIndex: 0,
      now: 0,
      random: createRandom(1),
      limits: resolveLimits({}),
      tracer: noTracer,
    })
    const last = group.replica(behind).durable.entries.at(-1) as Entry
    const request = { type: 'vote', term: 100, pre: false, transfer: false, relay: false } as const
    const message = { ...request, candidate: behind, lastIndex: last.index, lastTerm: last.epoch }
    const { sendAfterPersist } = core.step({ type: 'receive', from: behind, message }, 10_000)
    expect(sendAfterPersist).toMatchObject([{ message: { type: 'voteReply', granted: false } }])
  })
})
