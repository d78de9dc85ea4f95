// Checks and prints a directory that no storage has open. It only reads.
import type { ClusterId, GroupId, NodeId, SnapshotMeta } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { RecordView } from '../format/frame.ts'
import { payloadIsSound } from '../format/frame.ts'
import type { Fs } from '../files/fs.ts'
import { namesIn } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { interruptedSalvage } from '../recovery/kept-logs.ts'
import { LOG_DIRECTORY, META_FILE, TYPE_COPY, TYPE_ENTRY } from '../format/layout.ts'
import type { MetaSlot } from '../format/meta-file.ts'
import { ownSlot, slotsOf } from '../format/meta-file.ts'
import { isRepaired } from '../format/repair-mark.ts'
import { soundSetAsidePath } from '../snapshots/snapshot-sweep.ts'
import { lostGroups } from '../recovery/lost-groups.ts'
import { Groups, PARTS, applyRecord } from '../recovery/replay.ts'
import type { FrameView, Segment, SegmentBytes } from '../format/segment.ts'
import { judgeTail, positionAt, segmentReader, walkFrames } from '../format/segment.ts'
import { openSegments } from '../allocation/segment-files.ts'
import { atOnce, checkSnapshot, snapshotPath } from '../format/snapshot-file.ts'

/** A problem found in a data directory. */
export interface Finding {
  /**
   * Severity of the problem.
   *
   * - `damage`: durable data was lost.
   * - `torn`: an incomplete write at the end of the log or in one slot of `meta`, which the next
   *   start removes.
   * - `replaced`: later records supersede the corrupt data, so nothing is lost.
   */
  readonly kind: 'damage' | 'torn' | 'replaced'
  /** Human-readable description. */
  readonly message: string
  /** Log position, if the problem is in the log. */
  readonly position?: number | undefined
}

/** A group, as {@link verifyStore} found it. */
export interface VerifiedGroup {
  /** The id of the group. */
  readonly id: GroupId
  /** First index of the group's log. */
  readonly firstIndex: number
  /** Last index of the group's log. */
  readonly lastIndex: number
  /** ID of the group's snapshot, or `undefined` if there is none. */
  readonly snapshot: string | undefined
}

/** The result of {@link verifyStore}. */
export interface StoreReport {
  /** The cluster of the data; `undefined` if no segment names it. */
  readonly cluster: ClusterId | undefined
  /** The host that owns the data; `undefined` if unknown. */
  readonly host: NodeId | undefined
  /** Number of log segments. */
  readonly segments: number
  /** Bytes of the log that were read. */
  readonly bytes: number
  /** The groups in the readable part of the log. */
  readonly groups: readonly VerifiedGroup[]
  /** All problems found; empty if the data is intact. */
  readonly findings: readonly Finding[]
}

/** Checks every byte of an unused store, and changes nothing. */
export function verifyStoreOn(fs: Fs, directory: string): StoreReport {
  const findings: Finding[] = []
  const note = (error: unknown): void => {
    if (!isQuorateError(error)) throw error
    const { position } = error.details as { position?: number }
    findings.push({ kind: 'damage', message: error.message, position })
  }
  const opened = openStore(fs, directory, note)
  const groups = new Groups()
  const unsound: Unsound[] = []
  let bytes = 0
  try {
    const read = segmentReader()
    for (const segment of opened.segments) {
      const content = read(segment)
      bytes += content.end
      try {
        const visit = (frame: FrameView): void => verifyFrame(content, frame, groups, unsound)
        verifySegment(content, segment.end, opened.meta, visit, findings)
      } catch (error) {
        note(error)
      }
    }
    findings.push(...unsound.map((one) => judgeUnsound(one, groups)))
    if (findings.every(({ kind, position }) => kind !== 'damage' || isAt(unsound, position)))
      verifyGroups(fs, directory, opened, groups, findings)
  } finally {
    for (const { file } of opened.segments) file.close()
  }
  if (opened.lacksSlot) {
    const message = `one slot of ${directory}/${META_FILE} is unfinished or damaged; the next start writes it again`
    findings.push({ kind: 'torn', message })
  }
  const header = opened.segments[0]?.header
  return {
    cluster: header?.cluster,
    host: header?.host,
    segments: opened.segments.length,
    bytes,
    groups: describe(groups),
    findings,
  }
}

interface OpenedStore {
  readonly segments: Segment[]
  readonly meta: MetaSlot | undefined
  /** Whether that is the only valid slot. */
  readonly lacksSlot: boolean
}

function openStore(fs: Fs, directory: string, note: (error: unknown) => void): OpenedStore {
  if (namesIn(fs, `${directory}/${LOG_DIRECTORY}`) === undefined) {
    const isInterrupted = interruptedSalvage(fs, directory) !== undefined
    const what = isInterrupted ? 'holds an interrupted salvage: run it again' : 'holds no store'
    throw new QuorateError('INVALID_ARGUMENT', `${directory} ${what}`)
  }
  const [slot, older] = slotsOf(fs, directory)
  let segments: Segment[] = []
  try {
    segments = openSegments(fs, `${directory}/${LOG_DIRECTORY}`)
  } catch (error) {
    note(error)
  }
  const meta = segments[0] === undefined ? slot : ownSlot(slot, segments[0].header.store)
  if (meta === undefined) {
    const what = slot === undefined ? 'cannot be read' : 'belongs to another store'
    note(new QuorateError('STORAGE_CORRUPT', `${directory}/${META_FILE} ${what}`))
  }
  return { segments, meta, lacksSlot: meta !== undefined && older === undefined }
}

function verifySegment(
  content: SegmentBytes,
  end: number | undefined,
  meta: MetaSlot | undefined,
  visit: (frame: FrameView) => void,
  findings: Finding[],
): void {
  let stop = end
  if (stop === undefined) {
    const verdict = judgeTail(content, meta?.durable ?? 0)
    const position = positionAt(content.header, verdict.cut)
    stop = verdict.cut
    if (verdict.corrupt || verdict.sealed) {
      const message = verdict.sealed
        ? 'the segment that follows is missing'
        : 'bytes that had reached the disk are no longer valid'
      findings.push({ kind: 'damage', message, position })
    } else if (!verdict.clean) {
      findings.push({ kind: 'torn', message: 'an unfinished write at the end', position })
    }
  }
  const walk = walkFrames(content, stop, visit)
  if (walk.offset < stop) {
    const position = positionAt(content.header, walk.offset)
    findings.push({ kind: 'damage', message: 'a frame within the log is not valid', position })
  }
}

function verifyFrame(
  content: SegmentBytes,
  frame: FrameView,
  groups: Groups,
  unsound: Unsound[],
): void {
  for (const record of frame.records) {
    const position = positionAt(content.header, record.at)
    if (!payloadIsSound(content.bytes, record)) unsound.push({ record, position })
    applyRecord(groups, content.bytes, record, position)
  }
}

/** A record whose payload is damaged. */
interface Unsound {
  readonly record: RecordView
  readonly position: number
}

function isAt(unsound: readonly Unsound[], position: number | undefined): boolean {
  return unsound.some((one) => one.position === position)
}

/** Whether the content of a damaged record is still needed, after the whole log was read. */
function judgeUnsound({ record, position }: Unsound, groups: Groups): Finding {
  const { type, index, group } = record
  const image = groups.byNumber.get(group)
  const isEntry = type === TYPE_ENTRY || type === TYPE_COPY
  const isThere =
    image !== undefined && index >= image.table.first && index <= image.table.last && isEntry
  const isPart = image !== undefined && [...image.damaged.values()].includes(position)
  const isNeeded = isPart || (isThere && image.table.position(index) === position)
  const what = `record of type ${TYPES[type] ?? type}, group ${image?.identity?.id ?? group}, index ${index}: its payload is damaged`
  return isNeeded || !(isEntry || type in PARTS)
    ? { kind: 'damage', message: what, position }
    : { kind: 'replaced', message: `${what}, and is no longer needed`, position }
}

function verifyGroups(
  fs: Fs,
  directory: string,
  store: OpenedStore,
  groups: Groups,
  findings: Finding[],
): void {
  const gone = isRepaired(fs, directory) ? [] : lostGroups(groups, store.meta, store.segments)
  for (const number of gone) {
    const message = `an earlier segment is missing, with all records of group ${number}`
    findings.push({ kind: 'damage', message })
  }
  for (const image of groups.byNumber.values()) {
    const { identity, number, first, last, table } = image
    if (identity === undefined || table.missing().length > 0) {
      findings.push({
        kind: 'damage',
        message: `the log of group ${identity?.id ?? number} has gaps`,
      })
    }
    for (const lost of table.faults(first, last)) {
      // A damaged file that exists has already been reported.
      if (findings.some(({ position }) => position === table.position(lost.first))) continue
      const message = `entries ${lost.first} to ${lost.last} of group ${identity?.id ?? number} are lost`
      findings.push({ kind: 'damage', message, position: table.position(lost.first) })
    }
    const header = store.segments[0]?.header
    for (const meta of [image.snapshot, image.previous]) {
      if (meta === undefined || header === undefined) continue
      const owner = { store: header.store, group: number }
      const path = snapshotPath(directory, number, meta.id)
      const wrong = atOnce(checkSnapshot(fs, path, owner, meta))
      if (wrong === undefined) continue
      // A start restores the file's name.
      if (atOnce(soundSetAsidePath(fs, directory, owner, meta)) !== undefined) continue
      const message = `snapshot ${path}: ${wrong}${wayOut(image, meta)}`
      findings.push({ kind: 'damage', message })
    }
  }
}

/** How a start handles a damaged snapshot. */
function wayOut(image: GroupImage, { id }: SnapshotMeta): string {
  if (id !== image.snapshot?.id) return '; it is kept in case the newest proves bad'
  return image.canFallBack
    ? '; the one before is used if it is sound'
    : '; there is none to use instead: rebuild this host from its peers'
}

function describe(groups: Groups): readonly VerifiedGroup[] {
  return [...groups.byNumber.values()].flatMap(({ identity, first, last, snapshot }) =>
    identity === undefined
      ? []
      : [{ id: identity.id, firstIndex: first, lastIndex: last, snapshot: snapshot?.id }],
  )
}

/** A log record, as reported by {@link dumpStore}. */
export interface DumpedRecord {
  /** Byte position in the log. */
  readonly position: number
  /** Number of the segment that contains the record. */
  readonly segment: number
  /** Log sequence number of the record's frame. */
  readonly lsn: number
  /**
   * Record type, or its number if the type is unknown.
   *
   * The types are `state`, `drop`, `entry`, `hard-state`, `truncate`, `snapshot`, `compact`,
   * `copy`, `lost` and `snapshot-lost`.
   */
  readonly type: string
  /** Number that identifies the record's group in this storage. */
  readonly group: number
  /** Log index, if the record type has an index. */
  readonly index: number
  /** Consensus epoch, if the record type has an epoch. */
  readonly epoch: number
  /** Payload size in bytes. */
  readonly bytes: number
  /** Whether the payload matches its checksum. */
  readonly sound: boolean
}

const TYPES = [
  '',
  'state',
  'drop',
  'entry',
  'hard-state',
  'truncate',
  'snapshot',
  'compact',
  'copy',
  'lost',
  'snapshot-lost',
]

/** Reports every valid record of an unused store, in the order of the log. */
export function dumpStoreOn(
  fs: Fs,
  directory: string,
  visit: (record: DumpedRecord) => void,
): void {
  const segments = openSegments(fs, `${directory}/${LOG_DIRECTORY}`)
  try {
    const read = segmentReader()
    for (const segment of segments) {
      const content = read(segment)
      walkFrames(content, content.end, ({ header, records }) => {
        for (const record of records) {
          visit({
            position: positionAt(content.header, record.at),
            segment: content.header.seq,
            lsn: header.lsn,
            type: TYPES[record.type] ?? String(record.type),
            group: record.group,
            index: record.index,
            epoch: record.epoch,
            bytes: record.payloadBytes,
            sound: payloadIsSound(content.bytes, record),
          })
        }
      })
    }
  } finally {
    for (const { file } of segments) file.close()
  }
}
