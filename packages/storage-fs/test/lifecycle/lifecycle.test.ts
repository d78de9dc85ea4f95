// Opening, failing and closing: the reports, error codes and details, and that no file, timer or lock leaks.
import { getEventListeners } from 'node:events'
import { crc32c } from '@quorate/core'
import type { SnapshotMeta, WriteBatch } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { describe, expect, it } from 'vitest'
import { RECORD_OPTIONAL } from '../../src/format/layout.ts'
import { Groups, applyRecord } from '../../src/recovery/replay.ts'
import { contextWith } from '../support/crash-run.ts'
import { ALGORITHM, entry, settled, snapshotAt } from '../support/samples.ts'
import {
  FIRST_SEGMENT,
  FRAME_BYTES,
  Store,
  callsOf,
  contentOf,
  damage,
  failing,
  flip,
  overwrite,
  positionOf,
  store,
  storeWith,
} from '../support/stores.ts'

const SECOND_SEGMENT = '/data/log/0000000002.seg'

async function expectReleased({ storage, fs, clock }: Store): Promise<void> {
  fs.hook = undefined
  expect([storage.status, fs.openFiles, clock.pending]).toEqual(['closed', 0, 0])
  const unlock = await fs.lock('/data/LOCK')
  expect(unlock).toBeDefined()
  unlock?.()
}

describe('the report of a start', () => {
  const plain = { tailAmbiguous: false, cutBytes: 0, forwardedBytes: 0, scannedBytes: 16_384 }

  it('is missing before, and says "new" in an empty directory', async () => {
    const one = new Store()
    const { recovery, fallbacks, faults, damagedSnapshots, spaceLow } = one.storage
    expect(recovery).toBeUndefined()
    expect([fallbacks, faults, damagedSnapshots, spaceLow]).toEqual([[], [], [], false])
    await one.open()
    expect(one.storage.recovery).toEqual({ ...plain, tail: 'new', scannedBytes: 0 })
    expect([one.storage.mayLackGroups, one.watch.lines]).toEqual([false, []])
  })

  it('says "closed", with the bytes of all segments', async () => {
    const { storage, watch } = await store({}, await (await storeWith(14)).closed())
    // The first one has a header, the state of the group, and twelve entries.
    const scannedBytes = 4096 + 48 + 12 * FRAME_BYTES + 16_384
    expect(storage.recovery).toEqual({ ...plain, tail: 'closed', scannedBytes })
    expect(watch.lines).toEqual([])
  })

  it.each([
    [0, FRAME_BYTES],
    [50, 0],
  ])('says "clean" after %d ms of silence, and rewrites %d bytes', async (ms, forwardedBytes) => {
    const one = await storeWith(3)
    await one.clock.pass(ms)
    const { storage, watch, log } = await store({}, one.crashed())
    expect(storage.recovery).toEqual({ ...plain, tail: 'clean', forwardedBytes })
    expect([(await log.load()).lastIndex, watch.lines]).toEqual([3, []])
  })

  it.each([
    ['payload', 32],
    ['header', -40],
  ])('says "torn" if the last write lacks a part of its %s, and logs its size', async (_, at) => {
    const fs = (await storeWith(3)).crashed()
    flip(fs, positionOf(fs, 'entry', 3) + at)
    const one = await store({}, fs)
    const cutBytes = FRAME_BYTES
    expect(one.storage.recovery).toMatchObject({ tail: 'torn', tailAmbiguous: true, cutBytes })
    expect(one.logged('warn', /cut off/)).toEqual([{ cutBytes }])
    expect((await one.log.load()).lastIndex).toBe(2)
  })

  it('warns while the mark of a repair is there', async () => {
    const fs = await (await storeWith(1)).closed()
    fs.open('/data/repaired', 'wx+').close()
    expect((await store({}, fs)).logged('warn', /repair/)).toEqual([{ path: '/data/repaired' }])
  })
})

describe('a start that is refused', () => {
  const ofAnotherStore = (path: string) => async (fs: CrashFs) => {
    const other = await (await new Store({}, crashFs(), 2).open()).append(1, 14)
    overwrite(fs, path, contentOf(await other.closed(), path))
  }
  const corrupt = (message: RegExp, details = {}) => ({
    code: 'STORAGE_CORRUPT',
    message: expect.stringMatching(message),
    details,
  })

  function newerFormat(fs: CrashFs, readerVersion: number): void {
    const block = contentOf(fs, FIRST_SEGMENT).slice(0, 4096)
    const view = new DataView(block.buffer)
    view.setUint32(8, 7, true)
    view.setUint32(12, readerVersion, true)
    view.setUint32(4, crc32c(block, 0, 8), true)
    overwrite(fs, FIRST_SEGMENT, block)
  }

  it.each<[string, (fs: CrashFs) => unknown, object]>([
    [
      'a segment of another store',
      ofAnotherStore(SECOND_SEGMENT),
      corrupt(/another store/, { path: SECOND_SEGMENT }),
    ],
    ['the meta file of another store', ofAnotherStore('/data/meta'), corrupt(/meta/)],
    [
      'a segment under another name',
      (fs) => fs.rename(SECOND_SEGMENT, '/data/log/0000000003.seg'),
      corrupt(/is segment 2/),
    ],
    [
      'no segment',
      (fs) => [FIRST_SEGMENT, SECOND_SEGMENT].map((path) => fs.unlink(path)),
      corrupt(/no segment/),
    ],
    [
      'nothing but a snapshot',
      (fs) => [fs.rename('/data/log', '/data/elsewhere'), fs.unlink('/data/meta')],
      corrupt(/log is gone/),
    ],
    [
      'no file of its only snapshot',
      (fs) => fs.unlink(`/data/snapshots/${fs.readdir('/data/snapshots')[0]}`),
      corrupt(/there is none/, { group: 'g' }),
    ],
    ['a damaged state of a group', (fs) => damage(fs, 'state'), corrupt(/state of a group/)],
    [
      'a damaged record of a snapshot',
      (fs) => damage(fs, 'snapshot', 14),
      corrupt(/snapshot of a group/),
    ],
    [
      'a damaged header of a frame',
      (fs) => flip(fs, 48 + FRAME_BYTES + 8),
      corrupt(/finished segment/, { position: 48 + FRAME_BYTES }),
    ],
    [
      'a format that only a newer version reads',
      (fs) => newerFormat(fs, 2),
      { code: 'STORAGE_VERSION_MISMATCH', details: { found: 7, supported: 1 } },
    ],
  ])('with %s, also with "repair", releases everything', async (_, change, error) => {
    const first = await storeWith(14)
    await first.write({ snapshot: await snapshotAt(first.log, 14) })
    const fs = await first.closed()
    await change(fs)
    const one = new Store({ onDamage: 'repair' }, fs)
    await expect(one.open()).rejects.toMatchObject(error)
    expect(one.storage.status).toBe('closed')
    expect(await fs.lock('/data/LOCK')).toBeDefined()
    expect(fs.openFiles).toBe(0)
  })

  it('does not happen for a newer format that this version can read', async () => {
    const fs = await (await storeWith(1)).closed()
    newerFormat(fs, 1)
    expect((await (await store({}, fs)).log.load()).lastIndex).toBe(1)
  })

  it('happens for a record of an unknown type, unless the record is optional', () => {
    const record = { type: 99, kind: 0, group: 1, index: 0, epoch: 0, at: 0 }
    const apply = (flags: number): void =>
      applyRecord(
        new Groups(),
        new Uint8Array(32),
        { ...record, flags, payloadBytes: 0, payloadCrc: 0 },
        0,
      )
    apply(RECORD_OPTIONAL)
    expect(() => apply(0)).toThrow(expect.objectContaining({ code: 'STORAGE_VERSION_MISMATCH' }))
  })

  it.each([
    ['ENOSPC', 'NO_SPACE', /free some space/],
    ['EDQUOT', 'NO_SPACE', /free some space/],
    ['EFBIG', 'NO_SPACE', /free some space/],
    ['EACCES', 'STORAGE_FAILED', /owner/],
    ['EPERM', 'STORAGE_FAILED', /owner/],
    ['EIO', 'STORAGE_FAILED', /\/data cannot be opened: EIO$/],
  ])('by %s fails with %s', async (system, code, message) => {
    const one = new Store({}, await (await storeWith(1)).closed())
    failing(one.fs, 'writev', system)
    await expect(one.open()).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
      cause: { code: system },
    })
    await expectReleased(one)
  })

  it.each([{ cluster: 'other' }, { host: 'other' }])('for %j names both owners', async (other) => {
    const one = new Store({}, await (await storeWith(1)).closed())
    const found = { cluster: 'c', host: 'a' }
    await expect(one.storage.open({ ...contextWith(one.clock), ...other })).rejects.toMatchObject({
      code: 'CLUSTER_MISMATCH',
      details: { expected: { ...found, ...other }, found },
    })
    await expectReleased(one)
  })

  it.each([{ cluster: 'a/b' }, { host: '' }])('for the id in %j makes no file', async (id) => {
    const { storage, fs, clock } = new Store()
    await expect(storage.open({ ...contextWith(clock), ...id })).rejects.toThrow(/id/)
    expect(fs.readdir('/')).toEqual([])
  })

  it('leaves the lock to the storage that has it', async () => {
    const { fs } = await store()
    const second = new Store({}, fs)
    await expect(second.open()).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    await second.storage.close()
    expect(await fs.lock('/data/LOCK')).toBeUndefined()
  })
})

it('a start removes unfinished files and unused snapshots, and no other files', async () => {
  const first = await storeWith(3)
  const kept = [await snapshotAt(first.log, 1), await snapshotAt(first.log, 2)]
  for (const snapshot of kept) await first.write({ snapshot })
  await snapshotAt(first.log, 3)
  const fs = await first.closed()
  const unfinished = ['ballast.tmp', 'log/spare-9.tmp', 'snapshots/1..part', 'snapshots/7.x.snap']
  for (const name of [...unfinished, 'notes', 'log/notes', 'snapshots/notes'])
    fs.open(`/data/${name}`, 'wx+').close()
  const after = await (await store({}, fs)).closed()
  expect(['', '/log', '/snapshots'].map((at) => after.readdir(`/data${at}`).toSorted())).toEqual([
    ['log', 'meta', 'notes', 'snapshots'],
    ['0000000001.seg', 'notes'],
    [...kept.map(({ id }) => `1.${id}.snap`), 'notes'],
  ])
})

describe('a group', () => {
  const inUse = expect.objectContaining({ code: 'INVALID_ARGUMENT' })

  it('is in use until its log is closed, and while it is dropped', async () => {
    const one = await storeWith(1)
    const { storage, log } = one
    expect(() => storage.group('g', ALGORITHM)).toThrow(inUse)
    await expect(storage.drop('g')).rejects.toEqual(inUse)
    await log.close()
    const second = storage.group('g', ALGORITHM)
    await log.close()
    expect(() => storage.group('g', ALGORITHM)).toThrow(inUse)
    await second.close()
    const dropped = storage.drop('g')
    expect(() => storage.group('g', ALGORITHM)).toThrow(inUse)
    await dropped
    expect((await storage.group('g', ALGORITHM).load()).lastIndex).toBe(0)
  })

  it('without a write is not listed, and is dropped without one', async () => {
    const { storage, log, fs } = await store()
    await log.close()
    const writes = callsOf(fs, 'writev')
    expect(storage.groups()).toEqual([])
    await storage.drop('g')
    expect(writes).toEqual([])
  })

  it('needs a valid id, and the algorithm of its data', async () => {
    const { storage, log } = await storeWith(1)
    await log.close()
    expect(() => storage.group('../g', ALGORITHM)).toThrow(/group id/)
    const expected = { name: 'other', format: 1 }
    expect(() => storage.group('g', expected)).toThrow(
      expect.objectContaining({
        code: 'STORAGE_ALGORITHM_MISMATCH',
        details: { group: 'g', expected, found: ALGORITHM },
      }),
    )
  })
})

describe('a failed sync', () => {
  it.each([
    ['of the log', /\.seg/, entry(2)],
    ['of a batch that is larger than the ring', /\.seg/, entry(2, 5000)],
    ['of the second copy of a vote', /meta$/, entry(2)],
    ['of the next segment', /spare/, entry(2, 12_000)],
  ])('%s fails every call with one error, and is not tried again', async (_, path, next) => {
    const one = await storeWith(1, { ringBytes: 4096 })
    const { storage, log, fs } = one
    const other = storage.group('other', ALGORITHM)
    failing(fs, 'datasync', 'EIO', path)
    const [error, later] = await Promise.all([
      one.write({ append: [next], hardState: Uint8Array.of(1) }).catch((e: unknown) => e),
      other.write({ seq: 1, append: [entry(1)] }).catch((e: unknown) => e),
    ])
    expect(error).toMatchObject({ code: 'STORAGE_FAILED', cause: { code: 'EIO' } })
    expect(later).toBe(error)
    const syncs = callsOf(fs, 'datasync')
    await expect(one.write({})).rejects.toBe(error)
    await expect(log.read({ first: 1, last: 1, bytesMax: 0 })).rejects.toBe(error)
    await expect(snapshotAt(log, 1)).rejects.toBe(error)
    await expect(storage.drop('third')).rejects.toBe(error)
    expect(() => storage.group('third', ALGORITHM)).toThrow(error as Error)
    await one.clock.pass(5000)
    await storage.close()
    expect([syncs, one.logged('error', /has failed/)]).toEqual([[], [{ error }]])
    await expectReleased(one)
  })

  it('during a close is reported by it', async () => {
    const one = await storeWith(1)
    failing(one.fs, 'datasync', 'EIO')
    await expect(one.storage.close()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await expectReleased(one)
  })
})

describe('a close', () => {
  it('ends all timers, and removes the spare segment and its listener', async () => {
    const one = await storeWith(14, { scrubBytesPerSecond: 1000, lowWaterBytes: 2e12 })
    const { signal } = new AbortController()
    await one.storage.close({ signal })
    expect(getEventListeners(signal, 'abort')).toEqual([])
    expect(one.fs.readdir('/data/log')).toEqual(['0000000001.seg', '0000000002.seg'])
    await expectReleased(one)
  })

  it('keeps the lock until pending writes are durable, and takes no new ones', async () => {
    const one = await storeWith(1)
    const resume = one.stall()
    const written = one.append(2, 2)
    const closed = one.storage[Symbol.asyncDispose]()
    await settled()
    expect([one.storage.status, await one.fs.lock('/data/LOCK')]).toEqual(['closing', undefined])
    await expect(one.append(3, 3)).rejects.toMatchObject({ code: 'CLOSED' })
    resume()
    await Promise.all([written, closed])
    const { storage, log } = await store({}, one.crashed())
    expect([storage.recovery?.tail, (await log.load()).lastIndex]).toEqual(['closed', 2])
  })

  it.each(['before', 'during'])(
    'does not wait for writes if its signal is aborted %s the close',
    async (when) => {
      const one = await storeWith(1)
      one.stall()
      const written = one.append(2, 2).catch((error: unknown) => error)
      const controller = new AbortController()
      if (when === 'before') controller.abort()
      const closed = one.storage.close({ signal: controller.signal })
      await settled()
      controller.abort()
      await settled()
      await expectReleased(one)
      expect(await written).toMatchObject({ code: 'STORAGE_FAILED', cause: { code: 'ABORTED' } })
      await closed
    },
  )

  it('that is aborted without pending writes is clean', async () => {
    const one = await storeWith(1)
    await one.storage.close({ signal: AbortSignal.abort() })
    expect((await store({}, one.crashed())).storage.recovery?.tail).toBe('closed')
  })

  it('during the start waits for it and releases everything', async () => {
    const one = new Store({ scrubBytesPerSecond: 1000, ballastBytes: 1000 })
    await Promise.all([one.open(), one.storage.close()])
    await expectReleased(one)
  })
})

it('a write that makes no progress fails the storage', async () => {
  for (const path of [/\.seg/, /meta/]) {
    const one = await storeWith(1)
    one.fs.hook = (call) => (call.name === 'writev' && path.test(call.path) ? 0 : undefined)
    const written = one.write({ hardState: Uint8Array.of(1) })
    await expect(written).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  }
})

describe('a start uses the older snapshot', () => {
  async function withTwo() {
    const one = await storeWith(6)
    const [older, newer] = [await snapshotAt(one.log, 2), await snapshotAt(one.log, 5)]
    return { one, older, newer, path: `/data/snapshots/1.${newer.id}.snap` }
  }

  it.each(['missing', 'empty', 'short', 'another one'])('if the newer is %s', async (how) => {
    const { one, older, newer, path } = await withTwo()
    for (const snapshot of [older, newer]) await one.write({ snapshot, compactTo: snapshot.index })
    const fs = await one.closed()
    const bytes = contentOf(fs, how === 'short' ? path : path.replace(newer.id, older.id))
    fs.unlink(path)
    if (how !== 'missing') fs.open(path, 'wx+').close()
    if (how === 'short') overwrite(fs, path, bytes.subarray(0, -1))
    if (how === 'another one') overwrite(fs, path, bytes)
    expect(await (await store({}, fs)).log.load()).toMatchObject({ snapshot: older, firstIndex: 3 })
  })

  it('only if the log reaches back to it', async () => {
    const { one, older, newer, path } = await withTwo()
    await one.write({ snapshot: older })
    await one.write({ truncateFrom: 4, snapshot: newer, compactTo: 5 })
    const fs = await one.closed()
    fs.unlink(path)
    await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  })
})

describe('a batch', () => {
  it.each<[RegExp, (snapshot: SnapshotMeta) => Partial<WriteBatch>]>([
    [/comes next/, () => ({ seq: 9 })],
    [/without a gap/, () => ({ append: [entry(7)] })],
    [/without a gap/, () => ({ append: [entry(6), entry(6)] })],
    [/still holds/, () => ({ truncateFrom: 2 })],
    [/at most to the snapshot/, () => ({ compactTo: 5 })],
    [/only at the snapshot/, () => ({ truncateFrom: 3, compactTo: 3 })],
    [/not older/, (snapshot) => ({ snapshot: { ...snapshot, index: 3 } })],
    [/finished snapshot/, (snapshot) => ({ snapshot: { ...snapshot, id: 'other' } })],
  ])('that breaks the contract is refused, and changes nothing: %s', async (message, batch) => {
    const one = await storeWith(5)
    const snapshot = await snapshotAt(one.log, 4)
    await one.write({ snapshot, compactTo: 2 })
    await expect(one.log.write({ seq: 7, append: [], ...batch(snapshot) })).rejects.toThrow(message)
    // An index that is gone already removes nothing.
    await one.write({ compactTo: 1, append: [entry(6)] })
    const { firstIndex, lastIndex } = await (await store({}, one.crashed())).log.load()
    expect([firstIndex, lastIndex]).toEqual([3, 6])
  })

  it('keeps indexes and epochs above 32 bits', async () => {
    const one = await store()
    const index = 2 ** 40 + 1
    const last = { ...entry(index + 1, 1), epoch: Number.MAX_SAFE_INTEGER }
    await one.write({
      snapshot: await snapshotAt(one.log, index),
      compactTo: index,
      append: [last],
    })
    expect((await (await store({}, one.crashed())).log.load()).tail).toEqual([last])
  })

  it('that compacts removes the damaged and the membership entries up to there', async () => {
    const one = await store()
    const append = [1, 2, 3].map((at) => ({ ...entry(at, 9), kind: 'membership' as const }))
    await one.write({ append })
    const fs = await one.closed()
    damage(fs, 'entry', 2)
    const next = await store({ onDamage: 'repair' }, fs)
    await next.write({ snapshot: await snapshotAt(next.log, 2), compactTo: 2 })
    expect(next.watch.last('quorate_storage_faulty_entries')).toBe(0)
    const { membershipEntries, faulty } = await (await store({}, next.crashed())).log.load()
    expect([membershipEntries, faulty]).toEqual([append.slice(2), []])
  })
})

it('keeps its own copy of a hard state that is a Buffer', async () => {
  const one = await store()
  const hardState = Buffer.of(1)
  await one.write({ hardState })
  hardState.fill(2)
  await one.log.close()
  const loaded = await one.storage.group('g', ALGORITHM).load()
  expect(loaded.hardState?.[0]).toBe(1)
  await one.storage.close()
})

it('releases its files and its pipe if a start fails before there is a journal', async () => {
  const one = new Store()
  let isClosed = false
  one.adapt = (pipe) => {
    const close = pipe.close.bind(pipe)
    pipe.close = () => close().then(() => void (isClosed = true))
    failing(one.fs, 'readdir', 'EMFILE')
    return pipe
  }
  await expect(one.open()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  await expectReleased(one)
  expect(isClosed).toBe(true)
})
