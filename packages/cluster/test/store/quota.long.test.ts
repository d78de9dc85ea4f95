// Custom stores at the quota: commands and moves.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { simulated } from '../support/world.ts'

const MIB = 1_048_576
const FULL = { code: 'NO_SPACE', message: expect.stringMatching(/^quota exceeded: .* host c /) }

const open = (cluster: Cluster) =>
  hostStore(
    cluster,
    defineStore({
      name: 'notes',
      shards: 4,
      initial: [] as string[],
      commands: {
        add: (state, length: number) => state.push('x'.repeat(length)),
        clear: (state) => (state.length = 0),
      },
      queries: { count: (state) => state.length },
    }),
  )

test('the smallest quota limits all shards, even while its host is down, and deletes free it', () =>
  simulated(
    open,
    async ({ sim, on, pass }) => {
      const { part } = on('a')
      await part.all().count()
      await part.shard(0).add(MIB - 1_000)
      await pass(1_500)
      sim.crash('c')
      await part.shard(0).add(2_000)
      await pass(500)
      for (const shard of [0, 1, 2, 3])
        await expect(part.shard(shard).add(1)).rejects.toMatchObject(FULL)
      expect(await part.all().count()).toEqual([2, 0, 0, 0])
      await part.shard(0).clear()
      await pass(500)
      const adds = await Promise.allSettled(
        [0, 1, 2, 3].map((shard) => part.shard(shard).add(0.6 * MIB)),
      )
      // Each of the two leaders admits at most one.
      expect(adds.filter(({ status }) => status === 'fulfilled').length).toBeOneOf([1, 2])
    },
    'raft',
    { c: MIB },
  ))

test('a shard is not moved to a host that lacks the quota for it', () =>
  simulated(
    open,
    async ({ on, start, pass, status, eventually }) => {
      const { part, cluster } = on('a')
      for (const shard of [0, 1, 2, 3]) await part.shard(shard).add(1.1 * MIB)
      await start('d')
      await cluster.admin.join('d')
      await pass(8_000)
      expect((await status('a'))?.store?.shards.flatMap(({ voters }) => voters)).not.toContain('d')
      for (const shard of [0, 1, 2, 3]) await part.shard(shard).clear()
      await eventually(async () =>
        expect((await status('a'))?.store?.shards.flatMap(({ voters }) => voters)).toContain('d'),
      )
    },
    'raft',
    { d: MIB },
  ))

test('the quota of a host that is down still counts after the other hosts restart', () =>
  simulated(
    open,
    async ({ sim, on, start, pass }) => {
      await on('a').part.shard(0).add(MIB)
      await pass(2_500)
      for (const id of ['a', 'b', 'c']) sim.crash(id)
      await start('a', 'b')
      await on('a').part.all().count()
      await expect(on('a').part.shard(0).add(1_000)).rejects.toMatchObject(FULL)
    },
    'raft',
    { c: MIB },
  ))

test('a repair does not fill its target beyond the quota', () =>
  simulated(
    open,
    async ({ sim, on, start, pass, status }) => {
      for (const shard of [0, 1, 2, 3])
        await on('a')
          .part.shard(shard)
          .add(0.3 * MIB)
      await start('d')
      await on('a').cluster.admin.join('d')
      sim.crash('c')
      await pass(25_000)
      const shards = (await status('a'))?.store?.shards
      expect(shards?.filter(({ voters }) => voters.includes('d'))).toHaveLength(3)
    },
    'raft',
    { d: MIB },
  ))

test('a replica that is low on disk space stops growth, but not deletes', () =>
  simulated(open, async ({ on }) => {
    const shard = on('a').part.shard(0)
    await shard.add(1_000)
    for (const id of ['a', 'b', 'c']) {
      on(id).cluster.host.checkDiskSpace = (hosts) => {
        if (!hosts.includes('c')) return
        throw new QuorateError('NO_SPACE', 'the disk of host c is full', {
          details: { hosts: ['c'] },
        })
      }
    }
    await expect(shard.add(1_000)).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(await shard.clear()).toBe(0)
  }))
