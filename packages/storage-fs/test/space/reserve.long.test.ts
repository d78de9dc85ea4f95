// Entries fill the disk while a snapshot is written. The last segment is reserved for the compaction and the collection
// that free space, and takes entries again if neither is expected.
import { createRandom } from '@quorate/core'
import type { LogStorage, SnapshotMeta, SnapshotWriter, WriteBatch } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { beforeEach, describe, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, entry, failure, snapshotAt } from '../support/samples.ts'
import { Store, callsOf, codeOf, failing, store, underQuota } from '../support/stores.ts'

beforeEach(forbidAssertions)

const SEGMENT = 16_384
/** The defaults, for segments of this size. */
const OPTIONS = { ballastBytes: SEGMENT, lowWaterBytes: 4 * SEGMENT }

/** Writes batches without a pause, as a replica does with those that wait for room. */
function outcomes(log: LogStorage, batches: readonly WriteBatch[]): Promise<string[]> {
  return Promise.all(batches.map((batch) => codeOf(log.write(batch))))
}

const appending = (index: number, seq = index): WriteBatch => ({ seq, append: [entry(index)] })

/** Appends entries until one is refused; returns its index. */
async function fill(log: LogStorage, first = 1, seq = first): Promise<number> {
  for (let at = 0; at < 1000; at++) {
    const [outcome] = await outcomes(log, [appending(first + at, seq + at)])
    if (outcome !== 'written') return first + at
  }
  throw new Error('the disk is never full')
}

/** A store with room for eight more segments and a half, whose log begins with the entries of an idle group. */
async function withIdleGroup(entries: number, limit = 'disk'): Promise<Store> {
  const host = await store(OPTIONS)
  host.fs.freeBytes = 8.5 * SEGMENT
  if (limit === 'quota') underQuota(host.fs)
  const idle = host.storage.group('idle', ALGORITHM)
  for (let index = 1; index <= entries; index++) await idle.write(appending(index))
  return host
}

/** Repeats a batch each second until it is written; returns whether that took less than ten. */
async function isWrittenSoon({ log, clock }: Store, batch: WriteBatch): Promise<boolean> {
  for (let second = 0; second < 10; second++) {
    if ((await outcomes(log, [batch]))[0] === 'written') return true
    await clock.pass(1000)
  }
  return false
}

/** Begins a snapshot of a log. */
function begin(log: LogStorage, index: number): Promise<SnapshotWriter> {
  const others = { learners: [], witnesses: [], outgoing: [], learnersNext: [] }
  const membership = { version: 1, voters: ['a'], ...others }
  return log.snapshotWriter({ index, epoch: 1, membership })
}

/** How many entries a store takes when no snapshot is written. */
async function capacity(limit: string): Promise<number> {
  return (await fill((await withIdleGroup(0, limit)).log)) - 1
}

async function expectIdleGroup(host: Store, entries: number): Promise<void> {
  const { storage } = await store({}, host.crashed())
  const { tail } = await storage.group('idle', ALGORITHM).load()
  expect(tail).toEqual(Array.from({ length: entries }, (_, at) => entry(at + 1)))
}

/** Writes five waiting entries with the compaction behind them, and then more than the disk had room for. */
async function expectFreed(host: Store, refused: number, snapshot: SnapshotMeta): Promise<void> {
  const waiting = [0, 1, 2, 3, 4].map((at) => appending(refused + at))
  const compaction = { seq: refused + 5, append: [], snapshot, compactTo: 72 }
  expect(await outcomes(host.log, [...waiting, compaction])).not.toContain('NO_SPACE')
  for (let index = refused + 5; index < refused + 35; index++)
    expect(await isWrittenSoon(host, appending(index, index + 1))).toBe(true)
}

describe.each(['disk', 'quota'])(
  'if the %s fills up while a snapshot is being written, the storage',
  (limit) => {
    it.each([3, 12, 30])(
      'accepts entries again after compaction, even with %d entries of an idle group in the oldest segments',
      async (entries) => {
        const host = await withIdleGroup(entries, limit)
        const busy = host.storage.group('busy', ALGORITHM)
        for (let index = 1; index <= 72; index++) await busy.write(appending(index))
        const writer = await begin(busy, 72)
        const refused = await fill(host.log)
        await host.clock.pass(60_000)
        expect(await outcomes(host.log, [appending(refused)])).toEqual(['NO_SPACE'])
        await busy.write({ seq: 73, append: [], snapshot: await writer.finish(), compactTo: 72 })
        for (let index = refused; index < refused + 30; index++)
          expect(await isWrittenSoon(host, appending(index))).toBe(true)
        await expectIdleGroup(host, entries)
      },
    )

    it.each([0, 6])(
      'accepts refused entries when they are retried with the compaction, while an idle group holds %d entries',
      async (entries) => {
        const host = await withIdleGroup(entries, limit)
        await host.append(1, 72)
        const writer = await begin(host.log, 72)
        const refused = await fill(host.log, 73)
        const snapshot = await writer.finish()
        const waiting = [0, 1, 2, 3, 4].map((at) => appending(refused + at))
        const compaction = { seq: refused + 5, append: [], snapshot, compactTo: 72 }
        expect(await outcomes(host.log, waiting)).not.toContain('written')
        expect(await outcomes(host.log, [...waiting, compaction])).not.toContain('NO_SPACE')
        for (let index = refused + 5; index < refused + 50; index++)
          await host.log.write(appending(index, index + 1))
        const { log } = await store({}, host.crashed())
        expect(await log.load()).toMatchObject({ firstIndex: 73, lastIndex: refused + 49 })
        await expectIdleGroup(host, entries)
      },
    )

    it('accepts entries again after compaction, even if an idle group occupies whole segments', async () => {
      const host = await withIdleGroup(30, limit)
      await host.append(1, 72)
      const writer = await begin(host.log, 72)
      const refused = await fill(host.log, 73)
      await expectFreed(host, refused, await writer.finish())
      await expectIdleGroup(host, 30)
    })

    it.each([
      ['an old segment could not be deleted at first', 'refused'],
      ['another program took the space that compaction had freed', 'taken'],
    ])('accepts votes once space is available, even if %s', async (_, how) => {
      const host = await withIdleGroup(30, limit)
      await host.append(1, 72)
      const writer = await begin(host.log, 72)
      const refused = await fill(host.log, 73)
      const snapshot = await writer.finish()
      let isRemoved = false
      host.fs.hook = ({ name, path }) => {
        if (isRemoved) host.fs.freeBytes = 0
        // The move out of this segment is the one that fills the last.
        if (name !== 'unlink' || !path.endsWith('0000000002.seg')) return
        if (how === 'refused') throw failure('EACCES')
        isRemoved = true
      }
      const waiting = [0, 1, 2, 3, 4].map((at) => appending(refused + at))
      const compaction = { seq: refused + 5, append: [], snapshot, compactTo: 72 }
      expect(await outcomes(host.log, [...waiting, compaction])).not.toContain('NO_SPACE')
      await fill(host.log, refused + 5, refused + 6)
      const voter = host.storage.group('voter', ALGORITHM)
      const vote = { seq: 1, append: [], hardState: Uint8Array.of(1) }
      expect(await outcomes(voter, [vote])).toEqual(['NO_SPACE'])
      await expectIdleGroup(host, 30)
      host.fs.hook = undefined
      if (how === 'taken') host.fs.freeBytes = SEGMENT
      expect(await outcomes(voter, [vote])).toEqual(['written'])
      await expectIdleGroup(host, 30)
    })

    it('accepts entries again after compaction, even if creating a segment failed with EMFILE', async () => {
      const host = await withIdleGroup(12, limit)
      await host.append(1, 72)
      const writer = await begin(host.log, 72)
      let isStarved = false
      host.fs.hook = ({ name }) => {
        if (isStarved || name !== 'open' || host.fs.freeBytes >= SEGMENT) return
        isStarved = true
        throw failure('EMFILE')
      }
      const refused = await fill(host.log, 73)
      expect(isStarved).toBe(true)
      await expectFreed(host, refused, await writer.finish())
    })

    it('can still finish the snapshot by using the space of the ballast file', async () => {
      const host = await withIdleGroup(0, limit)
      const writer = await begin(host.log, 1)
      const refused = await fill(host.log)
      const opened = callsOf(host.fs, 'open')
      expect(await isWrittenSoon(host, appending(refused))).toBe(false)
      expect(opened.filter((path) => path.includes('spare'))).toEqual([])
      await writer.write(new Uint8Array(SEGMENT))
      expect((await writer.finish()).sizeBytes).toBe(SEGMENT)
    })

    it.each(['abandoned', 'never recorded'])(
      'releases the space reserved for compaction if the snapshot is %s',
      async (end) => {
        const host = await withIdleGroup(0, limit)
        const writer = await begin(host.log, 1)
        const refused = await fill(host.log)
        await (end === 'abandoned' ? writer.close() : writer.finish())
        expect(await isWrittenSoon(host, appending(refused))).toBe(true)
        expect((await fill(host.log, refused + 1)) - 1).toBe(await capacity(limit))
      },
    )
  },
)

describe('the segment reserved for compaction', () => {
  it.each(['disk', 'quota'])(
    'is used for garbage collection when the %s is full, even if that frees less than half of the log',
    async (limit) => {
      const host = await withIdleGroup(24, limit)
      const busy = host.storage.group('busy', ALGORITHM)
      for (let index = 1; index <= 36; index++) await busy.write(appending(index))
      await host.append(1, 40)
      await busy.write({ seq: 37, append: [], snapshot: await snapshotAt(busy, 36), compactTo: 36 })
      const entries = 24 + (await fill(host.log, 41)) - 1
      expect(entries).toBeGreaterThan((await capacity(limit)) - 12)
      await expectIdleGroup(host, 24)
    },
  )

  it('loses nothing if the power fails during garbage collection', async () => {
    const host = await withIdleGroup(3)
    await host.append(1, 72)
    const snapshot = await snapshotAt(host.log, 72)
    const refused = await fill(host.log, 73)
    await host.log.write({ seq: refused, append: [], snapshot, compactTo: 72 })
    const random = createRandom(1)
    const states: CrashFs[] = []
    host.fs.hook = ({ name }) => {
      if (!/sync/i.test(name)) return
      const survived = host.fs.effects.filter(() => random.below(2) === 0)
      states.push(host.fs.afterCrash(survived, random))
    }
    const next = entry(refused, 100)
    await host.log.write({ seq: refused + 1, append: [next] })
    expect(host.fs.readdir('/data/log')).not.toContain('0000000001.seg')
    const kept = Array.from({ length: refused - 73 }, (_, at) => entry(73 + at))
    for (const state of states) {
      const { storage, log } = await store({}, state)
      expect([kept, [...kept, next]]).toContainEqual((await log.load()).tail)
      const { tail } = await storage.group('idle', ALGORITHM).load()
      expect(tail).toEqual([entry(1), entry(2), entry(3)])
    }
  })

  it('accepts entries while a lack of memory delays garbage collection', async () => {
    const host = await withIdleGroup(3)
    await host.append(1, 72)
    const snapshot = await snapshotAt(host.log, 72)
    const refused = await fill(host.log, 73)
    let reads = 0
    // The limit ends a loop that would never let the test's time limit run.
    host.fs.hook = ({ name }) => {
      if (name === 'read' && ++reads < 100) throw failure('ENOMEM')
    }
    await host.log.write({ seq: refused, append: [], snapshot, compactTo: 72 })
    await host.log.write(appending(refused, refused + 1))
    expect(reads).toBeLessThan(100)
    host.fs.hook = undefined
    await host.log.write(appending(refused + 1, refused + 2))
    expect(host.fs.readdir('/data/log')).not.toContain('0000000001.seg')
    await expectIdleGroup(host, 3)
  })

  it('accepts votes, but accepts an entry only if a compaction of the same group is queued behind it', async () => {
    const host = await withIdleGroup(0)
    const other = host.storage.group('other', ALGORITHM)
    await begin(other, 1)
    const refused = await fill(host.log)
    const snapshot = await snapshotAt(host.log, 1)
    const vote = { append: [], hardState: Uint8Array.of(1) }
    const results = await Promise.all([
      outcomes(other, [appending(1), { seq: 2, append: [] }, { seq: 3, ...vote }]),
      outcomes(host.storage.group('voter', ALGORITHM), [{ seq: 1, ...vote }]),
      outcomes(host.log, [
        appending(refused),
        { seq: refused + 1, append: [], snapshot, compactTo: 1 },
        appending(refused + 1, refused + 2),
      ]),
    ])
    expect(results).toEqual([
      ['NO_SPACE', 'NO_SPACE', 'NO_SPACE'],
      ['written'],
      ['written', 'written', 'NO_SPACE'],
    ])
    const { storage, log } = await store({}, host.crashed())
    expect(storage.groups().map(({ id }) => id)).toEqual(['g', 'voter'])
    expect((await log.load()).lastIndex).toBe(refused)
  })

  it('refuses entries that were queued while the log was switching to it', async () => {
    const host = new Store(OPTIONS)
    host.adapt = (pipe) => {
      const background = pipe.background.bind(pipe)
      // Zeros take longer than the writes.
      pipe.background = async (ops) => {
        if (host.fs.freeBytes === 0) await new Promise((resolve) => setImmediate(resolve))
        return background(ops)
      }
      return pipe
    }
    await (await host.open()).append(1, 12)
    await begin(host.log, 12)
    host.fs.freeBytes = 0
    const burst = Array.from({ length: 8 }, (_, at) => appending(13 + at))
    expect(await outcomes(host.log, burst)).not.toContain('written')
  })

  it('accepts entries during a snapshot once there is space for another segment', async () => {
    const host = await withIdleGroup(0)
    await begin(host.log, 1)
    const refused = await fill(host.log)
    host.fs.freeBytes = SEGMENT
    expect(await outcomes(host.log, [appending(refused)])).toEqual(['written'])
  })

  it('accepts entries during a snapshot only 30 s or more after the last disk quota error', async () => {
    const host = await withIdleGroup(0, 'quota')
    await begin(host.log, 1)
    const refused = await fill(host.log)
    host.fs.freeBytes = SEGMENT
    await host.clock.pass(29_000)
    expect(await outcomes(host.log, [appending(refused)])).toEqual(['NO_SPACE'])
    await host.clock.pass(1000)
    expect(await outcomes(host.log, [appending(refused)])).toEqual(['written'])
  })

  it('stays reserved if a lack of file descriptors prevents rechecking the disk quota', async () => {
    const host = await withIdleGroup(12, 'quota')
    await host.append(1, 72)
    const writer = await begin(host.log, 72)
    const refused = await fill(host.log, 73)
    failing(host.fs, 'open', 'EMFILE')
    await host.clock.pass(30_000)
    expect(await outcomes(host.log, [appending(refused)])).toEqual(['NO_SPACE'])
    host.fs.hook = undefined
    await expectFreed(host, refused, await writer.finish())
  })

  it('accepts entries if the disk reports no free space but writes still succeed', async () => {
    const host = await store(OPTIONS)
    await begin(host.log, 1)
    host.fs.statfs = () => ({ freeBytes: 0, totalBytes: 1e9 })
    await host.append(1, 24)
    failing(host.fs, 'open', 'EMFILE', /spare/)
    await expect(host.append(25, 30)).resolves.toBe(host)
  })

  it('accepts entries if ballastBytes is 0', async () => {
    const host = await store({ ballastBytes: 0 })
    await begin(host.log, 1)
    host.fs.freeBytes = 0
    expect(await fill(host.log)).toBeGreaterThan(20)
  })
})
