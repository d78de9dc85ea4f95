// Reads a shard in the format of release 0.1.0, B+tree pages in numbered records, for its migration.
// `test/disk/testdata/shard-0.1.0.json.gz` is such a shard.
import { ByteReader, QuorateError, isQuorateError } from '@quorate/core'
import type { LogIndex } from '@quorate/core'
import { PAGES_FORMAT } from '@quorate/runtime/internal'
import type { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { HistoryPage } from '../machine/packed-history.ts'
import type { Stored } from '../machine/stored.ts'

/** Longer values are stored in separate records. */
const INLINE_BYTES_MAX = 64
/** The approximate overhead of each key, and of each TTL, in the current format. */
const RECORD_OVERHEAD_BYTES = 100

/** A shard in the page format. */
export interface PagedState {
  /** The last log entry that it contains. */
  readonly index: LogIndex
  /** Its entries in ascending order, read as they are iterated. */
  readonly entries: Iterable<readonly [RawKey, Stored]>
  readonly history: readonly HistoryPage[]
  /** Everything else, as a snapshot without entries. */
  readonly rest: Uint8Array
}

/**
 * Refuses a start unless the volume has space for a copy of all shards that have this format.
 *
 * @param roots - the keys of the shards' roots
 * @throws QuorateError `NO_SPACE`
 */
export function checkMigrationSpace(database: CheckedDatabase, roots: readonly string[]): void {
  const needed = roots.reduce((sum, key) => sum + copyBytes(database, key), 0)
  const free = database.freeBytes()
  if (needed <= free) return
  const message = `migrating the database of release 0.1.0 needs about ${needed} free bytes, and its volume has ${free}: enlarge the volume or free space, and start again`
  throw new QuorateError('NO_SPACE', message)
}

function copyBytes(database: CheckedDatabase, rootKey: string): number {
  try {
    const root = database.get(rootKey)
    return root?.[0] === PAGES_FORMAT
      ? readRootHeader(new ByteReader(root.subarray(1))).copyBytes
      : 0
  } catch (error) {
    // A damaged root fails only its own shard, when that is opened.
    if (isQuorateError(error)) return 0
    throw error
  }
}

/** Reads the counters at the start of a root, after its format byte. */
export function readRootHeader(root: ByteReader): {
  index: LogIndex
  rootPage: number
  copyBytes: number
} {
  const skip = (fields: number): void => {
    for (let left = fields; left > 0; left--) root.varint()
  }
  // The next record number, the end of a replaced state, and the lists of freed records.
  skip(2)
  skip(root.count(1))
  const [index, rootPage, keys] = [root.varint(), root.varint(), root.varint()]
  // The expiry tree follows from the entries.
  skip(2)
  const [bytes, ttls] = [root.varint(), root.varint()]
  return { index, rootPage, copyBytes: bytes + (keys + ttls) * RECORD_OVERHEAD_BYTES }
}

/** Reads a root after its format byte. */
export function readPagedState(records: ShardStorage, root: ByteReader): PagedState {
  const read = (id: number): Uint8Array =>
    records.read(records.prefix + id.toString(16).padStart(12, '0'))
  const { index, rootPage } = readRootHeader(root)
  const entries = entriesOf(read(rootPage), read)
  const history = Array.from({ length: root.count(4) }, () => {
    const [after, last, changes] = [root.varint(), root.varint(), root.varint()]
    return { after, last, changes, bytes: read(root.varint()), oldBytes: 0 }
  })
  return { index, entries, history, rest: root.raw(root.remaining) }
}

function* entriesOf(
  bytes: Uint8Array,
  read: (id: number) => Uint8Array,
): Generator<readonly [RawKey, Stored]> {
  const page = new ByteReader(bytes)
  const isLeaf = page.uint8() === 1
  const keys = Array.from({ length: page.count(1) }, () => rawKey(page.bytes()))
  if (!isLeaf) {
    for (let child = 0; child <= keys.length; child++) yield* entriesOf(read(page.varint()), read)
    return
  }
  for (const key of keys) {
    const [version, expiresMs, length] = [page.varint(), page.varint(), page.varint()]
    const value = length <= INLINE_BYTES_MAX ? page.raw(length) : read(page.varint())
    yield [key, { value, version, expiresMs }]
  }
}
