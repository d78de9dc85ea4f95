// The numbers and names of the format, in one place: what a directory holds, and how a segment,
// a frame and a record are laid out. See docs/internals/storage.md.

/** The format that this version writes. */
export const FORMAT_VERSION = 1
/** A segment's header takes one block; frames follow. */
export const SEGMENT_HEADER_BYTES = 4096
/** Bytes before a frame's records. */
export const FRAME_HEADER_BYTES = 48
/** Bytes before a record's payload. */
export const RECORD_HEADER_BYTES = 32
/** Frames, and payloads within them, start at a multiple of this. */
export const ALIGNMENT = 8
/** The largest payload of a record. */
export const PAYLOAD_BYTES_MAX = 67_108_864
/** The largest hard state. It must fit into a state record, together with the group's other metadata. */
export const HARD_STATE_BYTES_MAX = 33_554_432
/** The largest frame. */
export const FRAME_BYTES_MAX = 268_435_456
/** The largest `segmentBytes`. A segment that is created for the largest frame is smaller. */
export const SEGMENT_BYTES_MAX = 1_073_741_824

/** First word of a segment: `QSEG`. */
export const SEGMENT_MAGIC = 0x47455351
/** A word in each frame's header: `QFRM`. */
export const FRAME_MAGIC = 0x4d524651

/** Set in a frame that marks a clean close: nothing follows. */
export const FLAG_CLEAN = 1
/** Set in a frame that ends a segment whose successor is durable. */
export const FLAG_SEAL = 2

/** A state record: everything about a group except its entries. Replay can begin a group from it. */
export const TYPE_STATE = 1
/** The group was dropped. */
export const TYPE_DROP = 2
/** One entry of a group's log. */
export const TYPE_ENTRY = 3
/** The group's hard state. */
export const TYPE_HARD_STATE = 4
/** Removes the entries from an index on. */
export const TYPE_TRUNCATE = 5
/** The group's snapshot. */
export const TYPE_SNAPSHOT = 6
/** Removes the entries up to an index. */
export const TYPE_COMPACT = 7
/** An entry moved from an older segment. */
export const TYPE_COPY = 8

/** Marks a range of entries as faulty: they belong to the log, but their content is lost. */
export const TYPE_LOST = 9
/** A snapshot, current or previous, is damaged: the previous one replaces it. */
export const TYPE_SNAPSHOT_LOST = 10

/** A record that a reader may skip when it does not know the type. */
export const RECORD_OPTIONAL = 1

/** Where the log's segments are. */
export const LOG_DIRECTORY = 'log'
/** Where snapshots are. */
export const SNAPSHOT_DIRECTORY = 'snapshots'
/** The file with the durable log position and copies of the newest hard states; see `meta-file.ts`. */
export const META_FILE = 'meta'
/** A file of zeros that is deleted to free space when the disk is full. */
export const BALLAST_FILE = 'ballast'
/** The ballast until it has its full size. A file named `ballast` always has the full size. */
export const SMALL_BALLAST_FILE = 'ballast-small.tmp'
/** A file that says that a repair may have dropped groups, and lists the uncertain ones. */
export const REPAIRED_FILE = 'repaired'
/** Lists the groups that a repair has rolled back. */
export const ROLLED_BACK_FILE = 'rolled-back'
export const LOCK_FILE = 'LOCK'

/** A segment's file name: its number in ten digits, so that names sort as numbers do. */
export function segmentName(seq: number): string {
  return `${String(seq).padStart(10, '0')}.seg`
}

/** The number of a segment by its file name, `undefined` for any other file. */
export function segmentSeq(name: string): number | undefined {
  return /^\d{10,16}\.seg$/.test(name) ? Number.parseInt(name, 10) : undefined
}

/** Rounds up to the alignment. */
export function aligned(bytes: number): number {
  return Math.ceil(bytes / ALIGNMENT) * ALIGNMENT
}
