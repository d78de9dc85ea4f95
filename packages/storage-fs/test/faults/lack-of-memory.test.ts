// A read that fails for lack of memory or permission says nothing about the disk: no entry is faulty because of it.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { RECORD_HEADER_BYTES } from '../../src/format/layout.ts'
import { CHUNK_BYTES } from '../../src/format/snapshot-file.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, entry, failure, snapshotAt, workOn } from '../support/samples.ts'
import {
  FRAME_BYTES,
  Store,
  damage,
  failing,
  failingAt,
  store,
  storeWith,
} from '../support/stores.ts'

beforeEach(forbidAssertions)

const ALL = { first: 1, last: 3, bytesMax: 1e9 }
const SEGMENT = 16_384

describe.each([
  ['memory', 'ENOMEM'],
  ['permission', 'EACCES'],
])('a lack of %s', (_, code) => {
  it('fails a read only temporarily', async () => {
    const { fs, log, storage } = await storeWith(3)
    failing(fs, 'read', code)
    await expect(log.read(ALL)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    fs.hook = undefined
    expect(await log.read(ALL)).toHaveLength(3)
    await storage.close()
  })

  it('fails the load of a group only temporarily', async () => {
    const { fs, log, storage } = await storeWith(3, { onDamage: 'repair' })
    await log.close()
    failing(fs, 'read', code)
    const failed = storage.group('g', ALGORITHM)
    await expect(failed.load()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await failed.close()
    fs.hook = undefined
    expect((await storage.group('g', ALGORITHM).load()).tail).toHaveLength(3)
    await storage.close()
  })

  it('during garbage collection loses no entry that the fallback snapshot needs', async () => {
    const one = await storeWith(3)
    const { fs, log, storage } = one
    await one.write({ snapshot: await snapshotAt(log, 1), compactTo: 1 })
    const newer = await snapshotAt(log, 3)
    await one.write({ snapshot: newer, compactTo: 3 })
    failing(fs, 'read', code)
    await workOn(storage.group('busy', ALGORITHM), 60)
    fs.hook = undefined
    await workOn(storage.group('later', ALGORITHM), 60)
    expect(fs.readdir('/data/log')).not.toContain('0000000001.seg')
    const closed = await one.closed()
    closed.unlink(`/data/snapshots/1.${newer.id}.snap`)
    const again = await new Store({}, closed).open()
    expect((await again.log.load()).tail).toMatchObject([{ index: 2 }, { index: 3 }])
    await again.storage.close()
  })

  it.each([
    ['no new segment fits', 0],
    ['three more segments fit', 3],
  ])(
    'delays garbage collection on a nearly full disk only temporarily, when %s',
    async (_fits, segments) => {
      const before = await store()
      await before.storage.group('quiet', ALGORITHM).write({ seq: 1, append: [entry(1)] })
      await before.append(1, 120)
      await before.write({ snapshot: await snapshotAt(before.log, 120), compactTo: 120 })
      const fs = await before.closed()
      fs.freeBytes = segments * SEGMENT
      const one = new Store({ lowWaterBytes: 6 * SEGMENT }, fs)
      // After the recovery, and before the first collection.
      one.adapt = (pipe) => {
        failing(fs, 'read', code)
        return pipe
      }
      const { storage, clock } = await one.open()
      await clock.pass(5000)
      expect(storage.spaceLow).toBe(true)
      fs.hook = undefined
      await clock.pass(30_000)
      expect(storage.spaceLow).toBe(false)
      await storage.close()
    },
  )

  it('does not make the scrubber report an intact entry as damaged', async () => {
    const one = new Store({ scrubBytesPerSecond: 65_536 })
    const open = one.fs.open.bind(one.fs)
    failingAt(one.fs, 4096 + 3.5 * FRAME_BYTES, code)
    await one.open()
    one.fs.open = open
    await one.append(1, 20)
    damage(one.fs, 'entry', 2)
    await one.clock.pass(20_000)
    expect(one.storage.faults).toEqual([{ group: 'g', first: 2, last: 2 }])
    await one.storage.close()
  })
})

describe.each([
  ['ENOMEM', failure('ENOMEM')],
  ['a failed allocation', new RangeError('Array buffer allocation failed')],
])('a snapshot that cannot be read because of %s', (_, error) => {
  /** A store with two snapshots, and no memory to read the newer one. */
  async function starved(isRecorded: boolean) {
    const one = await storeWith(4)
    await one.write({ snapshot: await snapshotAt(one.log, 2), compactTo: 2 })
    const snapshot = await snapshotAt(one.log, 4)
    await one.write({ snapshot, compactTo: 4 })
    const fs = await one.closed()
    if (!isRecorded) damage(fs, 'snapshot', 4)
    fs.hook = ({ name, path }) => {
      if (name === 'read' && path.includes(snapshot.id)) throw error
    }
    return { fs, snapshot }
  }

  it('is not discarded at startup', async () => {
    const { fs, snapshot } = await starved(true)
    await expect(store({}, fs).then(() => 'opened')).rejects.toThrow(error.message)
    fs.hook = undefined
    const { log, storage } = await store({}, fs)
    expect(await log.load()).toMatchObject({ snapshot })
    await storage.close()
  })

  it.each([
    ['intact', true],
    ['damaged', false],
  ])('is not discarded by a salvage if its record in the log is %s', async (_state, isRecorded) => {
    const { fs } = await starved(isRecorded)
    expect(() => salvageStoreOn(fs, '/data', { dryRun: false })).toThrow(error)
    fs.hook = undefined
    expect(salvageStoreOn(fs, '/data', { dryRun: true }).groups).toMatchObject([{ firstIndex: 5 }])
  })
})

describe('a failed buffer allocation', () => {
  const LARGE = 300_000
  afterEach(() => vi.unstubAllGlobals())

  /** Lets the allocations of some sizes fail. */
  function withoutBuffers(
    type: 'Uint8Array' | 'SharedArrayBuffer',
    fails: (bytes: number) => boolean,
  ): void {
    const starved = new Proxy(globalThis[type], {
      construct(target, args: unknown[]): object {
        if (typeof args[0] === 'number' && fails(args[0]))
          throw new RangeError('Array buffer allocation failed')
        return Reflect.construct(target, args)
      },
    })
    vi.stubGlobal(type, starved)
  }

  it.each([
    ['a large frame', LARGE],
    ['a read of any size', 1],
  ])('for %s delays the scrubber but does not stop it', async (_, bytesMin) => {
    const one = await store({ scrubBytesPerSecond: 262_144 })
    await one.write({ append: [entry(1, LARGE)] })
    await one.append(2, 20)
    await one.write({ snapshot: await snapshotAt(one.log, 1) })
    withoutBuffers('SharedArrayBuffer', (bytes) => bytes >= bytesMin)
    await one.clock.pass(20_000)
    expect(one.logged('error', /./)).toEqual([])
    vi.unstubAllGlobals()
    damage(one.fs, 'entry', 1)
    await one.clock.pass(20_000)
    expect(one.storage.faults).toEqual([{ group: 'g', first: 1, last: 1 }])
    await one.storage.close()
    expect(one.fs.openFiles).toBe(0)
  })

  it('cannot affect the scrubber after the first pass, because the scrubber reuses its buffer', async () => {
    const one = await store({ scrubBytesPerSecond: 262_144 })
    await one.write({ append: [entry(1, LARGE)] })
    await one.append(2, 20)
    await one.write({ snapshot: await snapshotAt(one.log, 1) })
    await one.clock.pass(20_000)
    const allocate = vi.fn<() => boolean>(() => true)
    withoutBuffers('SharedArrayBuffer', allocate)
    damage(one.fs, 'entry', 1)
    await one.clock.pass(20_000)
    expect(allocate).not.toHaveBeenCalled()
    expect(one.storage.faults).toEqual([{ group: 'g', first: 1, last: 1 }])
    await one.storage.close()
  })

  it('fails the read of a large entry with STORAGE_FAILED', async () => {
    const one = await store()
    const { fs, log, storage } = one
    await one.write({ append: [entry(1, LARGE)] })
    withoutBuffers('Uint8Array', (bytes) => bytes === RECORD_HEADER_BYTES + LARGE)
    await workOn(storage.group('busy', ALGORITHM), 600)
    await expect(log.read({ ...ALL, last: 1 })).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    expect(fs.readdir('/data/log')).toContain('0000000002.seg')
    vi.unstubAllGlobals()
    await workOn(storage.group('later', ALGORITHM), 60)
    expect(fs.readdir('/data/log')).not.toContain('0000000002.seg')
    expect(await log.read({ ...ALL, last: 1 })).toHaveLength(1)
    await storage.close()
  })

  it('fails the read of a snapshot with STORAGE_FAILED', async () => {
    const { log, storage } = await storeWith(1)
    const { id } = await snapshotAt(log, 1, LARGE)
    const chunks = log.readSnapshot(id)[Symbol.asyncIterator]()
    withoutBuffers('Uint8Array', (bytes) => bytes === CHUNK_BYTES)
    await expect(chunks.next()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await storage.close()
  })

  it('fails the start of the storage with STORAGE_FAILED', async () => {
    const fs = await (await storeWith(1)).closed()
    withoutBuffers('Uint8Array', (bytes) => bytes === SEGMENT)
    await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  })

  it('during the creation of a snapshot leaves no file open', async () => {
    const { fs, log, storage } = await storeWith(1)
    withoutBuffers('Uint8Array', (bytes) => bytes === CHUNK_BYTES)
    await expect(snapshotAt(log, 1)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await storage.close()
    expect(fs.openFiles).toBe(0)
  })
})
