// The run-length encoded epochs of a log, also after its first segments were collected.
import { expect, it } from 'vitest'
import { EpochRuns } from '../../src/groups/epoch-runs.ts'

it('EpochRuns keeps epochs in order when the log is truncated before its first known entry', () => {
  // Entry 13 is the first in the remaining segments; then the log was truncated at 11.
  const runs = new EpochRuns(12, 0)
  runs.push(13, 3)
  runs.truncate(11)
  runs.push(11, 5)
  // A state record tells where the log begins, and copies of entries fill what is between.
  runs.extendFront(4, 2)
  for (let index = 5; index <= 10; index++) runs.put(index, index < 6 ? 2 : 4)
  expect(runs.between(4, 11)).toEqual([
    { from: 4, epoch: 2 },
    { from: 6, epoch: 4 },
    { from: 11, epoch: 5 },
  ])
})
