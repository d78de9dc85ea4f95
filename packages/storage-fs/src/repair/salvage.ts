// Repairs a log that does not open: all valid data is rewritten, lost entries are marked, and the
// old files are kept under other names.
import type { ClusterId, NodeId, SnapshotMeta } from '@quorate/core'
import { QuorateError, entryKindByte } from '@quorate/core'
import { readEntries } from '../log/entry-reader.ts'
import type { Locate } from '../log/entry-reader.ts'
import type { FrameHeader, RecordDraft } from '../format/frame.ts'
import { frameBytes, readFrameHeader, segmentSeed, writeFrame } from '../format/frame.ts'
import type { Fs, FsFile } from '../files/fs.ts'
import { namesIn, readFully } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { encodeGroupState, encodeLost } from '../groups/group-state.ts'
import {
  ALIGNMENT,
  FLAG_SEAL,
  FORMAT_VERSION,
  FRAME_HEADER_BYTES,
  LOG_DIRECTORY,
  SEGMENT_HEADER_BYTES,
  TYPE_COPY,
  TYPE_LOST,
  TYPE_STATE,
  segmentName,
  segmentSeq,
} from '../format/layout.ts'
import type { MetaHardState, MetaSlot } from '../format/meta-file.ts'
import { ownSlot, replaceMeta, slotsOf } from '../format/meta-file.ts'
import { markRepaired, uncertainGroups } from '../format/repair-mark.ts'
import type { FoundSegment, LostStretch, SalvagedGroup } from './salvage-scan.ts'
import { SalvageScan, UNKNOWN_EPOCH, hopeless } from './salvage-scan.ts'
import { restoreSetAside, soundPath } from './set-aside-snapshots.ts'
import { coverLostEntries, useUnrecordedSnapshot } from './unrecorded-snapshots.ts'
import { interruptedSalvage, keptLogs, keptName } from '../recovery/kept-logs.ts'
import type { Segment, SegmentBytes } from '../format/segment.ts'
import { offsetAt, positionAt, segmentReader } from '../format/segment.ts'
import { createSegment } from '../allocation/segment-files.ts'
import type { SegmentHeader } from '../format/segment-header.ts'
import { decodeSegmentHeader } from '../format/segment-header.ts'

const FRAME_PAYLOAD_BYTES = 262_144
const SEGMENT_BYTES = 33_554_432

/** The result of {@link salvageStore}. */
export interface SalvageReport {
  /** Unreadable byte ranges of the log. */
  readonly lost: readonly LostStretch[]
  /** The groups that can be recovered. */
  readonly groups: readonly SalvagedGroup[]
  /** Number of groups dropped, with their votes, for lack of an ID or a snapshot to start from. */
  readonly namelessGroups: number
  /** Location of the original log; `undefined` if nothing was changed. */
  readonly kept: string | undefined
}

/** Reads a damaged store and reports what can be kept; rewrites it unless `dryRun`. */
export function salvageStoreOn(
  fs: Fs,
  directory: string,
  options: {
    readonly dryRun: boolean
    readonly cluster?: ClusterId | undefined
    readonly host?: NodeId | undefined
    /** Bytes of a new segment, besides its header. Default 32 MiB. */
    readonly segmentBytes?: number | undefined
  },
): SalvageReport {
  const folder = interruptedSalvage(fs, directory) ?? `${directory}/${LOG_DIRECTORY}`
  if (namesIn(fs, folder) === undefined)
    throw new QuorateError('INVALID_ARGUMENT', `${directory} holds no store`)
  const [slot, older] = slotsOf(fs, directory)
  const files: FsFile[] = []
  const closeOldLog = (): void => {
    for (const file of files.splice(0)) file.close()
  }
  try {
    const segments = openDamagedSegments(fs, directory, folder, slot, options, files)
    const meta = ownSlot(slot, (segments[0] as Segment).header.store)
    const scan = new SalvageScan(segments, meta, meta !== undefined && older !== undefined)
    scan.keepDoubts(uncertainGroups(fs, directory))
    const locate: Locate = (position) => {
      const found = segments.findLast(({ header }) => header.start <= position)
      if (found === undefined) throw new Error(`no segment holds ${position}`)
      return { segment: found, offset: offsetAt(found.header, position) }
    }
    findSnapshots(fs, directory, segments, scan)
    const kept = options.dryRun
      ? undefined
      : rewrite(
          fs,
          directory,
          folder,
          segments,
          scan,
          locate,
          closeOldLog,
          meta,
          options.segmentBytes,
        )
    const { lost } = scan
    return { lost, groups: scan.describe(), namelessGroups: scan.nameless.length, kept }
  } finally {
    closeOldLog()
  }
}

/**
 * Gives each group a snapshot that its log continues. A group that needs a snapshot and has none is
 * dropped, because it would keep the whole store from opening.
 */
function findSnapshots(
  fs: Fs,
  directory: string,
  segments: readonly Segment[],
  { groups, snapshots, nameless }: SalvageScan,
): void {
  const { store } = (segments[0] as Segment).header
  for (const image of groups.byNumber.values()) {
    if (image.identity === undefined) continue
    const { number } = image
    const owner = { store, group: number }
    const isSound = (meta: SnapshotMeta): boolean =>
      soundPath(fs, directory, owner, meta) !== undefined
    if (useRecordedSnapshot(image, snapshots.get(number) ?? [], isSound)) {
      restoreEpochs(image)
      coverLostEntries(fs, directory, owner, image)
      beginAfterKnownEpoch(image)
    } else if (useUnrecordedSnapshot(fs, directory, owner, image)) restoreEpochs(image)
    else {
      groups.byNumber.delete(number)
      nameless.push(number)
    }
  }
}

/**
 * Estimates the epochs of lost entries. A lost entry gets the epoch of a snapshot at its index,
 * which is exact, or else the epoch of the next entry.
 *
 * Replicas take entries with the same index and epoch for identical, so an estimate must never
 * match a different entry. Example: entry 4 has epoch 1, entry 5 is lost, and entry 6 has epoch 3.
 * With epoch 1, entry 5 could match a peer's outdated entry that it had replaced. Epoch 3 is either
 * right or matches nothing, because the leader of epoch 3 had this very entry at index 5.
 */
function restoreEpochs({ snapshot, previous, table, epochs }: GroupImage): void {
  const snapshots = [previous, snapshot].filter((meta) => meta !== undefined)
  for (const { index, epoch } of snapshots)
    if (index + 1 === table.first || table.isFaulty(index)) epochs.put(index, epoch)
  for (const index of table.missing().toReversed()) {
    if (index === table.last || snapshots.some((meta) => meta.index === index)) continue
    epochs.put(index, epochs.at(index + 1))
  }
}

/**
 * Lets the log begin after the snapshot if the entry before its first one is lost. That entry is not reported as
 * faulty, so a leader would send its estimated epoch, and a follower whose log ends there would never match.
 */
function beginAfterKnownEpoch(image: GroupImage): void {
  const { snapshot, table, epochs, first } = image
  if (snapshot === undefined || snapshot.index > table.last || first === 1) return
  const isLost = table.isFaulty(first - 1) || epochs.at(first - 1) === UNKNOWN_EPOCH
  if (isLost) image.first = snapshot.index + 1
}

/**
 * Chooses among the snapshots that the log names, and returns whether the group can start. If the
 * current snapshot is damaged, its fallback is the newest intact snapshot that the log reaches back
 * to. All are candidates, because the records that say which were discarded may be lost.
 */
function useRecordedSnapshot(
  image: GroupImage,
  recorded: readonly SnapshotMeta[],
  isSound: (meta: SnapshotMeta) => boolean,
): boolean {
  const { snapshot, table } = image
  const covered = snapshot?.index ?? 0
  // A compaction's record has survived, but not that of its snapshot. This older snapshot ends
  // before the log begins.
  if (covered + 1 < image.first) return false
  if (snapshot === undefined || isSound(snapshot)) {
    // The snapshot holds entries that the log has lost at its end.
    if (covered > image.last) image.compact(covered, covered + 1)
    return true
  }
  const older = recorded.filter(
    ({ id, index }) => id !== snapshot.id && index + 1 >= table.first && index <= table.last,
  )
  image.previous = older.toReversed().find(isSound)
  return image.previous !== undefined
}

/**
 * Opens every segment; the content of a damaged header follows from its neighbours, if there are
 * any.
 *
 * @param files - gets each file as it is opened, for the caller to close, also after an error
 */
function openDamagedSegments(
  fs: Fs,
  directory: string,
  folder: string,
  meta: MetaSlot | undefined,
  identity: { readonly cluster?: string | undefined; readonly host?: string | undefined },
  files: FsFile[],
): FoundSegment[] {
  const seqs = fs
    .readdir(folder)
    .map((name) => segmentSeq(name))
    .filter((seq) => seq !== undefined)
    .sort((a, b) => a - b)
  const found = seqs.map((seq) => {
    const path = `${folder}/${segmentName(seq)}`
    const file = fs.open(path, 'r')
    files.push(file)
    const block = new Uint8Array(SEGMENT_HEADER_BYTES)
    readFully(file, block, 0)
    return { seq, path, file, header: decodeSegmentHeader(block) }
  })
  const known = commonHeader(directory, found)
  const store = known?.store ?? meta?.store
  const cluster = known?.cluster ?? identity.cluster
  const host = known?.host ?? identity.host
  if (store === undefined || cluster === undefined || host === undefined || found.length === 0) {
    throw hopeless(directory, 'no segment says whose data it is')
  }
  const segments: FoundSegment[] = []
  for (const [at, { seq, path, file, header }] of found.entries()) {
    const before = segments.at(-1)
    const after = found[at + 1]?.header
    const end = after?.seq === seq + 1 ? after.previousEnd : undefined
    const guessed: SegmentHeader = {
      version: FORMAT_VERSION,
      cluster,
      host,
      store,
      seq,
      start: 0,
      previousEnd: 0,
      previousCrc: 0,
      lsn: 1,
      nextGroup: 1,
    }
    const segment = { header: guessed, path, file, end }
    const exact = header?.start ?? startOf(segment, before, after)
    const start = exact ?? (before === undefined ? 0 : leastEndOf(before))
    segments.push({
      ...segment,
      header: header ?? { ...guessed, start },
      isGuessed: exact === undefined,
    })
  }
  return segments
}

/**
 * The first valid header.
 *
 * @throws QuorateError `STORAGE_CORRUPT` if the segments belong to different stores. Each store
 * numbers its groups from 1, so the records of unrelated groups would be merged.
 */
function commonHeader(
  directory: string,
  found: readonly { readonly path: string; readonly header: SegmentHeader | undefined }[],
): SegmentHeader | undefined {
  const [first, ...rest] = found.flatMap(({ path, header }) => (header ? { path, header } : []))
  if (first === undefined) return undefined
  const other = rest.find(({ header }) => Buffer.compare(header.store, first.header.store) !== 0)
  if (other === undefined) return first.header
  throw hopeless(directory, `${first.path} and ${other.path} belong to different stores`)
}

/**
 * The exact start position of a segment whose header is damaged, or `undefined` if nothing shows
 * it. With too high a position, a log that has lost its end would seem to reach the durable
 * position in `meta`, and the loss would go unreported.
 *
 * The next segment's header gives the position. So do this segment's first frame and the seal of
 * the previous segment: segments change only while the whole log is durable, so both frames record
 * the start of this segment as the durable position.
 */
function startOf(
  segment: Segment,
  before: Segment | undefined,
  after: SegmentHeader | undefined,
): number | undefined {
  const { end } = segment
  if (end !== undefined && after !== undefined) return after.start - (end - SEGMENT_HEADER_BYTES)
  const first = frameAt(segmentReader()(segment), SEGMENT_HEADER_BYTES)
  if (first !== undefined) return first.durable
  if (before === undefined) return undefined
  for (const { frame } of framesOf(before))
    if ((frame.flags & FLAG_SEAL) !== 0) return frame.durable
  return undefined
}

/**
 * The position after a segment's last readable frame, and so the lowest possible start of the next
 * segment. With a higher estimate, that segment could overlap its own successor, and its entries
 * would be read from the wrong file.
 */
function leastEndOf(segment: Segment): number {
  let end = SEGMENT_HEADER_BYTES
  for (const { frame, offset } of framesOf(segment)) end = offset + frame.bytes
  return positionAt(segment.header, end)
}

/** Every valid header of a frame in a segment, also after damage. */
function* framesOf(segment: Segment): Generator<{ frame: FrameHeader; offset: number }> {
  const content = segmentReader()(segment)
  for (let offset = SEGMENT_HEADER_BYTES; offset < content.end; offset += ALIGNMENT) {
    const frame = frameAt(content, offset)
    if (frame !== undefined) yield { frame, offset }
  }
}

/** The header of the frame at an offset, if there is a valid one. */
function frameAt(
  { view, bytes, end, seed }: SegmentBytes,
  offset: number,
): FrameHeader | undefined {
  return readFrameHeader(view, bytes, offset, end, seed, offset)
}

/**
 * Writes the valid data into a new log, and returns the path at which the old log is kept.
 *
 * 1. Build the new log in `log.tmp`.
 * 2. Record the uncertain groups in `repaired`, because the new log no longer shows the damage.
 * 3. Rename `log` to `log.broken`, and then `log.tmp` to `log`.
 * 4. Write `meta` for the new log.
 *
 * After a crash at any point, the salvage can run again, and the host must not start empty.
 */
function rewrite(
  fs: Fs,
  directory: string,
  folder: string,
  segments: readonly Segment[],
  scan: SalvageScan,
  locate: Locate,
  closeOldLog: () => void,
  meta: MetaSlot | undefined,
  segmentBytes: number = SEGMENT_BYTES,
): string {
  const building = `${directory}/${LOG_DIRECTORY}.tmp`
  if (namesIn(fs, building) === undefined) fs.mkdir(building)
  const log = `${directory}/${LOG_DIRECTORY}`
  // After a crash between the renames, the segments in `log.tmp` are the only sign of an
  // interrupted salvage. They are then replaced one by one instead of deleted, in case this run
  // crashes too.
  remove(fs, building, (seq) => seq === undefined || folder === log)
  const last = segments.at(-1) as Segment
  const firstSeq = last.header.seq + 1
  const header = {
    ...last.header,
    version: FORMAT_VERSION,
    seq: firstSeq,
    start: Math.max(scan.end, meta?.durable ?? 0),
    previousEnd: 0,
    previousCrc: 0,
    lsn: scan.lsn,
    nextGroup: scan.groups.nextNumber,
  }
  const writer = new LogWriter(fs, building, header, segmentBytes)
  const hardStates: MetaHardState[] = []
  for (const image of scan.groups.byNumber.values()) {
    if (image.identity === undefined) continue
    const position = writeGroup(writer, image, locate)
    if (image.hardState !== undefined)
      hardStates.push({ group: image.number, position, bytes: image.hardState })
  }
  const durable = writer.finish()
  remove(fs, building, (seq) => seq === undefined || seq < firstSeq || seq > writer.seq)
  const { store } = last.header
  markRepaired(fs, directory, scan.uncertain())
  restoreSetAside(fs, directory, store, scan.groups.byNumber)
  // Between the renames there is no log, and a readable `meta` is what keeps every release from
  // creating an empty store. But a new `meta` must not let an old log open that has lost its end,
  // so after a loss it claims a position that the old log does not reach. Without a loss it claims
  // nothing, or a repeated salvage would report a loss that never happened.
  const claimed = scan.lost.length > 0 ? durable : 0
  if (meta === undefined) replaceMeta(fs, directory, { store, durable: claimed })
  // Restores a damaged slot. The new log has no clean close, so with only one slot, a repeated
  // salvage would report that its end may be lost.
  if (meta !== undefined && slotsOf(fs, directory).length < 2) replaceMeta(fs, directory, meta)
  const kept = folder === log ? `${directory}/${keptName(keptLogs(fs, directory) + 1)}` : folder
  // Windows refuses to rename a directory that contains an open file.
  closeOldLog()
  if (kept !== folder) fs.rename(folder, kept)
  fs.syncDir(directory)
  fs.rename(building, log)
  fs.syncDir(directory)
  replaceMeta(fs, directory, { store, durable, hardStates })
  return kept
}

/**
 * Removes the files that `isOld` selects by segment number, which is `undefined` for other files.
 */
function remove(fs: Fs, folder: string, isOld: (seq: number | undefined) => boolean): void {
  for (const name of fs.readdir(folder)) if (isOld(segmentSeq(name))) fs.unlink(`${folder}/${name}`)
}

/**
 * Writes a group's state, its entries, and the record of lost ones. Returns the position of the
 * state.
 */
function writeGroup(writer: LogWriter, image: GroupImage, locate: Locate): number {
  const { table, number: group } = image
  const small = { kind: 0, flags: 0, group }
  const encoded = encodeGroupState(image.state())
  const state = { ...small, type: TYPE_STATE, index: 0, epoch: 0, payload: encoded }
  const position = writer.frame(state, [])
  let records: RecordDraft[] = []
  let bytes = 0
  for (let index = table.first; index <= table.last; index++) {
    const [entry] = table.isFaulty(index) ? [] : readEntries(locate, image, index, index, 0)
    // Reading marks as faulty what cannot be read any more.
    if (entry === undefined) continue
    const kind = entryKindByte(entry.kind)
    records.push({ ...small, ...entry, type: TYPE_COPY, kind })
    bytes += entry.payload.length
    if (bytes < FRAME_PAYLOAD_BYTES) continue
    writer.frame(state, records)
    records = []
    bytes = 0
  }
  for (const { first, last } of table.faults(table.first, table.last)) {
    // A record has one epoch.
    const runs = image.epochs.between(first, last)
    for (const [at, { from, epoch }] of runs.entries()) {
      const payload = encodeLost((runs[at + 1]?.from ?? last + 1) - 1)
      records.push({ ...small, type: TYPE_LOST, index: from, epoch, payload })
    }
  }
  if (records.length > 0) writer.frame(state, records)
  return position + FRAME_HEADER_BYTES
}

/** Writes frames into as many segments as necessary, in bounded memory. */
class LogWriter {
  readonly #fs: Fs
  readonly #folder: string
  #header: SegmentHeader
  #buffer: Uint8Array<ArrayBuffer>
  #used = 0
  #crc: number
  #lsn: number
  /** The last group whose state is in the segment. */
  #group: number | undefined

  constructor(fs: Fs, folder: string, header: SegmentHeader, segmentBytes: number) {
    this.#fs = fs
    this.#folder = folder
    this.#header = header
    this.#buffer = new Uint8Array(segmentBytes)
    this.#crc = header.previousCrc
    this.#lsn = header.lsn
  }

  /** The number of the segment that it writes. */
  get seq(): number {
    return this.#header.seq
  }

  /**
   * Adds a frame with records of one group, and returns its position. The group's first frame in
   * each segment begins with its state, because collection may delete the earlier segments.
   */
  frame(state: RecordDraft, others: readonly RecordDraft[]): number {
    const most = frameBytes([state, ...others])
    if (this.#used > 0 && this.#used + most > this.#buffer.length) this.#nextSegment()
    const records = this.#group === state.group ? others : [state, ...others]
    this.#group = state.group
    const bytes = frameBytes(records)
    if (bytes > this.#buffer.length) this.#buffer = new Uint8Array(bytes)
    const offset = SEGMENT_HEADER_BYTES + this.#used
    const { store, seq, start } = this.#header
    const fields = { lsn: this.#lsn++, durable: start, previousCrc: this.#crc, flags: 0 }
    const view = new DataView(this.#buffer.buffer)
    const seed = segmentSeed(store, seq)
    this.#crc = writeFrame(view, this.#buffer, this.#used, seed, offset, fields, records)
    this.#used += bytes
    return positionAt(this.#header, offset)
  }

  #nextSegment(): void {
    const end = this.#writeSegment()
    this.#header = {
      ...this.#header,
      seq: this.#header.seq + 1,
      start: positionAt(this.#header, end),
      previousEnd: end,
      previousCrc: this.#crc,
      lsn: this.#lsn,
    }
    this.#used = 0
    this.#group = undefined
  }

  /** Writes the segment; returns the offset at which its frames end. */
  #writeSegment(): number {
    const frames = this.#buffer.subarray(0, this.#used)
    const end = SEGMENT_HEADER_BYTES + this.#used
    createSegment(this.#fs, this.#folder, this.#header, frames, end).file.close()
    return end
  }

  /** Writes the last segment; returns the position at which the log ends. */
  finish(): number {
    return positionAt(this.#header, this.#writeSegment())
  }
}
