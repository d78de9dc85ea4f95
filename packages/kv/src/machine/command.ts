// The commands of a shard, as stored in its log. A client encodes a command once, and every hop
// forwards the same bytes. The proposing host only fills in the timestamp, at a fixed offset.
//
// During a rolling upgrade, replicas of two releases apply one log, and would diverge if only some
// understood a command. Each command therefore carries the lowest version that can express it. An
// older leader refuses an unknown version before proposing it, and a newer leader proposes it only
// once every host has reported the feature (ADR 31).
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { kvLimits } from '../limits.ts'
import type { Ttl } from './expiry-time.ts'
import { readRange, writeRange } from './key-range.ts'
import type { KeyRange } from './key-range.ts'
import { readRangeTransfer, writeRangeTransfer } from './range-transfer-command.ts'
import type { RangeTransferCommand } from './range-transfer-command.ts'
import { readPhase, writeEach, writePhase } from './phase.ts'
import type { Phase } from './phase.ts'

/** The version byte of all commands that need none of the following. */
const COMMAND_VERSION = 1
/** Transactions with a `rewrite` or a `touch`. */
const TTL_VERSION = 2
/** Transactions with a value above `valueBytesMax`. */
const LONG_VALUE_VERSION = 3
/**
 * Transactions with a phase, a range check, an integer comparison, a lease renewal or
 * an absolute expiry.
 */
const PHASE_VERSION = 4
/** The offset of the version in every command. */
const VERSION_AT = 0
/** The offset of the kind in every command. */
const KIND_AT = 1
/** The offset of the time in every command. */
const TIME_AT = 2

/** One step of a transaction. Keys and values are bytes. */
export type Op =
  | {
      readonly type: 'put'
      readonly key: Uint8Array
      readonly value: Uint8Array
      readonly ttlMs: number
      /** The intended end of the TTL, in milliseconds since 1970. Engines may ignore it. */
      readonly expiresAtMs?: number | undefined
    }
  | { readonly type: 'delete'; readonly key: Uint8Array }
  | { readonly type: 'get'; readonly key: Uint8Array }
  | { readonly type: 'increment'; readonly key: Uint8Array; readonly by: number }
  /** Sets the value and keeps the time at which the key expires. */
  | { readonly type: 'rewrite'; readonly key: Uint8Array; readonly value: Uint8Array }
  /** Rewrites the value with a new TTL, or 0 for no TTL. An absent key stays absent. */
  | {
      readonly type: 'touch'
      readonly key: Uint8Array
      readonly ttlMs: number
      /** The intended end of the TTL, in milliseconds since 1970. Engines may ignore it. */
      readonly expiresAtMs?: number | undefined
      /**
       * The renewal of a lease: the version stays, and watches get no event. Engines get none.
       *
       * @internal
       */
      readonly keepVersion?: boolean | undefined
    }

/** The operator of a comparison. */
export type Relation = '=' | '!=' | '<' | '>'

/**
 * One condition of a transaction.
 *
 * An absent key has version 0, and fails every comparison of bytes.
 */
export type Comparison =
  | {
      readonly on: 'version'
      readonly key: Uint8Array
      readonly relation: Relation
      readonly version: number
    }
  | {
      readonly on: 'value'
      readonly key: Uint8Array
      readonly relation: Relation
      readonly value: Uint8Array
      /**
       * Compares decimal integers instead of bytes.
       *
       * An absent key counts as 0; a non-integer fails.
       */
      readonly integer?: boolean | undefined
    }

/** The condition that a range has not changed since it was scanned. */
export interface RangeCheck {
  /** Inclusive lower bound. */
  readonly start: Uint8Array
  /** Exclusive upper bound; empty for no bound. */
  readonly end: Uint8Array
  /** No key of the range may have a greater version. */
  readonly revision: number
  /** How many keys the range must have. */
  readonly count: number
}

/** The conditions and branches of a transaction. */
export interface TransactionBody {
  /** Conditions that must all hold for `success` to run. */
  readonly comparisons: readonly Comparison[]
  /** Operations to run if all conditions hold. */
  readonly success: readonly Op[]
  /** Operations to run if a condition fails. */
  readonly failure: readonly Op[]
  /** Further conditions for `success`. */
  readonly ranges?: readonly RangeCheck[] | undefined
  /**
   * Its role in two-phase commit. Engines get none.
   *
   * @internal
   */
  readonly phase?: Phase | undefined
}

/** The body of a phase without conditions and operations. */
export function phaseBody(phase: Phase): TransactionBody {
  return { comparisons: [], success: [], failure: [], phase }
}

/** Identifies a write, so that a shard can recognize its retries. */
export interface SessionStep {
  /** The session: the revision of the command that opened it. */
  readonly session: number
  /** Counts the session's commands, from 1. */
  readonly seq: number
  /**
   * The lowest `seq` for which the client still awaits a result. The shard drops the stored results
   * below it, and refuses commands below it, which can only be delayed messages.
   */
  readonly floor: number
}

/** The target of a command. */
export interface CommandHeader {
  /** Milliseconds since 1970, stamped by the proposing host. */
  readonly timeMs: number
  readonly shard: number
  /** The sender's version of the shard. */
  readonly epoch: number
}

/** A command of a shard. */
export type KvCommand = CommandHeader &
  (
    | { readonly type: 'open' }
    | ({ readonly type: 'transaction' } & SessionStep & TransactionBody)
    | { readonly type: 'tick' }
    | {
        readonly type: 'fence'
        readonly next: number
        /** Raises the revision to at least this, or is `END_SESSIONS`. Recovery and restore write it. */
        readonly revisionMin?: number | undefined
        /** Replaces the range and ends its transfers. Only an offline recovery writes it, with `revisionMin`. */
        readonly assigned?: { readonly range: KeyRange | undefined }
      }
    | RangeTransferCommand
  )

const KINDS = [
  'open',
  'transaction',
  'tick',
  'fence',
  'yield',
  'receive',
  'install',
  'own',
  'forget',
  'keep',
] as const
/** The first kind that is a step of a range transfer. */
const RANGE_TRANSFER_AT = KINDS.indexOf('yield')
const OPS = ['put', 'delete', 'get', 'increment', 'rewrite', 'touch', 'renew'] as const
/** Added to the code of an operation that is followed by an absolute expiry. */
const ABSOLUTE = 128
const NONE: readonly never[] = []
const RELATIONS: readonly Relation[] = ['=', '!=', '<', '>']

/** Appends a command. */
function writeCommand(writer: ByteWriter, command: KvCommand): void {
  writeCommandHeader(writer, command.type, command, versionOf(command))
  if (command.type === 'fence') {
    writer.varint(command.next)
    if (command.revisionMin !== undefined) writer.uint53(command.revisionMin)
    if (command.assigned !== undefined) writeRange(writer, command.assigned.range)
  } else if ('handover' in command) writeRangeTransfer(writer, command)
  if (command.type !== 'transaction') return
  writer.varint(command.session)
  writer.varint(command.seq)
  writer.varint(command.seq - command.floor)
  writeTransaction(writer, command)
}

/** Appends what every command begins with. */
export function writeCommandHeader(
  writer: ByteWriter,
  type: KvCommand['type'],
  header: CommandHeader,
  version: number,
): void {
  writer.uint8(version)
  writer.uint8(KINDS.indexOf(type))
  writer.uint53(header.timeMs)
  writer.varint(header.shard)
  writer.varint(header.epoch)
}

function versionOf(command: KvCommand): number {
  return command.type === 'transaction' ? transactionVersion(command) : COMMAND_VERSION
}

/** The lowest command version that can express a transaction. */
export function transactionVersion(body: TransactionBody): number {
  const { phase, ranges, comparisons, success, failure } = body
  if (phase !== undefined || (ranges?.length ?? 0) > 0) return PHASE_VERSION
  let version = COMMAND_VERSION
  for (const comparison of comparisons) version = Math.max(version, comparisonVersion(comparison))
  for (const op of success) version = Math.max(version, opVersion(op))
  for (const op of failure) version = Math.max(version, opVersion(op))
  return version
}

function comparisonVersion(comparison: Comparison): number {
  if (comparesIntegers(comparison)) return PHASE_VERSION
  return comparison.on === 'value' ? valueVersion(comparison.value) : COMMAND_VERSION
}

function opVersion(op: Op): number {
  if (isAbsolute(op) || isRenewal(op)) return PHASE_VERSION
  if (op.type === 'put') return valueVersion(op.value)
  if (op.type === 'rewrite') return Math.max(TTL_VERSION, valueVersion(op.value))
  return op.type === 'touch' ? TTL_VERSION : COMMAND_VERSION
}

function valueVersion(value: Uint8Array): number {
  return value.length > kvLimits.valueBytesMax ? LONG_VALUE_VERSION : COMMAND_VERSION
}

/** Whether a transaction has a touch that keeps the version. */
export function renewsLease({ success, failure }: TransactionBody): boolean {
  return success.some(isRenewal) || failure.some(isRenewal)
}

function isRenewal(op: Op): boolean {
  return op.type === 'touch' && op.keepVersion === true
}

function isAbsolute(op: Op): op is Op & { readonly expiresAtMs: number } {
  return (op.type === 'put' || op.type === 'touch') && op.expiresAtMs !== undefined
}

/** Whether a comparison is numeric. */
export function comparesIntegers(comparison: Comparison): boolean {
  return comparison.on === 'value' && comparison.integer === true
}

/** Whether the bytes of a command may have a phase or a range check. */
export function hasPhaseVersion(bytes: Uint8Array): boolean {
  return bytes[VERSION_AT] === PHASE_VERSION
}

/** The bytes of the longest value that a transaction writes or compares with. */
export function longestValue({ comparisons, success, failure }: TransactionBody): number {
  return Math.max(longestOf(comparisons), longestOf(success), longestOf(failure))
}

function longestOf(items: readonly (Op | Comparison)[]): number {
  let bytes = 0
  for (const item of items) if ('value' in item) bytes = Math.max(bytes, item.value.length)
  return bytes
}

/** Whether an encoded command is above version 1. */
export function hasNewerVersion(bytes: Uint8Array): boolean {
  return bytes[VERSION_AT] !== COMMAND_VERSION
}

/** Whether the bytes of a command are a transaction. */
export function isTransaction(bytes: Uint8Array): boolean {
  return KINDS[bytes[KIND_AT] as number] === 'transaction'
}

/** Whether the bytes of a command are a step of a range transfer. */
export function isTransferStep(bytes: Uint8Array): boolean {
  return (bytes[KIND_AT] as number) >= RANGE_TRANSFER_AT
}

/** Appends what a transaction does. */
export function writeTransaction(writer: ByteWriter, body: TransactionBody): void {
  writer.varint(body.comparisons.length)
  for (const comparison of body.comparisons) writeComparison(writer, comparison)
  for (const ops of [body.success, body.failure]) {
    writer.varint(ops.length)
    for (const op of ops) writeOp(writer, op)
  }
  if (transactionVersion(body) !== PHASE_VERSION) return
  writeEach(writer, body.ranges ?? [], ({ start, end, revision, count }) => {
    writer.bytes(start)
    writer.bytes(end)
    writer.varint(revision)
    writer.varint(count)
  })
  writePhase(writer, body.phase)
}

/** The bytes of a command. */
export function encodeCommand(command: KvCommand): Uint8Array {
  const writer = new ByteWriter()
  writeCommand(writer, command)
  return writer.finish()
}

/**
 * Reads a command.
 *
 * @throws QuorateError `MALFORMED` for anything that `writeCommand` cannot have written
 */
export function decodeCommand(bytes: Uint8Array): KvCommand {
  const reader = new ByteReader(bytes)
  const version = readVersion(reader)
  const type = KINDS[reader.uint8()]
  if (type === undefined) throw malformed('an unknown command')
  const header = { timeMs: reader.uint53(), shard: reader.varint(), epoch: reader.varint() }
  const command = readRest(reader, type, header, version)
  reader.end()
  // The version byte must match the content, because a leader chooses its checks by that byte
  // alone. Every release refuses a mismatch, so that all replicas do the same.
  if (version !== versionOf(command)) throw malformed('the version of another command')
  return command
}

function readRest(
  reader: ByteReader,
  type: (typeof KINDS)[number],
  header: CommandHeader,
  version: number,
): KvCommand {
  if (type === 'open' || type === 'tick') return { type, ...header }
  if (type === 'fence') {
    const fence = { type, ...header, next: reader.varint() }
    if (reader.remaining === 0) return fence
    const raising = { ...fence, revisionMin: reader.uint53() }
    return reader.remaining === 0 ? raising : { ...raising, assigned: { range: readRange(reader) } }
  }
  if (type !== 'transaction') return { ...header, ...readRangeTransfer(reader, type) }
  const session = reader.varint()
  const seq = reader.varint()
  const behind = reader.varint()
  if (seq < 1 || behind >= seq) throw malformed('a sequence number below 1')
  const { timeMs, shard, epoch } = header
  const { comparisons, success, failure } = readTransaction(reader)
  const floor = seq - behind
  if (version !== PHASE_VERSION) {
    return { type, timeMs, shard, epoch, session, seq, floor, comparisons, success, failure }
  }
  const [ranges, phase] = [readList(reader, 4, readRangeCheck), readPhase(reader)]
  return {
    type,
    timeMs,
    shard,
    epoch,
    session,
    seq,
    floor,
    comparisons,
    success,
    failure,
    ranges,
    phase,
  }
}

function readRangeCheck(reader: ByteReader): RangeCheck {
  const [start, end] = [reader.bytes(), reader.bytes()]
  if (Math.max(start.length, end.length) > kvLimits.keyBytesMax + 1)
    throw malformed('a bound of that length')
  const [revision, count] = [reader.varint(), reader.varint()]
  // A check covers one page, which bounds its scan.
  if (count > kvLimits.pageEntriesMax) throw malformed('a range check of more than a page')
  return { start, end, revision, count }
}

/** Reads what a transaction does. */
function readTransaction(reader: ByteReader): TransactionBody {
  const comparisons = readList(reader, 4, readComparison)
  const success = readList(reader, 3, readOp)
  const failure = readList(reader, 3, readOp)
  return { comparisons, success, failure }
}

/**
 * Reads the shard and shard version of a command, for the leader's check before it proposes.
 *
 * A host of 0.8.0 sends a `yield` without a shard version while another host has not reported its
 * features. The field then holds the maximum, and replicas apply the command at any version. A
 * delayed copy could give keys to a shard that no longer exists. Reporting the version that the
 * `yield` would set lets the leader refuse such a copy.
 */
export function peekHeader(bytes: Uint8Array): CommandHeader {
  const reader = new ByteReader(bytes)
  readVersion(reader)
  const type = KINDS[reader.uint8()]
  const header = { timeMs: reader.uint53(), shard: reader.varint(), epoch: reader.varint() }
  const step = type === 'yield' ? readRangeTransfer(reader, type) : undefined
  return step?.type === 'yield' ? { ...header, epoch: Math.min(header.epoch, step.next) } : header
}

/** What a leader must know of a command before it is applied. */
export interface CommandOutline {
  /** The TTLs that either branch sets. */
  readonly ttls: readonly Ttl[]
  /**
   * Whether it may share a log entry with other transactions. One with range checks may not,
   * because a shard on disk must scan those ranges before it applies the entry.
   */
  readonly isBatchable: boolean
}

const OPAQUE: CommandOutline = { ttls: [], isBatchable: false }

/** Skims a command without decoding its keys and values. */
export function outlineOf(bytes: Uint8Array): CommandOutline {
  if (!isTransaction(bytes)) return OPAQUE
  const reader = new ByteReader(bytes)
  const ttls: Ttl[] = []
  try {
    reader.raw(TIME_AT + 8)
    // Shard, epoch, session, sequence number and floor.
    for (let field = 0; field < 5; field++) reader.varint()
    for (let left = reader.varint(); left > 0; left--) skipComparison(reader)
    for (let branch = 0; branch < 2; branch++) {
      for (let left = reader.varint(); left > 0; left--) {
        const ttl = skipOp(reader)
        if (ttl !== undefined) ttls.push(ttl)
      }
    }
    return { ttls, isBatchable: !hasPhaseVersion(bytes) || reader.varint() === 0 }
  } catch {
    // It is refused when it is applied.
    return OPAQUE
  }
}

function readVersion(reader: ByteReader): number {
  const version = reader.uint8()
  if (version >= COMMAND_VERSION && version <= PHASE_VERSION) return version
  throw malformed('another version of commands')
}

/**
 * Writes the timestamp into a command, in place. The caller must own the bytes, and no log may hold
 * them yet. Steps of a range transfer get 0, which leaves the log time unchanged.
 */
export function stampCommand(bytes: Uint8Array, timeMs: number): void {
  if (bytes.length < TIME_AT + 8) throw malformed('a command that is too short')
  const isStep = isTransferStep(bytes)
  let rest = isStep ? 0 : Math.max(0, Math.floor(timeMs))
  for (let at = 0; at < 8; at++) {
    bytes[TIME_AT + at] = rest % 256
    rest = Math.floor(rest / 256)
  }
}

function readList<T>(
  reader: ByteReader,
  itemBytesMin: number,
  read: (reader: ByteReader) => T,
): readonly T[] {
  const count = reader.count(itemBytesMin)
  if (count > kvLimits.opsMax) throw malformed(`more than ${kvLimits.opsMax} items`)
  if (count === 0) return NONE
  // Most lists have one item, and the first `push` would make room for seventeen.
  const items = [read(reader)]
  for (let at = 1; at < count; at++) items.push(read(reader))
  return items
}

function writeOp(writer: ByteWriter, op: Op): void {
  writer.uint8(OPS.indexOf(isRenewal(op) ? 'renew' : op.type) + (isAbsolute(op) ? ABSOLUTE : 0))
  writer.bytes(op.key)
  if (op.type === 'put') {
    writer.bytes(op.value)
    writer.varint(op.ttlMs)
  } else if (op.type === 'increment') {
    writeInteger(writer, op.by)
  } else if (op.type === 'rewrite') {
    writer.bytes(op.value)
  } else if (op.type === 'touch') {
    writer.varint(op.ttlMs)
  }
  if (isAbsolute(op)) writer.varint(op.expiresAtMs)
}

function readOp(reader: ByteReader): Op {
  const code = reader.uint8()
  const op = readOpFields(reader, OPS[code % ABSOLUTE])
  if (code < ABSOLUTE) return op
  if (op.type !== 'put' && op.type !== 'touch') throw malformed('an unknown operation')
  return { ...op, expiresAtMs: reader.varint() }
}

function readOpFields(reader: ByteReader, type: (typeof OPS)[number] | undefined): Op {
  if (type === undefined) throw malformed('an unknown operation')
  const key = readKey(reader)
  if (type === 'put') {
    const value = readValue(reader)
    return { type, key, value, ttlMs: reader.varint() }
  }
  if (type === 'increment') return { type, key, by: readInteger(reader) }
  if (type === 'rewrite') return { type, key, value: readValue(reader) }
  if (type === 'touch') return { type, key, ttlMs: reader.varint() }
  if (type === 'renew') return { type: 'touch', key, ttlMs: reader.varint(), keepVersion: true }
  return { type, key }
}

/** Passes over an operation and returns its TTL, if it has one. */
function skipOp(reader: ByteReader): Ttl | undefined {
  const code = reader.uint8()
  const type = OPS[code % ABSOLUTE]
  reader.raw(reader.varint())
  if (type === 'put' || type === 'rewrite') reader.raw(reader.varint())
  else if (type === 'increment') readInteger(reader)
  const lacksTtl = type === 'get' || type === 'delete' || type === 'rewrite' || type === 'increment'
  const ttlMs = lacksTtl ? 0 : reader.varint()
  const expiresAtMs = code < ABSOLUTE ? undefined : reader.varint()
  return ttlMs === 0 ? undefined : { ttlMs, expiresAtMs }
}

function skipComparison(reader: ByteReader): void {
  const hasValue = reader.uint8() >= 4
  reader.raw(reader.varint())
  const versionOrLength = reader.varint()
  if (hasValue) reader.raw(versionOrLength)
}

function writeComparison(writer: ByteWriter, comparison: Comparison): void {
  const subject = comparison.on === 'version' ? 0 : comparesIntegers(comparison) ? 8 : 4
  writer.uint8(subject + RELATIONS.indexOf(comparison.relation))
  writer.bytes(comparison.key)
  if (comparison.on === 'version') writer.varint(comparison.version)
  else writer.bytes(comparison.value)
}

function readComparison(reader: ByteReader): Comparison {
  const kind = reader.uint8()
  const relation = RELATIONS[kind % 4]
  if (relation === undefined || kind > 11) throw malformed('an unknown comparison')
  const key = readKey(reader)
  if (kind < 4) return { on: 'version', key, relation, version: reader.varint() }
  if (kind >= 8) return { on: 'value', key, relation, value: readValue(reader), integer: true }
  return { on: 'value', key, relation, value: readValue(reader) }
}

function readKey(reader: ByteReader): Uint8Array {
  const key = reader.bytes()
  if (key.length === 0 || key.length > kvLimits.keyBytesMax) throw malformed('a key of that length')
  return key
}

function readValue(reader: ByteReader): Uint8Array {
  const value = reader.bytes()
  if (value.length > kvLimits.longValueBytesMax) throw malformed('a value of that length')
  return value
}

/** Appends an integer with its sign in a byte of its own, so that all of ±(2^53 − 1) fits. */
export function writeInteger(writer: ByteWriter, value: number): void {
  writer.uint8(value < 0 ? 1 : 0)
  writer.varint(Math.abs(value))
}

/** Reads what {@link writeInteger} wrote. */
export function readInteger(reader: ByteReader): number {
  const sign = reader.uint8()
  if (sign > 1) throw malformed('a sign that is neither 0 nor 1')
  const magnitude = reader.varint()
  if (sign === 1 && magnitude === 0) throw malformed('a negative zero')
  return sign === 1 ? -magnitude : magnitude
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed command: ${what}`)
}
