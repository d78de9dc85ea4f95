// Damaged entries that peers must replace: the storage logs them at the start, and again once all are replaced.
import { createRandom } from '@quorate/core'
import type { Entry } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import { contextWith, recovered, storageOver } from '../support/crash-run.ts'
import { Watch } from '../support/watch.ts'

const ALGORITHM = { name: 'test', format: 1 }
const entry = (index: number, epoch = 1): Entry => ({
  index,
  epoch,
  kind: 'command',
  payload: new Uint8Array(200).fill(index),
})

async function opened(fs: CrashFs, options: FsStorageOptions) {
  const watch = new Watch()
  const storage = storageOver(fs, createRandom(1), options)
  const context = contextWith(new ManualClock(queueMicrotask))
  await storage.open({ ...context, logger: watch.logger, metrics: watch.metrics })
  return { storage, watch }
}

/** A store of which entries 4 and 6 cannot be read. */
async function damagedStore(): Promise<CrashFs> {
  const fs = crashFs()
  const { storage } = await opened(fs, {})
  const log = storage.group('g', ALGORITHM)
  for (let index = 1; index <= 9; index++) await log.write({ seq: index, append: [entry(index)] })
  await storage.close()
  const positions = recovered(fs, ({ groups }) => {
    const [image] = groups.byNumber.values()
    return [4, 6].map((index) => image!.table.position(index))
  })
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  for (const position of positions) file.writev([Uint8Array.of(0xff)], 4096 + position + 32 + 9)
  file.close()
  return fs.afterCrash(fs.effects)
}

const kinds = (fs: CrashFs) => verifyStoreOn(fs, '/data').findings.map(({ kind }) => kind)

it('the storage logs a message once all damaged entries have been replaced', async () => {
  const fs = await damagedStore()
  expect(kinds(fs)).toEqual(['damage', 'damage'])
  await expect(opened(fs, { onDamage: 'halt' })).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  fs.endProcess()
  const { storage, watch } = await opened(fs, { onDamage: 'repair' })
  const faults = [
    { group: 'g', first: 4, last: 4 },
    { group: 'g', first: 6, last: 6 },
  ]
  expect(storage.faults).toEqual(faults)
  expect(watch.lines).toMatchObject([{ level: 'error', fields: { entries: 2, faults } }])
  const log = storage.group('g', ALGORITHM)
  expect((await log.load()).faulty).toEqual([
    { first: 4, last: 4 },
    { first: 6, last: 6 },
  ])
  await log.write({ seq: 1, truncateFrom: 6, append: [entry(6, 2)] })
  expect(watch.lines).toHaveLength(1)
  expect(watch.last('quorate_storage_faulty_entries')).toBe(2)
  await log.write({ seq: 2, truncateFrom: 4, append: [entry(4, 2), entry(5, 2)] })
  expect(watch.lines.slice(1)).toMatchObject([
    {
      level: 'warn',
      message: 'entries that were damaged have been replaced',
      fields: { group: 'g' },
    },
  ])
  expect(watch.last('quorate_storage_faulty_entries')).toBe(0)
  expect(storage.faults).toEqual([])
  await storage.close()
  // The damaged bytes are still in the log, but are obsolete, so a start ignores them.
  expect(kinds(fs)).toEqual(['replaced', 'replaced'])
  const again = await opened(fs, { onDamage: 'halt' })
  expect(again.watch.lines).toEqual([])
  await again.storage.close()
})

it('the storage lists at most 16 damaged ranges in one error message', async () => {
  const fs = crashFs()
  const { storage } = await opened(fs, { segmentBytes: 65_536 })
  const log = storage.group('g', ALGORITHM)
  for (let index = 1; index <= 99; index++) await log.write({ seq: index, append: [entry(index)] })
  await storage.close()
  const positions = recovered(fs, ({ groups }) => {
    const [image] = groups.byNumber.values()
    return Array.from({ length: 49 }, (_, at) => image!.table.position(2 * at + 1))
  })
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  for (const position of positions) file.writev([Uint8Array.of(0xff)], 4096 + position + 32 + 9)
  file.close()
  fs.endProcess()
  const { storage: again, watch } = await opened(fs, { onDamage: 'repair' })
  expect(watch.lines[0]?.fields['entries']).toBe(49)
  expect(watch.lines[0]?.fields['faults']).toHaveLength(16)
  await again.close()
})
