// A shard's state as a stream of checksummed blocks, created while commands are applied, and
// verified completely before it is used.
import { ByteReader, ByteWriter, QuorateError, assert, crc32c } from '@quorate/core'
import { rawKey, writeRawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { readChange } from './change.ts'
import { ALL_KEYS } from './key-range.ts'
import type { KeyRange } from './key-range.ts'
import { isPlain, ownership, readOwnership, writeOwnership } from './ownership.ts'
import type { OwnershipState } from './ownership.ts'
import type { CapturedEntries, Keyspace } from './keyspace.ts'
import type { HistoryPage } from './packed-history.ts'
import type { SessionRecord } from './sessions.ts'
import { readRecord, writeRecords } from './transaction-records.ts'
import type { TransactionState } from './transaction-table.ts'

const MAGIC = 0x31564b51 // "QKV1"
const BLOCK_TARGET = 65_536
const BLOCK_MAX = 2_097_152
/** The longest value can follow a block that is almost full. */
const ENTRIES_BLOCK_MAX = 2 * BLOCK_TARGET + kvLimits.longValueBytesMax
const HEADER = 1
const ENTRIES = 2
const SESSIONS = 3
const END = 4
const HISTORY = 5
const TRANSACTIONS = 6
/** The changes of one command stay together. */
const HISTORY_BLOCK_MAX = 4_194_304
/** An answer stays together, and one to a transaction with a `rewrite` can exceed `resultBytesMax`. */
const SESSIONS_BLOCK_MAX = BLOCK_MAX + kvLimits.sessionsBytesMax

/** Everything that a snapshot holds, besides entries and sessions. */
export interface SnapshotHeader {
  readonly shard: number
  readonly epoch: number
  /** Its log time, in milliseconds. */
  readonly timeMs: number
  /** The revision of the last command that it contains. */
  readonly revision: number
  /** Which keys it serves. */
  readonly ownership: OwnershipState
  /** Whether it has applied a command above version 1. */
  readonly hasNewerCommands: boolean
}

/** A shard's whole state. */
export interface ShardState<Entries> extends SnapshotHeader {
  /** The entries in ascending order. */
  readonly entries: Entries
  /** The sessions, the one unused for longest first. */
  readonly sessions: readonly SessionRecord[]
  /** Its recent changes, in order; hosts of releases without them refuse the snapshot. */
  readonly history?: Iterable<HistoryPage> | undefined
  /** Absent until the first phase of a transaction; hosts of releases without phases refuse the snapshot. */
  readonly transactions?: TransactionState | undefined
}

/** The blocks of a captured state, to be read once. A state on disk must be read asynchronously. */
export interface CapturedBlocks extends Iterable<Uint8Array>, AsyncIterable<Uint8Array> {
  /** Ends their use; the end of the iteration does so too. */
  readonly release: () => void
}

/** The blocks of a captured state, which is released once they are read. */
export function capturedBlocks(state: ShardState<CapturedEntries>): CapturedBlocks {
  const { release } = state.entries
  return {
    release,
    *[Symbol.iterator]() {
      try {
        yield* encodeSnapshot(state)
      } finally {
        release()
      }
    },
    async *[Symbol.asyncIterator]() {
      try {
        for (const step of encodingSteps(state)) {
          if ('then' in step) await step
          else yield step
        }
      } finally {
        release()
      }
    },
  }
}

type ScannedEntries = Omit<CapturedEntries, 'release'>

/** A block, or a scan that must end before the next step. */
type EncodingStep = Uint8Array | Promise<void>

/** The blocks of a state in memory that does not change. */
export function* encodeSnapshot(state: ShardState<ScannedEntries>): Generator<Uint8Array> {
  for (const step of encodingSteps(state)) {
    assert(!('then' in step), 'a state on disk is read asynchronously')
    yield step
  }
}

function* encodingSteps(state: ShardState<ScannedEntries>): Generator<EncodingStep> {
  const header = new ByteWriter(64)
  header.uint32(MAGIC)
  for (const field of [state.shard, state.epoch, state.timeMs, state.revision]) header.varint(field)
  header.varint(state.entries.size)
  header.varint(state.sessions.length)
  // A shard of hash slots always serves all keys, so this part is omitted.
  if (!isPlain(state.ownership) || state.hasNewerCommands) writeOwnership(header, state.ownership)
  if (state.hasNewerCommands) header.uint8(1)
  yield block(HEADER, header)
  yield* encodeEntries(state.entries)
  const answers = yield* encodeSessions(state.sessions)
  const records =
    state.transactions === undefined ? 0 : yield* encodeTransactions(state.transactions)
  if (state.history !== undefined) yield* encodeHistory(state.history)
  const end = new ByteWriter(32)
  end.varint(state.entries.size)
  end.varint(state.sessions.length)
  end.varint(answers)
  if (records > 0) end.varint(records)
  yield block(END, end)
}

function* encodeEntries(entries: ScannedEntries): Generator<EncodingStep> {
  const writer = new ByteWriter(BLOCK_TARGET)
  let from: RawKey | undefined = ''
  while (from !== undefined) {
    let next: RawKey | undefined
    writer.reset()
    const scanning = entries.scan(from, undefined, (key, stored) => {
      if (writer.length >= BLOCK_TARGET) {
        next = key
        return false
      }
      writeRawKey(writer, key)
      writer.varint(stored.version)
      writer.varint(stored.expiresMs)
      writer.bytes(stored.value)
      return true
    })
    if (scanning !== undefined) yield scanning
    if (writer.length > 0) yield block(ENTRIES, writer)
    from = next
  }
}

function* encodeSessions(sessions: readonly SessionRecord[]): Generator<Uint8Array, number> {
  const writer = new ByteWriter(BLOCK_TARGET)
  let answers = 0
  for (const session of sessions) {
    writer.uint8(0)
    for (const field of [session.id, session.usedMs, session.floor]) writer.varint(field)
    for (const [seq, answer] of session.answers) {
      if (writer.length >= BLOCK_TARGET) {
        yield block(SESSIONS, writer)
        writer.reset()
      }
      writer.uint8(1)
      writer.varint(seq)
      writer.bytes(answer)
      answers++
    }
  }
  if (writer.length > 0) yield block(SESSIONS, writer)
  return answers
}

function* encodeTransactions(state: TransactionState): Generator<Uint8Array, number> {
  const writer = new ByteWriter(1_024)
  let records = 0
  for (const _ of writeRecords(writer, state)) {
    records++
    if (writer.length < BLOCK_TARGET) continue
    yield block(TRANSACTIONS, writer)
    writer.reset()
  }
  if (writer.length > 0) yield block(TRANSACTIONS, writer)
  return records
}

function* encodeHistory(pages: Iterable<HistoryPage>): Generator<Uint8Array> {
  for (const { after, last, bytes } of pages) {
    const fits = bytes.length < HISTORY_BLOCK_MAX - 16
    const writer = new ByteWriter(fits ? bytes.length + 16 : 16)
    // The history then begins after this page.
    writer.varint(fits ? after : last)
    if (fits) writer.raw(bytes)
    yield block(HISTORY, writer)
  }
}

function block(type: number, content: ByteWriter): Uint8Array {
  const writer = new ByteWriter(content.length + 9)
  writer.uint8(type)
  writer.uint32(content.length)
  writer.raw(content.view())
  writer.uint32(crc32c(writer.view()))
  // The buffer has exactly this size.
  return writer.view()
}

/** A shard's state, as it was read. */
export type RestoredState = ShardState<Keyspace> & {
  readonly history: readonly HistoryPage[]
}

/**
 * Reads a snapshot to its end.
 *
 * @param newKeys - makes the keyspace for its entries
 * @throws QuorateError `MALFORMED` where a block is damaged, missing, out of place or not what
 * `encodeSnapshot` writes
 */
export async function decodeSnapshot(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  newKeys: (range: KeyRange | undefined) => Keyspace,
): Promise<RestoredState> {
  const reading = new SnapshotReading(newKeys)
  let rest = new Uint8Array(0)
  for await (const chunk of chunks) rest = reading.take(join(rest, chunk))
  if (rest.length > 0) throw malformed('it ends inside a block')
  return reading.finish()
}

class SnapshotReading {
  #header: SnapshotHeader | undefined
  #counts: readonly [number, number] = [0, 0]
  #ended = false
  #last: RawKey = ''
  #versionMax = 0
  #answers = 0
  readonly #newKeys: (range: KeyRange | undefined) => Keyspace
  #keys: Keyspace | undefined
  readonly #sessions: (SessionRecord & { readonly answers: Map<number, Uint8Array> })[] = []
  #history: HistoryPage[] = []
  #transactions: TransactionState | undefined
  #records = 0

  constructor(newKeys: (range: KeyRange | undefined) => Keyspace) {
    this.#newKeys = newKeys
  }

  /** Reads the whole blocks at the start of `bytes` and returns what is left. */
  take(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
    let at = 0
    while (bytes.length - at >= 9) {
      const reader = new ByteReader(bytes.subarray(at))
      const type = reader.uint8()
      const length = reader.uint32()
      if (length > blockBytesMax(type)) throw malformed('a block that is too long')
      if (reader.remaining < length + 4) break
      const content = reader.raw(length)
      if (reader.uint32() !== crc32c(bytes, 0, at, at + 5 + length))
        throw malformed('a bad checksum')
      this.#block(type, new ByteReader(content))
      at += length + 9
    }
    return bytes.subarray(at)
  }

  finish(): RestoredState {
    if (this.#header === undefined || !this.#ended) throw malformed('it has no end')
    const [entries, sessions, history] = [this.#keys as Keyspace, this.#sessions, this.#history]
    return { ...this.#header, entries, sessions, history, transactions: this.#transactions }
  }

  #block(type: number, reader: ByteReader): void {
    if (this.#ended) throw malformed('something follows the end')
    if ((type === HEADER) !== (this.#header === undefined)) throw malformed('a header out of place')
    if (this.#history.length > 0 && type !== HISTORY && type !== END) {
      throw malformed('something follows the history')
    }
    if (type === HEADER) this.#readHeader(reader)
    else if (type === ENTRIES) this.#readEntries(reader)
    else if (type === SESSIONS) this.#readSessions(reader)
    else if (type === HISTORY) this.#readHistory(reader)
    else if (type === TRANSACTIONS) this.#readTransactions(reader)
    else if (type === END) this.#readEnd(reader)
    else throw malformed('an unknown block')
    reader.end()
  }

  #readHeader(reader: ByteReader): void {
    if (reader.uint32() !== MAGIC) throw malformed('it is no snapshot of this format')
    const [shard, epoch, timeMs] = [reader.varint(), reader.varint(), reader.varint()]
    const revision = reader.varint()
    this.#counts = [reader.varint(), reader.varint()]
    const state = reader.remaining > 0 ? readOwnership(reader) : ownership(ALL_KEYS)
    const hasNewerCommands = reader.remaining > 0
    if (hasNewerCommands && reader.uint8() !== 1) throw malformed('commands of another release')
    this.#header = { shard, epoch, timeMs, revision, ownership: state, hasNewerCommands }
    this.#keys = this.#newKeys(state.owned)
    // What is or was received has the versions that it was sent with.
    const isPlain = state.incoming === undefined && state.received === 0
    this.#versionMax = isPlain ? revision : Number.MAX_SAFE_INTEGER
  }

  #readEntries(reader: ByteReader): void {
    if (this.#sessions.length > 0) throw malformed('entries after sessions')
    while (reader.remaining > 0) {
      const bytes = reader.bytes()
      if (bytes.length > kvLimits.keyBytesMax) throw malformed('a key that is too long')
      const key = rawKey(bytes)
      // The empty key is below every other, so this refuses it too.
      if (key <= this.#last) throw malformed('keys out of order')
      this.#last = key
      const version = reader.varint()
      const expiresMs = reader.varint()
      const value = reader.bytes()
      if (value.length > kvLimits.longValueBytesMax) throw malformed('a value that is too long')
      if (version < 1 || version > this.#versionMax) throw malformed('a version out of range')
      this.#keys?.place(key, { value, version, expiresMs })
    }
  }

  #readSessions(reader: ByteReader): void {
    const { revision, timeMs } = this.#header as SnapshotHeader
    while (reader.remaining > 0) {
      const kind = reader.uint8()
      if (kind === 0) {
        const [id, usedMs, floor] = [reader.varint(), reader.varint(), reader.varint()]
        const before = this.#sessions.at(-1)?.usedMs ?? 0
        const fits = id >= 1 && id <= revision && usedMs >= before && usedMs <= timeMs && floor >= 1
        if (!fits) throw malformed('a session out of range')
        this.#sessions.push({ id, usedMs, floor, answers: new Map() })
      } else if (kind === 1) {
        const session = this.#sessions.at(-1)
        const seq = reader.varint()
        if (session === undefined || seq < session.floor || session.answers.has(seq)) {
          throw malformed('an answer out of place')
        }
        session.answers.set(seq, new Uint8Array(reader.bytes()))
        this.#answers++
      } else {
        throw malformed('an unknown item of a session')
      }
    }
  }

  #readHistory(reader: ByteReader): void {
    const { revision } = this.#header as SnapshotHeader
    const after = reader.varint()
    const before = this.#history.at(-1)?.last ?? 0
    const bytes = new Uint8Array(reader.raw(reader.remaining))
    const changed = new ByteReader(bytes)
    let [last, changes] = [after, 0]
    for (; changed.remaining > 0; changes++) {
      const change = readChange(changed)
      const isNext = change.revision > after && change.revision >= last
      if (!isNext || change.revision > revision) throw malformed('changes out of order')
      if (change.key.length > kvLimits.keyBytesMax) throw malformed('a key that is too long')
      last = change.revision
    }
    if (after < before || after > revision) throw malformed('changes out of order')
    // A page that was too long has been left out, and all before it is of no use.
    if (after > before) this.#history = []
    this.#history.push({ after, last, changes, bytes, oldBytes: 0 })
  }

  #readTransactions(reader: ByteReader): void {
    for (; reader.remaining > 0; this.#records++)
      this.#transactions = readRecord(reader, this.#transactions)
  }

  #readEnd(reader: ByteReader): void {
    const found = [this.#keys?.size, this.#sessions.length, this.#answers]
    const said = [reader.varint(), reader.varint(), reader.varint()]
    if (this.#records > 0 && reader.varint() !== this.#records)
      throw malformed('missing transaction records')
    const counts = this.#counts
    if (found.some((count, at) => count !== said[at] || (at < 2 && count !== counts[at]))) {
      throw malformed('counts that do not match')
    }
    if (new Set(this.#sessions.map(({ id }) => id)).size !== this.#sessions.length) {
      throw malformed('a session that comes twice')
    }
    this.#ended = true
  }
}

function blockBytesMax(type: number): number {
  if (type === SESSIONS) return SESSIONS_BLOCK_MAX
  // A prepared part stays together: its values, and its keys as locks and as writes.
  if (type === TRANSACTIONS) return 8 * kvLimits.transactionBytesMax
  if (type === ENTRIES) return ENTRIES_BLOCK_MAX
  return type === HISTORY ? HISTORY_BLOCK_MAX : BLOCK_MAX
}

function join(head: Uint8Array, tail: Uint8Array): Uint8Array<ArrayBuffer> {
  const joined = new Uint8Array(head.length + tail.length)
  joined.set(head)
  joined.set(tail, head.length)
  return joined
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed snapshot: ${what}`)
}
