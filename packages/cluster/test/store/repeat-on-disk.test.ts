// Which tests `repeatWithRecordsOnDisk` repeats. If it repeated none, the suites would pass without any disk.
import { describe, expect, onTestFinished, test } from 'vitest'
import { hostJournals } from '../support/journals.ts'
import { openCounters, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

/** The hosts that have a database, in each run of each test. */
const runs = { perKey: [] as string[], initial: [] as string[] }

const disksOf = ({ databaseOf }: World<unknown>): string =>
  ['a', 'b', 'c'].filter((id) => databaseOf(id) !== undefined).join()

// With SIM_ON_DISK, no test is repeated.
describe.skipIf(process.env.SIM_ON_DISK !== undefined)('a scenario', () => {
  test('of a store with perKey runs in memory, and then with mixed hosts', async () => {
    await simulated(
      (cluster) => hostJournals(cluster, 1),
      async (world) => void runs.perKey.push(disksOf(world)),
    )
    onTestFinished(() => expect(runs.perKey).toEqual(['', 'a,b']))
  })

  test('of a store with initial runs once', async () => {
    await simulated(openCounters, async (world) => void runs.initial.push(disksOf(world)))
    onTestFinished(() => expect(runs.initial).toEqual(['']))
  })
})
