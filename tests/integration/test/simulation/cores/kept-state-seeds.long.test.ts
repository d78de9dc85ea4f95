// Random runs of both algorithms with state machines that keep their state on disk.
// KEPT_SEED repeats one run; KEPT_SEEDS sets their number, and KEPT_FIRST_SEED the first.
import { expect, test } from 'vitest'
import { KeptRun } from './kept-state-run.ts'

const only = process.env['KEPT_SEED']
const first = Number(only ?? process.env['KEPT_FIRST_SEED'] ?? 1)
const count = only === undefined ? Number(process.env['KEPT_SEEDS'] ?? 50) : 1

test.each(['raft', 'paxos'] as const)('%s keeps its guarantees and recovers', (algorithm) => {
  let excused = 0
  for (let seed = first; seed < first + count; seed++) {
    const run = new KeptRun(algorithm, seed)
    if (only !== undefined) run.log = (...what) => console.log(run.group.now, ...what)
    try {
      if (!run.run()) excused++
    } catch (cause) {
      throw new Error(`KEPT_SEED=${seed}, after seeds ${first} to ${seed}: ${String(cause)}`, {
        cause,
      })
    }
  }
  // Most runs must stay within what a group has to outlive.
  expect(excused).toBeLessThanOrEqual(1 + count / 4)
})
