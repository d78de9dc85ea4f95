// `untilCaughtUp` and `removeHost` on simulated hosts.
import { expect, it } from 'vitest'
import { removeHost, untilCaughtUp } from '../../src/index.ts'
import { openCounters, simulated } from '../support/world.ts'

it('removeHost refuses to leave too few hosts, and otherwise returns once the host has left', () =>
  simulated(openCounters, async ({ on, start, status }) => {
    const { cluster, part } = on('a')
    await part.shard(0).add()
    await expect(removeHost(cluster, 'c')).rejects.toThrow('2 hosts would remain for 3 replicas')
    expect((await cluster.admin.placement()).hosts['c']).toBe('active')

    await start('d')
    await cluster.admin.join('d')
    await expect(removeHost(cluster, 'c', { timeoutMs: 200 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    await removeHost(cluster, 'c')
    expect(Object.keys((await cluster.admin.placement()).hosts)).toEqual(['a', 'b', 'd'])
    expect((await status('a'))?.hosts).toEqual({ a: 4, b: 4, d: 4 })
    await removeHost(cluster, 'c')
    expect(await part.shard(0).get()).toBe(1)
  }))

it('removeHost counts neither a host that is down nor one that is being removed', () =>
  simulated(openCounters, async ({ sim, on, start, pass }) => {
    const { cluster } = on('a')
    await start('d')
    await cluster.admin.join('d')
    sim.crash('d')
    await pass(1_000)
    await expect(removeHost(cluster, 'c')).rejects.toThrow('2 hosts would remain')
    await start('d')
    await pass(1_000)
    const ends = await Promise.allSettled(['c', 'd'].map((id) => removeHost(cluster, id)))
    expect(ends.map(({ status }) => status)).toContain('rejected')
    const states = Object.values((await cluster.admin.placement()).hosts)
    expect(states.filter((state) => state === 'active').length).toBeGreaterThanOrEqual(3)
  }))

it('untilCaughtUp waits for a quorum, and ends with its timeout or signal', () =>
  simulated(openCounters, async ({ sim, on, start }) => {
    await on('a').part.shard(0).add()
    for (const id of ['a', 'b', 'c']) sim.crash(id)
    await start('a')
    const { cluster } = on('a')
    await expect(untilCaughtUp(cluster, { timeoutMs: 500 })).rejects.toThrow(
      /^waited 500 ms for host a to catch up: \w+/,
    )
    await expect(untilCaughtUp(cluster, { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'ABORTED',
    })
    await start('b')
    await untilCaughtUp(cluster)
    expect(cluster.hasCaughtUp()).toBe(true)
  }))

it('untilCaughtUp rejects a definition that conflicts with the stored data', () => {
  let shards = 4
  return simulated(
    (cluster) => openCounters(cluster, shards),
    async ({ sim, on, start }) => {
      await on('a').part.shard(0).add()
      sim.crash('a')
      shards = 8
      await start('a')
      await expect(untilCaughtUp(on('a').cluster)).rejects.toThrow('another partitioner')
    },
  )
})
