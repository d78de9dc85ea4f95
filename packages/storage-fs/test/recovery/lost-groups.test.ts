// A log may begin with any segment. A group that is lost with the oldest segment must be reported, but a dropped group
// must not.
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY } from '../support/crash-run.ts'
import { ALGORITHM, entry, opened, segmentCount, settled } from '../support/samples.ts'

const FIRST = `${DIRECTORY}/log/0000000001.seg`
const VOTE = Uint8Array.of(1)

/** The disk after a crash, without its first segment, which had all records of the group `quiet` but its drop. */
async function withoutFirst(drop: 'never' | 'in the first' | 'in the second'): Promise<CrashFs> {
  const fs = crashFs()
  const storage = await opened(fs)
  // Until the next segment is ready, the end of this one takes no entries.
  await settled()
  const quiet = storage.group('quiet', ALGORITHM)
  await quiet.write({ seq: 1, append: [entry(1, 11_000)], hardState: VOTE })
  await quiet.close()
  // A drop alone writes no slot of `meta`, so the last slot has the group in each case.
  if (drop === 'in the first') await storage.drop('quiet')
  const hardState = drop === 'in the first' ? undefined : VOTE
  await storage.group('later', ALGORITHM).write({ seq: 1, append: [entry(1, 11_000)], hardState })
  if (drop === 'in the second') await storage.drop('quiet')
  const disk = fs.afterCrash(fs.effects)
  await storage.close()
  if (segmentCount(disk) === 2) disk.unlink(FIRST)
  expect(segmentCount(disk)).toBe(1)
  return disk
}

it('the storage refuses to start if a whole group was lost with the oldest segment', async () => {
  const fs = await withoutFirst('never')
  await expect(opened(fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  expect(verifyStoreOn(fs, DIRECTORY).findings).toMatchObject([{ kind: 'damage' }])
  expect(salvageStoreOn(fs, DIRECTORY, { dryRun: false }).namelessGroups).toBe(1)
  const storage = await opened(fs)
  expect([storage.groups().map(({ id }) => id), storage.mayLackGroups]).toEqual([['later'], true])
  await storage.close()
})

it.each(['in the first', 'in the second'] as const)(
  'if the first segment is missing, a group whose drop was recorded %s segment is not reported as lost',
  async (drop) => {
    const fs = await withoutFirst(drop)
    expect(salvageStoreOn(fs, DIRECTORY, { dryRun: true }).namelessGroups).toBe(0)
    const storage = await opened(fs)
    expect(storage.groups().map(({ id }) => id)).toEqual(['later'])
    await storage.close()
  },
)
