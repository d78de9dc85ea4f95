// The epoch of an entry whose only record, a copy, is lost. A leader compares the one before its first entry with the
// logs of others: with too early an epoch, an entry that was replaced would match.
import { expect, it } from 'vitest'
import { salvageStoreOn } from '../src/repair/salvage.ts'
import { MEMBERSHIP, entry } from './fs/samples.ts'
import { flip, positionOf, store } from './fs/stores.ts'

/** A payload after which a salvage begins another frame. */
const FRAME_END_BYTES = 262_144

it.each([
  ['the next entry', 5, 5],
  ['the snapshot', 3, 3],
])('gives a lost copy before the first entry the epoch of %s', async (_, last, covered) => {
  const host = await (await store()).append(1, 2)
  const append = [entry(3, FRAME_END_BYTES), entry(4), entry(5)].slice(0, last - 2)
  await host.write({ append: append.map((one) => ({ ...one, epoch: 2 })) })
  for (const [index, epoch, compactTo] of [
    [1, 1, 1],
    [covered, 2, 3],
  ] as const) {
    const writer = await host.log.snapshotWriter({ index, epoch, membership: MEMBERSHIP })
    await host.write({ snapshot: await writer.finish(), compactTo })
  }
  const fs = await host.closed()
  // This makes copies of all entries, as a collection does.
  salvageStoreOn(fs, '/data', { dryRun: false })
  flip(fs, positionOf(fs, 'copy', 3))
  salvageStoreOn(fs, '/data', { dryRun: false })
  const { log, storage } = await store({}, fs)
  expect(await log.load()).toMatchObject({
    firstIndex: 4,
    faulty: [],
    epochs: [{ from: 3, epoch: 2 }],
  })
  await storage.close()
})
