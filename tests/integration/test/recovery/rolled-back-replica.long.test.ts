// A replica whose log a repair has rolled back has no vote until it is readmitted.
import { noMetrics, silentLogger } from '@quorate/core'
import type { ConsensusFactory, HostStorage } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { chooseSurvivor, offlineGroups, switchable } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import type { CrashFs } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { describe, expect, onTestFinished, test } from 'vitest'
import { repairStoreOn } from '../../../../packages/storage-fs/src/repair/cut.ts'
import { dumpStoreOn } from '../../../../packages/storage-fs/src/repair/inspect.ts'
import { salvageStoreOn } from '../../../../packages/storage-fs/src/repair/salvage.ts'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'

const sizes = { segmentBytes: 65_536, ringBytes: 65_536, lowWaterBytes: 0, ballastBytes: 0 }

function lastEntryOf(fs: CrashFs): number {
  let last = 0
  dumpStoreOn(fs, '/data', ({ type, position }) => {
    if (type === 'entry') last = position
  })
  return last
}

const repairs = {
  cut: (fs: CrashFs): unknown => repairStoreOn(fs, '/data', lastEntryOf(fs)),
  salvage(fs: CrashFs): unknown {
    const file = fs.open('/data/log/0000000001.seg', 'r+')
    const from = 4_096 + lastEntryOf(fs)
    file.writev([new Uint8Array(file.size() - from)], from)
    file.close()
    return salvageStoreOn(fs, '/data', { dryRun: false, segmentBytes: sizes.segmentBytes })
  },
}

function groupOf(consensus: ConsensusFactory, voters: readonly string[] = VOTERS) {
  const world = new ManualHosts(consensus)
  onTestFinished(() => world.stop(Object.keys(world.hosts)))
  const disks = { a: crashFs(), b: crashFs(), c: crashFs() }
  const storageOf = (id: string): HostStorage => {
    const platform = {
      fs: disks[id as 'a'],
      pace: async () => {},
      newStore: () => new Uint8Array(16),
    }
    return fsStorageOn(platform, '/data', { ...sizes, onDamage: 'repair' })
  }
  const start = async (...ids: readonly string[]): Promise<void> => {
    for (const id of ids) {
      world.options = {
        storage: storageOf(id),
        bootstrap: voters.length > 2 || !(id in world.hosts),
      }
      await world.start([id], voters)
    }
  }
  const add = (id: string): Promise<number> => world.run(world.counters[id]!.add(1))
  /** Leaves all hosts stopped, with a second write that c lacks. */
  const writeTwice = async (between?: () => Promise<void>): Promise<void> => {
    await start(...voters)
    await add('a')
    await between?.()
    await world.elect('a')
    if (voters.includes('c')) await world.stop(['c'])
    await add('a')
    await world.stop(voters.toReversed())
  }
  return { world, disks, storageOf, start, add, writeTwice }
}

describe.each([raft(), paxos()])('$name', (consensus) => {
  test.each(['cut', 'salvage'] as const)(
    'a replica elects no lagging peer after a %s, and votes again once it is readmitted',
    async (repair) => {
      const { world, disks, start, add, writeTwice } = groupOf(consensus)
      await writeTwice()
      repairs[repair](disks.b)
      await start('b')
      await world.stop(['b'])
      await start('b', 'c')
      await expect(add('c')).rejects.toThrow('no vote')
      await start('a')
      await world.run(world.hosts['b']!.ready())
      await world.stop(VOTERS)
      await start('b', 'c')
      expect(await add('c')).toBe(3)
    },
  )

  test('a cut replica discards the entries that its group has replaced', async () => {
    const { world, disks, start, add } = groupOf(consensus)
    await start(...VOTERS)
    await add('a')
    await world.elect('b')
    world.silent.add('b')
    for (let write = 0; write < 3; write++) {
      world.counters['b']!.add(100).catch(() => {})
      await world.clock.advance(50)
    }
    await world.stop(['b'])
    expect(await add('a')).toBe(2)
    world.silent.clear()
    repairs.cut(disks.b)
    await start('b')
    await world.run(world.hosts['b']!.ready())
    await world.elect('b')
    expect(await add('b')).toBe(3)
  })

  test.each(['before', 'after'])(
    'a group whose hosts were all cut is recovered with its entries, %s their next start',
    async (when) => {
      const { world, disks, storageOf, start, add } = groupOf(consensus)
      await start(...VOTERS)
      for (let write = 0; write < 5; write++) await add('a')
      await world.clock.advance(300)
      await world.stop(VOTERS)
      for (const fs of Object.values(disks)) repairs.cut(fs)
      if (when === 'after') {
        await start(...VOTERS)
        await world.clock.advance(5_000)
        await world.stop(VOTERS)
      }
      const stopped = VOTERS.map((host) => offlineGroups(host, storageOf(host), consensus))
      const context = { cluster: 'quorate', clock: world.clock, logger: silentLogger }
      for (const { host, storage } of stopped)
        await world.run(storage.open({ ...context, host, metrics: noMetrics }))
      const replicas = await world.run(Promise.all(stopped.map((each) => each.inspect('g'))))
      expect(chooseSurvivor(replicas.map((replica) => replica!))).toMatchObject({
        replica: { host: 'a' },
        hasQuorum: false,
        isComplete: false,
      })
      for (const each of stopped) {
        await world.run(each.host === 'a' ? each.force('g') : each.reset('g'))
        await world.run(each.storage.close())
      }
      await start(...VOTERS)
      await world.run(world.counters['a']!.addMember('b', 'memory:b'))
      expect(await add('b')).toBe(5)
    },
  )

  test('a sole voter serves after a cut, and keeps its vote when the group has grown', async () => {
    const { world, disks, start, add, writeTwice } = groupOf(consensus, ['a'])
    await writeTwice()
    repairs.cut(disks.a)
    await start('a')
    expect(await add('a')).toBe(2)
    for (const id of ['b', 'c']) {
      await start(id)
      await world.run(world.counters['a']!.addMember(id, `memory:${id}`))
    }
    await world.stop(VOTERS)
    await start('a', 'b')
    expect(await add('a')).toBe(3)
  })

  test('two voters elect the intact one after a cut of their leader', async () => {
    const { disks, start, add, writeTwice } = groupOf(consensus, ['a', 'b'])
    await writeTwice()
    repairs.cut(disks.a)
    await start('a', 'b')
    expect(await add('a')).toBe(3)
  })

  test('torn writes on all hosts cost no vote', async () => {
    const { disks, start, add, world } = groupOf(consensus)
    await start(...VOTERS)
    await add('a')
    await world.stop(VOTERS)
    for (const fs of Object.values(disks)) {
      const file = fs.open('/data/log/0000000001.seg', 'r+')
      file.writev([Uint8Array.of(1, 2, 3)], 32_768)
      file.close()
    }
    await start('a', 'b')
    expect(await add('a')).toBe(2)
  })
})

test('a replica that has changed its algorithm is readmitted after a cut', async () => {
  const { world, disks, start, add, writeTwice } = groupOf(switchable(raft(), paxos()))
  await writeTwice(() => world.run(world.counters['a']!.changeConsensus('paxos')))
  repairs.cut(disks.b)
  await start('b', 'c')
  expect(world.counters['b']!.replica.consensus().algorithm).toBe('paxos')
  await expect(add('c')).rejects.toThrow('no vote')
  await start('a')
  await world.run(world.hosts['b']!.ready())
  await world.stop(['a'])
  expect(await add('c')).toBe(3)
})

test('a cut replica of an algorithm without takeOver is refused with the remedy', async () => {
  const { disks, start, writeTwice } = groupOf({ ...raft(), recovery: undefined })
  await writeTwice()
  repairs.cut(disks.b)
  await expect(start('b')).rejects.toMatchObject({
    code: 'STORAGE_CORRUPT',
    message: expect.stringContaining('dropReplica'),
  })
})
