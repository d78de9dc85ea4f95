// A custom store through growth, failures and operator mistakes, on simulated hosts.
import { describe, expect, test } from 'vitest'
import { machineOf, openCounters, simulated } from './support/world.ts'

const SHARDS = [0, 1, 2, 3]

describe.each(['raft', 'paxos'])('with %s', (algorithm) => {
  test('every command runs once while all initial hosts are replaced, one after a crash', () =>
    simulated(
      openCounters,
      async ({ sim, on, start, eventually, status }) => {
        await on('a').part.shard(0).get()
        await start('d', 'e', 'f')
        const { cluster, part } = on('f')
        let count = 0
        const underLoad = (check: () => unknown): Promise<void> =>
          eventually(async () => {
            count++
            await Promise.all(SHARDS.map((shard) => part.shard(shard, { timeoutMs: 30_000 }).add()))
            await check()
          })
        for (const id of ['d', 'e', 'f']) await cluster.admin.join(id)
        await expect(cluster.admin.leave('a')).rejects.toThrow(
          /still holds shard \d of store-counters/,
        )
        await underLoad(async () =>
          expect(Object.values((await status('f'))!.hosts)).toEqual([2, 2, 2, 2, 2, 2]),
        )
        sim.destroy('a')
        await underLoad(async () => expect((await status('f'))?.hosts).not.toHaveProperty('a'))
        for (const id of ['a', 'b', 'c']) {
          await cluster.admin.drain(id)
          await underLoad(() => cluster.admin.leave(id))
          sim.destroy(id)
        }
        for (const shard of SHARDS) expect(await on('d').part.shard(shard).get()).toBe(count)
        await eventually(async () =>
          expect(Object.values((await status('f'))!.leaders).sort((a, b) => a - b)).toEqual([
            1, 1, 2,
          ]),
        )
        expect(await cluster.status()).toMatchObject({
          failuresTolerated: 1,
          sets: [{ underReplicated: [] }],
        })
      },
      algorithm,
    ))

  test('a wiped host and a lagging host form no quorum without an acknowledged command', () =>
    simulated(
      (cluster) => openCounters(cluster, 1),
      async ({ sim, on, start, eventually }) => {
        await on('a').part.shard(0).add()
        await on('c').part.close()
        await on('a').part.shard(0).add()
        // The map keeps its quorum, so only the record of the disk protects the shard.
        await on('a').part.close()
        sim.wipe('b')
        await start('b')
        const lagging = openCounters(on('c').cluster, 1)
        await expect(lagging.shard(0).get()).rejects.toMatchObject({ code: 'TIMEOUT' })
        expect((await on('c').cluster.status()).failuresTolerated).toBe(-1)
        openCounters(on('a').cluster, 1)
        expect(await lagging.shard(0).get()).toBe(2)
        await eventually(async () =>
          expect((await on('c').cluster.status()).failuresTolerated).toBe(1),
        )
      },
      algorithm,
    ))
})

test('a command whose response is lost runs once', () =>
  simulated(
    (cluster) => openCounters(cluster, 1),
    async ({ sim, on, start, pass }) => {
      await start('d')
      await on('d').part.shard(0).add()
      for (const id of ['a', 'b', 'c']) sim.setCut(id, 'd', true)
      const added = on('d').part.shard(0, { timeoutMs: 30_000 }).add()
      await pass(3_000)
      expect(await on('a').part.shard(0).get()).toBe(2)
      for (const id of ['a', 'b', 'c']) sim.setCut(id, 'd', false)
      expect([await added, await on('a').part.shard(0).get()]).toEqual([2, 2])
    },
  ))

test('setReplicas shrinks and grows a store, and a power loss keeps its state', () =>
  simulated(openCounters, async ({ sim, on, start, eventually }) => {
    await on('a').part.key('x').add()
    const { admin } = on('a').cluster
    for (const replicas of [1, 3]) {
      await admin.setReplicas(replicas)
      await eventually(async () => {
        const { sets } = await admin.placement()
        expect(sets?.[0]?.shards.map(({ voters }) => voters.length)).toEqual(
          SHARDS.map(() => replicas),
        )
      })
    }
    for (const id of ['a', 'b', 'c']) sim.crash(id, true)
    await start('a', 'b', 'c')
    expect(await on('b').part.key('x').get()).toBe(1)
  }))

test('verify finds and restores a replica that differs', () =>
  simulated(
    (cluster) => openCounters(cluster, 2),
    async ({ on, eventually }) => {
      const { cluster, part } = on('a')
      await part.shard(1).add()
      await eventually(() => expect(machineOf(on('b').part, 1).state['count']).toBe(1))
      machineOf(on('b').part, 1).state['count'] = 7
      const problems = async (restore: boolean) =>
        (await cluster.admin.verify({ restore, timeoutMs: 60_000 }))[0]?.problems
      expect(await problems(false)).toEqual([{ item: 'shard 1', host: 'b', result: 'different' }])
      expect(await problems(true)).toEqual([{ item: 'shard 1', host: 'b', result: 'restored' }])
      expect(await problems(false)).toEqual([])
      expect(await part.shard(1).get()).toBe(1)
    },
  ))

test('another partitioner, a second store of one name and calls after close are refused', () =>
  simulated(openCounters, async ({ on }) => {
    const { cluster, part } = on('a')
    await part.key('x').add()
    expect(() => openCounters(cluster)).toThrow(expect.objectContaining({ code: 'CONFLICT' }))
    expect(() => openCounters(cluster, 0)).toThrow(
      expect.objectContaining({ code: 'INVALID_OPTIONS' }),
    )
    expect(() => part.shard(4)).toThrow('from 0 to 3')
    await part.close()
    await expect(part.key('x').add()).rejects.toMatchObject({ code: 'CLOSED' })
    await expect(openCounters(cluster, 5).key('x').get()).rejects.toThrow(
      'another partitioner, of 4 shards',
    )
  }))
