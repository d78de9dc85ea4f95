// A close and a garbage collection both wait for the acknowledgement of a vote. Only one of them may write the log at a
// time.
import { createRandom } from '@quorate/core'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { ALGORITHM, entry, opened, segmentCount, settled, snapshotAt } from '../support/samples.ts'

beforeEach(forbidAssertions)

it.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'closing the storage during garbage collection loses no entry (seed %s)',
  async (seed) => {
    const fs = crashFs()
    const random = createRandom(seed)
    const storage = storageOver(fs, random, {}, async () => {
      for (let turns = random.below(4); turns > 0; turns--) await settled()
    })
    await storage.open(contextWith(new ManualClock(queueMicrotask)))
    const [quiet, busy] = [storage.group('quiet', ALGORITHM), storage.group('busy', ALGORITHM)]
    // Each segment has one small entry that stays needed.
    let last = 0
    while (segmentCount(fs) < 5) {
      last++
      await busy.write({ seq: last, append: [entry(last, 9000)] })
      await quiet.write({ seq: last, append: [entry(last, 8)] })
    }
    const snapshot = await snapshotAt(busy, last)
    await busy.write({ seq: last + 1, append: [], snapshot, compactTo: last })
    const vote = quiet.write({ seq: last + 1, append: [], hardState: Uint8Array.of(1) })
    // The log is not closed first: its close would end after the vote, when the collection has begun.
    await Promise.all([quiet.close(), busy.close(), storage.close(), vote])
    const again = await opened(fs.afterCrash(fs.effects))
    const { tail } = await again.group('quiet', ALGORITHM).load()
    expect(tail).toEqual(Array.from({ length: last }, (_, at) => entry(at + 1, 8)))
    expect(again.recovery?.tail).toBe('closed')
    await again.close()
  },
)
