// A disk that fills up: proposals are refused early, the ballast keeps the log writable, and a refused write never
// reappears.
import { createRandom } from '@quorate/core'
import type { Entry, LogStorage } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import type { FsStorage } from '../../src/fs-storage.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { DIRECTORY, contextWith, storageOver } from '../support/crash-run.ts'
import { snapshotAt } from '../support/samples.ts'
import { Store, codeOf, damage, store, storeWith, underQuota } from '../support/stores.ts'
import { Watch } from '../support/watch.ts'

beforeEach(forbidAssertions)

const ALGORITHM = { name: 'test', format: 1 }
const SEGMENT = 16_384
const entry = (index: number, bytes = 1500): Entry => ({
  index,
  epoch: 1,
  kind: 'command',
  payload: new Uint8Array(bytes).fill(index),
})

async function opened(fs: CrashFs, options: FsStorageOptions = {}, watch = new Watch()) {
  const clock = new ManualClock(queueMicrotask)
  const storage = storageOver(fs, createRandom(1), options)
  const { logger, metrics } = watch
  await storage.open({ ...contextWith(clock), logger, metrics })
  return { storage, clock, watch, log: storage.group('g', ALGORITHM) }
}

/** Ends a loop that would never let the test's time limit run. */
function failEndlessSegments(fs: CrashFs): void {
  let made = 0
  fs.hook = ({ name }) => {
    if (name === 'open' && ++made > 9) throw new Error('it makes segments without end')
    return undefined
  }
}

/** Lets pending promises settle. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn++) await Promise.resolve()
}

/** Writes until a batch is refused; returns its index. */
async function fill(log: LogStorage, from: number): Promise<number> {
  for (let index = from; index < 1000; index++) {
    if ((await codeOf(log.write({ seq: index, append: [entry(index)] }))) === 'NO_SPACE')
      return index
  }
  throw new Error('the disk is never full')
}

describe('the ballast file (disk space reserved for emergencies)', () => {
  it('keeps its size across a restart', async () => {
    const fs = crashFs()
    const first = await opened(fs, { ballastBytes: 40_000 })
    await settled()
    expect(fs.readdir(DIRECTORY)).toContain('ballast')
    expect(first.watch.last('quorate_storage_ballast_bytes')).toBe(40_000)
    await first.storage.close()
    const free = fs.freeBytes
    const second = await opened(fs, { ballastBytes: 40_000 })
    expect(second.watch.last('quorate_storage_ballast_bytes')).toBe(40_000)
    await second.storage.close()
    expect(fs.freeBytes).toBe(free)
    expect(fs.openFiles).toBe(0)
  })

  it('is not created if too little space would stay free', async () => {
    const fs = crashFs()
    fs.freeBytes = 200_000
    const { storage, watch } = await opened(fs, { ballastBytes: 80_000, lowWaterBytes: 100_000 })
    await settled()
    expect(fs.readdir(DIRECTORY)).not.toContain('ballast')
    expect(watch.last('quorate_storage_ballast_bytes')).toBe(0)
    await storage.close()
  })

  it('is deleted to make space for a segment on a full disk', async () => {
    const fs = crashFs()
    const { storage, log, watch, clock } = await opened(fs, { ballastBytes: SEGMENT })
    await settled()
    fs.freeBytes = 0
    const refused = await fill(log, 1)
    // The current segment, the spare, and the segment that the ballast made space for.
    expect(refused).toBeGreaterThan(2 * 7)
    expect(fs.readdir(DIRECTORY)).not.toContain('ballast')
    expect(watch.last('quorate_storage_ballast_bytes')).toBe(0)
    fs.freeBytes = 1e6
    await log.write({ seq: refused, append: [entry(refused)] })
    clock.fire()
    await settled()
    expect(watch.last('quorate_storage_ballast_bytes')).toBe(SEGMENT)
    await storage.close()
  })

  it('lets a snapshot be finished on a full disk', async () => {
    const fs = crashFs()
    const { storage, log } = await opened(fs, { ballastBytes: 600_000 })
    await log.write({ seq: 1, append: [entry(1)] })
    await settled()
    fs.freeBytes = 0
    const membership = {
      version: 1,
      voters: ['a'],
      learners: [],
      witnesses: [],
      outgoing: [],
      learnersNext: [],
    }
    const writer = await log.snapshotWriter({ index: 1, epoch: 1, membership })
    await writer.write(new Uint8Array(300_000).fill(7))
    const snapshot = await writer.finish()
    await log.write({ seq: 2, append: [], snapshot, compactTo: 1 })
    expect(snapshot.sizeBytes).toBe(300_000)
    await storage.close()
  })
})

describe('a storage on a nearly full disk', () => {
  it('sets spaceLow but still serves writes, reads and votes', async () => {
    const fs = crashFs()
    const { storage, log, clock, watch } = await opened(fs, { lowWaterBytes: 50_000 })
    expect(storage.spaceLow).toBe(false)
    fs.freeBytes = 49_999
    await log.write({ seq: 1, append: [entry(1)] })
    clock.fire()
    expect(storage.spaceLow).toBe(true)
    expect(watch.last('quorate_storage_free_bytes')).toBe(49_999)
    expect(watch.lines.map(({ message }) => message)).toContain('the disk is nearly full')
    await log.write({ seq: 2, append: [], hardState: Uint8Array.of(1) })
    expect(await log.read({ first: 1, last: 1, bytesMax: 0 })).toEqual([entry(1)])
    fs.freeBytes = 1e6
    clock.fire()
    expect(storage.spaceLow).toBe(false)
    await storage.close()
  })

  // A host refuses proposals below the mark, so that no new segment starts a collection.
  it.each([
    ['garbage collection needs several steps', 0, false],
    ['older segments still hold live entries', 12, false],
    ['the storage has restarted', 12, true],
  ])('frees compacted segments without further writes, even if %s', async (_, needed, restarts) => {
    const options = { lowWaterBytes: 14 * SEGMENT }
    let host = await store(options)
    const append = Array.from({ length: needed }, (_entry, at) => entry(at + 1))
    const quiet = host.storage.group('quiet', ALGORITHM)
    for (const one of append) await quiet.write({ seq: one.index, append: [one] })
    await host.append(1, 240)
    host.fs.freeBytes = 2 * SEGMENT
    await host.write({ snapshot: await snapshotAt(host.log, 240), compactTo: 240 })
    if (restarts) {
      const fs = await host.closed()
      fs.freeBytes = 2 * SEGMENT
      host = await store(options, fs)
    }
    await host.clock.pass(30_000)
    expect(host.storage.spaceLow).toBe(false)
    const { storage } = await store({}, host.crashed())
    expect((await storage.group('quiet', ALGORITHM).load()).tail).toEqual(append)
    await Promise.all([storage.close(), host.storage.close()])
  })

  /** A closed store whose oldest segments are needed by a quiet group, and whose others are dead. */
  async function behindQuietGroup(append: readonly Entry[]): Promise<CrashFs> {
    const host = await store()
    const quiet = host.storage.group('quiet', ALGORITHM)
    for (const one of append) await quiet.write({ seq: one.index, append: [one] })
    await host.append(1, 120)
    await host.write({ snapshot: await snapshotAt(host.log, 120), compactTo: 120 })
    return host.closed()
  }
  const NEEDED = Array.from({ length: 12 }, (_, at) => entry(at + 1))
  const nearlyFull = (fs: CrashFs, freeBytes: number): Promise<Store> => {
    fs.freeBytes = freeBytes
    return store({ lowWaterBytes: 6 * SEGMENT, onDamage: 'repair' }, fs)
  }

  it.each([
    ['small entries', NEEDED, 0],
    ['an entry larger than a segment', [entry(1, 36_000)], 1.5 * SEGMENT],
  ])('resumes garbage collection only once there is space to copy %s', async (_, append, free) => {
    const { fs, storage, clock } = await nearlyFull(await behindQuietGroup(append), free)
    await clock.pass(30_000)
    const calls = new Set<string>()
    fs.hook = ({ name }) => void calls.add(name)
    await clock.pass(5000)
    expect([storage.spaceLow, [...calls]]).toEqual([true, ['statfs']])
    expect(fs.freeBytes).toBeGreaterThanOrEqual(free - SEGMENT)
    fs.freeBytes = 4 * SEGMENT
    await clock.pass(30_000)
    expect(storage.spaceLow).toBe(false)
    await storage.close()
  })

  it('resumes garbage collection once a damaged entry in an old segment is replaced', async () => {
    const fs = await behindQuietGroup(NEEDED)
    damage(fs, 'entry', 2)
    const { storage, clock } = await nearlyFull(fs, 3 * SEGMENT)
    await clock.pass(30_000)
    expect(storage.spaceLow).toBe(true)
    const batch = { seq: 1, truncateFrom: 2, append: [entry(2)] }
    await storage.group('quiet', ALGORITHM).write(batch)
    await clock.pass(30_000)
    expect(storage.spaceLow).toBe(false)
    await storage.close()
  })

  it('loses nothing if the power fails while old segments are being freed', async () => {
    const fs = await behindQuietGroup(NEEDED)
    const random = createRandom(1)
    const states: CrashFs[] = []
    fs.hook = ({ name }) => {
      if (name !== 'datasync' && name !== 'syncDir') return
      const survived = fs.effects.filter(() => random.below(2) === 0)
      states.push(fs.afterCrash(survived, random))
    }
    const host = await nearlyFull(fs, 3 * SEGMENT)
    await host.clock.pass(30_000)
    expect(host.storage.spaceLow).toBe(false)
    await host.storage.close()
    for (const state of states) {
      state.freeBytes = 100 * SEGMENT
      const { storage, log } = await store({}, state)
      const { tail } = await storage.group('quiet', ALGORITHM).load()
      expect(tail.map(({ payload }) => payload[0])).toEqual(NEEDED.map(({ index }) => index))
      expect(await log.load()).toMatchObject({ firstIndex: 121, lastIndex: 120 })
      await storage.close()
    }
  })

  it('does not copy the state records of groups endlessly', async () => {
    const { fs, storage, clock, watch } = await store({ lowWaterBytes: 1000 * SEGMENT })
    fs.freeBytes = 100 * SEGMENT
    const batch = { seq: 1, append: [], hardState: new Uint8Array(3000) }
    for (let at = 0; at < 12; at++) await storage.group(`g${at}`, ALGORITHM).write(batch)
    const log = storage.group('g', ALGORITHM)
    await log.write({ seq: 1, append: [], snapshot: await snapshotAt(log, 1), compactTo: 1 })
    await clock.pass(100_000)
    const written = watch.sum('quorate_storage_written_bytes_total')
    await clock.pass(10_000)
    expect(watch.sum('quorate_storage_written_bytes_total')).toBe(written)
    await storage.close()
  })
})

describe('a storage on a full disk', () => {
  const membership = {
    version: 1,
    voters: ['a'],
    learners: [],
    witnesses: [],
    outgoing: [],
    learnersNext: [],
  }

  /** A log over several segments, of which the last is full: there is room for a snapshot, and not for a segment. */
  async function filled(bytes: number) {
    const fs = crashFs()
    const { storage, log } = await opened(fs, { ballastBytes: 0 })
    const other = storage.group('other', ALGORITHM)
    await other.write({ seq: 1, append: [entry(1, 9)] })
    fs.freeBytes = 3 * SEGMENT
    let last = 0
    while (
      (await codeOf(log.write({ seq: last + 1, append: [entry(last + 1, bytes)] }))) === 'written'
    )
      last++
    fs.freeBytes = SEGMENT / 2
    return { fs, storage, log, last }
  }

  // Small entries fill a segment up to its end.
  it.each([1500, 10])('accepts writes again after %s-byte entries are compacted', async (bytes) => {
    const { storage, log, last } = await filled(bytes)
    const writer = await log.snapshotWriter({ index: last, epoch: 1, membership })
    await writer.write(new Uint8Array(100))
    const snapshot = await writer.finish()
    expect(await codeOf(log.write({ seq: last + 1, append: [], snapshot, compactTo: last }))).toBe(
      'written',
    )
    for (let index = last + 1; index < last + 15; index++)
      await log.write({ seq: index + 1, append: [entry(index)] })
    await storage.close()
  })

  /** A full disk whose oldest segments have many small entries of `g`; the others are dead, and the last has room. */
  async function behindSmallEntries(lowWaterBytes: number, freeBytes = 0): Promise<Store> {
    const host = await store({ ballastBytes: 0 })
    for (let first = 1; first < 300; first += 10)
      await host.write({ append: Array.from({ length: 10 }, (_, at) => entry(first + at, 40)) })
    const busy = host.storage.group('busy', ALGORITHM)
    for (let seq = 1; seq <= 73; seq++) await busy.write({ seq, append: [entry(seq)] })
    await busy.close()
    await host.storage.drop('busy')
    const fs = await host.closed()
    fs.freeBytes = freeBytes
    return store({ ballastBytes: 0, lowWaterBytes }, fs)
  }

  it('still accepts votes if the records of the oldest segment are too large to be copied', async () => {
    const host = await behindSmallEntries(6 * SEGMENT)
    await host.clock.pass(30_000)
    for (let vote = 0; vote < 20; vote++)
      expect(await codeOf(host.write({ hardState: Uint8Array.of(vote) }))).toBe('written')
    await host.storage.close()
  })

  it.each(['disk', 'quota'])(
    'keeps enough space to record a compaction, however often entries are refused at the %s limit',
    async (limit) => {
      const host = await behindSmallEntries(0)
      if (limit === 'quota') underQuota(host.fs)
      const other = host.storage.group('other', ALGORITHM)
      const refused = await fill(other, 1)
      const retry = (): Promise<string> =>
        codeOf(other.write({ seq: refused, append: [entry(refused)] }))
      for (let attempt = 0; attempt < 20; attempt++) expect(await retry()).toBe('NO_SPACE')
      host.fs.freeBytes = SEGMENT / 2
      const voters = [1, 2, 3, 4, 5].map((zone) => `storage-host-in-the-zone-${zone}`)
      const position = { index: 300, epoch: 1, membership: { ...membership, voters } }
      const snapshot = await (await host.log.snapshotWriter(position)).finish()
      expect(await codeOf(host.write({ snapshot, compactTo: 300 }))).toBe('written')
      expect(await retry()).toBe('written')
      await host.storage.close()
    },
  )

  it.each([12_000, 20_000])(
    'keeps enough space to record a compaction after an entry of %s bytes',
    async (bytes) => {
      const { fs, storage, log } = await store({ ballastBytes: SEGMENT })
      fs.freeBytes = 0
      for (let seq = 1; seq <= 20; seq++) await log.write({ seq, append: [entry(seq, 900)] })
      fs.freeBytes = bytes - SEGMENT / 2
      const large = log.write({ seq: 21, append: [entry(21, bytes)] })
      // It is first in the queue before the build of the next segment has failed.
      const next = codeOf(log.write({ seq: 22, append: [entry(22, 1900)] }))
      await large
      expect(await next).toBe('NO_SPACE')
      await log.write({ seq: 22, append: [], snapshot: await snapshotAt(log, 21), compactTo: 21 })
      await log.write({ seq: 23, append: [entry(22, 9000)] })
      await storage.close()
    },
  )

  it('keeps enough space to record a compaction while the next segment is still being created', async () => {
    const host = new Store({}, await (await storeWith(30)).closed())
    host.fs.freeBytes = SEGMENT / 2
    host.adapt = (pipe) => {
      const background = pipe.background.bind(pipe)
      // Zeros take longer than the writes that fill a segment.
      pipe.background = async (ops) => {
        if (ops[0]?.op === 'zero') await new Promise((resolve) => setImmediate(resolve))
        return background(ops)
      }
      return pipe
    }
    await host.storage.open(contextWith(host.clock))
    const other = host.storage.group('other', ALGORITHM)
    let seq = 1
    while ((await codeOf(other.write({ seq, append: [entry(seq, 8)] }))) === 'written') seq++
    await host.write({ snapshot: await snapshotAt(host.log, 30), compactTo: 30 })
    expect(await codeOf(other.write({ seq, append: [entry(seq, 8)] }))).toBe('written')
    await host.storage.close()
  })

  it('still has space for a compaction after a crash', async () => {
    const fs = (await storeWith(36)).crashed()
    fs.freeBytes = 0.75 * SEGMENT
    const host = await store({}, fs)
    await host.write({ hardState: Uint8Array.of(1) })
    const other = host.storage.group('other', ALGORITHM)
    expect(await codeOf(other.write({ seq: 1, append: [entry(1, 2500)] }))).toBe('NO_SPACE')
    await host.write({ snapshot: await snapshotAt(host.log, 36), compactTo: 36 })
    await host.append(37, 50)
    await host.storage.close()
  })

  it('creates no segment after a crash if a compaction record would not fit in it', async () => {
    const fs = (await storeWith(36)).crashed()
    const segments = (): readonly string[] => fs.readdir(`${DIRECTORY}/log`).toSorted()
    const before = segments().filter((name) => name.endsWith('.seg'))
    // Enough for the frames that the start has to write again, and too little for more.
    fs.freeBytes = 6_000
    const host = await store({}, fs)
    expect(segments()).toEqual(before)
    expect(fs.freeBytes).toBe(6_000)
    await host.storage.close()
  })

  it('still collects old segments after failing to create an oversized segment', async () => {
    const host = await behindSmallEntries(4 * SEGMENT, SEGMENT)
    const large = { seq: 1, append: [entry(1, 20_000)] }
    expect(await codeOf(host.storage.group('other', ALGORITHM).write(large))).toBe('NO_SPACE')
    await host.clock.pass(30_000)
    expect(host.storage.spaceLow).toBe(false)
    await host.storage.close()
  })

  it.each([11_000, 15_000, 20_000])(
    'accepts an entry of %s bytes if there is just enough space for its segment',
    async (bytes) => {
      const fs = crashFs()
      const { storage, log } = await opened(fs, { ballastBytes: 0 })
      await log.write({ seq: 1, append: [entry(1)] })
      fs.freeBytes = 2 * SEGMENT
      failEndlessSegments(fs)
      expect(await codeOf(log.write({ seq: 2, append: [entry(2, bytes)] }))).toBe('written')
      await storage.close()
    },
  )

  it('accepts an entry into a new segment that garbage collection has partly filled', async () => {
    const fs = crashFs()
    const { storage, log } = await opened(fs, { ballastBytes: 0 })
    await log.write({ seq: 1, append: [entry(1, 600)] })
    const gone = storage.group('gone', ALGORITHM)
    await gone.write({ seq: 1, append: [entry(1, 8_000)] })
    await gone.close()
    await storage.drop('gone')
    await settled()
    fs.freeBytes = 0
    failEndlessSegments(fs)
    // Behind the moved entry, this one fits only with the room that is kept for a compaction.
    await log.write({ seq: 2, append: [entry(2, 9_700)] })
    const segments = fs.readdir(`${DIRECTORY}/log`).filter((name) => name.endsWith('.seg'))
    expect(segments).toEqual(['0000000002.seg'])
    await storage.close()
  })

  it.each([1500, 10])(
    'accepts writes again after a group with %s-byte entries is dropped',
    async (bytes) => {
      const { storage, log } = await filled(bytes)
      await log.close()
      await storage.drop('g')
      const next = storage.group('next', ALGORITHM)
      for (let index = 1; index < 15; index++)
        expect(await codeOf(next.write({ seq: index, append: [entry(index)] }))).toBe('written')
      await storage.close()
    },
  )
})

describe('a write that hits ENOSPC in an existing file', () => {
  /** Lets writes fail until healed; other calls go on. */
  function full(fs: CrashFs, after: number): () => void {
    let seen = 0
    fs.hook = ({ name, path }) => {
      if (name === 'writev' && !path.endsWith('/meta') && ++seen > after)
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
      return undefined
    }
    return () => void (fs.hook = undefined)
  }

  /** The first frame reaches the disk with valid checksums, but must not be recovered. */
  function fullAfterOneFrame(fs: CrashFs): () => void {
    const heal = full(fs, 0)
    const hook = fs.hook!
    let first = true
    fs.hook = (call) => {
      if (!first || call.name !== 'writev') return hook(call)
      first = false
      return 48 + 32 + 1504
    }
    return heal
  }

  async function started(): Promise<{
    readonly fs: CrashFs
    readonly storage: FsStorage
    readonly log: LogStorage
    readonly clock: ManualClock
  }> {
    const fs = crashFs()
    const { storage, log, clock } = await opened(fs)
    await log.write({ seq: 1, append: [entry(1)], hardState: Uint8Array.of(1) })
    await settled()
    return { fs, storage, log, clock }
  }

  it('stays pending, and is rejected with STORAGE_FAILED when the storage closes', async () => {
    const { fs, storage, log } = await started()
    const heal = fullAfterOneFrame(fs)
    const writes = [2, 3, 4].map((seq) => codeOf(log.write({ seq, append: [entry(seq)] })))
    await settled()
    heal()
    // No write is refused before the log is durably truncated.
    expect(await Promise.race([...writes, Promise.resolve('waits')])).toBe('waits')
    await storage.close()
    expect(await Promise.all(writes)).toEqual([
      'STORAGE_FAILED',
      'STORAGE_FAILED',
      'STORAGE_FAILED',
    ])
  })

  it('is refused with NO_SPACE once the log can continue in another segment', async () => {
    const { fs, storage, log, clock } = await started()
    const heal = fullAfterOneFrame(fs)
    const writes = [2, 3].map((seq) => codeOf(log.write({ seq, append: [entry(seq)] })))
    await settled()
    expect(storage.spaceLow).toBe(true)
    heal()
    clock.fire()
    expect(await Promise.all(writes)).toEqual(['NO_SPACE', 'NO_SPACE'])
    const crashed = fs.afterCrash(fs.effects)
    const after = await opened(crashed)
    expect((await after.log.load()).lastIndex).toBe(1)
    await after.storage.close()
    expect(await codeOf(log.write({ seq: 3, append: [entry(3)] }))).toBe('NO_SPACE')
    await log.write({ seq: 2, append: [entry(2, 9)] })
    await log.write({ seq: 3, append: [entry(3, 9)] })
    await storage.close()
    const again = await opened(fs)
    const { tail, hardState } = await again.log.load()
    expect(tail).toEqual([entry(1), entry(2, 9), entry(3, 9)])
    expect(hardState).toEqual(Uint8Array.of(1))
    await again.storage.close()
  })

  it('does not prevent its group from being closed', async () => {
    const { fs, storage, log } = await started()
    const heal = full(fs, 0)
    const write = codeOf(log.write({ seq: 2, append: [entry(2)] }))
    await log.close()
    heal()
    await storage.close()
    expect(await write).toBe('STORAGE_FAILED')
  })

  it('is refused with NO_SPACE even if it is larger than the ring buffer', async () => {
    const fs = crashFs()
    const { storage, log, clock } = await opened(fs, { ringBytes: 4096, segmentBytes: 65_536 })
    await log.write({ seq: 1, append: [entry(1)] })
    const heal = full(fs, 0)
    const write = codeOf(log.write({ seq: 2, append: [entry(2, 9000)] }))
    await settled()
    heal()
    clock.fire()
    expect(await write).toBe('NO_SPACE')
    await log.write({ seq: 2, append: [entry(2, 9000)] })
    expect(await log.read({ first: 2, last: 2, bytesMax: 0 })).toEqual([entry(2, 9000)])
    await storage.close()
  })

  it('is acknowledged only after the vote that it contains has been copied to the meta file', async () => {
    const { fs, storage, log, clock } = await started()
    fs.hook = ({ name, path }) => {
      if (name === 'writev' && path.endsWith('/meta'))
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
      return undefined
    }
    let done = false
    const vote = log.write({ seq: 2, append: [], hardState: Uint8Array.of(2) })
    const seen = vote.then(() => void (done = true))
    await settled()
    expect(done).toBe(false)
    fs.hook = undefined
    clock.fire()
    await seen
    await storage.close()
    const again = await opened(fs)
    expect((await again.log.load()).hardState).toEqual(Uint8Array.of(2))
    await again.storage.close()
  })
})
