// Transactions under faults in the simulator. TXN_SEEDS sets the number of schedules per algorithm, SOAK_SEED the first
// seed, and TXN_CONSENSUS selects one algorithm.
import { expect, test } from 'vitest'
import { seedsOf } from '../../operator/schedule.ts'
import { runSchedule } from './run.ts'
import { drawSchedule, drawSignalled } from './schedule.ts'
import { sweep } from './sweep.ts'

const seeds = seedsOf('TXN_SEEDS', 200)
const algorithms = (['raft', 'paxos'] as const).filter(
  (name) => name === (process.env.TXN_CONSENSUS ?? name),
)

test.each(algorithms)(
  'transactions on %s are strictly serializable under faults',
  async (name) => {
    expect((await sweep(name, seeds)).join('\n\n')).toBe('')
  },
  60_000 + 5_000 * seeds.length,
)

test('a paused host gets its timers back although the end of the pause is rounded', async () => {
  expect((await runSchedule(drawSchedule('paxos', 767_950_400))).problems).toEqual([])
})

test('a seed replays the same schedule', async () => {
  expect(await runSchedule(drawSignalled('raft', 1))).toEqual(
    await runSchedule(drawSignalled('raft', 1)),
  )
})
