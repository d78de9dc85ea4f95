// After a salvage every group starts: its log continues a sound snapshot. A group without one is dropped, or
// the salvage changes nothing.
import type { DurableState, Entry } from '@quorate/core'
import { crc32c } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { snapshotPath } from '../../src/format/snapshot-file.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY } from '../support/crash-run.ts'
import { ALGORITHM, MEMBERSHIP, entry, snapshotAt } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import {
  contentOf,
  damage,
  failing,
  flip,
  flipIn,
  overwrite,
  positionOf,
  recordsIn,
  store,
  storeWith,
} from '../support/stores.ts'

/** Closes a store, with a second group in it. */
async function closed(host: Store): Promise<CrashFs> {
  await host.storage.group('other', ALGORITHM).write({ seq: 1, append: [entry(1)] })
  return host.closed()
}

/** What `g` starts from after a salvage, which does what its dry run says; `undefined` where it is dropped. */
async function salvaged(fs: CrashFs): Promise<DurableState | undefined> {
  const planned = salvageStoreOn(fs, DIRECTORY, { dryRun: true })
  const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false, segmentBytes: 65_536 })
  expect({ ...planned, kept: report.kept }).toEqual(report)
  const host = await store({ onDamage: 'repair' }, fs)
  const isDropped = report.namelessGroups > 0
  expect(host.storage.groups().map(({ id }) => id)).toEqual(isDropped ? ['other'] : ['g', 'other'])
  const state = isDropped ? undefined : await host.log.load()
  await host.storage.close()
  return state
}

it.each([
  ['no entries follow', 0],
  ['entries follow', 2],
])(
  'a salvage uses a received snapshot whose log record is lost, if %s the snapshot',
  async (_, later) => {
    const host = await storeWith(3)
    await host.write({ snapshot: await snapshotAt(host.log, 2), compactTo: 2 })
    const snapshot = await snapshotAt(host.log, 50)
    await host.write({ snapshot, compactTo: 50 })
    const tail = [51, 52].slice(0, later).map((index) => ({ ...entry(index), epoch: 2 }))
    await host.write({ append: tail })
    const fs = await closed(host)
    flip(fs, positionOf(fs, 'compact', 50))
    const state = await salvaged(fs)
    expect(state).toMatchObject({ snapshot, firstIndex: 51, faulty: [], tail })
    expect(state?.epochs[0]).toEqual({ from: 50, epoch: 1 })
  },
)

it.each([
  ['drops a group whose log conflicts with its snapshot because a truncation record is lost', 0],
  ['keeps a group if later writes have replaced the entry that conflicts with its snapshot', 2],
])('a salvage %s', async (_, later) => {
  const host = await storeWith(2)
  const append = [3, 4, 5].map((index) => ({ ...entry(index), epoch: 2 }))
  await host.write({ snapshot: await snapshotAt(host.log, 2), compactTo: 2, append })
  await host.write({ truncateFrom: 3, snapshot: await snapshotAt(host.log, 4), compactTo: 4 })
  await host.append(5, 4 + later)
  const fs = await closed(host)
  flip(fs, positionOf(fs, 'compact', 4))
  expect((await salvaged(fs))?.tail).toEqual(later === 0 ? undefined : [entry(5), entry(6)])
})

it('a salvage does not restore a dropped group even if the drop record is lost', async () => {
  const host = await storeWith(2)
  await host.write({ snapshot: await snapshotAt(host.log, 2), compactTo: 2 })
  await host.log.close()
  await host.storage.drop('g')
  const fs = await closed(host)
  flip(fs, positionOf(fs, 'drop'))
  expect(await salvaged(fs)).toBeUndefined()
})

it.each([
  ['the first snapshot', false, false],
  ['a later snapshot', true, false],
  ['a later snapshot whose file is also damaged', true, true],
])(
  'a salvage leaves no gap in a compacted log after losing the record of %s',
  async (_, isLater, isBad) => {
    const host = await storeWith(5)
    const older = await snapshotAt(host.log, 2)
    if (isLater) await host.write({ snapshot: older, compactTo: 2 })
    const newer = await snapshotAt(host.log, 4)
    await host.write({ snapshot: newer, compactTo: 4 })
    const fs = await closed(host)
    damage(fs, 'snapshot', 4)
    if (isBad) flipIn(fs, snapshotPath(DIRECTORY, 1, newer.id), 0)
    const snapshot = isBad ? older : newer
    const firstIndex = snapshot.index + 1
    expect(await salvaged(fs)).toMatchObject({ snapshot, firstIndex, lastIndex: 5, faulty: [] })
  },
)

it('a salvage continues the log after a snapshot that covers the lost last entry', async () => {
  const host = await storeWith(4)
  const snapshot = await snapshotAt(host.log, 4)
  await host.write({ snapshot, compactTo: 2 })
  const fs = await closed(host)
  flip(fs, positionOf(fs, 'entry', 4))
  const epochs = [{ from: 4, epoch: 1 }]
  expect(await salvaged(fs)).toMatchObject({ snapshot, firstIndex: 5, lastIndex: 4, epochs })
})

it.each([
  ['uses', 'equal to', 1, 1, true],
  ['uses', 'lower than', 1, 2, true],
  ['ignores', 'higher than', 2, 1, false],
])(
  'a salvage %s an unrecorded snapshot whose epoch is %s that of the next entry',
  async (_outcome, _relation, epoch, laterEpoch, isUsed) => {
    const host = await storeWith(4)
    const writer = await host.log.snapshotWriter({ index: 4, epoch, membership: MEMBERSHIP })
    const snapshot = await writer.finish()
    const tail = entriesOf(laterEpoch, 5)
    await host.write({ append: tail })
    const fs = await closed(host)
    flip(fs, positionOf(fs, 'entry', 4))
    const kept = { snapshot: undefined, faulty: [{ first: 4, last: 4 }] }
    expect(await salvaged(fs)).toMatchObject(isUsed ? { snapshot, faulty: [], tail } : kept)
  },
)

it.each(['EIO', 'EBADMSG'])(
  'a salvage uses the newest snapshot if opening the older snapshot fails with %s',
  async (code) => {
    const host = await storeWith(5)
    const older = await snapshotAt(host.log, 1)
    await host.write({ snapshot: older, compactTo: 1 })
    const snapshot = await snapshotAt(host.log, 2)
    await host.write({ snapshot, compactTo: 2 })
    const fs = await closed(host)
    flip(fs, positionOf(fs, 'entry', 4))
    failing(fs, 'open', code, new RegExp(older.id))
    expect(await salvaged(fs)).toMatchObject({ snapshot, faulty: [{ first: 4, last: 4 }] })
  },
)

it('a salvage fails without changing files if the only snapshot of a group is damaged', async () => {
  const host = await storeWith(2)
  const snapshot = await snapshotAt(host.log, 2)
  await host.write({ snapshot, compactTo: 2 })
  const fs = await closed(host)
  const path = snapshotPath(DIRECTORY, 1, snapshot.id)
  flipIn(fs, path, 0)
  const names = fs.readdir(DIRECTORY)
  expect(() => salvageStoreOn(fs, DIRECTORY, { dryRun: false })).toThrow(path)
  expect([fs.readdir(DIRECTORY), fs.openFiles]).toEqual([names, 0])
  fs.unlink(path)
  expect(await salvaged(fs)).toBeUndefined()
})

/** Entries of one epoch. */
function entriesOf(epoch: number, ...indexes: readonly number[]): Entry[] {
  return indexes.map((index) => ({ ...entry(index), epoch }))
}

it.each([
  ['is not compacted', undefined, 2],
  ['is partly compacted', 2, 2],
  ['is fully compacted', 4, 2],
  ['is fully compacted and continues in a new epoch', 4, 3],
])(
  'despite a lost truncation record, a salvage discards overwritten entries below a snapshot if the log %s',
  async (_, compactTo, epoch) => {
    const host = await storeWith(4)
    await host.write({ truncateFrom: 3, append: entriesOf(2, 3, 4) })
    const writer = await host.log.snapshotWriter({ index: 4, epoch: 2, membership: MEMBERSHIP })
    await host.write({ snapshot: await writer.finish(), compactTo })
    const tail = entriesOf(epoch, 5)
    await host.write({ append: tail })
    const fs = await closed(host)
    flip(fs, positionOf(fs, 'truncate', 3))
    const state = await salvaged(fs)
    expect(state?.tail).toEqual(tail)
    expect(state?.epochs.findLast(({ from }) => from <= 4)?.epoch).toBe(2)
  },
)

it('despite a lost truncation record, a salvage discards an overwritten entry whose replacement was relocated', async () => {
  const host = await storeWith(3)
  await host.write({ truncateFrom: 3, append: entriesOf(2, 3, 4) })
  failing(host.fs, 'unlink', 'EACCES', /\.seg$/)
  const busy = host.storage.group('busy', ALGORITHM)
  for (let seq = 1; seq <= 60; seq++) await busy.write({ seq, truncateFrom: 1, append: [entry(1)] })
  await busy.close()
  await host.storage.drop('busy')
  await host.write({ append: entriesOf(2, 5) })
  const fs = await closed(host)
  expect(recordsIn(fs)).toContainEqual(expect.objectContaining({ type: 'copy', index: 4 }))
  flip(fs, positionOf(fs, 'truncate', 3))
  expect((await salvaged(fs))?.tail).not.toContainEqual(entry(3))
})

it.each([
  ['the newest snapshot', false],
  ['the fallback snapshot', true],
])('a salvage that starts the log from %s keeps that snapshot’s epoch', async (_, fallsBack) => {
  const host = await storeWith(4)
  await host.write({ hardState: Uint8Array.of(1) })
  await host.write({ append: entriesOf(2, 5) })
  await host.write({ snapshot: await snapshotAt(host.log, 3), compactTo: 1 })
  const newest = await snapshotAt(host.log, 4)
  await host.write({ snapshot: newest, compactTo: fallsBack ? 2 : 4 })
  const fs = await closed(host)
  flip(fs, positionOf(fs, 'hard-state'))
  if (fallsBack) flipIn(fs, snapshotPath(DIRECTORY, 1, newest.id), 0)
  expect((await salvaged(fs))?.epochs[0]).toEqual({ from: fallsBack ? 3 : 4, epoch: 1 })
})

it.each(['EMFILE', 'EACCES'])(
  'neither a salvage nor a start discards a snapshot whose open call fails with %s',
  async (code) => {
    const host = await storeWith(4)
    await host.write({ snapshot: await snapshotAt(host.log, 2), compactTo: 2 })
    const snapshot = await snapshotAt(host.log, 4)
    await host.write({ snapshot, compactTo: 4 })
    const fs = await closed(host)
    failing(fs, 'open', code, new RegExp(snapshot.id))
    await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    expect(() => salvageStoreOn(fs, DIRECTORY, { dryRun: false })).toThrow(code)
    fs.hook = undefined
    expect(await salvaged(fs)).toMatchObject({ snapshot })
  },
)

it.each([
  ['that the log has recorded', false],
  ['even if its log record is damaged before the salvage', true],
])('a salvage and a start both refuse a snapshot of a newer format %s', async (_, isUnrecorded) => {
  const host = await storeWith(4)
  await host.write({ snapshot: await snapshotAt(host.log, 2), compactTo: 2 })
  const snapshot = await snapshotAt(host.log, 4)
  await host.write({ snapshot, compactTo: 4 })
  const fs = await closed(host)
  const path = snapshotPath(DIRECTORY, 1, snapshot.id)
  const header = contentOf(fs, path).slice(0, 64)
  const view = new DataView(header.buffer)
  view.setUint32(8, 2, true)
  view.setUint32(4, crc32c(header, 0, 8), true)
  overwrite(fs, path, header)
  const mismatch = expect.objectContaining({ code: 'STORAGE_VERSION_MISMATCH' })
  await expect(store({}, fs)).rejects.toEqual(mismatch)
  if (isUnrecorded) damage(fs, 'snapshot', 4)
  expect(() => salvageStoreOn(fs, DIRECTORY, { dryRun: true })).toThrow(mismatch)
})

it('the first entry is readable after a salvage even if a compaction record is lost', async () => {
  const one = await storeWith(8)
  await one.write({ snapshot: await snapshotAt(one.log, 6) })
  await one.write({ compactTo: 6 })
  await one.write({ compactTo: 3 })
  await one.append(9, 9)
  const fs = await one.closed()
  flip(fs, positionOf(fs, 'compact', 6))
  salvageStoreOn(fs, DIRECTORY, { dryRun: false })
  const { log } = await store({ onDamage: 'repair' }, fs)
  const { firstIndex } = await log.load({ tailBytesMax: 1 })
  expect(await log.read({ first: firstIndex, last: firstIndex, bytesMax: 1 })).toHaveLength(1)
})
