// The live records of an idle group must not prevent the removal of segments, or busy groups would fill the disk.
import { beforeEach, expect, it } from 'vitest'
import type { LogStorage } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { offsetAt } from '../../src/format/segment.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { recovered } from '../support/crash-run.ts'
import { ALGORITHM, entry, opened, segmentCount, snapshotAt, workOn } from '../support/samples.ts'

beforeEach(forbidAssertions)

async function fill(log: LogStorage, entries: number, bytes = 900): Promise<void> {
  for (let index = 1; index <= entries; index++)
    await log.write({ seq: index, append: [entry(index, bytes)] })
}

async function entriesOfQuiet(fs: CrashFs): Promise<readonly string[]> {
  const storage = await opened(fs)
  const { tail } = await storage.group('quiet', ALGORITHM).load()
  await storage.close()
  return tail.map(({ index, payload }) => `${index}: ${payload.length} of ${payload[0]}`)
}

it.each([
  ['a third of the oldest segment', 4, 900],
  ['most of the oldest segment', 9, 900],
  ['two segments', 25, 900],
  ['entries that are larger than half a segment', 3, 9000],
  ['an entry that is larger than a segment', 1, 40_000],
])('old segments are freed even if an idle group still needs %s', async (_what, entries, bytes) => {
  const fs = crashFs()
  fs.tracks = false
  const storage = await opened(fs)
  await fill(storage.group('quiet', ALGORITHM), entries, bytes)
  // About fifty segments of 16 KiB, of which hardly any is needed.
  await workOn(storage.group('busy', ALGORITHM), 600)
  expect(segmentCount(fs)).toBeLessThan(10)
  await storage.close()
  const kept = Array.from({ length: entries }, (_, at) => `${at + 1}: ${bytes} of ${at + 1}`)
  expect(await entriesOfQuiet(fs)).toEqual(kept)
})

it('an idle group loses no entry if the power fails at any point during garbage collection', async () => {
  const fs = crashFs()
  const storage = await opened(fs)
  await fill(storage.group('quiet', ALGORITHM), 25)
  const states: CrashFs[] = []
  let syncs = 0
  fs.hook = ({ name }) => {
    if (!['syncDir', 'unlink', 'datasync'].includes(name) || ++syncs % 3 !== 0) return
    const half = (states.length % 2) * (fs.effects.length >> 1)
    states.push(fs.afterCrash(fs.effects.slice(0, half)))
  }
  await workOn(storage.group('busy', ALGORITHM), 150)
  fs.hook = undefined
  await storage.close()
  expect(states.length).toBeGreaterThan(50)
  const kept = Array.from({ length: 25 }, (_, at) => `${at + 1}: 900 of ${at + 1}`)
  for (const state of states) expect(await entriesOfQuiet(state)).toEqual(kept)
})

it('old segments are freed even if an entry that only the fallback snapshot needs is unreadable', async () => {
  const fs = crashFs()
  fs.tracks = false
  let storage = await opened(fs)
  const quiet = storage.group('quiet', ALGORITHM)
  await fill(quiet, 9)
  for (const [seq, index] of [
    [10, 2],
    [11, 8],
  ] as const)
    await quiet.write({
      seq,
      append: [],
      snapshot: await snapshotAt(quiet, index),
      compactTo: index,
    })
  await storage.close()
  // Entry 5 is kept for a start from the snapshot at 2.
  const place = recovered(fs, ({ groups, segments }) => {
    const [image] = groups.byNumber.values()
    return offsetAt(segments[0]!.header, image!.table.position(5))
  })
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  file.writev([Uint8Array.of(0xff)], place + 40)
  file.close()
  storage = await opened(fs)
  await workOn(storage.group('busy', ALGORITHM), 300)
  expect(segmentCount(fs)).toBeLessThan(10)
  await storage.close()
  expect(await entriesOfQuiet(fs)).toEqual(['9: 900 of 9'])
})
