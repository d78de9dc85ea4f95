// A storage in use: shared syncs, reads of pending and damaged entries, copies of votes, snapshots, space, and reports.
import { createRandom } from '@quorate/core'
import type { Entry } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { describe, expect, it } from 'vitest'
import type { RecordDraft } from '../../src/format/frame.ts'
import { TYPE_ENTRY, TYPE_HARD_STATE } from '../../src/format/layout.ts'
import { readMeta } from '../../src/format/meta-file.ts'
import { checkRecords } from '../../src/allocation/journal-errors.ts'
import {
  ALGORITHM,
  MEMBERSHIP,
  entry,
  failure,
  segmentCount,
  settled,
  snapshotAt,
} from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import {
  FIRST_SEGMENT,
  FRAME_BYTES,
  callsOf,
  contentOf,
  damage,
  failing,
  flipIn,
  overwrite,
  recordsIn,
  store,
  storeWith,
} from '../support/stores.ts'

const CHUNK = 262_144
const indexes = (entries: readonly Entry[]): number[] => entries.map(({ index }) => index)

describe('a sync', () => {
  it('covers the batches of all groups that arrived during the previous sync', async () => {
    const one = await storeWith(1)
    const other = one.storage.group('h', ALGORITHM)
    const syncs = callsOf(one.fs, 'datasync')
    const resume = one.stall()
    const writes: Promise<unknown>[] = [one.append(2, 2)]
    await settled()
    writes.push(one.append(3, 3), other.write({ seq: 1, append: [entry(1)] }))
    await settled()
    writes.push(one.append(4, 4))
    resume()
    await Promise.all(writes)
    expect(syncs).toHaveLength(2)
    expect(one.watch.values.get('quorate_storage_sync_writes')).toEqual([1, 1, 3])
    // The first batch of a group has its state too.
    expect(one.watch.values.get('quorate_storage_written_bytes_total')).toEqual([
      FRAME_BYTES + 48,
      FRAME_BYTES,
      3 * FRAME_BYTES + 48,
    ])
  })

  it.each([
    ['no warning if it takes exactly one second', 1000, []],
    ['a warning if it takes more than one second', 1002, [{ syncMs: 1002 }]],
  ])('causes %s', async (_, ms, lines) => {
    const one = await store({ ringBytes: 4096 })
    one.pace = () => one.clock.pass(ms / 2)
    await one.write({ append: [entry(1, 8000)] })
    expect(one.watch.values.get('quorate_storage_sync_seconds')).toEqual([ms / 1000])
    expect(one.watch.sum('quorate_storage_written_bytes_total')).toBe(48 + 48 + 32 + 8000)
    expect(one.logged('warn', /took long/)).toEqual(lines)
  })
})

describe('the size limits', () => {
  const MIB = 1_048_576
  const record = (type: number, length: number) => ({ type, payload: { length } }) as RecordDraft
  const three = Array.from({ length: 3 }, () => record(TYPE_ENTRY, 64 * MIB))

  it.each([
    ['an entry of 64 MiB', 64 * MIB, 1, (size: number) => [record(TYPE_ENTRY, size)]],
    ['a hard state of 32 MiB', 32 * MIB, 1, (size: number) => [record(TYPE_HARD_STATE, size)]],
    [
      'a batch of 256 MiB',
      256 * MIB,
      8,
      (size: number) => [...three, record(TYPE_ENTRY, size - 192 * MIB - 48 - 4 * 32)],
    ],
  ])('allow %s, but not a larger one', (_, limit, step, records) => {
    checkRecords(records(limit))
    expect(() => checkRecords(records(limit + step))).toThrow(
      expect.objectContaining({ code: 'LIMIT_EXCEEDED', details: { limit, size: limit + step } }),
    )
  })
})

describe('a read', () => {
  const text = ({ index, epoch, payload }: Entry): string => `${index}.${epoch}.${payload.length}`

  it.each([1, 2, 3, 4])(
    'returns pending entries instead of the durable entries that they replace (seed %d)',
    async (seed) => {
      const random = createRandom(seed)
      const one = await store()
      const model: Entry[] = []
      for (let epoch = 1; epoch <= 16; epoch++) {
        if (epoch === 9) one.stall()
        const cuts = model.length > 3 && random.below(3) === 0
        if (cuts) model.length -= 1 + random.below(3)
        const from = model.length + 1
        for (let count = random.below(4); count > 0; count--)
          model.push({ ...entry(model.length + 1, 500 * random.below(4)), epoch })
        const truncateFrom = cuts ? from : undefined
        const written = one.write({ truncateFrom, append: model.slice(from - 1) })
        if (epoch < 9) await written
        for (let first = 1; first <= model.length; first++) {
          const last = first + random.below(model.length - first + 1)
          const bytesMax = 500 * random.below(12) + 1
          let bytes = 0
          const expected = model
            .slice(first - 1, last)
            .filter(({ payload }, at) => (bytes += payload.length) <= bytesMax || at === 0)
          expect((await one.log.read({ first, last, bytesMax })).map(text)).toEqual(
            expected.map(text),
          )
        }
        const beyond = one.log.read({ first: 1, last: model.length + 1, bytesMax: 0 })
        await expect(beyond).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
      }
    },
  )

  it.each([
    ['one entry if bytesMax is one byte too small for two', 1799, [2]],
    ['two entries if they fit into bytesMax exactly', 1800, [2, 3]],
    ['two entries if bytesMax is one byte too small for three', 2699, [2, 3]],
    ['three entries if they fit into bytesMax exactly', 2700, [2, 3, 4]],
  ])('returns %s', async (_, bytesMax, expected) => {
    const one = await storeWith(3)
    one.stall()
    void one.append(4, 4)
    expect(indexes(await one.log.read({ first: 2, last: 4, bytesMax }))).toEqual(expected)
    const { tail } = await (await store({}, one.crashed())).log.load({ tailBytesMax: bytesMax })
    expect(indexes(tail)).toEqual([1, 2, 3].slice(-expected.length))
  })

  it('of compacted entries fails with COMPACTED, even if the entries are still on disk', async () => {
    const one = await storeWith(6)
    await one.write({ snapshot: await snapshotAt(one.log, 2), compactTo: 2 })
    await one.write({ snapshot: await snapshotAt(one.log, 4), compactTo: 4 })
    for (const { log } of [one, await store({}, one.crashed())]) {
      const read = (first: number, last: number) => log.read({ first, last, bytesMax: 1e6 })
      await expect(read(4, 6)).rejects.toMatchObject({ code: 'COMPACTED' })
      await expect(read(6, 5)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
      expect(indexes(await read(5, 6))).toEqual([5, 6])
    }
  })

  it.each<[string, (fs: CrashFs) => unknown]>([
    ['is damaged', (fs) => damage(fs, 'entry', 3)],
    ['cannot be read', (fs) => failing(fs, 'read', 'EIO')],
    [
      'has been overwritten with the bytes of another entry',
      (fs) => {
        const at = 4096 + 48 + FRAME_BYTES
        const second = contentOf(fs, FIRST_SEGMENT).subarray(at, at + FRAME_BYTES)
        overwrite(fs, FIRST_SEGMENT, second, at + FRAME_BYTES)
      },
    ],
  ])('reports an entry as faulty if the entry %s', async (_, change) => {
    const one = await storeWith(5)
    const read = (first: number) => one.log.read({ first, last: 5, bytesMax: 1e6 })
    change(one.fs)
    await expect(read(3)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    one.fs.hook = undefined
    expect([indexes(await read(1)), indexes(await read(4))].join(' ')).toBe('1,2 4,5')
    expect(one.storage.faults).toEqual([{ group: 'g', first: 3, last: 3 }])
    await one.clock.pass(1000)
    expect(one.watch.last('quorate_storage_faulty_entries')).toBe(1)
    await one.write({ truncateFrom: 3, append: [entry(3)] })
    expect([one.storage.faults, one.watch.last('quorate_storage_faulty_entries')]).toEqual([[], 0])
  })

  it('through load() reports a newly damaged entry as faulty, and returns only the entries after it', async () => {
    const one = await store({ onDamage: 'repair' }, await (await storeWith(5)).closed())
    damage(one.fs, 'entry', 3)
    const { tail, faulty, lastIndex } = await one.log.load()
    expect([indexes(tail), faulty, lastIndex]).toEqual([[4, 5], [{ first: 3, last: 3 }], 5])
  })
})

describe('the list of vote copies in the meta file', () => {
  function copies(one: Store): number[] {
    const slot = readMeta(one.crashed().open('/data/meta', 'r'))
    return slot?.hardStates.map(({ bytes }) => bytes[0]!) ?? []
  }

  async function vote({ storage }: Store, group: number, bytes = 1): Promise<void> {
    const log = storage.group(`g${group}`, ALGORITHM)
    await log.write({ seq: 1, append: [], hardState: new Uint8Array(bytes).fill(group) })
    await log.close()
  }

  it('has the newest vote first, also after a restart, and omits dropped groups', async () => {
    const one = await store()
    for (const group of [1, 2, 3, 4, 2]) await vote(one, group)
    expect(copies(one)).toEqual([2, 4, 3, 1])
    await one.storage.drop('g3')
    await one.clock.pass(50)
    expect(copies(one)).toEqual([2, 4, 1])
    expect(copies(await store({}, one.crashed()))).toEqual([2, 4, 1])
  })

  it('has space for fifty groups', async () => {
    const one = await store()
    for (const [group, bytes] of [1, 512, 513].entries()) await vote(one, group, bytes)
    expect(copies(one)).toEqual([1, 0, 2])
    for (let group = 3; group < 53; group++) await vote(one, group, 56)
    expect(copies(one).slice(0, 50)).toEqual(Array.from({ length: 50 }, (_, at) => 52 - at))
  })

  it('is durable before a vote or any later batch is acknowledged', async () => {
    const one = await store()
    const answers: string[] = []
    const writes: Promise<unknown>[] = []
    // One for each turn, so that they arrive in every phase of the writes before them.
    for (let at = 1; at <= 24; at++) {
      const hardState = at % 2 === 1 ? Uint8Array.of(at) : undefined
      const written = one.write({ hardState })
      writes.push(written.then(() => answers.push(`${at} ${copies(one)[0]! >= at - 1 + (at % 2)}`)))
      await Promise.resolve()
    }
    await Promise.all(writes)
    expect(answers).toEqual(Array.from({ length: 24 }, (_, at) => `${at + 1} true`))
  })
})

describe('a snapshot', () => {
  const position = { index: 1, epoch: 1, membership: MEMBERSHIP }

  async function taken(): Promise<{ one: Store; id: string; path: string }> {
    const one = await storeWith(1)
    const { id } = await snapshotAt(one.log, 1, 2 * CHUNK + 5)
    return { one, id, path: `/data/snapshots/1.${id}.snap` }
  }

  it.each<[string, string, (one: Store, path: string, abort: () => void) => unknown]>([
    ['an abort signal', 'ABORTED', (_one, _path, abort) => abort()],
    ['a closed log', 'CLOSED', ({ log }) => log.close()],
    ['damage', 'STORAGE_CORRUPT', ({ fs }, path) => flipIn(fs, path, CHUNK + 1000)],
    ['a disk error', 'STORAGE_FAILED', ({ fs }) => failing(fs, 'read', 'EIO')],
    [
      'a misplaced chunk',
      'STORAGE_CORRUPT',
      ({ fs }, path) => overwrite(fs, path, contentOf(fs, path).slice(64, CHUNK + 72), CHUNK + 72),
    ],
  ])('read that encounters %s fails with %s', async (_, code, change) => {
    const { one, id, path } = await taken()
    const { openFiles } = one.fs
    const controller = new AbortController()
    const chunks = one.log.readSnapshot(id, { signal: controller.signal })[Symbol.asyncIterator]()
    expect((await chunks.next()).value.length).toBe(CHUNK)
    await change(one, path, () => controller.abort())
    await expect(chunks.next()).rejects.toMatchObject({ code })
    expect(one.fs.openFiles).toBe(openFiles)
  })

  it('operation fails with STORAGE_FAILED if the file or its directory is unreadable', async () => {
    const one = await storeWith(1)
    const snapshot = await snapshotAt(one.log, 1)
    const failed = { code: 'STORAGE_FAILED', cause: { code: 'EIO' } }
    failing(one.fs, 'open', 'EIO')
    const chunks = one.log.readSnapshot(snapshot.id)[Symbol.asyncIterator]()
    await expect(chunks.next()).rejects.toMatchObject(failed)
    await expect(snapshotAt(one.log, 1)).rejects.toMatchObject(failed)
    failing(one.fs, 'readdir', 'EIO')
    await expect(one.write({ snapshot })).rejects.toMatchObject(failed)
    one.fs.hook = undefined
    expect(await snapshotAt(one.log, 1)).toEqual(snapshot)
  })

  it('can be read from any offset around a chunk boundary', async () => {
    const { one, id } = await taken()
    const { openFiles } = one.fs
    const lengths: number[] = []
    for (const offset of [CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK + 4, 2 * CHUNK + 5]) {
      for await (const { length } of one.log.readSnapshot(id, { offset })) {
        lengths.push(length)
        break
      }
    }
    expect([lengths, one.fs.openFiles]).toEqual([[1, CHUNK, CHUNK - 1, 1], openFiles])
  })

  it('cannot be read through a path-like ID or from another group’s file', async () => {
    const { one, id, path } = await taken()
    const other = one.storage.group('h', ALGORITHM)
    await other.write({ seq: 1, append: [] })
    const first = (name: string) => other.readSnapshot(name)[Symbol.asyncIterator]().next()
    const opens = callsOf(one.fs, 'open')
    await expect(first(`x/../1.${id}`)).rejects.toMatchObject({ code: 'SNAPSHOT_UNAVAILABLE' })
    await expect(other.snapshotWriter({ ...position, id: '../x' })).rejects.toThrow(/id/)
    expect(opens).toEqual([])
    one.fs.rename(path, `/data/snapshots/2.${id}.snap`)
    await expect(first(id)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  })

  it('transfer resumes at the first damaged chunk of the partial file', async () => {
    const { log, fs } = await storeWith(1)
    const own = await log.snapshotWriter(position)
    await own.write(new Uint8Array(9))
    await own.close({ keep: true })
    expect(fs.readdir('/data/snapshots')).toEqual([])
    const first = await log.snapshotWriter({ ...position, id: 'x' })
    await first.write(new Uint8Array(2 * CHUNK + 5).fill(1))
    await first.close({ keep: true })
    flipIn(fs, '/data/snapshots/1.x.part', CHUNK + 1000)
    const second = await log.snapshotWriter({ ...position, id: 'x' })
    expect(second.offset).toBe(CHUNK)
    await second.close({ keep: true })
    flipIn(fs, '/data/snapshots/1.x.part', 20)
    expect((await log.snapshotWriter({ ...position, id: 'x' })).offset).toBe(0)
  })

  it('that is recorded in the log twice keeps the previous snapshot as its fallback', async () => {
    const one = await storeWith(6)
    const older = await snapshotAt(one.log, 2)
    await one.write({ snapshot: older, compactTo: 2 })
    const snapshot = await snapshotAt(one.log, 5)
    await one.write({ snapshot })
    await one.write({ snapshot, compactTo: 5 })
    const fs = await one.closed()
    flipIn(fs, `/data/snapshots/1.${snapshot.id}.snap`, 72)
    const next = await store({}, fs)
    const fallback = { group: 'g', damaged: snapshot.id, used: older.id }
    expect(next.storage.fallbacks).toMatchObject([fallback])
    expect(next.logged('error', /snapshot is damaged/)).toMatchObject([fallback])
    const state = await next.log.load()
    expect([state.snapshot, indexes(state.tail)]).toEqual([older, [3, 4, 5, 6]])
    expect((await store({}, next.crashed())).storage.fallbacks).toEqual([])
  })

  it('cannot be the fallback if recovery from it needs a damaged entry, unless onDamage is "repair"', async () => {
    const one = await storeWith(6)
    await one.write({ snapshot: await snapshotAt(one.log, 2), compactTo: 2 })
    const snapshot = await snapshotAt(one.log, 5)
    await one.write({ snapshot, compactTo: 5 })
    const fs = await one.closed()
    damage(fs, 'entry', 4)
    flipIn(fs, `/data/snapshots/1.${snapshot.id}.snap`, 72)
    await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    const { log } = await store({ onDamage: 'repair' }, fs)
    expect(await log.load()).toMatchObject({ firstIndex: 3, faulty: [{ first: 4, last: 4 }] })
  })
})

describe('old segments', () => {
  it('are not rewritten while all their entries are still needed', async () => {
    const one = await storeWith(60)
    await one.clock.pass(5000)
    expect(one.watch.sum('quorate_storage_written_bytes_total')).toBe(48 + 60 * FRAME_BYTES)
  })

  it.each(['their entries are compacted', 'their group is dropped'])(
    'are removed after %s, even if no further write follows',
    async (what) => {
      const one = await storeWith(40)
      if (what === 'their group is dropped') await one.log.close().then(() => one.storage.drop('g'))
      else await one.write({ snapshot: await snapshotAt(one.log, 40), compactTo: 40 })
      const { openFiles } = one.fs
      await one.clock.pass(50)
      await settled()
      expect([segmentCount(one.crashed()), one.fs.openFiles]).toEqual([1, openFiles - 3])
    },
  )

  it('are not removed while they contain a damaged entry that its group has not yet replaced', async () => {
    const one = await store()
    const quiet = one.storage.group('quiet', ALGORITHM)
    const moved: Entry = { ...entry(100, 9), index: 1, epoch: 3, kind: 'membership' }
    await quiet.write({ seq: 1, append: [moved, { ...entry(2, 9), epoch: 4 }] })
    damage(one.fs, 'entry', 2)
    const work = async (first: number, last: number): Promise<void> => {
      await one.append(first, last)
      await one.write({ snapshot: await snapshotAt(one.log, last), compactTo: last })
      await one.clock.pass(50)
      await settled()
    }
    await work(1, 40)
    expect(recordsIn(one.fs)[0]?.segment).toBe(1)
    expect(one.storage.faults).toEqual([{ group: 'quiet', first: 2, last: 2 }])
    await quiet.write({ seq: 2, truncateFrom: 2, append: [{ ...entry(2, 9), epoch: 4 }] })
    await work(41, 42)
    expect(recordsIn(one.fs)[0]?.segment).toBe(4)
    const { storage } = await store({}, one.crashed())
    expect(await storage.group('quiet', ALGORITHM).load()).toMatchObject({
      membershipEntries: [moved],
      epochs: [0, 3, 4].map((epoch, from) => ({ from, epoch })),
      faulty: [],
    })
  })
})

describe('free disk space:', () => {
  it('the storage warns once each time the space falls below lowWaterBytes', async () => {
    const one = await storeWith(1, { lowWaterBytes: 50_000 })
    const lows: boolean[] = []
    const after = async (ms: number, freeBytes: number): Promise<void> => {
      one.fs.freeBytes = freeBytes
      await one.clock.pass(ms)
      lows.push(one.storage.spaceLow)
    }
    await after(999, 40_000)
    await after(1, 40_000)
    await after(5000, 30_000)
    await after(1000, 50_000)
    await one.append(2, 2)
    await after(1000, 20_000)
    expect(lows).toEqual([false, true, true, false, true])
    expect(one.logged('warn', /nearly full/)).toEqual([
      { alarm: 'disk', freeBytes: 40_000 },
      { alarm: 'disk', freeBytes: 20_000 },
    ])
  })

  it('the storage measures the space whenever a new segment starts', async () => {
    const one = await storeWith(12, { lowWaterBytes: 50_000 })
    one.fs.freeBytes = 40_000
    await one.append(13, 13)
    expect(one.storage.spaceLow).toBe(true)
  })

  it('if the space cannot be measured, the storage logs a warning and continues to write', async () => {
    const one = await storeWith(1)
    failing(one.fs, 'statfs', 'EIO')
    await one.clock.pass(1000)
    await one.append(2, 14)
    expect(one.storage.spaceLow).toBe(false)
    expect(one.logged('warn', /cannot be measured/)[0]).toMatchObject({ error: { code: 'EIO' } })
  })

  it.each(['ENOSPC', 'EDQUOT', 'EFBIG'])(
    'if writes repeatedly fail with %s, the storage logs only one error',
    async (code) => {
      const one = await storeWith(1)
      failing(one.fs, 'writev', code, /spare/)
      const large = { seq: 2, append: [entry(2, 20_000)] }
      for (let attempt = 0; attempt < 2; attempt++)
        await expect(one.log.write(large)).rejects.toMatchObject({ code: 'NO_SPACE' })
      expect([one.storage.spaceLow, one.logged('error', /disk is full/)]).toEqual([true, [{}]])
      const refused = one.log.read({ first: 2, last: 2, bytesMax: 0 })
      await expect(refused).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
      one.fs.hook = undefined
      await one.clock.pass(1000)
      expect(one.storage.spaceLow).toBe(false)
      await one.log.write(large)
    },
  )

  it('the space counts as exhausted if a call fails with the numeric errno of EDQUOT', async () => {
    const one = await storeWith(1)
    one.fs.hook = ({ name }) => {
      if (name === 'open')
        throw Object.assign(failure('Unknown system error -122'), { errno: -122 })
    }
    await expect(one.write({ append: [entry(2, 20_000)] })).rejects.toMatchObject({
      code: 'NO_SPACE',
    })
  })

  it('a group is not created if the disk is full during its first write', async () => {
    const one = await store()
    failing(one.fs, 'writev', 'ENOSPC', /spare/)
    const batch = { seq: 1, append: [entry(1, 20_000)] }
    await expect(one.log.write(batch)).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(one.storage.groups()).toEqual([])
    one.fs.hook = undefined
    await one.log.write(batch)
    const { storage } = await store({}, one.crashed())
    expect(storage.groups()).toEqual([{ id: 'g', algorithm: ALGORITHM }])
  })

  it('if the disk is too full for a vote, the storage deletes the ballast file and tries again', async () => {
    const one = await storeWith(1, { ballastBytes: 1000, lowWaterBytes: 1e6 })
    one.fs.freeBytes = 0
    failing(one.fs, 'writev', 'ENOSPC', /meta$/)
    let isDone = false
    void one.write({ hardState: Uint8Array.of(1) }).then(() => (isDone = true))
    await settled()
    expect([one.crashed().readdir('/data').includes('ballast'), isDone]).toEqual([false, false])
    expect(one.storage.spaceLow).toBe(true)
    one.fs.hook = undefined
    await one.clock.pass(999)
    expect(isDone).toBe(false)
    await one.clock.pass(1)
    expect(isDone).toBe(true)
  })

  it('if creating the ballast file fails, the storage removes the partial file and tries again later', async () => {
    const { fs } = await storeWith(0)
    fs.endProcess()
    failing(fs, 'sync', 'EIO', /ballast/)
    const one = await store({ ballastBytes: 1000 }, fs)
    const names = (): string[] => fs.readdir('/data').filter((name) => name.startsWith('ballast'))
    expect([names(), one.watch.last('quorate_storage_ballast_bytes')]).toEqual([[], 0])
    fs.hook = undefined
    await one.append(1, 1)
    await one.clock.pass(1000)
    expect(names()).toEqual(['ballast'])
  })
})

describe('the scrubber', () => {
  const scrubbing = { scrubBytesPerSecond: CHUNK }
  const places = (one: Store): unknown[] =>
    one.logged('error', /log is damaged/).map(({ position }) => position)

  it('finds damage that appears after its first pass, in any entry and segment', async () => {
    const one = await storeWith(30, scrubbing)
    await one.clock.pass(10_000)
    const positions = [3, 4, 12, 13].map((index) => damage(one.fs, 'entry', index) - 48)
    await one.clock.pass(10_000)
    expect(one.storage.faults).toEqual([
      { group: 'g', first: 3, last: 4 },
      { group: 'g', first: 12, last: 13 },
    ])
    expect(new Set(places(one))).toEqual(new Set([positions[0], positions[3]]))
    expect(one.watch.sum('quorate_storage_damage_total')).toBe(2)
    expect(one.watch.last('quorate_storage_faulty_entries')).toBe(4)
  })

  it.each<[string, number[], (fs: CrashFs) => unknown]>([
    ['reports a corrupt segment header as damage', [0], (fs) => flipIn(fs, FIRST_SEGMENT, 20)],
    ['reports a missing segment as damage', [0], (fs) => fs.unlink(FIRST_SEGMENT)],
    [
      'reports damage if opening a segment fails with EIO',
      [0],
      (fs) => failing(fs, 'open', 'EIO', /1\.seg/),
    ],
    [
      'reports no damage if the process runs out of file descriptors',
      [],
      (fs) => failing(fs, 'open', 'EMFILE'),
    ],
  ])('%s', async (_, expected, change) => {
    const one = await storeWith(14, scrubbing)
    change(one.fs)
    await one.clock.pass(10_000)
    expect([places(one), one.storage.faults]).toEqual([expected, []])
  })

  it('checks a frame that is larger than one read', async () => {
    const one = await store(scrubbing)
    await one.write({ append: [entry(1, CHUNK + 1000)] })
    await one.append(2, 5)
    await one.clock.pass(10_000)
    expect(places(one)).toEqual([])
    damage(one.fs, 'entry', 1)
    await one.clock.pass(10_000)
    expect(one.storage.faults).toEqual([{ group: 'g', first: 1, last: 1 }])
  })

  it('closes a partly read file when the storage closes', async () => {
    const one = await storeWith(1, scrubbing)
    await one.write({ snapshot: await snapshotAt(one.log, 1, CHUNK + 1) })
    await one.clock.pass(1000)
    await one.storage.close()
    expect([one.fs.openFiles, one.clock.pending]).toEqual([0, 0])
  })
})
