// A busy client with mixed timeouts recovers from any outage, without a pause in its load (ADR 105).
import { createRandom } from '@quorate/core'
import { hostsOnDisk } from '@quorate/test-support/storage/hosts-on-disk'
import { expect, test } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores } from '../../src/index.ts'
import { listenerOf, simulated } from '../support/world.ts'

const FIRST_SEED = Number(process.env['SOAK_SEED'] ?? 1)
const SEEDS = Array.from(
  { length: Number(process.env['OVERLOAD_SEEDS'] ?? 24) },
  (_, at) => FIRST_SEED + at,
)
const KEYS = 4
/** Simulated times, from the start of the load. */
const AT_MS = { outage: 300, recovered: 7_000, end: 8_000 }

const votes = defineStore({
  name: 'votes',
  shards: 1,
  perKey: { last: -1, count: 0, isOrdered: true },
  commands: {
    vote(option, number: number) {
      option.isOrdered &&= number > option.last
      option.last = number
      option.count++
    },
  },
  queries: { get: (option) => option },
})

test.each(SEEDS)('commands finish in time and in order after an outage (SOAK_SEED=%i)', (seed) =>
  simulated(
    async (cluster) => {
      const store = hostStore(cluster, votes)
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
      return store
    },
    async ({ sim, on, pass }) => {
      const random = createRandom(seed)
      await on('a').part.key('first').vote(0)
      await pass(2_000)
      const leader = on('a')
        .cluster.host.replicas()
        .find(({ group }) => !group.endsWith('-map'))!
        .consensus().leader!
      const follower = ['a', 'b', 'c'].find((id) => id !== leader)!
      const { clock, dialer } = sim.client('client')
      const client =
        seed % 2 === 0
          ? on(follower).part
          : await connectStore(votes, [follower], { clock, dialer, random: random.fork('client') })
      const outages = [
        () =>
          sim.plan([{ atMs: 0, kind: 'pause', host: leader, forMs: 500 + random.below(2_000) }]),
        () => sim.crash(leader),
      ]
      sim.after(AT_MS.outage, outages[random.below(2)]!)
      const counts = { done: 0, failed: 0, failedLate: 0 }
      const calls: Promise<unknown>[] = []
      for (let number = 0, beganMs = sim.nowMs; sim.nowMs - beganMs < AT_MS.end; number++) {
        const isLate = sim.nowMs - beganMs > AT_MS.recovered
        const options = random.below(2) === 0 ? { timeoutMs: 50 + random.below(450) } : {}
        const call = client.key(`option-${random.below(KEYS)}`, options).vote(number)
        const fail = (): number => counts[isLate ? 'failedLate' : 'failed']++
        calls.push(call.then(() => counts.done++, fail))
        if (number % 4 === 3) await pass(10)
      }
      await Promise.all(calls)
      const options = await Promise.all(
        Array.from({ length: KEYS }, (_, key) => client.key(`option-${key}`).get()),
      )
      const applied = options.reduce((sum, { count }) => sum + count, 0)
      expect(counts.failed).toBeGreaterThan(0)
      expect(counts.failedLate).toBe(0)
      expect(options.filter(({ isOrdered }) => !isOrdered)).toEqual([])
      expect(applied).toBeGreaterThanOrEqual(counts.done)
      expect(applied).toBeLessThanOrEqual(counts.done + counts.failed)
    },
    seed % 4 < 2 ? 'raft' : 'paxos',
    {},
    undefined,
    { onDisk: hostsOnDisk(seed) },
  ),
)
