// Log time that is ahead of the clocks, while hosts restart and leaders change. A lock counts on it
// gaining no more than a second on the true time after a renewal.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { APART_MS, shardTime } from '../../src/time/shard-time.ts'

const EPOCH = 1_700_000_000_000
const HOUR = 3_600_000
const SEEDS = 3_000

/** Three replicas, whose times of the majority are wrong by so much. */
function shard(aheadMs: number, errorsMs = [0, 0, 0]) {
  const clock = new ManualClock()
  let logMs = EPOCH + aheadMs
  const clusterMs = (host: number): number => EPOCH + clock.now() + errorsMs[host]!
  const start = () => {
    const time = shardTime(clock)
    time.applied(logMs, undefined)
    return time
  }
  const times = [start(), start(), start()]
  const timeAt = (host: number): number => times[host]!.at(clusterMs(host))
  /** Commits a command of a leader, and returns the log time. */
  const commit = (leader: number, latencyMs = 0): number => {
    logMs = timeAt(leader)
    clock.advance(latencyMs)
    for (const [host, time] of times.entries()) time.applied(logMs, clusterMs(host))
    return logMs
  }
  const restart = (host: number): void => void (times[host] = start())
  return { clock, clusterMs, timeAt, commit, restart }
}

test('the next leader does not take the lag of a restarted one for drift', () => {
  const { clock, commit, restart } = shard(HOUR)
  commit(0)
  clock.advance(2_000)
  restart(1)
  clock.advance(1_000)
  const renewedMs = commit(1)
  clock.advance(20_000)
  expect(commit(0) - renewedMs).toBe(19_980)
})

test('a command that leaves log time as it is holds the next leader back too', () => {
  const { clock, timeAt, commit, restart } = shard(HOUR)
  commit(0)
  clock.advance(900)
  restart(1)
  timeAt(1)
  // Host 1 is 900 ms behind, and waits for the log time of host 0.
  const logMs = commit(0)
  clock.advance(800)
  expect(commit(1)).toBe(logMs)
  clock.advance(700)
  restart(2)
  expect(commit(2)).toBe(logMs)
  expect(commit(0) - logMs).toBeLessThanOrEqual(APART_MS)
})

test('commands do not lose the time that their commits take', () => {
  const { commit } = shard(HOUR)
  const firstMs = commit(0, 200)
  for (let count = 1; count < 100; count++) commit(count % 3, 200)
  expect(commit(0) - firstMs).toBeGreaterThanOrEqual(19_980 - 200)
})

test.each([0, 1_500, HOUR])(
  `log time that is %i ms ahead gains at most a second, seeds 1 to ${SEEDS}`,
  (aheadMs) => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = createRandom(seed)
      const below = (end: number): number => random.below(end)
      const errorsMs = [below(20), below(20), below(20)]
      const { clock, clusterMs, timeAt, commit, restart } = shard(aheadMs, errorsMs)
      let [leader, leastMs, gainMs, strayMs] = [0, Number.POSITIVE_INFINITY, 0, 0]
      for (let step = 0; step < 100; step++) {
        clock.advance(below([20, 1_000, 4_000][below(3)]!))
        const [action, host] = [below(10), below(3)]
        if (action === 0) restart(host)
        else if (action < 3) leader = host
        else if (action < 5) timeAt(host)
        else {
          const [atMs, majorityMs] = [clock.now(), clusterMs(leader)]
          const logMs = commit(leader, below(2) * below(300))
          leastMs = Math.min(leastMs, logMs - atMs)
          gainMs = Math.max(gainMs, logMs - atMs - leastMs)
          strayMs = Math.max(strayMs, Math.abs(logMs - majorityMs))
        }
      }
      expect(gainMs, `seed ${seed}`).toBeLessThanOrEqual(APART_MS)
      expect(aheadMs > 0 || strayMs < 20, `seed ${seed}`).toBe(true)
    }
  },
)
