// The scrubber verifies finished segments at the configured rate, and reports each damaged entry once, while writes
// continue.
import { membershipOf, createRandom } from '@quorate/core'
import type { Entry } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, it } from 'vitest'
import type { CrashFs, FsCall } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import type { FsStorageOptions } from '../../src/options.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { snapshotAt } from '../support/samples.ts'
import { FRAME_BYTES, Store, failing, failingAt, storeWith } from '../support/stores.ts'
import { Watch } from '../support/watch.ts'

const ALGORITHM = { name: 'test', format: 1 }
const RATE = 65_536
const PAYLOAD = 1000
const entry = (index: number): Entry => ({
  index,
  epoch: 1,
  kind: 'command',
  payload: new Uint8Array(PAYLOAD).fill(index),
})

async function filled(options: FsStorageOptions = {}, pace?: () => Promise<void>) {
  const fs = crashFs()
  const clock = new ManualClock(queueMicrotask)
  const watch = new Watch()
  const storage = storageOver(fs, createRandom(1), { scrubBytesPerSecond: RATE, ...options }, pace)
  await storage.open({ ...contextWith(clock), logger: watch.logger, metrics: watch.metrics })
  const log = storage.group('g', ALGORITHM)
  for (let index = 1; index <= 60; index++) await log.write({ seq: index, append: [entry(index)] })
  return { fs, clock, watch, storage, log }
}

/** Changes a byte of an entry's record, `at` bytes after its header's start. */
function damage(fs: CrashFs, index: number, at: number): void {
  for (const name of fs.readdir('/data/log').filter((file) => file.endsWith('.seg'))) {
    const file = fs.open(`/data/log/${name}`, 'r+')
    const bytes = new Uint8Array(file.size())
    file.read(bytes, 0)
    const payload = bytes.indexOf(index, 4096 + 48 + 32)
    let start = payload
    while (start >= 0 && !bytes.subarray(start, start + PAYLOAD).every((byte) => byte === index))
      start = bytes.indexOf(index, start + 1)
    if (start >= 0) file.writev([Uint8Array.of(bytes[start - 32 + at]! ^ 1)], start - 32 + at)
    file.close()
  }
}

describe('the scrubber', () => {
  it('reads finished segments repeatedly, at the configured rate', async () => {
    const { fs, clock, watch, storage } = await filled()
    const size = 16_384
    const finished = fs.readdir('/data/log').filter((name) => name.endsWith('.seg')).length - 1
    expect(finished).toBeGreaterThan(3)
    const seconds = 60
    await clock.pass(seconds * 1000)
    const read = watch.sum('quorate_storage_scrubbed_bytes_total')
    expect(read).toBeGreaterThan(2 * finished * (size / 2))
    expect(read).toBeLessThanOrEqual(seconds * RATE)
    expect(watch.sum('quorate_storage_damage_total')).toBe(0)
    expect(storage.faults).toEqual([])
    await storage.close()
    expect(clock.pending).toBe(0)
    expect(fs.openFiles).toBe(0)
  })

  it.each([
    ['the payload of an entry', 32 + 500],
    ['the record header of an entry', 16],
    ['the frame header of an entry', -48 + 8],
  ])('notices damage of %s, and logs it once', async (_, at) => {
    const { fs, clock, watch, storage, log } = await filled()
    damage(fs, 5, at)
    await clock.pass(120_000)
    expect(watch.sum('quorate_storage_damage_total')).toBe(1)
    const told = watch.lines.filter(({ level }) => level === 'error')
    expect(told).toMatchObject([{ message: 'the log is damaged', fields: { segment: 1 } }])
    // Without the frame's header the entry can still be read; at the next start it cannot.
    const lost = at > 0 ? [{ group: 'g', first: 5, last: 5 }] : []
    expect(storage.faults).toEqual(lost)
    expect(watch.last('quorate_storage_faulty_entries')).toBe(lost.length)
    const read = await log.read({ first: 1, last: 60, bytesMax: 1e9 })
    expect(read.length).toBe(at > 0 ? 4 : 60)
    await log.write({ seq: 61, append: [entry(61)] })
    await storage.close()
  })

  it.each([
    ['unloadable', 'halt'],
    ['loadable', 'repair'],
  ] as const)('leaves a damaged group %s if onDamage is "%s"', async (_, onDamage) => {
    const { fs, clock, storage, log } = await filled({ onDamage })
    damage(fs, 5, 32)
    await clock.pass(120_000)
    await log.close()
    const loaded = storage.group('g', ALGORITHM).load()
    expect(await loaded.catch((error: unknown) => error)).toMatchObject(
      onDamage === 'halt' ? { code: 'STORAGE_CORRUPT' } : { faulty: [{ first: 5, last: 5 }] },
    )
    await storage.close()
  })

  it('checks the snapshots even if the log grows faster than it is scrubbed', async () => {
    const { fs, clock, storage, log } = await filled()
    const snapshot = await snapshotAt(log, 60)
    await log.write({ seq: 61, append: [], snapshot })
    fs.unlink(`/data/snapshots/1.${snapshot.id}.snap`)
    for (let index = 61; index <= 300; index++) {
      await log.write({ seq: index + 1, append: [entry(index)] })
      await clock.pass(75)
    }
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: snapshot.id }])
    await storage.close()
  })

  it('treats a read error as damage', async () => {
    const { fs, clock, watch, storage } = await filled()
    fs.hook = ({ name, path }: FsCall) => {
      if (name === 'read' && path.endsWith('0000000002.seg'))
        throw Object.assign(new Error('EIO'), { code: 'EIO' })
      return undefined
    }
    await clock.pass(60_000)
    fs.hook = undefined
    expect(watch.sum('quorate_storage_damage_total')).toBe(1)
    expect(watch.lines.at(-1)).toMatchObject({ fields: { segment: 2 } })
    await storage.close()
  })

  it('does not treat a lack of memory as damage', async () => {
    const { fs, clock, watch, storage } = await filled()
    failing(fs, 'read', 'ENOMEM')
    await clock.pass(60_000)
    fs.hook = undefined
    expect(storage.faults).toEqual([])
    expect(watch.sum('quorate_storage_damage_total')).toBe(0)
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })

  it('reports no damage when segments are removed while it runs', async () => {
    const { fs, clock, watch, storage, log } = await filled()
    const membership = {
      version: 1,
      voters: ['a'],
      learners: [],
      witnesses: [],
      outgoing: [],
      learnersNext: [],
    }
    for (let index = 61; index <= 160; index++) {
      await log.write({ seq: index, append: [entry(index)] })
      if (index % 20 !== 0) continue
      const writer = await log.snapshotWriter({ index: index - 5, epoch: 1, membership })
      const snapshot = await writer.finish()
      await clock.pass(700)
      await log.write({ seq: ++index, append: [entry(index)], snapshot, compactTo: index - 6 })
    }
    await clock.pass(30_000)
    expect(fs.readdir('/data/log')).not.toContain('0000000001.seg')
    expect(watch.sum('quorate_storage_damage_total')).toBe(0)
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })

  it('reports no damage for a segment whose removal is being synced', async () => {
    let unlinked = false
    const { fs, clock, watch, storage, log } = await filled({}, async () => {
      if (!unlinked) return
      unlinked = false
      await clock.pass(60_000)
    })
    fs.hook = ({ name, path }: FsCall) => {
      unlinked ||= name === 'unlink' && path.endsWith('0000000001.seg')
      return undefined
    }
    const membership = membershipOf({ voters: ['a'] })
    const writer = await log.snapshotWriter({ index: 60, epoch: 1, membership })
    await log.write({ seq: 61, append: [], snapshot: await writer.finish(), compactTo: 60 })
    for (let index = 61; index <= 120; index++)
      await log.write({ seq: index + 1, append: [entry(index)] })
    await storage.close()
    expect(clock.now()).toBe(60_000)
    expect(watch.sum('quorate_storage_damage_total')).toBe(0)
  })

  it('reads nothing if scrubBytesPerSecond is 0', async () => {
    const { clock, watch, storage } = await filled({ scrubBytesPerSecond: 0 })
    await clock.pass(60_000)
    expect(watch.sum('quorate_storage_scrubbed_bytes_total')).toBe(0)
    await storage.close()
  })
})

it('an unreadable sector makes only its own entry faulty, not other entries in the same read', async () => {
  const one = new Store({ onDamage: 'repair' })
  failingAt(one.fs, 4096 + 3.5 * FRAME_BYTES, 'EIO')
  await (await one.open()).append(1, 5)
  await one.log.close()
  const { faulty, tail } = await one.storage.group('g', ALGORITHM).load()
  expect(faulty).toEqual([{ first: 4, last: 4 }])
  expect(tail).toMatchObject([{ index: 5 }])
  await one.storage.close()
})

describe('the metrics', () => {
  it('keep the names that dashboards rely on, and count syncs and written bytes', async () => {
    const { watch, storage } = await filled()
    expect([...watch.kinds].sort(([a], [b]) => (a < b ? -1 : 1))).toEqual([
      ['quorate_storage_ballast_bytes', 'gauge'],
      ['quorate_storage_capacity_bytes', 'gauge'],
      ['quorate_storage_damage_total', 'counter'],
      ['quorate_storage_faulty_entries', 'gauge'],
      ['quorate_storage_faulty_snapshots', 'gauge'],
      ['quorate_storage_free_bytes', 'gauge'],
      ['quorate_storage_low_water_bytes', 'gauge'],
      ['quorate_storage_scrubbed_bytes_total', 'counter'],
      ['quorate_storage_sync_seconds', 'histogram'],
      ['quorate_storage_sync_writes', 'histogram'],
      ['quorate_storage_written_bytes_total', 'counter'],
    ])
    expect(watch.sum('quorate_storage_sync_writes')).toBe(60)
    expect(watch.values.get('quorate_storage_sync_seconds')?.length).toBe(60)
    expect(watch.sum('quorate_storage_written_bytes_total')).toBeGreaterThan(60 * (PAYLOAD + 80))
    await storage.close()
  })
})

it.each(['seg', 'snap'])(
  'the scrubber continues after it fails to close a .%s file',
  async (kind) => {
    const one = await storeWith(20, { scrubBytesPerSecond: 1_048_576 })
    await one.write({ snapshot: await snapshotAt(one.log, 1) })
    failing(one.fs, 'close', 'EIO', new RegExp(`\\.${kind}$`))
    await one.clock.pass(2000)
    const scrubbed = one.watch.sum('quorate_storage_scrubbed_bytes_total')
    await one.clock.pass(2000)
    expect(one.watch.sum('quorate_storage_scrubbed_bytes_total')).toBeGreaterThan(scrubbed)
    one.fs.hook = undefined
    await one.storage.close()
    expect(one.fs.openFiles).toBe(0)
  },
)
