// Encodes the queries to a shard and their responses. Queries change no keys and bypass the log.
// Each response carries the revision of the state that it was read from.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { BytePool } from '@quorate/core/internal'
import { kvLimits } from '../limits.ts'
import { transientBytes } from '../transient-bytes.ts'
import { rawKey, rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { SentEntry } from './range-transfer-command.ts'
import { readOwnership, writeOwnership } from './ownership.ts'
import type { OwnershipState } from './ownership.ts'
import type { FoundValue } from './result.ts'
import type { Stored } from './stored.ts'
import { readFootprint, writeFootprint } from './footprint.ts'
import type { Footprint } from './footprint.ts'
import { VERDICTS, decodeReadCheck, encodeReadCheck } from './read-check.ts'
import type { ReadCheck, Verdict } from './read-check.ts'
import { readEach, readId, readOutcome } from './phase.ts'
import type { Outcome } from './phase.ts'

const QUERY_VERSION = 1
/** The version of a query with a time; hosts use it only for their own replicas. */
const TIMED_VERSION = 2
/**
 * The position in this list is the code on the wire, so new kinds must be appended. `malformed`,
 * `elsewhere` and `counted` occur only in responses.
 */
const KINDS = [
  'get',
  'range',
  'info',
  'sent',
  'middle',
  'malformed',
  'elsewhere',
  'lasting',
  'lasting-get',
  'counted',
  'reserve',
  'prepared',
  'validate',
  'cut',
  'outcome',
] as const
const ACTIONS = ['acquire', 'renew', 'release'] as const
type QueryKind = Exclude<(typeof KINDS)[number], 'malformed' | 'elsewhere' | 'counted'>
/** Most bytes of an answer besides its values or entries. */
const ANSWER_OVERHEAD_BYTES = 16
/** V8 keeps byte arrays of up to this length in the JavaScript heap. */
const HEAP_ARRAY_BYTES_MAX = 64
const NO_BYTES = new Uint8Array(0)
const writer = new ByteWriter(4_096)

/** The response to a get. */
export interface GetAnswer {
  readonly type: 'get'
  readonly revision: number
  readonly found: readonly (FoundValue | undefined)[]
}

/** A get of one key by a caller in the replica's process, which needs no encoded response. */
export interface DirectGet {
  readonly shard: number
  readonly epoch: number
  readonly key: Uint8Array
  /** The encoded query. */
  readonly payload: Uint8Array
}

/** A request for one page of a key range. */
export interface RangeQuery {
  /** Inclusive lower bound; empty for no bound. */
  readonly start: Uint8Array
  /** Exclusive upper bound; empty for no bound. */
  readonly end: Uint8Array
  /** Whether to read in descending key order. */
  readonly reverse: boolean
  /** Whether values are left out. */
  readonly keysOnly: boolean
  /** Whether the page may leave out entries and report their number. With more to follow, it must keep its last one. */
  readonly countOnly?: boolean | undefined
  /** Maximum number of entries. */
  readonly limit: number
  /** Maximum size of the page, except for one larger entry. */
  readonly bytesMax: number
}

/** A read request to a shard. */
export type KvQuery =
  | { readonly type: 'get'; readonly keys: readonly Uint8Array[] }
  | ({ readonly type: 'range' } & RangeQuery)
  | { readonly type: 'info' }
  /**
   * A page for a range transfer. It has absolute expiry times, and includes keys that the shard no
   * longer serves, because the last changes are copied after the `yield`.
   */
  | ({ readonly type: 'sent' } & RangeQuery)
  /** The key at which to split the shard's range into halves of similar size. */
  | { readonly type: 'middle' }
  /** Like `range`, with the remaining TTLs. */
  | ({ readonly type: 'lasting' } & RangeQuery)
  /** Like `get`, with the remaining TTLs. */
  | { readonly type: 'lasting-get'; readonly keys: readonly Uint8Array[] }
  /** The outcome of a transaction, if this shard has recorded one as its primary. */
  | { readonly type: 'outcome'; readonly id: string }
  /** To the lock queue of the leader; the state machine does not answer it. */
  | {
      readonly type: 'reserve'
      readonly id: string
      readonly action: (typeof ACTIONS)[number]
      readonly footprint: Footprint
      /** How long the attempt has waited for other shards. */
      readonly waitedMs: number
    }
  /** The prepared transactions. It also ends the pause of the backup `cut`; 0: none. */
  | { readonly type: 'prepared'; readonly cut: number }
  /** Whether the reads of a transaction are still true. Like a read, it waits for locks and for the removal of expired keys. */
  | ({ readonly type: 'validate' } & ReadCheck)
  /** Ends the pause of the backup `cut`. The answer shows whether the pause has held. */
  | { readonly type: 'cut'; readonly cut: number }

/** An entry of a page; its value is empty if only keys were requested. */
export interface FoundEntry extends FoundValue {
  /** The key's bytes. */
  readonly key: Uint8Array
}

/** The size of a shard. */
export interface ShardInfo {
  /** Number of keys in the shard. */
  readonly keys: number
  /** Bytes of keys and values. */
  readonly bytes: number
  /** Number of client sessions. */
  readonly sessions: number
  /** The shard's log time, in milliseconds since 1970. */
  readonly timeMs: number
  /** The version of the shard's ownership; it grows when the shard moves or its range changes. */
  readonly epoch: number
  /** The key ranges that the shard serves, sends and receives. */
  readonly ownership: OwnershipState
}

/** The response to a {@link KvQuery}. */
export type KvAnswer = { readonly revision: number } &
  /** One answer for each of the first keys; the others need another query. */
  (
    | {
        readonly type: 'get' | 'lasting-get'
        readonly found: readonly (FoundValue | undefined)[]
      }
    | {
        readonly type: 'range' | 'lasting'
        readonly entries: readonly FoundEntry[]
        readonly more: boolean
        /** How many entries a page with `countOnly` has left out. */
        readonly omitted?: number | undefined
      }
    | ({ readonly type: 'info' } & ShardInfo)
    | { readonly type: 'sent'; readonly entries: readonly SentEntry[]; readonly more: boolean }
    | { readonly type: 'outcome'; readonly outcome: Outcome | undefined }
    | { readonly type: 'middle'; readonly key: Uint8Array | undefined }
    | { readonly type: 'reserve'; readonly isGranted: boolean }
    | {
        readonly type: 'prepared'
        readonly epoch: number
        readonly steps: number
        readonly ids: readonly string[]
      }
    | { readonly type: 'validate'; readonly verdict: Verdict }
    | {
        readonly type: 'cut'
        readonly epoch: number
        readonly steps: number
        /** No command after this revision has written a key. */
        readonly written: number
        /** Like `written`, including expiries. */
        readonly changed: number
      }
    | { readonly type: 'malformed' }
    /** The shard does not serve all of the keys. */
    | { readonly type: 'elsewhere' }
  )

/**
 * Wraps a query so that its response omits keys that have expired by `timeMs`. Only a command
 * removes expired keys, so a read that does not wait for that command must hide them.
 */
export function timedQuery(query: Uint8Array, timeMs: number): Uint8Array {
  const timed = new ByteWriter(query.length + 9)
  timed.uint8(TIMED_VERSION)
  timed.uint53(timeMs)
  timed.raw(query)
  return timed.finish()
}

/** Whether {@link timedQuery} made these bytes. */
export function isTimed(bytes: Uint8Array): boolean {
  return bytes[0] === TIMED_VERSION
}

/** Decodes a query with the time from {@link timedQuery}, or with 0, which hides no key. */
export function readTimed(bytes: Uint8Array): {
  readonly expiredByMs: number
  readonly query: KvQuery
} {
  if (!isTimed(bytes)) return { expiredByMs: 0, query: decodeQuery(bytes) }
  const reader = new ByteReader(bytes)
  reader.uint8()
  const expiredByMs = reader.uint53()
  return { expiredByMs, query: decodeQuery(reader.raw(reader.remaining)) }
}

/** Encodes a query for {@link decodeQuery}. */
export function encodeQuery(query: KvQuery): Uint8Array {
  writer.reset()
  writer.uint8(QUERY_VERSION)
  writer.uint8(KINDS.indexOf(query.type))
  if (query.type === 'get' || query.type === 'lasting-get') {
    writer.varint(query.keys.length)
    for (const key of query.keys) writer.bytes(key)
  } else if (query.type === 'outcome') {
    writer.text(query.id)
  } else if (query.type === 'reserve') {
    writer.text(query.id)
    writer.uint8(ACTIONS.indexOf(query.action))
    writeFootprint(writer, query.footprint)
    writer.varint(query.waitedMs)
  } else if (query.type === 'validate') {
    encodeReadCheck(writer, query)
  } else if (query.type === 'prepared' || query.type === 'cut') {
    writer.varint(query.cut)
  } else if (query.type !== 'info' && query.type !== 'middle') {
    writer.bytes(query.start)
    writer.bytes(query.end)
    writer.uint8((query.reverse ? 1 : 0) + (query.keysOnly ? 2 : 0) + (query.countOnly ? 4 : 0))
    writer.varint(query.limit)
    writer.varint(query.bytesMax)
  }
  return writer.finish()
}

/**
 * Decodes a query that has no time.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeQuery(bytes: Uint8Array): KvQuery {
  const reader = new ByteReader(bytes)
  if (reader.uint8() !== QUERY_VERSION) throw malformed('another version of questions')
  const type = KINDS[reader.uint8()]
  if (type === undefined || type === 'malformed' || type === 'elsewhere' || type === 'counted') {
    throw malformed('an unknown question')
  }
  const query = readQuery(reader, type)
  reader.end()
  return query
}

/** The number of keys in the bytes of a `get`; 0 for any other query. */
export function keyCountOfGet(bytes: Uint8Array): number {
  if (bytes[0] !== QUERY_VERSION || KINDS[bytes[1] as number] !== 'get') return 0
  // Up to `opsMax`, the varint has at most two bytes.
  const low = bytes[2] ?? 0
  return low < 0x80 ? low : Math.min(kvLimits.opsMax, low - 0x80 + 0x80 * (bytes[3] ?? 0))
}

/** One `get` with the keys of several that have one key each. */
export function joinGets(gets: readonly Uint8Array[]): Uint8Array {
  writer.reset()
  writer.uint8(QUERY_VERSION)
  writer.uint8(KINDS.indexOf('get'))
  writer.varint(gets.length)
  // The key follows version, kind and count. A view of so short an array would cost more than the loop.
  for (const get of gets) for (let at = 3; at < get.length; at++) writer.uint8(get[at] as number)
  return transientBytes.copy(writer.view())
}

/**
 * Splits the answer to {@link joinGets}. It may cover only the first keys, or none.
 *
 * @param mayShare - whether the parts may share buffers, as the responses of one frame do
 */
export function splitGetAnswer(bytes: Uint8Array, mayShare: boolean): readonly Uint8Array[] {
  const answer = decodeAnswer(bytes)
  if (answer.type !== 'get') return []
  // Callers may keep their values, so these share memory only with each other.
  const pool = new BytePool()
  return answer.found.map((found) => {
    beginAnswer('get', answer.revision).varint(1)
    writeFound(writer, found)
    return mayShare ? pool.copy(writer.view()) : writer.finish()
  })
}

/** Whether the bytes of a query are about transactions, and not about keys. */
export function isTransactionQuery(bytes: Uint8Array): boolean {
  const type = KINDS[bytes[1] as number]
  return bytes[0] === QUERY_VERSION && (type === 'reserve' || type === 'prepared' || type === 'cut')
}

function readQuery(reader: ByteReader, type: QueryKind): KvQuery {
  if (type === 'validate') return { type, ...decodeReadCheck(reader) }
  if (type === 'prepared' || type === 'cut') return { type, cut: reader.varint() }
  if (type === 'reserve') {
    const [id, action] = [readId(reader), ACTIONS[reader.uint8()]]
    if (action === undefined) throw malformed('an unknown action')
    return { type, id, action, footprint: readFootprint(reader), waitedMs: reader.varint() }
  }
  if (type === 'outcome') return { type, id: readId(reader) }
  if (type === 'info' || type === 'middle') return { type }
  if (type === 'get' || type === 'lasting-get') {
    const count = reader.count(1)
    if (count > kvLimits.opsMax) throw malformed(`more than ${kvLimits.opsMax} keys`)
    const keys: Uint8Array[] = []
    for (let at = 0; at < count; at++) keys.push(readShortBytes(reader))
    return { type, keys }
  }
  const start = reader.bytes()
  const end = reader.bytes()
  const flags = reader.uint8()
  if (flags > (type === 'range' ? 7 : 3)) throw malformed('unknown flags')
  const limit = reader.varint()
  const bytesMax = reader.varint()
  const range = { start, end, reverse: (flags & 1) > 0, keysOnly: (flags & 2) > 0, limit, bytesMax }
  return (flags & 4) > 0 ? { type, ...range, countOnly: true } : { type, ...range }
}

/** Appends a value or its absence, and its TTL if one is given. */
export function writeFound(to: ByteWriter, found: FoundValue | undefined, ttlMs?: number): void {
  // Versions begin at 1, so 0 means that there is none.
  to.varint(found?.version ?? 0)
  if (found === undefined) return
  if (ttlMs !== undefined) to.varint(ttlMs)
  to.bytes(found.value)
}

/**
 * Starts a response in this module's shared writer. The caller must finish it synchronously,
 * because the next query or response resets the writer.
 */
export function beginAnswer(type: (typeof KINDS)[number], revision: number): ByteWriter {
  writer.reset()
  writer.uint8(QUERY_VERSION)
  writer.uint8(KINDS.indexOf(type))
  writer.varint(revision)
  return writer
}

/** The revision that {@link beginAnswer} was given. */
export function revisionOfAnswer(answer: Uint8Array): number {
  const reader = new ByteReader(answer)
  reader.uint8()
  reader.uint8()
  return reader.varint()
}

/** Appends the size of a shard. */
export function writeInfo(to: ByteWriter, info: ShardInfo): void {
  for (const field of [info.keys, info.bytes, info.sessions, info.timeMs, info.epoch]) {
    to.varint(field)
  }
  writeOwnership(to, info.ownership)
}

/** Appends an entry of a page that is sent to another shard. */
export function writeSent(to: ByteWriter, key: RawKey, stored: Stored, keysOnly: boolean): void {
  to.bytes(rawKeyBytes(key))
  to.varint(stored.version)
  to.varint(stored.expiresMs)
  to.bytes(keysOnly ? NO_BYTES : stored.value)
}

/**
 * Reads an answer.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeAnswer(bytes: Uint8Array): KvAnswer {
  const reader = new ByteReader(bytes)
  if (reader.uint8() !== QUERY_VERSION) throw malformed('another version of answers')
  const type = KINDS[reader.uint8()]
  if (type === undefined) throw malformed('an unknown answer')
  const revision = reader.varint()
  const answer = readAnswer(reader, type, revision)
  reader.end()
  return answer
}

/**
 * Truncates a response to `bytesMax`, at a whole value or entry. The client requests the rest.
 * Returns `undefined` if the response cannot be divided, or its first item is already too long.
 */
export function shortAnswer(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  const answer = decodeAnswer(bytes)
  const parts = new ByteWriter(4_096)
  let [count, end] = [0, 0]
  const fits = (): boolean => {
    if (parts.length + ANSWER_OVERHEAD_BYTES > bytesMax) return false
    count++
    end = parts.length
    return true
  }
  if ('found' in answer) {
    for (const found of answer.found) {
      writeFound(parts, found, found?.ttlMs)
      if (!fits()) break
    }
  } else if (answer.type === 'sent') {
    for (const { key, stored } of answer.entries) {
      writeSent(parts, rawKey(key), stored as Stored, false)
      if (!fits()) break
    }
  } else if ('entries' in answer && answer.omitted === undefined) {
    for (const entry of answer.entries) {
      parts.bytes(entry.key)
      writeFound(parts, entry, entry.ttlMs)
      if (!fits()) break
    }
  }
  if (count === 0) return undefined
  const short = beginAnswer(answer.type, answer.revision)
  if ('found' in answer) short.varint(count)
  short.raw(parts.view().subarray(0, end))
  if ('more' in answer) short.uint8(answer.more || count < answer.entries.length ? 1 : 0)
  return short.finish()
}

function readAnswer(reader: ByteReader, type: (typeof KINDS)[number], revision: number): KvAnswer {
  if (type === 'malformed' || type === 'elsewhere') return { type, revision }
  if (type === 'reserve') return { type, revision, isGranted: reader.uint8() === 1 }
  if (type === 'validate') return { type, revision, verdict: VERDICTS[reader.uint8()] ?? 'unknown' }
  if (type === 'cut') {
    const [epoch, steps] = [reader.varint(), reader.varint()]
    return { type, revision, epoch, steps, written: reader.varint(), changed: reader.varint() }
  }
  if (type === 'prepared') {
    return {
      type,
      revision,
      epoch: reader.varint(),
      steps: reader.varint(),
      ids: readEach(reader, readId),
    }
  }
  if (type === 'get' || type === 'lasting-get') {
    const count = reader.count(1)
    if (count > kvLimits.opsMax) throw malformed(`more than ${kvLimits.opsMax} values`)
    const found: (FoundValue | undefined)[] = []
    for (let at = 0; at < count; at++) found.push(readFound(reader, type))
    return { type, revision, found }
  }
  if (type === 'range' || type === 'lasting' || type === 'counted') {
    const omitted = type === 'counted' ? reader.varint() : 0
    const entries: FoundEntry[] = []
    while (reader.remaining > 1) {
      const key = reader.bytes()
      const version = reader.varint()
      const ttl = type === 'lasting' ? { ttlMs: reader.varint() } : {}
      entries.push({ key, version, ...ttl, value: reader.bytes() })
    }
    const more = reader.uint8() === 1
    if (type === 'counted') return { type: 'range', revision, entries, more, omitted }
    return { type, revision, entries, more }
  }
  if (type === 'sent') {
    const entries: SentEntry[] = []
    while (reader.remaining > 1) {
      const key = reader.bytes()
      const [version, expiresMs] = [reader.varint(), reader.varint()]
      entries.push({ key, stored: { version, expiresMs, value: reader.bytes() } })
    }
    return { type, revision, entries, more: reader.uint8() === 1 }
  }
  if (type === 'outcome')
    return { type, revision, outcome: reader.remaining > 0 ? readOutcome(reader) : undefined }
  if (type === 'middle') {
    return { type, revision, key: reader.uint8() === 1 ? reader.bytes() : undefined }
  }
  const [keys, bytes, sessions] = [reader.varint(), reader.varint(), reader.varint()]
  const [timeMs, epoch] = [reader.varint(), reader.varint()]
  const state = readOwnership(reader)
  return { type, revision, keys, bytes, sessions, timeMs, epoch, ownership: state }
}

function readFound(reader: ByteReader, type: 'get' | 'lasting-get'): FoundValue | undefined {
  const version = reader.varint()
  if (version === 0) return undefined
  if (type === 'get') return { version, value: readShortBytes(reader) }
  return { version, ttlMs: reader.varint(), value: readShortBytes(reader) }
}

/** Like `reader.bytes()`, but copies from a short message: a view would move it out of the heap, which costs more. */
function readShortBytes(reader: ByteReader): Uint8Array {
  if (reader.offset + reader.remaining > HEAP_ARRAY_BYTES_MAX) return reader.bytes()
  const bytes = new Uint8Array(reader.count(1))
  for (let at = 0; at < bytes.length; at++) bytes[at] = reader.uint8()
  return bytes
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed query: ${what}`)
}
