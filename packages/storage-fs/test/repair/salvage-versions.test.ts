// A salvage rewrites only what it understands, so it refuses a log with a record that only a newer version can apply.
import type { CrashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { frameBytes, segmentSeed, writeFrame } from '../../src/format/frame.ts'
import { RECORD_OPTIONAL } from '../../src/format/layout.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY, recovered } from '../support/crash-run.ts'
import { FIRST_SEGMENT, overwrite, store, storeWith } from '../support/stores.ts'

/** A store of one entry, followed by a record of an unknown type. */
async function withUnknownRecord(flags: number): Promise<CrashFs> {
  const fs = await (await storeWith(1)).closed()
  const end = recovered(fs, (log) => log)
  const payload = Uint8Array.of(1)
  const records = [{ type: 99, kind: 0, flags, group: 1, index: 0, epoch: 0, payload }]
  const bytes = new Uint8Array(frameBytes(records))
  const fields = { lsn: end.lsn, durable: 0, previousCrc: end.crc, flags: 0 }
  const seed = segmentSeed(end.store, 1)
  writeFrame(new DataView(bytes.buffer), bytes, 0, seed, end.offset, fields, records)
  overwrite(fs, FIRST_SEGMENT, bytes, end.offset)
  return fs
}

it('a salvage, like a start, refuses a record of an unknown type with STORAGE_VERSION_MISMATCH', async () => {
  const fs = await withUnknownRecord(0)
  const mismatch = expect.objectContaining({ code: 'STORAGE_VERSION_MISMATCH' })
  await expect(store({}, fs.afterCrash([]))).rejects.toEqual(mismatch)
  const before = fs.signature()
  expect(() => salvageStoreOn(fs, DIRECTORY, { dryRun: false })).toThrow(mismatch)
  expect([fs.signature(), fs.openFiles]).toEqual([before, 0])
})

it('a salvage skips a record of an unknown type if it is optional', async () => {
  const fs = await withUnknownRecord(RECORD_OPTIONAL)
  const { groups } = salvageStoreOn(fs, DIRECTORY, { dryRun: true })
  expect(groups).toMatchObject([{ lastIndex: 1, uncertain: false }])
})
