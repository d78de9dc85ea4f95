// A group without a store stops, and keeps its data, once a peer proves that a host runs on an older copy of its disk (ADR 82).
import { noMetrics, silentLogger } from '@quorate/core'
import type { HostStorage } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { offlineGroups, replicate } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import type { MemoryDisk } from '@quorate/storage-memory'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const ROLLED_BACK = /host a cannot run group "g": its disk was rolled back.*history-conflict\.md/
const CONFLICT = /history conflict in group "g".*history-conflict\.md/

let world: ManualHosts
let disks: Record<string, MemoryDisk>
const add = (id: string, by: number) => world.run(world.counters[id]!.add(by))
const failure = (id: string) =>
  world.hosts[id]!.health().reasons.find(({ code }) => code === 'REPLICA_FAILED')?.message

async function host(id: string): Promise<void> {
  world.options = { storage: memoryStorage({ disk: (disks[id] ??= memoryDisk()) }) }
  await world.host(id)
}

async function open(id: string, group = 'g'): Promise<void> {
  const options = { group, consensus: world.consensus, voters: VOTERS, ...counter }
  const opened = await world.run(replicate(world.hosts[id]!, options))
  if (group === 'g') world.counters[id] = opened
}

async function start(ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    await host(id)
    await open(id)
  }
  await world.clock.advance(500)
}

async function offline<T>(
  id: string,
  disk: MemoryDisk,
  work: (storage: HostStorage) => Promise<T>,
): Promise<T> {
  const storage = memoryStorage({ disk })
  const context = { clock: world.clock, logger: silentLogger, metrics: noMetrics }
  await storage.open({ cluster: 'quorate', host: id, ...context })
  const result = await world.run(work(storage))
  await world.run(storage.close())
  return result
}

/** Copies the disk of a stopped host, whose groups have no snapshots. */
async function copyOf(id: string): Promise<MemoryDisk> {
  const copy = memoryDisk()
  const groups = await offline(id, disks[id]!, (storage) =>
    Promise.all(
      storage.groups().map(async (group) => {
        const log = storage.group(group.id, group.algorithm)
        const state = await log.load()
        await log.close()
        return { ...group, ...state }
      }),
    ),
  )
  await offline(id, copy, async (storage) => {
    for (const { id: group, algorithm, hardState, tail } of groups) {
      const log = storage.group(group, algorithm)
      await log.load()
      await log.write({ seq: 1, hardState, append: tail })
      await log.close()
    }
  })
  return copy
}

describe.each([raft(), paxos()])('$name', (consensus) => {
  let older: MemoryDisk

  beforeEach(async () => {
    world = new ManualHosts(consensus)
    disks = {}
    await start(VOTERS)
    await add('a', 1)
    for (const id of VOTERS) await open(id, 'other')
    await world.leader('other')
    await world.clock.advance(500)
    await world.stop(['a'])
    older = await copyOf('a')
  })
  afterEach(() => world.stop(Object.keys(world.hosts)))

  describe('a host that returns to an older disk while its peers agree', () => {
    beforeEach(async () => {
      await start(['a'])
      await add('b', 10)
      await world.stop(VOTERS)
      disks['a'] = older
      await start(VOTERS)
    })

    test('stops alone, also after a restart without peers and in groups that open later', async () => {
      expect(failure('a')).toMatch(ROLLED_BACK)
      await expect(open('a', 'other')).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' })
      expect(await add('b', 100)).toBe(111)
      await world.stop(VOTERS)
      await expect(start(['a'])).rejects.toThrow(ROLLED_BACK)
    })

    test('rejoins a group after dropReplica, and its other groups stay stopped', async () => {
      await world.run(world.hosts['a']!.dropReplica('g'))
      await open('a')
      expect(await add('a', 100)).toBe(111)
      await world.stop(['a'])
      await start(['a'])
      expect(await add('a', 100)).toBe(211)
      await expect(open('a', 'other')).rejects.toThrow('rolled back')
    })
  })

  describe('a host that has continued on an older disk with a lagging peer', () => {
    beforeEach(async () => {
      await world.stop(['c'])
      await start(['a'])
      await add('b', 10)
      await world.clock.advance(500)
      await world.stop(['a', 'b'])
      disks['a'] = older
      await start(['a', 'c'])
      await add('a', 100)
    })

    test('both sides stop, and a recovery keeps the writes of the chosen side', async () => {
      await start(['b'])
      await world.until(() => VOTERS.every(failure))
      expect(failure('b')).toMatch(CONFLICT)
      expect(failure('c')).toMatch(CONFLICT)
      await world.stop(VOTERS)
      await expect(start(['b'])).rejects.toThrow(CONFLICT)
      await world.stop(['b'])
      for (const id of VOTERS) {
        const action = id === 'b' ? 'force' : 'reset'
        await offline(id, disks[id]!, (storage) =>
          offlineGroups(id, storage, consensus)[action]('g'),
        )
      }
      await start(VOTERS)
      for (const id of ['a', 'c'])
        await world.run(world.counters['b']!.addMember(id, `memory:${id}`))
      expect(await add('a', 1_000)).toBe(1_011)
      expect(VOTERS.flatMap((id) => failure(id) ?? [])).toEqual([])
    })

    test('the entries are kept if the replica opens long after its host has connected', async () => {
      await world.elect('c')
      await host('b')
      await world.clock.advance(200)
      await open('b')
      await world.until(() => failure('b') !== undefined)
      await world.stop(VOTERS)
      await offline('b', disks['b']!, (storage) =>
        offlineGroups('b', storage, consensus).force('g'),
      )
      await start(['b'])
      expect(await add('b', 0)).toBe(11)
    })
  })

  test('copies that were taken while all hosts were stopped start together', async () => {
    await world.stop(['b', 'c'])
    const copies = { a: older, b: await copyOf('b'), c: await copyOf('c') }
    await start(VOTERS)
    await add('a', 10)
    await world.stop(VOTERS)
    disks = copies
    await start(VOTERS)
    for (const id of VOTERS) expect(await add(id, 0)).toBe(1)
  })
})
