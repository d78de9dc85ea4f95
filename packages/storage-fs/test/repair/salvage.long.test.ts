// Salvages a log with damage in each header. Every entry must be intact or reported as faulty, or its group must be
// reported as uncertain.
import type { DurableState, Entry, GroupId, LogStorage } from '@quorate/core'
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { META_FILE, segmentName } from '../../src/format/layout.ts'
import { segmentReader, walkFrames } from '../../src/format/segment.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import type { SalvageReport } from '../../src/repair/salvage.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { DIRECTORY, contextWith, recovered, storageOver } from '../support/crash-run.ts'
import { entry, failure, segmentCount, settled, snapshotAt } from '../support/samples.ts'
import {
  callsOf,
  contentOf,
  flip,
  overwrite,
  positionOf,
  store,
  storeWith,
} from '../support/stores.ts'

beforeEach(forbidAssertions)

const ALGORITHM = { name: 'test', format: 1 }
const random = createRandom(23)

interface Written {
  readonly state: DurableState
  readonly entries: readonly Entry[]
}

/** A byte of the log. */
interface Place {
  readonly path: string
  readonly at: number
}

let healthy: CrashFs
const truth = new Map<GroupId, Written>()
/** The first byte of every frame and of every record's header. */
const headers: Place[] = []
const segmentHeaders: Place[] = []
/** The start of every frame in a finished segment. */
const finishedFrames: Place[] = []

/** Three groups over a few segments, with replaced entries, votes, and a group that was dropped. */
beforeAll(async () => {
  const fs = crashFs()
  const storage = storageOver(fs, random)
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const logs = new Map<GroupId, LogStorage>()
  const last = new Map<GroupId, number>()
  for (let seq = 1; seq <= 40; seq++) {
    for (const id of ['a', 'b', 'c']) {
      const log = logs.get(id) ?? storage.group(id, ALGORITHM)
      logs.set(id, log)
      const end = last.get(id) ?? 0
      const replaces = end > 3 && random.below(5) === 0
      const first = replaces ? end - random.below(3) : end + 1
      const append = Array.from({ length: 1 + random.below(2) }, (_, at) => ({
        index: first + at,
        epoch: 1 + seq,
        kind: 'command' as const,
        payload: new Uint8Array(random.below(700)).fill(seq),
      })).map((entry) => ({ ...entry, epoch: epochOf(id, seq, replaces) }))
      const hardState = random.below(6) === 0 ? Uint8Array.of(seq) : undefined
      const truncateFrom = replaces ? first : undefined
      await log.write({ seq, truncateFrom, append, hardState })
      last.set(id, first + append.length - 1)
    }
  }
  await logs.get('c')!.close()
  await storage.drop('c')
  for (const id of ['a', 'b']) {
    await logs.get(id)!.close()
    truth.set(id, await readGroup(storage.group(id, ALGORITHM)))
  }
  await storage.close()
  healthy = fs.afterCrash(fs.effects)
  const counted = fs.afterCrash(fs.effects)
  recovered(counted, (log) => {
    for (const segment of log.segments) {
      const content = segmentReader()(segment)
      segmentHeaders.push({ path: segment.path, at: 20 })
      walkFrames(content, content.end, ({ offset, records }) => {
        headers.push({ path: segment.path, at: offset + 8 })
        if (segment.end !== undefined) finishedFrames.push({ path: segment.path, at: offset })
        for (const { at } of records) headers.push({ path: segment.path, at: at + 16 })
      })
    }
  })
})

const epochs = new Map<GroupId, number>()
/** Replacing entries begins a later epoch, as it does in every algorithm. */
function epochOf(id: GroupId, _seq: number, replaces: boolean): number {
  const epoch = (epochs.get(id) ?? 1) + (replaces ? 1 : 0)
  epochs.set(id, epoch)
  return epoch
}

async function readGroup(log: LogStorage): Promise<Written> {
  const state = await log.load()
  const entries: Entry[] = []
  for (let index = state.firstIndex; index <= state.lastIndex; index++) {
    if (state.faulty.some(({ first, last }) => first <= index && index <= last)) continue
    entries.push(...(await log.read({ first: index, last: index, bytesMax: 0 })))
  }
  await log.close()
  return { state, entries }
}

function flipped(places: readonly Place[]): CrashFs {
  const fs = healthy.afterCrash([])
  fs.tracks = false
  for (const { path, at } of places) {
    const file = fs.open(path, 'r+')
    const byte = new Uint8Array(1)
    file.read(byte, at)
    file.writev([Uint8Array.of(byte[0]! ^ 4)], at)
    file.close()
  }
  return fs
}

/** Replaces the rest of a file by zeros, as a copy of sectors that cannot be read has them. */
function zeroFrom(fs: CrashFs, { path, at }: Place): void {
  const file = fs.open(path, 'r+')
  file.writev([new Uint8Array(file.size() - at)], at)
  file.close()
}

/** The start of every frame, by segment. */
function framesOf(fs: CrashFs): Place[][] {
  return recovered(fs.afterCrash([]), ({ segments }) =>
    segments.map((segment) => {
      const places: Place[] = []
      const content = segmentReader()({ ...segment, end: undefined })
      walkFrames(content, content.end, ({ offset }) =>
        places.push({ path: segment.path, at: offset }),
      )
      return places
    }),
  )
}

function cutAt(fs: CrashFs, { path, at }: Place): void {
  const file = fs.open(path, 'r+')
  file.truncate(at)
  file.close()
}

/** What the storage says after the repair, by group. */
async function reopened(fs: CrashFs): Promise<Map<GroupId, Written>> {
  const storage = storageOver(fs, random, { onDamage: 'repair' })
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const seen = new Map<GroupId, Written>()
  for (const { id } of storage.groups()) {
    seen.set(id, await readGroup(storage.group(id, ALGORITHM)))
  }
  await storage.close()
  return seen
}

const text = (entry: Entry | undefined): string =>
  entry === undefined
    ? 'none'
    : `${entry.index}.${entry.epoch}.${entry.payload.length}.${entry.payload[0] ?? 0}`

/** The differences from the original that are reported neither as faulty nor as uncertain. */
function lies(report: SalvageReport, seen: ReadonlyMap<GroupId, Written>): string[] {
  const found: string[] = []
  for (const { id, uncertain } of report.groups) {
    const was = truth.get(id)
    const is = seen.get(id)
    if (is === undefined) found.push(`group ${id} was reported and is not there`)
    else if (was !== undefined) found.push(...differences(id, was, is, uncertain))
    else if (!uncertain) found.push(`group ${id} is back, and that was not reported`)
  }
  for (const id of truth.keys()) {
    const isTold = report.groups.some((group) => group.id === id) || report.namelessGroups > 0
    if (!isTold) found.push(`group ${id} is gone, and that was not reported`)
  }
  return found
}

function differences(id: GroupId, was: Written, is: Written, uncertain: boolean): string[] {
  const before = new Map(was.entries.map((entry) => [entry.index, text(entry)]))
  const others = is.entries.filter(
    (entry) => before.get(entry.index) !== text(entry) && !(uncertain && isTail(entry, is)),
  )
  const ends = ({ state }: Written): string => `${state.lastIndex} ${state.hardState?.join()}`
  const isShort = !uncertain && ends(is) !== ends(was)
  return [
    ...others.map((entry) => `${id}: ${text(entry)} is another entry`),
    ...(isShort ? [`${id} ends with ${ends(is)} instead of ${ends(was)}`] : []),
  ]
}

/** Whether an entry is of the last epoch that is known: it may have been replaced in what is lost. */
function isTail(entry: Entry, { entries }: Written): boolean {
  return entry.epoch === entries.at(-1)?.epoch
}

describe('a salvage of a damaged store', () => {
  it('reports every loss, whichever header is damaged', async () => {
    expect(headers.length).toBeGreaterThan(200)
    let certain = 0
    for (const place of headers) {
      const fs = flipped([place])
      const planned = salvageStoreOn(fs, DIRECTORY, { dryRun: true })
      const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false, segmentBytes: 2 ** 20 })
      expect({ ...planned, kept: report.kept }).toEqual(report)
      // The last frame only marks the clean close.
      const isLast = place === headers.at(-1)
      expect(report.lost.length > 0 || isLast, `byte ${place.at} of ${place.path}`).toBe(true)
      expect(lies(report, await reopened(fs))).toEqual([])
      if (report.groups.every(({ uncertain }) => !uncertain)) certain++
    }
    // Most damage in the middle can be bounded by what follows.
    expect(certain).toBeGreaterThan(headers.length / 2)
  })

  it('reports every loss if several headers are damaged', async () => {
    for (let round = 0; round < 60; round++) {
      const places = Array.from(
        { length: 2 + random.below(6) },
        () => headers[random.below(headers.length)]!,
      )
      const fs = flipped(places)
      const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
      expect(lies(report, await reopened(fs))).toEqual([])
    }
  })

  it('lets the store open again if the header of a segment is damaged', async () => {
    for (const place of segmentHeaders) {
      const fs = flipped([place])
      const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
      expect(lies(report, await reopened(fs))).toEqual([])
    }
  })

  it.each([
    ['first', 0],
    ['second', 1],
    ['last', -1],
  ])('is required if the %s segment is missing', (_, at) => {
    const fs = flipped([])
    fs.unlink(segmentHeaders.at(at)!.path)
    expect(() => recovered(fs, () => undefined)).toThrow(/damaged|missing/)
  })

  it('reports a missing segment as lost', async () => {
    const fs = flipped([])
    fs.unlink(segmentHeaders[1]!.path)
    const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
    expect(report.lost).toHaveLength(1)
    expect(lies(report, await reopened(fs))).toEqual([])
  })

  it('drops only the affected group if a snapshot was far ahead of the log and its record is lost', async () => {
    const index = 20_000_000
    const host = await storeWith(1)
    await host.write({ snapshot: await snapshotAt(host.log, index), compactTo: index })
    await host.append(index + 1, index + 2)
    await host.storage.group('other', ALGORITHM).write({ seq: 1, append: [entry(1)] })
    const fs = await host.closed()
    flip(fs, positionOf(fs, 'compact', index))
    expect(salvageStoreOn(fs, DIRECTORY, { dryRun: false }).namelessGroups).toBe(1)
    expect([...(await reopened(fs)).keys()]).toEqual(['other'])
  })

  it('keeps the intact entries of a segment even if it must guess the segment’s position', async () => {
    const host = await store()
    // The first segment is left half empty, and the second is full.
    for (const [at, bytes] of [6000, 7000, 2000, 2000, 9000, 9000].entries())
      await host.write({ append: [entry(at + 1, bytes)] })
    const fs = await host.closed()
    const [first, second, third] = framesOf(fs)
    zeroFrom(fs, first!.at(-1)!)
    overwrite(fs, second![0]!.path, new Uint8Array(second![0]!.at + 512))
    overwrite(fs, third![0]!.path, new Uint8Array(512))
    const { groups } = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
    expect(groups).toMatchObject([{ lastIndex: 6, faulty: [{ first: 2, last: 2 }] }])
  })

  it('needs the cluster and host options if every segment header is damaged', async () => {
    const fs = flipped(segmentHeaders)
    expect(() => salvageStoreOn(fs, DIRECTORY, { dryRun: true })).toThrow(/whose data/)
    salvageStoreOn(fs, DIRECTORY, { dryRun: false, cluster: 'c', host: 'a' })
    expect([...(await reopened(fs)).keys()]).toContain('a')
  })

  it('keeps the old log as log.broken, except in a dry run', () => {
    const fs = flipped([headers[20]!])
    const bytes = () => {
      const file = fs.open(headers[20]!.path, 'r')
      const content = new Uint8Array(file.size())
      file.read(content, 0)
      file.close()
      return content
    }
    const before = bytes()
    expect(salvageStoreOn(fs, DIRECTORY, { dryRun: true }).kept).toBeUndefined()
    expect(fs.readdir(DIRECTORY)).not.toContain('log.broken')
    expect(Buffer.compare(bytes(), before)).toBe(0)
    expect(salvageStoreOn(fs, DIRECTORY, { dryRun: false }).kept).toBe(`${DIRECTORY}/log.broken`)
    expect(salvageStoreOn(fs, DIRECTORY, { dryRun: false }).kept).toBe(`${DIRECTORY}/log.broken-2`)
    expect(fs.openFiles).toBe(0)
  })
})

describe('a salvage of a store with missing frames', () => {
  it.each([
    ['is zeroed', zeroFrom, false],
    ['is truncated', cutAt, false],
    ['is zeroed and the next segment header is damaged', zeroFrom, true],
  ])('reports the loss if the end of a finished segment %s', async (_, lose, isNextHit) => {
    expect(finishedFrames.length).toBeGreaterThan(20)
    for (const [at, place] of finishedFrames.entries()) {
      const next = segmentHeaders.findIndex(({ path }) => path === place.path) + 1
      const fs = flipped(isNextHit ? [segmentHeaders[next]!] : [])
      lose(fs, place)
      // Rewriting takes most of the time.
      const dryRun = at % 16 !== 0
      const report = salvageStoreOn(fs, DIRECTORY, { dryRun })
      expect(report.lost, `byte ${place.at} of ${place.path}`).not.toEqual([])
      expect(dryRun ? [] : lies(report, await reopened(fs))).toEqual([])
    }
  })

  it.each([
    'a finished segment ends in zeros',
    'the last segment is gone',
    'the last segment is zeroed',
    'the last segment is empty',
  ] as const)(
    'reports a group as uncertain if its last entries are lost because %s',
    async (how) => {
      const isGone = how !== 'a finished segment ends in zeros'
      const fs = crashFs()
      const storage = storageOver(fs, random)
      // Its clock stands still: as under constant load, no pause lets `meta` record the end of the log.
      await storage.open(contextWith(new ManualClock(queueMicrotask)))
      const [quiet, busy] = [storage.group('quiet', ALGORITHM), storage.group('busy', ALGORITHM)]
      await quiet.write({ seq: 1, append: [entry(1, 8)] })
      if (!isGone) await quiet.write({ seq: 2, append: [entry(2, 8)] })
      for (let seq = 1; segmentCount(fs) < 2; seq++)
        await busy.write({ seq, append: [entry(seq, 500)] })
      if (isGone) await quiet.write({ seq: 2, append: [entry(2, 8)] })
      const disk = fs.afterCrash(fs.effects)
      await storage.close()

      const frames: Place[] = []
      recovered(disk.afterCrash([]), ({ segments: [first] }) => {
        const content = segmentReader()(first!)
        walkFrames(content, content.end, ({ offset }) =>
          frames.push({ path: first!.path, at: offset }),
        )
      })
      const last = { path: `${DIRECTORY}/log/${segmentName(2)}`, at: 0 }
      if (how === 'the last segment is gone') disk.unlink(last.path)
      else if (how === 'the last segment is zeroed') zeroFrom(disk, last)
      else if (how === 'the last segment is empty') cutAt(disk, last)
      else zeroFrom(disk, frames[1]!)
      expect(() => recovered(disk.afterCrash(disk.effects), () => undefined)).toThrow(
        /damaged|no valid header/,
      )
      const { groups } = salvageStoreOn(disk, DIRECTORY, { dryRun: false })
      expect(groups.find(({ id }) => id === 'quiet')).toMatchObject({
        lastIndex: 1,
        uncertain: true,
      })
    },
  )

  it.each([
    ['its header', false, false],
    ['its header and its first frame', true, false],
    ['its header and the previous segment’s end marker', false, true],
    ['its header, its first frame and the previous segment’s end marker', true, true],
  ])(
    'detects that the last segment has lost its end in addition to %s',
    async (_, hitsFirst, hitsSeal) => {
      const fs = crashFs()
      const storage = storageOver(fs, random)
      await storage.open(contextWith(new ManualClock(queueMicrotask)))
      const log = storage.group('g', ALGORITHM)
      // The second entry leaves a part of the first segment unused.
      for (const seq of [1, 2]) await log.write({ seq, append: [entry(seq, 9000)] })
      await log.write({ seq: 3, append: [entry(3, 8)], hardState: Uint8Array.of(1) })
      await log.write({ seq: 4, append: [entry(4, 8)], hardState: Uint8Array.of(2) })
      await storage.close()

      const frames = framesOf(fs)
      const [seal, first, , lost] = [frames[0]!.at(-1)!, ...frames[1]!]
      if (hitsSeal) zeroFrom(fs, seal)
      overwrite(fs, first!.path, new Uint8Array(first!.at + (hitsFirst ? 512 : 0)))
      // Only an exact position shows that the log reaches what `meta` calls durable.
      const whole = salvageStoreOn(fs, DIRECTORY, { dryRun: true })
      expect(whole.groups).toMatchObject([{ lastIndex: 4, uncertain: hitsFirst && hitsSeal }])
      zeroFrom(fs, lost!)
      const { groups } = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
      expect(groups).toMatchObject([{ lastIndex: 3, uncertain: true }])
      expect((await reopened(fs)).get('g')?.state.hardState).toEqual(Uint8Array.of(2))
    },
  )

  it.each([
    ['after', false],
    ['during', true],
  ])(
    'keeps a newer vote, cast %s the sync of an older vote, even if the meta file has only the older vote',
    async (_, overlaps) => {
      const running = crashFs()
      const storage = storageOver(running, random, {}, settled)
      await storage.open(contextWith(new ManualClock(queueMicrotask)))
      const log = storage.group('g', ALGORITHM)
      for (const seq of [1, 2]) await log.write({ seq, append: [entry(seq, 9000)] })
      const first = log.write({ seq: 3, append: [entry(3, 8)], hardState: Uint8Array.of(1) })
      await (overlaps ? settled() : first)
      const second = log.write({ seq: 4, append: [entry(4, 8)], hardState: Uint8Array.of(2) })
      await first
      const meta = `${DIRECTORY}/${META_FILE}`
      const earlier = contentOf(running, meta).slice()
      await second
      // A crash after the sync of the log, before the write of `meta`.
      const fs = running.afterCrash(running.effects)
      overwrite(fs, meta, earlier)
      await storage.close()

      const [sealed, last] = framesOf(fs)
      zeroFrom(fs, sealed!.at(-1)!)
      overwrite(fs, last![0]!.path, new Uint8Array(last![0]!.at + 512))
      const { groups } = salvageStoreOn(fs, DIRECTORY, { dryRun: false })
      expect((await reopened(fs)).get('g')?.state.hardState).toEqual(Uint8Array.of(2))
      expect(groups).toMatchObject([{ lastIndex: 4, uncertain: true }])
    },
  )
})

it.each([
  ['memory', 'ENOMEM'],
  ['permission', 'EPERM'],
])('a salvage discards no entry if any read fails for lack of %s', async (_, code) => {
  const closed = await (await storeWith(3)).closed()
  const counted = closed.afterCrash([])
  const reads = callsOf(counted, 'read')
  salvageStoreOn(counted, DIRECTORY, { dryRun: false })
  const codes = new Set<string>()
  for (const failed of reads.keys()) {
    const fs = closed.afterCrash([])
    let made = 0
    fs.hook = ({ name }) => {
      if (name === 'read' && made++ === failed) throw failure(code)
    }
    try {
      salvageStoreOn(fs, DIRECTORY, { dryRun: false })
    } catch (error) {
      codes.add((error as { code: string }).code)
      salvageStoreOn(fs, DIRECTORY, { dryRun: false })
    }
    fs.hook = undefined
    expect((await reopened(fs)).get('g')?.state).toMatchObject({ lastIndex: 3, faulty: [] })
  }
  expect([...codes]).toEqual([code, 'STORAGE_FAILED'])
})
