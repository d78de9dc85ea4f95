// Crash recovery: replays the log, truncates a torn write, and refuses a log that has lost durable
// data. It is synchronous, and safe to repeat if it is itself interrupted at any file operation.
import type { ClusterId, NodeId } from '@quorate/core'
import { QuorateError, defined, systemCode } from '@quorate/core'
import { segmentSeed, writeFrame } from '../format/frame.ts'
import type { Fs, FsFile } from '../files/fs.ts'
import { isNoSpace, namesIn, writeAll } from '../files/fs.ts'
import {
  FORMAT_VERSION,
  FRAME_HEADER_BYTES,
  LOG_DIRECTORY,
  META_FILE,
  SEGMENT_HEADER_BYTES,
  SMALL_BALLAST_FILE,
  SNAPSHOT_DIRECTORY,
  segmentName,
} from '../format/layout.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { interruptedSalvage } from './kept-logs.ts'
import type { MetaSlot } from '../format/meta-file.ts'
import { META_SLOT_BYTES, encodeMetaSlot, readMeta } from '../format/meta-file.ts'
import { isRepaired } from '../format/repair-mark.ts'
import { lostGroups } from './lost-groups.ts'
import { Groups, applyRecord, damaged } from './replay.ts'
import type { FrameView, Segment, SegmentBytes, TailVerdict, WalkEnd } from '../format/segment.ts'
import {
  keptBytes,
  judgeTail,
  positionAt,
  segmentReader,
  walkFrames,
  writtenEnd,
} from '../format/segment.ts'
import { createSegment, openSegments, trim } from '../allocation/segment-files.ts'
import type { SegmentSizes } from '../allocation/segment-sizes.ts'
import type { SegmentHeader } from '../format/segment-header.ts'

/** What recovery needs. */
export interface RecoveryContext {
  readonly fs: Fs
  readonly directory: string
  readonly cluster: ClusterId
  readonly host: NodeId
  /** Recovery sets it to the size that the log has reached. */
  readonly sizes: SegmentSizes
  /** What becomes of damaged entries: refuse to open, or report them as faulty. */
  readonly onDamage: 'halt' | 'repair'
  /** Whether an unfinished write at the end is refused rather than cut off. */
  readonly strictTail?: boolean | undefined
  /** Whether unproven frames are rewritten in place, for lack of space for another segment. */
  readonly inPlace?: boolean | undefined
  /** 16 random bytes, for a new store. */
  readonly newStore: () => Uint8Array
}

/** The result of log recovery when a storage is opened. */
export interface RecoveryReport {
  /**
   * State of the end of the log.
   *
   * - `new`: there was no log.
   * - `closed`: the storage was closed normally.
   * - `clean`: nothing follows the last complete write.
   * - `torn`: an incomplete write was truncated.
   */
  readonly tail: 'new' | 'closed' | 'clean' | 'torn'
  /**
   * Whether the truncated data may have been acknowledged.
   *
   * The data was probably a torn write, but could be the last acknowledged write, corrupted
   * afterwards.
   */
  readonly tailAmbiguous: boolean
  /** Bytes of a torn write that were truncated. */
  readonly cutBytes: number
  /** Bytes of frames that were rewritten, because they were not proven durable. */
  readonly forwardedBytes: number
  /** Bytes of log that were read. */
  readonly scannedBytes: number
}

/** A log that is ready to be written. */
export interface RecoveredLog {
  readonly store: Uint8Array
  /** In order; the last one is to be written. At least one. */
  readonly segments: Segment[]
  /** The offset in the last segment at which the next frame goes. */
  readonly offset: number
  readonly lsn: number
  readonly crc: number
  readonly groups: Groups
  readonly meta: MetaSlot
  readonly metaFile: FsFile
  readonly report: RecoveryReport
  /** Whether parts of an unfinished write follow `offset`; they must be removed before the next frame is written. */
  readonly hasLeftovers?: boolean | undefined
}

/** Opens the log of a directory, or makes one. */
export function recoverLog(context: RecoveryContext): RecoveredLog {
  const { fs, directory } = context
  makeDirectory(fs, directory, SNAPSHOT_DIRECTORY)
  const names = fs.readdir(directory)
  removeTemporaryFiles(fs, directory)
  if (!names.includes(LOG_DIRECTORY)) return createLog(context)
  // An interrupted salvage leaves its files there, and starts again.
  const building = `${directory}/${LOG_DIRECTORY}.tmp`
  for (const name of namesIn(fs, building) ?? []) fs.unlink(`${building}/${name}`)
  // A killed process may have created or renamed files without syncing their directory. They are
  // visible now, but a power failure could still remove them, with all that this run writes to
  // them.
  fs.syncDir(directory)
  fs.syncDir(`${directory}/${LOG_DIRECTORY}`)
  if (!names.includes(META_FILE))
    throw new QuorateError('STORAGE_CORRUPT', `${directory}/${META_FILE} is missing`)
  const metaFile = fs.open(`${directory}/${META_FILE}`, 'r+')
  let segments: Segment[] = []
  try {
    segments = openSegments(fs, `${directory}/${LOG_DIRECTORY}`)
    const first = segments[0]
    if (first === undefined)
      throw new QuorateError('STORAGE_CORRUPT', `${directory}/log holds no segment`)
    checkIdentity(context, first.header)
    const meta = readMeta(metaFile)
    if (meta === undefined || Buffer.compare(meta.store, first.header.store) !== 0) {
      throw new QuorateError(
        'STORAGE_CORRUPT',
        `both slots of ${directory}/${META_FILE} are damaged`,
      )
    }
    rewriteNewestSlot(metaFile, meta)
    context.sizes.resume(segments)
    const log = replayLog(context, segments, meta, metaFile)
    for (const segment of segments) trim(segment)
    return log
  } catch (error) {
    metaFile.close()
    for (const { file } of segments) file.close()
    throw error
  }
}

/**
 * Rewrites the newest slot of `meta`. After a kill or a failed sync, that slot may exist only in the page cache. The next
 * write overwrites the other slot, and a power failure during that write would then leave no valid slot at all.
 */
function rewriteNewestSlot(file: FsFile, meta: MetaSlot): void {
  const { bytes, position } = encodeMetaSlot(meta)
  writeAll(file, bytes, position)
  file.datasync()
}

function makeDirectory(fs: Fs, parent: string, name: string): void {
  if (namesIn(fs, `${parent}/${name}`) !== undefined) return
  fs.mkdir(`${parent}/${name}`)
  fs.syncDir(parent)
}

/** Removes what an interrupted run left unfinished. */
function removeTemporaryFiles(fs: Fs, directory: string): void {
  for (const folder of [
    directory,
    `${directory}/${LOG_DIRECTORY}`,
    `${directory}/${LOG_DIRECTORY}.tmp`,
  ]) {
    const unfinished = (namesIn(fs, folder) ?? []).filter(
      (name) =>
        name.endsWith('.tmp') && name !== `${LOG_DIRECTORY}.tmp` && name !== SMALL_BALLAST_FILE,
    )
    for (const name of unfinished) fs.unlink(`${folder}/${name}`)
    if (unfinished.length > 0) fs.syncDir(folder)
  }
}

/**
 * Creates a store. The log is built in `log.tmp` and renamed last, so a crash leaves either a
 * complete store or no log, and then the next start creates it again.
 */
function createLog(context: RecoveryContext): RecoveredLog {
  const { fs, directory, cluster, host, sizes } = context
  const metaPath = `${directory}/${META_FILE}`
  refuseLostLog(context)
  refuseLogBelow(context)
  const store = context.newStore()
  const names = fs.readdir(directory)
  if (names.includes(META_FILE)) fs.unlink(metaPath)
  const metaFile = fs.open(metaPath, 'wx+')
  const meta: MetaSlot = { store, seq: 0, durable: 0, hardStates: [], starts: 0 }
  writeAll(metaFile, new Uint8Array(2 * META_SLOT_BYTES), 0)
  writeAll(metaFile, encodeMetaSlot(meta).bytes, 0)
  metaFile.sync()
  fs.syncDir(directory)
  const building = `${directory}/${LOG_DIRECTORY}.tmp`
  if (!names.includes(`${LOG_DIRECTORY}.tmp`)) fs.mkdir(building)
  for (const name of fs.readdir(building)) fs.unlink(`${building}/${name}`)
  const header: SegmentHeader = {
    version: FORMAT_VERSION,
    cluster,
    host,
    store,
    seq: 1,
    start: 0,
    previousEnd: 0,
    previousCrc: 0,
    lsn: 1,
    nextGroup: 1,
  }
  sizes.begin(fs, directory)
  const made = createSegment(fs, building, header, new Uint8Array(0), sizes.bytes)
  const log = `${directory}/${LOG_DIRECTORY}`
  // Windows refuses to rename a directory that contains an open file.
  made.file.close()
  fs.rename(building, log)
  fs.syncDir(directory)
  const path = `${log}/${segmentName(header.seq)}`
  const segment: Segment = { ...made, path, file: fs.open(path, 'r+') }
  const report: RecoveryReport = {
    tail: 'new',
    tailAmbiguous: false,
    cutBytes: 0,
    forwardedBytes: 0,
    scannedBytes: 0,
  }
  const groups = new Groups()
  return {
    store,
    segments: [segment],
    offset: SEGMENT_HEADER_BYTES,
    lsn: 1,
    crc: 0,
    groups,
    meta,
    metaFile,
    report,
  }
}

/**
 * Refuses a directory that has no log, but whose snapshots or `meta` show that it had one. As a new
 * store, the host would vote again without its earlier votes and acknowledged entries.
 */
function refuseLostLog({ fs, directory }: RecoveryContext): void {
  if (interruptedSalvage(fs, directory) !== undefined) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `a salvage of ${directory} was interrupted: run it again, or rebuild this host from its peers`,
    )
  }
  const used = (namesIn(fs, `${directory}/${SNAPSHOT_DIRECTORY}`) ?? []).some((name) =>
    name.endsWith('.snap'),
  )
  let seq = 0
  if (fs.readdir(directory).includes(META_FILE)) {
    const file = fs.open(`${directory}/${META_FILE}`, 'r')
    seq = readMeta(file)?.seq ?? 0
    file.close()
  }
  if (!used && seq === 0) return
  throw new QuorateError(
    'STORAGE_CORRUPT',
    `${directory} was in use and its log is gone; rebuild this host from its peers`,
  )
}

/** `openStore({ data })` keeps the log of a host in `data/<host>`. A new log in `data` would hide it. */
function refuseLogBelow({ fs, directory, host }: RecoveryContext): void {
  if (!fs.readdir(directory).includes(host)) return
  const below = `${directory}/${host}`
  try {
    const names = fs.readdir(below)
    if (!names.includes(LOG_DIRECTORY) || !names.includes(META_FILE)) return
  } catch (error) {
    if (systemCode(error) === 'ENOTDIR') return
    throw error
  }
  throw new QuorateError(
    'INVALID_OPTIONS',
    `the data of host ${host} is in ${below}: pass that directory to fsStorage; a new store needs another directory`,
  )
}

function checkIdentity({ cluster, host }: RecoveryContext, header: SegmentHeader): void {
  if (header.cluster === cluster && header.host === host) return
  throw new QuorateError(
    'CLUSTER_MISMATCH',
    `the data belongs to host "${header.host}" of cluster "${header.cluster}", not to "${host}" of "${cluster}"; use another directory`,
    {
      details: {
        expected: { cluster, host },
        found: { cluster: header.cluster, host: header.host },
      },
    },
  )
}

function replayLog(
  context: RecoveryContext,
  segments: Segment[],
  meta: MetaSlot,
  metaFile: FsFile,
): RecoveredLog {
  const read = segmentReader()
  const groups = new Groups()
  const last = defined(segments.at(-1), 'a log has a segment')
  let scannedBytes = 0
  let before: WalkEnd = {
    offset: 0,
    lsn: (segments[0] as Segment).header.lsn,
    crc: (segments[0] as Segment).header.previousCrc,
  }
  for (const segment of segments) {
    const bytes = read(segment)
    const { header } = segment
    scannedBytes += bytes.end
    groups.nextNumber = Math.max(groups.nextNumber, header.nextGroup)
    if (header.lsn !== before.lsn || header.previousCrc !== before.crc) {
      throw damaged(header.start, 'a segment does not follow the one before it')
    }
    if (segment === last) {
      return recoverTail(context, { segments, meta, metaFile, groups, bytes, scannedBytes })
    }
    const end = defined(segment.end, 'a segment that is not the last one has an end')
    before = walkFrames(bytes, end, (frame) => applyFrame(groups, bytes, frame))
    if (before.offset !== end) {
      throw damaged(
        positionAt(header, before.offset),
        'a frame before the end of a finished segment is not valid',
      )
    }
  }
  throw new Error('unreachable: a log has a last segment')
}

interface ReplayedLog {
  readonly segments: Segment[]
  readonly meta: MetaSlot
  readonly metaFile: FsFile
  readonly groups: Groups
  readonly bytes: SegmentBytes
  readonly scannedBytes: number
}

/**
 * Replays the last segment, and decides where the log ends.
 *
 * An invalid frame is either a torn write, which was never acknowledged and can be truncated, or
 * damage to acknowledged data, which must be reported. To tell them apart, each frame and `meta`
 * record how far the log was durable when they were written. The highest such position is `proven`,
 * and the valid frames end at `cut`:
 *
 *     | durable frames | valid, but perhaps only in the page cache | torn write, or zeros |
 *                    proven                                       cut
 *
 * Example: frame 8 is invalid and frame 9 is valid. If frame 9 records that 8 was durable, the log
 * is corrupt. Otherwise the two may have been in flight together and reached the disk out of order,
 * and both are truncated.
 *
 * The frames between `proven` and `cut` may have been acknowledged, so they are kept. They may also
 * not be on the disk, so they are written again.
 */
function recoverTail(context: RecoveryContext, log: ReplayedLog): RecoveredLog {
  const { groups, bytes, segments, meta, metaFile, scannedBytes } = log
  const verdict = judgeTail(bytes, meta.durable)
  if (verdict.corrupt) {
    throw damaged(
      positionAt(bytes.header, verdict.cut),
      'bytes that had reached the disk are no longer valid',
    )
  }
  if (verdict.sealed)
    throw damaged(positionAt(bytes.header, verdict.cut), 'the segment that follows is missing')
  if (!verdict.clean && context.strictTail === true) {
    throw damaged(
      positionAt(bytes.header, verdict.cut),
      'the last write is not whole, and "strictTail" does not take it for an unfinished one',
    )
  }
  const isProven = verdict.clean && verdict.proven === verdict.cut
  const provenEnd = verdict.closedAt ?? (isProven ? verdict.cut : undefined)
  const stop = provenEnd ?? (context.inPlace === true ? verdict.cut : verdict.proven)
  const end = walkFrames(bytes, stop, (frame) => applyFrame(groups, bytes, frame))
  const common = { store: bytes.header.store, segments, groups, meta, metaFile }
  if (provenEnd !== undefined) {
    const tail = verdict.closedAt === undefined ? 'clean' : 'closed'
    const report: RecoveryReport = {
      tail,
      tailAmbiguous: false,
      cutBytes: 0,
      forwardedBytes: 0,
      scannedBytes,
    }
    return checkGroups(context, {
      ...common,
      offset: end.offset,
      lsn: end.lsn,
      crc: end.crc,
      report,
    })
  }
  const report: RecoveryReport = {
    tail: verdict.clean ? 'clean' : 'torn',
    tailAmbiguous: !verdict.clean,
    cutBytes: verdict.clean ? 0 : writtenEnd(bytes, verdict.cut) - verdict.cut,
    forwardedBytes: verdict.cut - verdict.proven,
    scannedBytes,
  }
  if (context.inPlace !== true)
    return checkGroups(context, { ...common, ...copyUnproven(context, log, verdict, end), report })
  // Rewriting in place is safe even if it is torn, because sectors that are already durable get the same bytes again.
  const { file } = defined(segments.at(-1), 'a log has a segment')
  writeAll(file, bytes.bytes.subarray(verdict.proven, verdict.cut), verdict.proven)
  file.datasync()
  return checkGroups(context, { ...common, ...end, report, hasLeftovers: !verdict.clean })
}

/**
 * Copies the frames that are not proven durable into a new segment. After a failed sync, pages can
 * be readable from the cache and count as clean without being on the disk. Neither reading them nor
 * another sync proves anything, so they must be written again before a replica relies on them.
 */
function copyUnproven(
  context: RecoveryContext,
  log: ReplayedLog,
  verdict: TailVerdict,
  end: WalkEnd,
): Pick<RecoveredLog, 'offset' | 'lsn' | 'crc'> {
  const { bytes, segments, groups } = log
  const old = defined(segments.at(-1), 'a log has a segment')
  const header: SegmentHeader = {
    ...old.header,
    version: FORMAT_VERSION,
    seq: old.header.seq + 1,
    start: positionAt(old.header, end.offset),
    previousEnd: end.offset,
    previousCrc: end.crc,
    lsn: end.lsn,
    nextGroup: groups.nextNumber,
  }
  const length = verdict.cut - end.offset
  const copy = resealed(bytes, end.offset, verdict.cut, header)
  const segment = createSuccessor(context, header, copy.bytes)
  old.end = end.offset
  segments.push(segment)
  for (const frame of copy.frames)
    applyFrame(groups, { ...bytes, header, bytes: copy.image }, frame)
  return { offset: SEGMENT_HEADER_BYTES + length, lsn: copy.lsn, crc: copy.crc }
}

/**
 * Creates the segment for the copied frames. If a full-sized segment does not fit, it creates a
 * small one that still has space for votes and for the compactions that free the disk.
 */
function createSuccessor(
  { fs, directory, sizes }: RecoveryContext,
  header: SegmentHeader,
  frames: Uint8Array,
): Segment {
  const folder = `${directory}/${LOG_DIRECTORY}`
  const segmentBytes = sizes.bytes
  const least = SEGMENT_HEADER_BYTES + frames.length + 2 * FRAME_HEADER_BYTES
  try {
    return createSegment(fs, folder, header, frames, Math.max(segmentBytes, least))
  } catch (error) {
    if (!isNoSpace(error)) throw error
    return createSegment(fs, folder, header, frames, least + 2 * keptBytes(segmentBytes))
  }
}

/** Copies a range of frames with new checksums, since those cover the segment and the offset. */
function resealed(from: SegmentBytes, start: number, cut: number, header: SegmentHeader) {
  const image = new Uint8Array(SEGMENT_HEADER_BYTES + cut - start)
  const view = new DataView(image.buffer)
  const seed = segmentSeed(header.store, header.seq)
  const frames: FrameView[] = []
  let { lsn, previousCrc: crc } = header
  walkFrames(from, cut, ({ header: old, offset, records }) => {
    if (offset < start) return
    const at = SEGMENT_HEADER_BYTES + offset - start
    const drafts = records.map((record) => ({
      ...record,
      payload: from.bytes.slice(record.at + 32, record.at + 32 + record.payloadBytes),
    }))
    const fields = { lsn: lsn++, durable: header.start, previousCrc: crc, flags: old.flags }
    crc = writeFrame(view, image, at, seed, at, fields, drafts)
    frames.push({
      header: { ...old, ...fields, crc },
      offset: at,
      records: records.map((r) => ({ ...r, at: r.at - offset + at })),
    })
  })
  return { bytes: image.subarray(SEGMENT_HEADER_BYTES), image, frames, lsn, crc }
}

function applyFrame(groups: Groups, segment: SegmentBytes, frame: FrameView): void {
  for (const record of frame.records) {
    applyRecord(groups, segment.bytes, record, positionAt(segment.header, record.at))
  }
}

/**
 * Checks that every group is complete, and replaces a damaged hard state by its copy in `meta`.
 * That copy must be at least as new as the damaged record: with an older vote, the replica could
 * vote twice in one epoch.
 */
function checkGroups(context: RecoveryContext, log: RecoveredLog): RecoveredLog {
  const [lost] = lostGroups(log.groups, log.meta, log.segments)
  // A repair that truncates the log can remove all records of a group. It leaves the file `repaired` to say so.
  if (lost !== undefined && !isRepaired(context.fs, context.directory)) {
    const start = log.segments[0]?.header.start ?? 0
    throw damaged(start, `an earlier segment is missing, with all records of group ${lost}`)
  }
  for (const image of log.groups.byNumber.values()) {
    const spare = log.meta.hardStates.find(({ group }) => group === image.number)
    const damagedAt = image.damaged.get('hardState')
    if (damagedAt !== undefined && spare !== undefined && spare.position >= damagedAt) {
      image.setHardState(spare.bytes, spare.position)
    }
    const [part] = image.damaged
    if (part !== undefined) throw damaged(part[1], `the ${part[0]} of a group cannot be read`)
    if (image.identity === undefined || image.table.missing().length > 0) {
      throw damaged(
        log.segments[0]?.header.start ?? 0,
        `the log of group ${image.identity?.id ?? image.number} has gaps`,
      )
    }
    image.skipUnknownBase()
  }
  if (context.onDamage === 'halt') refuseFaults(log.groups)
  return log
}

/**
 * Refuses a log in which a group needs an entry that cannot be read.
 *
 * @throws QuorateError `STORAGE_CORRUPT`
 */
export function refuseFaults({ byNumber }: Groups): void {
  for (const image of byNumber.values()) refuseFaultsOf(image)
}

/**
 * Refuses a group that needs an entry that cannot be read.
 *
 * @throws QuorateError `STORAGE_CORRUPT`
 */
export function refuseFaultsOf({ table, first, last, identity }: GroupImage): void {
  const [fault] = table.faults(first, last)
  if (fault === undefined) return
  throw damaged(
    table.position(fault.first),
    `entries ${fault.first} to ${fault.last} of group "${identity?.id}" cannot be read; if peers have them, set onDamage: 'repair' (--on-damage repair) to fetch them`,
  )
}
