// The epoch that a salvage gives to an entry whose record or copy is lost. A leader compares the epoch before its first
// entry with the logs of its peers: if it is too low, a replaced entry would match, and if it is too high, the true
// entry would not.
import type { Entry, EpochRun } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { ALGORITHM, MEMBERSHIP, entry, snapshotAt, workOn } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { failing, flip, positionOf, store } from '../support/stores.ts'

/** A payload after which a salvage begins another frame. */
const FRAME_END_BYTES = 262_144

it.each([
  ['before', 5, 5],
  ['at', 3, 3],
])(
  'a salvaged log starts at its snapshot’s epoch if a relocated entry %s the snapshot index is lost',
  async (_, last, covered) => {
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
      firstIndex: covered + 1,
      faulty: [],
      epochs: [{ from: covered, epoch: 2 }],
    })
    await storage.close()
  },
)

function at(index: number, epoch: number, bytes = 8): Entry {
  return { ...entry(index, bytes), epoch }
}

/** Closes a store after a last entry. The others have been moved before, from a segment that is still there. */
async function movedBefore(host: Store, last: Entry): Promise<CrashFs> {
  failing(host.fs, 'unlink', 'EPERM', /\.seg$/)
  await workOn(host.storage.group('busy', ALGORITHM), 45)
  await host.write({ append: [last] })
  return host.closed()
}

it.each([
  ['one entry', 3],
  ['two entries', 4],
])(
  'a salvage uses the epoch of an overwritten entry’s replacement if the record that truncated %s is lost',
  async (_, last) => {
    const host = await store()
    await host.write({ append: [1, 2, 3, 4].slice(0, last).map((index) => at(index, 1)) })
    await host.write({ truncateFrom: 3, append: [at(3, 2), at(4, 2)] })
    for (const [index, epoch, compactTo] of [
      [1, 1, 1],
      [4, 2, 3],
    ] as const) {
      const writer = await host.log.snapshotWriter({ index, epoch, membership: MEMBERSHIP })
      await host.write({ snapshot: await writer.finish(), compactTo })
    }
    const fs = await movedBefore(host, at(5, 2))
    flip(fs, positionOf(fs, 'truncate', 3))
    const { groups } = salvageStoreOn(fs, '/data', { dryRun: false })
    expect(groups[0]).toMatchObject({ id: 'g', uncertain: false })
    const { log, storage } = await store({}, fs)
    expect(await log.load()).toMatchObject({
      firstIndex: 4,
      faulty: [],
      epochs: [{ from: 3, epoch: 2 }],
    })
    await storage.close()
  },
)

it.each([
  ['no overwritten entry', 2, [{ first: 1, last: 2 }]],
  ['the originals of the same epoch', 1, []],
])('if relocated copies of entries are lost, a salvage keeps %s', async (_, epoch, faulty) => {
  const host = await store()
  await host.write({ append: [at(1, 1), at(2, 1, epoch > 1 ? 8 : 4000)] })
  // These are too large to be moved together.
  const append = [at(2, epoch, 4000), at(3, epoch, 4000)].filter(
    ({ index }) => index > 2 || epoch > 1,
  )
  await host.write({ truncateFrom: append[0]!.index, append })
  const fs = await movedBefore(host, at(4, epoch))
  const lost = [positionOf(fs, 'entry', 3), positionOf(fs, 'copy', 2)]
  for (const position of lost) flip(fs, position)
  const { groups } = salvageStoreOn(fs, '/data', { dryRun: true })
  expect(groups[0]).toMatchObject({ id: 'g', lastIndex: 4, faulty, uncertain: false })
})

/** Takes a snapshot of epoch 2, and compacts up to the entry before it. */
async function compactBefore(host: Store, index: number): Promise<void> {
  const writer = await host.log.snapshotWriter({ index, epoch: 2, membership: MEMBERSHIP })
  await host.write({ snapshot: await writer.finish(), compactTo: index - 1 })
}

/** The epochs of the log after a salvage that is certain of it. */
async function salvagedEpochs(fs: CrashFs): Promise<readonly EpochRun[]> {
  const { groups } = salvageStoreOn(fs, '/data', { dryRun: false })
  expect(groups[0]).toMatchObject({ id: 'g', uncertain: false })
  const { log, storage } = await store({ onDamage: 'repair' }, fs)
  const { epochs } = await log.load()
  await storage.close()
  return epochs
}

it.each([
  ['only appended entries', 1],
  ['also overwrote an entry', 2],
])(
  'a salvage compacts the log past a lost entry that the snapshot covers, if the lost write %s',
  async (_, last) => {
    const host = await (await store()).append(1, last)
    await host.write({ truncateFrom: 2, append: [at(2, 2), at(3, 2)] })
    await compactBefore(host, 3)
    await host.write({ append: [at(4, 2)], hardState: Uint8Array.of(2) })
    const fs = await host.closed()
    flip(fs, positionOf(fs, 'entry', 3))
    expect(await salvagedEpochs(fs)).toEqual([{ from: 3, epoch: 2 }])
  },
)

it('a salvage compacts the log up to its snapshot if the last compacted entry is lost', async () => {
  const before = await store()
  await before.write({ append: [at(1, 1), at(2, 2, FRAME_END_BYTES), at(3, 2)] })
  // A hole gets the epoch before the log, which is that of an unknown entry while the log begins at 1.
  await before.write({ snapshot: await snapshotAt(before.log, 1), compactTo: 1 })
  const copied = await before.closed()
  salvageStoreOn(copied, '/data', { dryRun: false })
  const host = await store({}, copied)
  await host.write({ append: [at(4, 2)], hardState: Uint8Array.of(2) })
  // After two snapshots, no fallback keeps the entry.
  for (const index of [3, 4]) {
    const writer = await host.log.snapshotWriter({ index, epoch: 2, membership: MEMBERSHIP })
    await host.write({ snapshot: await writer.finish(), compactTo: index - 2 })
  }
  const fs = await host.closed()
  flip(fs, positionOf(fs, 'copy', 2))
  expect(await salvagedEpochs(fs)).toEqual([{ from: 4, epoch: 2 }])
})

it('a salvage does not give a lost entry the epoch of an overwritten entry at that index', async () => {
  const host = await store()
  await host.write({ append: [at(1, 1), at(2, 3)], hardState: Uint8Array.of(4) })
  // These are too large to be moved together.
  await host.write({ truncateFrom: 2, append: [at(2, 2, 4000), at(3, 2, 4000)] })
  const fs = await movedBefore(host, at(4, 2))
  const lost = [positionOf(fs, 'entry', 3), positionOf(fs, 'copy', 2)]
  for (const position of lost) flip(fs, position)
  expect((await salvagedEpochs(fs)).map(({ epoch }) => epoch)).toEqual([0, 2])
})

it('a salvage gives the first entry after a snapshot the epoch of the next entry if its own record is lost', async () => {
  const before = await store()
  await before.write({ append: [at(1, 1), at(2, 1), at(3, 2, FRAME_END_BYTES), at(4, 2)] })
  const snapshot = await snapshotAt(before.log, 1)
  await before.write({ snapshot, compactTo: 1 })
  const copied = await before.closed()
  salvageStoreOn(copied, '/data', { dryRun: false })
  const host = await store({}, copied)
  await host.write({ append: [at(5, 2)], hardState: Uint8Array.of(2) })
  await snapshotAt(host.log, 2)
  const fs = await host.closed()
  fs.unlink(`/data/snapshots/1.${snapshot.id}.snap`)
  flip(fs, positionOf(fs, 'copy', 3))
  expect(await salvagedEpochs(fs)).toEqual([
    { from: 2, epoch: 1 },
    { from: 3, epoch: 2 },
  ])
})
