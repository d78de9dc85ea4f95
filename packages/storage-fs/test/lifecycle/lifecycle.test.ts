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

describe('the recovery report', () => {
  const plain = { tailAmbiguous: false, cutBytes: 0, forwardedBytes: 0, scannedBytes: 16_384 }

  it('describes the log tail as "new" for an empty directory', async () => {
    const one = new Store()
    const { recovery, fallbacks, faults, damagedSnapshots, spaceLow } = one.storage
    expect(recovery).toBeUndefined()
    expect([fallbacks, faults, damagedSnapshots, spaceLow]).toEqual([[], [], [], false])
    await one.open()
    expect(one.storage.recovery).toEqual({ ...plain, tail: 'new', scannedBytes: 0 })
    expect([one.storage.mayLackGroups, one.watch.lines]).toEqual([false, []])
  })

  it('describes the log tail as "closed" after a clean close', async () => {
    const { storage, watch } = await store({}, await (await storeWith(14)).closed())
    // The first one has a header, the state of the group, and twelve entries.
    const scannedBytes = 4096 + 48 + 12 * FRAME_BYTES + 16_384
    expect(storage.recovery).toEqual({ ...plain, tail: 'closed', scannedBytes })
    expect(watch.lines).toEqual([])
  })

  it.each([
    [0, FRAME_BYTES],
    [50, 0],
  ])(
    'describes the log tail as "clean" if a crash comes %d ms after the last complete write',
    async (ms, forwardedBytes) => {
      const one = await storeWith(3)
      await one.clock.pass(ms)
      const { storage, watch, log } = await store({}, one.crashed())
      expect(storage.recovery).toEqual({ ...plain, tail: 'clean', forwardedBytes })
      expect([(await log.load()).lastIndex, watch.lines]).toEqual([3, []])
    },
  )

  it.each([
    ['payload', 32],
    ['header', -40],
  ])('describes the log tail as "torn" if the last write has a damaged %s', async (_, at) => {
    const fs = (await storeWith(3)).crashed()
    flip(fs, positionOf(fs, 'entry', 3) + at)
    const one = await store({}, fs)
    const cutBytes = FRAME_BYTES
    expect(one.storage.recovery).toMatchObject({ tail: 'torn', tailAmbiguous: true, cutBytes })
    expect(one.logged('warn', /cut off/)).toEqual([{ cutBytes }])
    expect((await one.log.load()).lastIndex).toBe(2)
  })

  it('is accompanied by a warning as long as the "repaired" marker file exists', async () => {
    const fs = await (await storeWith(1)).closed()
    fs.open('/data/repaired', 'wx+').close()
    expect((await store({}, fs)).logged('warn', /repair/)).toEqual([{ path: '/data/repaired' }])
  })
})

describe('opening a storage', () => {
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
      'a segment file with the wrong name',
      (fs) => fs.rename(SECOND_SEGMENT, '/data/log/0000000003.seg'),
      corrupt(/is segment 2/),
    ],
    [
      'no segment',
      (fs) => [FIRST_SEGMENT, SECOND_SEGMENT].map((path) => fs.unlink(path)),
      corrupt(/no segment/),
    ],
    [
      'a snapshot but no log and no meta file',
      (fs) => [fs.rename('/data/log', '/data/elsewhere'), fs.unlink('/data/meta')],
      corrupt(/log is gone/),
    ],
    [
      'that the file of the only snapshot is missing',
      (fs) => fs.unlink(`/data/snapshots/${fs.readdir('/data/snapshots')[0]}`),
      corrupt(/there is none/, { group: 'g' }),
    ],
    ['a damaged group state record', (fs) => damage(fs, 'state'), corrupt(/state of a group/)],
    [
      'a damaged snapshot record',
      (fs) => damage(fs, 'snapshot', 14),
      corrupt(/snapshot of a group/),
    ],
    [
      'a damaged frame header',
      (fs) => flip(fs, 48 + FRAME_BYTES + 8),
      corrupt(/finished segment/, { position: 48 + FRAME_BYTES }),
    ],
    [
      'a format that only a newer version can read',
      (fs) => newerFormat(fs, 2),
      { code: 'STORAGE_VERSION_MISMATCH', details: { found: 7, supported: 1 } },
    ],
  ])('fails, even in repair mode, if recovery finds %s', async (_, change, error) => {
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

  it('succeeds with a newer format that is marked as readable by this version', async () => {
    const fs = await (await storeWith(1)).closed()
    newerFormat(fs, 1)
    expect((await (await store({}, fs)).log.load()).lastIndex).toBe(1)
  })

  it('fails on a record of an unknown type, unless the record is marked as optional', () => {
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
  ])('reports the system error %s as %s', async (system, code, message) => {
    const one = new Store({}, await (await storeWith(1)).closed())
    failing(one.fs, 'writev', system)
    await expect(one.open()).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
      cause: { code: system },
    })
    await expectReleased(one)
  })

  it.each([
    ['cluster', { cluster: 'other' }],
    ['host', { host: 'other' }],
  ])('fails with CLUSTER_MISMATCH if the data belongs to another %s', async (_, other) => {
    const one = new Store({}, await (await storeWith(1)).closed())
    const found = { cluster: 'c', host: 'a' }
    await expect(one.storage.open({ ...contextWith(one.clock), ...other })).rejects.toMatchObject({
      code: 'CLUSTER_MISMATCH',
      details: { expected: { ...found, ...other }, found },
    })
    await expectReleased(one)
  })

  it.each([
    ['the cluster ID contains a slash', { cluster: 'a/b' }],
    ['the host ID is empty', { host: '' }],
  ])('fails without creating files if %s', async (_, id) => {
    const { storage, fs, clock } = new Store()
    await expect(storage.open({ ...contextWith(clock), ...id })).rejects.toThrow(/id/)
    expect(fs.readdir('/')).toEqual([])
  })

  it('fails if another storage holds the lock, and leaves that lock in place', async () => {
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

  it('cannot be opened or dropped while it is in use', async () => {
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

  it('that was never written leaves no trace in the storage', async () => {
    const { storage, log, fs } = await store()
    await log.close()
    const writes = callsOf(fs, 'writev')
    expect(storage.groups()).toEqual([])
    await storage.drop('g')
    expect(writes).toEqual([])
  })

  it('can be opened only with a valid ID and the consensus algorithm that wrote its data', async () => {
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

describe('if syncing', () => {
  it.each([
    ['the log', /\.seg/, entry(2)],
    ['a batch that is larger than the ring buffer', /\.seg/, entry(2, 5000)],
    ['a vote to the meta file', /meta$/, entry(2)],
    ['the next segment', /spare/, entry(2, 12_000)],
  ])('%s fails, every later call fails with the same error', async (_, path, next) => {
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

  it('fails while the storage is closing, close() rejects', async () => {
    const one = await storeWith(1)
    failing(one.fs, 'datasync', 'EIO')
    await expect(one.storage.close()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await expectReleased(one)
  })
})

describe('closing a storage', () => {
  it('leaves no timer, abort listener or preallocated segment behind', async () => {
    const one = await storeWith(14, { scrubBytesPerSecond: 1000, lowWaterBytes: 2e12 })
    const { signal } = new AbortController()
    await one.storage.close({ signal })
    expect(getEventListeners(signal, 'abort')).toEqual([])
    expect(one.fs.readdir('/data/log')).toEqual(['0000000001.seg', '0000000002.seg'])
    await expectReleased(one)
  })

  it('keeps the lock until pending writes are durable, and refuses new writes', async () => {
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
    'does not wait for writes if the signal is aborted %s the call',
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

  it('with an aborted signal is still a clean shutdown if no writes are pending', async () => {
    const one = await storeWith(1)
    await one.storage.close({ signal: AbortSignal.abort() })
    expect((await store({}, one.crashed())).storage.recovery?.tail).toBe('closed')
  })

  it('during startup waits for the startup to finish, and then releases all resources', async () => {
    const one = new Store({ scrubBytesPerSecond: 1000, ballastBytes: 1000 })
    await Promise.all([one.open(), one.storage.close()])
    await expectReleased(one)
  })
})

it('the storage fails with STORAGE_FAILED if a write system call writes zero bytes', async () => {
  for (const path of [/\.seg/, /meta/]) {
    const one = await storeWith(1)
    one.fs.hook = (call) => (call.name === 'writev' && path.test(call.path) ? 0 : undefined)
    const written = one.write({ hardState: Uint8Array.of(1) })
    await expect(written).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  }
})

describe('recovery falls back to the older snapshot', () => {
  async function withTwo() {
    const one = await storeWith(6)
    const [older, newer] = [await snapshotAt(one.log, 2), await snapshotAt(one.log, 5)]
    return { one, older, newer, path: `/data/snapshots/1.${newer.id}.snap` }
  }

  it.each([
    ['is missing', 'missing'],
    ['is empty', 'empty'],
    ['is truncated', 'short'],
    ['contains a different snapshot', 'another one'],
  ])('if the newer snapshot’s file %s', async (_, how) => {
    const { one, older, newer, path } = await withTwo()
    for (const snapshot of [older, newer]) await one.write({ snapshot, compactTo: snapshot.index })
    const fs = await one.closed()
    const bytes = contentOf(fs, how === 'short' ? path : path.replace(newer.id, older.id))
    fs.unlink(path)
    if (how !== 'missing') fs.open(path, 'wx+').close()
    if (how === 'short') overwrite(fs, path, bytes.subarray(0, -1))
    if (how === 'another one') overwrite(fs, path, bytes)
    expect(await (await store({}, fs)).log.load()).toMatchObject({
      snapshot: older,
      firstIndex: 3,
    })
  })

  it('only if the log still has the entries after the older snapshot', async () => {
    const { one, older, newer, path } = await withTwo()
    await one.write({ snapshot: older })
    await one.write({ truncateFrom: 4, snapshot: newer, compactTo: 5 })
    const fs = await one.closed()
    fs.unlink(path)
    await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  })
})

describe('a batch', () => {
  it.each<[string, RegExp, (snapshot: SnapshotMeta) => Partial<WriteBatch>]>([
    ['has an out-of-order sequence number', /comes next/, () => ({ seq: 9 })],
    ['leaves a gap after the last entry', /without a gap/, () => ({ append: [entry(7)] })],
    ['appends the same index twice', /without a gap/, () => ({ append: [entry(6), entry(6)] })],
    [
      'truncates from an index that is already compacted',
      /still holds/,
      () => ({ truncateFrom: 2 }),
    ],
    ['compacts beyond the snapshot', /at most to the snapshot/, () => ({ compactTo: 5 })],
    [
      'empties the log at an index other than the snapshot’s',
      /only at the snapshot/,
      () => ({ truncateFrom: 3, compactTo: 3 }),
    ],
    [
      'records a snapshot older than the current one',
      /not older/,
      (snapshot) => ({ snapshot: { ...snapshot, index: 3 } }),
    ],
    [
      'records a snapshot that was never written',
      /finished snapshot/,
      (snapshot) => ({ snapshot: { ...snapshot, id: 'other' } }),
    ],
  ])('is refused and changes nothing if it %s', async (_, message, batch) => {
    const one = await storeWith(5)
    const snapshot = await snapshotAt(one.log, 4)
    await one.write({ snapshot, compactTo: 2 })
    await expect(one.log.write({ seq: 7, append: [], ...batch(snapshot) })).rejects.toThrow(message)
    // An index that is gone already removes nothing.
    await one.write({ compactTo: 1, append: [entry(6)] })
    const { firstIndex, lastIndex } = await (await store({}, one.crashed())).log.load()
    expect([firstIndex, lastIndex]).toEqual([3, 6])
  })

  it('preserves indexes and epochs that need more than 32 bits', async () => {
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

  it('that compacts the log also removes damaged entries and membership entries', async () => {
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

it('the caller may reuse a hard state Buffer, because the log copies the bytes', async () => {
  const one = await store()
  const hardState = Buffer.of(1)
  await one.write({ hardState })
  hardState.fill(2)
  await one.log.close()
  const loaded = await one.storage.group('g', ALGORITHM).load()
  expect(loaded.hardState?.[0]).toBe(1)
  await one.storage.close()
})

it('a storage that fails early in startup closes its files and its I/O pipe', async () => {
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
