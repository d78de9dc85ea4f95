// Durable timers through cancellation, failover, moves and restores.
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { gatewayOf } from '../../src/internal.ts'
import { machineOf, simulated } from '../support/world.ts'

/** Part of the stored format. */
const FAILURES_ID = '\0quorate.failures'

const alarms = defineStore({
  name: 'alarms',
  initial: { rung: [] as string[] },
  // Callers cannot pass arguments to `ring`, but timers can.
  schemas: { ring: [] },
  commands: {
    set(_, id: string, delayMs: number) {
      this.schedule(id, delayMs, 'ring', id, this.now() + delayMs)
      if (id === 'refused') throw new Error(id)
    },
    run(_, id: string, command: string) {
      this.schedule(id, 0, command)
    },
    refuse() {
      throw new Error('refused')
    },
    date: (state) => new Date(state.rung.push('dated')),
    unset(_, id: string) {
      return this.cancel(id)
    },
    ring(state, id: string, dueMs: number) {
      state.rung.push(this.now() < dueMs ? 'early' : id)
      if (id === 'broken') throw Object.assign(new Error(id), { code: 'NO_SPACE' })
    },
  },
  queries: { rung: (state) => state.rung },
})
const open = (cluster: Cluster) => hostStore(cluster, alarms)

test('timers fire once and in order, unless they are cancelled or their command throws', () =>
  simulated(open, async ({ on, pass }) => {
    const shard = on('a').part.shard(0)
    for (const id of ['replaced', 'cancelled', 'broken', 'plain']) await shard.set(id, 2_000)
    await expect(shard.set('refused', 0)).rejects.toThrow('refused')
    await shard.set('replaced', 3_000)
    expect([await shard.unset('cancelled'), await shard.unset('cancelled')]).toEqual([true, false])
    await pass(3_200)
    expect(await shard.rung()).toEqual(['plain', 'replaced'])
    expect(await shard.unset('broken')).toBe(false)
  }))

test.each(['raft', 'paxos'])(
  'with %s, a timer of an idle shard fires after its leader has crashed',
  (algorithm) =>
    simulated(
      open,
      async ({ on, sim, pass, eventually, status }) => {
        await on('a').part.shard(0).set('late', 20_000)
        const [leader = ''] = Object.keys((await status('a'))?.leaders ?? {})
        await pass(18_000)
        sim.crash(leader)
        const other = on(leader === 'a' ? 'b' : 'a').part
        await eventually(() => expect(machineOf(other).state['rung']).toEqual(['late']))
      },
      algorithm,
    ),
)

test('a timer survives a restore into another cluster and a move to other hosts', async () => {
  const chunks: Uint8Array[] = []
  await simulated(open, async ({ on }) => {
    await on('a').part.shard(0).set('kept', 40_000)
    for await (const chunk of on('a').cluster.backup({ compress: false })) chunks.push(chunk)
  })
  await simulated(open, async ({ on, start, eventually, status, pass }) => {
    await on('a').cluster.restore(async function* () {
      yield* chunks
    })
    await start('d', 'e', 'f')
    for (const id of 'def') await on('a').cluster.admin.join(id)
    for (const id of 'abc') await on('a').cluster.admin.drain(id)
    await eventually(async () => expect((await status('d'))?.hosts).toEqual({ d: 1, e: 1, f: 1 }))
    expect(await on('d').part.shard(0).rung()).toEqual([])
    await pass(45_000)
    expect(await on('d').part.shard(0).rung()).toEqual(['kept'])
  })
})

test('failures stay in the status through a failover, until they are scheduled or cancelled', () =>
  simulated(open, async ({ on, sim, pass, eventually, status }) => {
    await on('a').part.shard(0).set('broken', 0)
    for (let at = 10; at < 23; at++) await on('a').part.shard(0).run(`t${at}`, 'refuse')
    await on('a').part.shard(0).run('dated', 'date')
    await pass(500)
    const [leader = ''] = Object.keys((await status('a'))?.leaders ?? {})
    sim.crash(leader)
    const id = leader === 'a' ? 'b' : 'a'
    const [shard, { timers }] = [on(id).part.shard(0), gatewayOf(on(id).part)]
    const failed = async () => (await status(id))?.store?.failedTimers
    expect(await shard.rung()).toEqual(['dated'])
    expect(await shard.unset(FAILURES_ID)).toBe(false)
    await expect(shard.set(FAILURES_ID, 0)).rejects.toThrow('reserved')
    await eventually(async () => expect(await failed()).toEqual({ ring: 1, refuse: 13 }))
    expect((await timers.list({ limit: 2 }, 5_000)).rows).toMatchObject([
      { id: 'broken', state: 'failed', error: 'Error: broken' },
      { id: 't10' },
    ])
    await shard.run('broken', 'date')
    expect(await shard.unset('t13')).toBe(false)
    expect(await timers.cancel({ kind: 'timer', shard: 0, id: 't14' }, 5_000)).toBe(true)
    await pass(500)
    expect(await failed()).toEqual({ refuse: 11 })
  }))
