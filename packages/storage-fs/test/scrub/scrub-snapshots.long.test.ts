// The scrubber verifies snapshots too. It logs a damaged snapshot with a remedy, and the previous snapshot is the
// fallback until there is a new one, also across crashes.
import { createRandom, isQuorateError } from '@quorate/core'
import type { Entry, LogStorage, SnapshotMeta } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs, FsCall } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { RECORD_HEADER_BYTES, TYPE_SNAPSHOT_LOST } from '../../src/format/layout.ts'
import { openSegments } from '../../src/allocation/segment-files.ts'
import { segmentReader, walkFrames } from '../../src/format/segment.ts'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { forEachCrashState } from '../support/crash-states.ts'
import { failure } from '../support/samples.ts'
import { failing, failingAt } from '../support/stores.ts'
import { Watch } from '../support/watch.ts'

beforeEach(forbidAssertions)

const ALGORITHM = { name: 'test', format: 1 }
const RATE = 65_536
/** Long enough for everything to be read again. */
const ROUND_MS = 120_000
const SNAPSHOT_BYTES = 300_000
const FOLDER = '/data/snapshots'
const MEMBERSHIP = {
  version: 1,
  voters: ['a'],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}
const entry = (index: number): Entry => ({
  index,
  epoch: 1,
  kind: 'command',
  payload: new Uint8Array(200).fill(index),
})

async function snapshotAt(log: LogStorage, index: number, byte = index): Promise<SnapshotMeta> {
  const writer = await log.snapshotWriter({ index, epoch: 1, membership: MEMBERSHIP })
  await writer.write(new Uint8Array(SNAPSHOT_BYTES).fill(byte))
  return writer.finish()
}

async function opened(fs: CrashFs, options: FsStorageOptions = {}) {
  const clock = new ManualClock(queueMicrotask)
  const watch = new Watch()
  const storage = storageOver(fs, createRandom(1), { scrubBytesPerSecond: RATE, ...options })
  await storage.open({ ...contextWith(clock), logger: watch.logger, metrics: watch.metrics })
  return { fs, clock, watch, storage }
}

/** A group of forty entries with two snapshots, or one, in use. */
async function inUse(snapshots: 1 | 2 = 2, options: FsStorageOptions = {}) {
  const open = await opened(crashFs(), options)
  const log = open.storage.group('g', ALGORITHM)
  await log.write({ seq: 1, append: Array.from({ length: 40 }, (_, at) => entry(at + 1)) })
  const older = await snapshotAt(log, 10)
  await log.write({ seq: 2, append: [], snapshot: older, compactTo: 10 })
  const newer = snapshots === 2 ? await snapshotAt(log, 20) : older
  if (snapshots === 2) await log.write({ seq: 3, append: [], snapshot: newer, compactTo: 20 })
  return { ...open, log, older, newer, seq: snapshots === 2 ? 4 : 3 }
}

function fileOf(fs: CrashFs, { id }: SnapshotMeta): string {
  return `${FOLDER}/${fs.readdir(FOLDER).find((name) => name.endsWith(`.${id}.snap`))}`
}

function flip(fs: CrashFs, meta: SnapshotMeta, at: number): void {
  const file = fs.open(fileOf(fs, meta), 'r+')
  const byte = new Uint8Array(1)
  const position = at < 0 ? file.size() + at : at
  file.read(byte, position)
  file.writev([Uint8Array.of(byte[0]! ^ 16)], position)
  file.sync()
  file.close()
}

/** Damages the payload of the first record of a type. */
function damageFirstRecord(fs: CrashFs, type: number): void {
  for (const segment of openSegments(fs, '/data/log')) {
    const content = segmentReader()(segment)
    let at: number | undefined
    walkFrames(content, content.end, ({ records }) => {
      at ??= records.find((record) => record.type === type)?.at
    })
    if (at !== undefined) segment.file.writev([Uint8Array.of(255)], at + RECORD_HEADER_BYTES)
    segment.file.close()
    if (at !== undefined) return
  }
}

/** The current snapshot and the entries after it, as a start finds them. */
async function started(fs: CrashFs): Promise<string> {
  fs.endProcess()
  const { storage } = await opened(fs, { scrubBytesPerSecond: 0 })
  const log = storage.group('g', ALGORITHM)
  const { snapshot, firstIndex, lastIndex } = await log.load()
  let bytes = 0
  if (snapshot !== undefined)
    for await (const chunk of log.readSnapshot(snapshot.id)) bytes += chunk.length
  expect(bytes).toBe(SNAPSHOT_BYTES)
  const { length } = await log.read({ first: firstIndex, last: lastIndex, bytesMax: 1e9 })
  await storage.close()
  return `${snapshot?.index} and ${length} entries from ${firstIndex}`
}

/** Damages the end of a snapshot, and lets the scrubber begin to read it. */
async function damageWhileOpen(fs: CrashFs, clock: ManualClock, meta: SnapshotMeta): Promise<void> {
  const path = fileOf(fs, meta)
  let isOpen = false
  flip(fs, meta, 290_000)
  fs.hook = (call) => void (isOpen ||= call.name === 'open' && call.path === path)
  for (let steps = 0; steps < 1_000; steps++) if (!isOpen) await clock.pass(100)
  expect(isOpen).toBe(true)
}

const errors = (watch: Watch) => watch.lines.filter(({ level }) => level === 'error')

describe('verifyStore', () => {
  it('reports damage in both the newest snapshot and the fallback snapshot', async () => {
    const { fs, storage, log, older, newer } = await inUse()
    await log.close()
    await storage.close()
    const messages = (state: CrashFs) =>
      verifyStoreOn(state, '/data').findings.map(({ message }) => message)
    expect(messages(fs)).toEqual([])
    for (const [meta, said] of [
      [newer, 'the one before is used if it is sound'],
      [older, 'it is kept in case the newest proves bad'],
    ] as const) {
      const state = fs.afterCrash([])
      flip(state, meta, 5000)
      expect(messages(state)).toEqual([expect.stringContaining(`chunk 0 is damaged; ${said}`)])
    }
  })
})

describe('a snapshot that a read has found damaged', () => {
  async function unreadable() {
    const use = await inUse()
    flip(use.fs, use.newer, 5000)
    const chunks = use.log.readSnapshot(use.newer.id)[Symbol.asyncIterator]()
    await expect(chunks.next()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    return use
  }

  it.each([
    ['the same', 20],
    ['a later', 30],
  ])('does not become the fallback of a new snapshot at %s index', async (_, index) => {
    const { fs, storage, log, seq } = await unreadable()
    const next = await snapshotAt(log, index, 1)
    await log.write({ seq, append: [], snapshot: next, compactTo: index })
    expect(storage.damagedSnapshots).toEqual([])
    const state = fs.afterCrash(fs.effects)
    flip(state, next, 5000)
    expect(await started(state)).toBe('10 and 30 entries from 11')
    await storage.close()
  })

  it('can serve as a fallback again once it is rewritten', async () => {
    const { fs, storage, log, seq } = await unreadable()
    await log.write({ seq, append: [], snapshot: await snapshotAt(log, 20) })
    const next = await snapshotAt(log, 30)
    await log.write({ seq: seq + 1, append: [], snapshot: next, compactTo: 30 })
    const state = fs.afterCrash(fs.effects)
    flip(state, next, 5000)
    expect(await started(state)).toBe('20 and 20 entries from 21')
    await storage.close()
  })
})

describe('the scrubber', () => {
  it('reads snapshots repeatedly, within the configured rate', async () => {
    const { clock, watch, storage, log, fs } = await inUse()
    await clock.pass(ROUND_MS)
    const read = watch.sum('quorate_storage_scrubbed_bytes_total')
    expect(read).toBeGreaterThan(4 * 2 * SNAPSHOT_BYTES)
    expect(read).toBeLessThanOrEqual((ROUND_MS / 1000) * RATE)
    expect(errors(watch)).toEqual([])
    expect(storage.damagedSnapshots).toEqual([])
    await log.close()
    await storage.close()
    expect([clock.pending, fs.openFiles]).toEqual([0, 0])
  })

  it.each([
    ['header', 9],
    ['first chunk', 70],
    ['last chunk', 290_000],
    ['footer', -14],
  ])('renames the newest snapshot to .corrupt if its %s is damaged', async (_, at) => {
    const { fs, clock, watch, storage, log, older, newer, seq } = await inUse()
    flip(fs, newer, at)
    await clock.pass(2 * ROUND_MS)
    const told = { group: 'g', damaged: newer.id, used: older.id }
    expect(storage.damagedSnapshots).toMatchObject([told])
    expect(errors(watch)).toMatchObject([
      {
        message:
          'a snapshot is damaged: until its group takes another, a start uses the one before it',
        fields: told,
      },
    ])
    expect(watch.sum('quorate_storage_damage_total')).toBe(1)
    expect(watch.last('quorate_storage_faulty_snapshots')).toBe(1)
    expect(fs.readdir(FOLDER).filter((name) => name.endsWith('.corrupt'))).toHaveLength(1)
    // Everything else goes on, and a start has what the older one needs.
    await log.write({ seq, append: [entry(41)] })
    expect(await started(fs.afterCrash(fs.effects))).toBe('10 and 31 entries from 11')
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })

  it('prevents a damaged snapshot from becoming the fallback of the next snapshot', async () => {
    const { fs, clock, watch, storage, log, newer, seq } = await inUse()
    flip(fs, newer, 5000)
    await clock.pass(ROUND_MS)
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [entry(41)], snapshot: next, compactTo: 30 })
    expect(storage.damagedSnapshots).toEqual([])
    expect(watch.last('quorate_storage_faulty_snapshots')).toBe(0)
    // Also after a restart, which must replay the recorded loss.
    for (const at of [undefined, 5000]) {
      const state = fs.afterCrash(fs.effects)
      if (at !== undefined) flip(state, next, at)
      const expected = at === undefined ? '30 and 11 entries from 31' : '10 and 31 entries from 11'
      expect(await started(state)).toBe(expected)
      expect(await started(state)).toBe(expected)
    }
    await storage.close()
  })

  it.each([
    ['before', 0],
    ['after', 10_000],
  ])(
    'ignores damage in a snapshot file that is replaced during a scan, with the replacement recorded %s the scan resumes',
    async (_, ms) => {
      const { fs, clock, storage, log, newer, seq } = await inUse()
      await damageWhileOpen(fs, clock, newer)
      expect(storage.damagedSnapshots).toEqual([])
      const again = await snapshotAt(log, 20)
      await clock.pass(ms)
      await log.write({ seq, append: [], snapshot: again })
      await clock.pass(10_000)
      expect(storage.damagedSnapshots).toEqual([])
      expect(await started(fs.afterCrash(fs.effects))).toBe('20 and 20 entries from 21')
      await storage.close()
    },
  )

  it('still reports a damaged snapshot if the attempt to rewrite it has failed', async () => {
    const { fs, clock, storage, log, newer } = await inUse()
    flip(fs, newer, 5000)
    failing(fs, 'rename', 'ENOSPC', /\.part$/)
    await expect(snapshotAt(log, 20)).rejects.toMatchObject({ code: 'NO_SPACE' })
    await clock.pass(ROUND_MS)
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: newer.id }])
    await storage.close()
  })

  it('reports damage in a snapshot that was written twice but recorded in the log only once', async () => {
    const { fs, clock, storage, log, seq } = await inUse()
    await snapshotAt(log, 30)
    const snapshot = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot, compactTo: 30 })
    flip(fs, snapshot, 1000)
    await clock.pass(ROUND_MS)
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: snapshot.id }])
    await storage.close()
  })

  it('checks the new file of a rewritten snapshot even if the log does not record the rewrite', async () => {
    const { fs, clock, storage, log, newer } = await inUse()
    await damageWhileOpen(fs, clock, newer)
    log.discardSnapshot?.((await snapshotAt(log, 20)).id)
    await clock.pass(10_000)
    expect(storage.damagedSnapshots).toEqual([])
    flip(fs, newer, 5000)
    await clock.pass(ROUND_MS)
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: newer.id }])
    await storage.close()
  })

  it('stops reporting a damaged snapshot that is rewritten', async () => {
    const { fs, clock, storage, log, newer } = await inUse()
    for (let round = 0; round < 2; round++) {
      flip(fs, newer, 5000)
      await clock.pass(ROUND_MS)
      expect(storage.damagedSnapshots).toMatchObject([{ damaged: newer.id }])
      log.discardSnapshot?.(newer.id)
      expect(storage.damagedSnapshots).toHaveLength(1)
      log.discardSnapshot?.((await snapshotAt(log, 20)).id)
      expect(storage.damagedSnapshots).toEqual([])
    }
    await storage.close()
  })

  it('does not treat a rewritten snapshot as its own fallback', async () => {
    const { fs, clock, storage, log, newer, seq } = await inUse()
    const other = await snapshotAt(log, 20, 1)
    await log.write({ seq, append: [], snapshot: other })
    flip(fs, other, 5000)
    await clock.pass(ROUND_MS)
    await damageWhileOpen(fs, clock, newer)
    await log.write({ seq: seq + 1, append: [], snapshot: await snapshotAt(log, 20) })
    await clock.pass(10_000)
    expect(await started(fs.afterCrash(fs.effects))).toBe('20 and 20 entries from 21')
    await storage.close()
  })

  it('drops a damaged fallback snapshot and keeps the newest snapshot', async () => {
    const { fs, clock, watch, storage, log, older, newer, seq } = await inUse()
    flip(fs, older, 5000)
    await clock.pass(2 * ROUND_MS)
    expect(storage.damagedSnapshots).toEqual([])
    expect(errors(watch)).toMatchObject([{ fields: { group: 'g', damaged: older.id } }])
    expect(errors(watch)[0]?.message).toContain('no damage is known in the newest one')
    expect(await started(fs.afterCrash(fs.effects))).toBe('20 and 20 entries from 21')
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot: next, compactTo: 30 })
    const state = fs.afterCrash(fs.effects)
    flip(state, next, 5000)
    expect(await started(state)).toBe('20 and 20 entries from 21')
    await storage.close()
    expect(fs.readdir(FOLDER).join()).toContain(newer.id)
  })

  it('keeps the unreadable fallback snapshot if the newest snapshot is damaged too', async () => {
    const { fs, clock, watch, storage, newer } = await inUse()
    flip(fs, newer, 5000)
    await clock.pass(ROUND_MS)
    failing(fs, 'read', 'EIO', /\.snap$/)
    await clock.pass(2 * ROUND_MS)
    fs.hook = undefined
    expect(await started(fs.afterCrash(fs.effects))).toBe('10 and 30 entries from 11')
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: newer.id, used: undefined }])
    expect(errors(watch)).toHaveLength(2)
    expect(errors(watch)[1]?.message).toContain('there is no fallback')
    await storage.close()
  })

  it.each(['EIO', 'ENOSPC'])(
    'keeps the newest snapshot if recording the loss of its fallback fails with %s',
    async (code) => {
      const { fs, clock, storage, newer } = await inUse()
      fs.hook = ({ name, path }) => {
        if (name === 'read' && path.endsWith('.snap')) throw failure('EIO')
        if (name === 'writev') throw failure(code)
      }
      await clock.pass(ROUND_MS)
      fs.hook = undefined
      expect(await started(fs.afterCrash(fs.effects))).toBe('20 and 20 entries from 21')
      expect(storage.damagedSnapshots).toMatchObject([{ damaged: newer.id, used: undefined }])
      await storage.close()
    },
  )

  it('leaves a salvageable store even if its record of a damaged snapshot is lost', async () => {
    const { fs, clock, storage, log, newer, seq } = await inUse()
    flip(fs, newer, 5000)
    await clock.pass(ROUND_MS)
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [entry(41)], snapshot: next, compactTo: 30 })
    flip(fs, next, 5000)
    await clock.pass(ROUND_MS)
    expect(storage.damagedSnapshots).toMatchObject([{ damaged: next.id }])
    await log.close()
    await storage.close()
    damageFirstRecord(fs, TYPE_SNAPSHOT_LOST)
    salvageStoreOn(fs, '/data', { dryRun: false })
    expect(await started(fs)).toBe('10 and 31 entries from 11')
  })

  it('keeps the file of a damaged snapshot that has no fallback', async () => {
    const { fs, clock, watch, storage, log, newer, seq } = await inUse(1)
    flip(fs, newer, 5000)
    await clock.pass(2 * ROUND_MS)
    expect(storage.damagedSnapshots).toMatchObject([
      { group: 'g', damaged: newer.id, used: undefined },
    ])
    expect(errors(watch)).toHaveLength(1)
    expect(errors(watch)[0]?.message).toContain('cannot start again before its group has taken')
    expect(fs.readdir(FOLDER)).toEqual([expect.stringContaining(`${newer.id}.snap`)])
    expect(fileOf(fs, newer)).toMatch(/\.snap$/)
    const refused = await started(fs.afterCrash(fs.effects)).catch((error: unknown) => error)
    expect(isQuorateError(refused, 'STORAGE_CORRUPT')).toBe(true)
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot: next, compactTo: 30 })
    expect(storage.damagedSnapshots).toEqual([])
    expect(await started(fs.afterCrash(fs.effects))).toBe('30 and 10 entries from 31')
    await storage.close()
  })

  it.each([
    ['open', 'ENOENT', 'damaged', 1],
    ['read', 'EIO', 'damaged', 1],
    ['open', 'EBADMSG', 'damaged', 1],
    ['open', 'EMFILE', 'not damaged', 0],
  ] as const)(
    'treats a snapshot whose %s call fails with %s as %s',
    async (name, code, _, damaged) => {
      const { fs, clock, storage, newer } = await inUse()
      const path = fileOf(fs, newer)
      fs.hook = (call: FsCall) => {
        if (call.name === name && call.path === path) throw Object.assign(new Error(code), { code })
      }
      await clock.pass(ROUND_MS)
      fs.hook = undefined
      expect(storage.damagedSnapshots).toHaveLength(damaged)
      await storage.close()
    },
  )

  it('does not discard a snapshot that cannot be read for lack of memory', async () => {
    const { fs, clock, watch, storage } = await inUse()
    const files = fs.readdir(FOLDER)
    failingAt(fs, 5000, 'ENOMEM')
    await clock.pass(ROUND_MS)
    expect(fs.readdir(FOLDER)).toEqual(files)
    expect(errors(watch)).toEqual([])
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })

  it('does not report a snapshot that is replaced or dropped while it is being read', async () => {
    const { fs, clock, watch, storage, log, older, seq } = await inUse()
    flip(fs, older, 299_000)
    // The first chunk of it has been read.
    await clock.pass(7_000)
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot: next, compactTo: 30 })
    flip(fs, next, 5000)
    await log.close()
    await storage.drop('g')
    await clock.pass(ROUND_MS)
    expect(errors(watch)).toEqual([])
    expect(storage.damagedSnapshots).toEqual([])
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })

  it('leaves a recoverable store if a crash interrupts the renaming of a damaged snapshot', async () => {
    for (const which of ['newer', 'older'] as const) {
      const use = await inUse()
      const { fs, clock, storage } = use
      flip(fs, use[which], 5000)
      const states: CrashFs[] = []
      fs.hook = ({ name }: FsCall) => {
        if (!['sync', 'datasync', 'syncDir'].includes(name)) return
        forEachCrashState(fs, createRandom(7), 12, (state) => void states.push(state))
      }
      await clock.pass(ROUND_MS)
      fs.hook = undefined
      expect(states.length).toBeGreaterThan(8)
      for (const state of states) {
        const expected = which === 'newer' ? /^10 and 30 entries/ : /^20 and 20 entries/
        expect(await started(state)).toMatch(expected)
        expect(await started(state)).toMatch(expected)
      }
      await storage.close()
    }
  })

  it('retries recording a damaged snapshot if the disk was full at the first attempt', async () => {
    const { fs, clock, watch, storage, log, newer, seq } = await inUse()
    flip(fs, newer, 5000)
    const { freeBytes } = fs
    fs.hook = ({ name, path }: FsCall) => {
      if (name === 'writev' && path.startsWith('/data/log'))
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
    }
    fs.freeBytes = 0
    await clock.pass(ROUND_MS)
    fs.hook = undefined
    fs.freeBytes = freeBytes
    await clock.pass(2 * ROUND_MS)
    expect(watch.lines.map(({ message }) => message)).toContain(
      'a damaged snapshot could not be set aside',
    )
    expect(watch.sum('quorate_storage_damage_total')).toBe(1)
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot: next, compactTo: 30 })
    const state = fs.afterCrash(fs.effects)
    flip(state, next, 5000)
    expect(await started(state)).toBe('10 and 30 entries from 11')
    await storage.close()
  })

  it('remembers a damaged snapshot after garbage collection removes the segment that recorded the damage', async () => {
    const { fs, clock, storage, log, newer, seq } = await inUse(2, { segmentBytes: 32_768 })
    flip(fs, newer, 5000)
    await clock.pass(ROUND_MS)
    const busy = storage.group('busy', ALGORITHM)
    for (let index = 1; index <= 1000; index++) {
      const compactTo = index % 50 === 0 ? index - 1 : undefined
      if (compactTo === undefined) await busy.write({ seq: index, append: [entry(index)] })
      else {
        const writer = await busy.snapshotWriter({
          index: compactTo,
          epoch: 1,
          membership: MEMBERSHIP,
        })
        const snapshot = await writer.finish()
        await busy.write({ seq: index, append: [entry(index)], snapshot, compactTo })
      }
    }
    expect(fs.readdir('/data/log')).not.toContain('0000000001.seg')
    const next = await snapshotAt(log, 30)
    await log.write({ seq, append: [], snapshot: next, compactTo: 30 })
    const state = fs.afterCrash(fs.effects)
    flip(state, next, 5000)
    expect(await started(state)).toBe('10 and 30 entries from 11')
    await storage.close()
  })
})
