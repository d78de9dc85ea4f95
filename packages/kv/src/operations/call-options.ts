// Rejects unknown call options. Otherwise a misspelt `prefix` would silently scan the whole store.
import type { CallOptions } from '@quorate/core'
import { checkOptionNames, checkTimeout, rejectUnknownOptions } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { BackupOptions } from '../backup/backup.ts'
import type { BatchOptions, KeyBounds, ReadOptions, ScanOptions } from '../kv.ts'
import type {
  CountOptions,
  DeleteRangeOptions,
  IncrementOptions,
  KvPutOptions,
  KvWatchOptions,
  TakeOptions,
  TouchOptions,
  TransactionStep,
  WriteOptions,
} from '../kv-store.ts'
import type { AtomicallyOptions, TransactOptions } from '../kv-transaction.ts'
import type { PageOptions } from '../kv-view.ts'

export const CALL: OptionNames<CallOptions> = { signal: true, timeoutMs: true }
export const PUT: OptionNames<WriteOptions> = { ...CALL, ttlMs: true }
export const INCREMENT: OptionNames<IncrementOptions> = { ...CALL, ttlMs: true }
export const TOUCH: OptionNames<TouchOptions> = { ...CALL, ttlMs: true }
export const KV_PUT: OptionNames<KvPutOptions> = { ...PUT, previous: true }
export const DELETE: OptionNames<TakeOptions> = { ...CALL, previous: true }
const BOUNDS: OptionNames<KeyBounds> = { prefix: true, start: true, end: true }
export const DELETE_RANGE: OptionNames<DeleteRangeOptions> = { ...CALL, ...BOUNDS }
export const COUNT: OptionNames<CountOptions> = { ...DELETE_RANGE, consistency: true }
export const BATCH: OptionNames<BatchOptions> = { ...CALL, atomic: true }
export const ATOMICALLY: OptionNames<AtomicallyOptions> = {
  ...CALL,
  onPhase: true,
  lifetimes: true,
  strictHelpers: true,
}
export const TRANSACT: OptionNames<TransactOptions> = { ...CALL, onPhase: true, singleShard: true }
export const READ: OptionNames<ReadOptions> = { ...CALL, consistency: true, lifetimes: true }
export const SCAN: OptionNames<ScanOptions> = {
  ...READ,
  ...BOUNDS,
  after: true,
  reverse: true,
  limit: true,
  keysOnly: true,
  pageEntries: true,
  shard: true,
}
export const PAGE: OptionNames<PageOptions> = {
  ...READ,
  ...BOUNDS,
  limit: true,
  cursor: true,
  reverse: true,
}
export const BACKUP: OptionNames<BackupOptions> = {
  ...CALL,
  onProgress: true,
  skip: true,
  compress: true,
  deferRecord: true,
}
export { RESTORE_OPTIONS as RESTORE } from '@quorate/cluster/internal'
export const WATCH: OptionNames<KvWatchOptions> = {
  prefix: true,
  key: true,
  initial: true,
  previous: true,
  after: true,
  signal: true,
  onStart: true,
  onProgress: true,
  valueType: true,
}

/**
 * Throws unless a call knows these options, and a time limit among them is a number.
 *
 * @throws QuorateError `INVALID_OPTIONS`, which names the option; TypeError where it is no object
 */
export function checkCallOptions<Options extends object>(
  of: string,
  given: Options,
  known: OptionNames<Options>,
): void {
  if (typeof given !== 'object' || given === null) {
    throw new TypeError(`the options of ${of} are an object, got ${shownType(given)}`)
  }
  // Nothing is allocated for a call that is right: this is done for each.
  for (const name in given)
    if (!Object.hasOwn(known, name) || name === 'strictHelpers') checkOptionNames(of, given, known)
  checkTimeout((given as CallOptions).timeoutMs)
}

type Fields = Readonly<Record<string, true>>

const STEP = { type: true, key: true } as const
const STEPS: Readonly<Record<TransactionStep['type'], Fields>> = {
  put: { ...STEP, value: true, ttlMs: true, expiresAtMs: true },
  delete: STEP,
  get: STEP,
  increment: { ...STEP, by: true },
  touch: { ...STEP, expiresAtMs: true, ttlMs: true },
}
const CONDITION: Fields = { key: true, version: true, value: true, relation: true }
const INTEGER: Fields = { key: true, integer: true, relation: true }
const ABSENT: Fields = { key: true, absent: true }
const EXPECTED: Fields = { version: true, value: true, absent: true }

/**
 * Throws unless a step of a batch or transaction has the fields of its kind alone.
 *
 * @throws QuorateError `INVALID_OPTIONS`, which names the field; TypeError where it is no object, or of no kind
 */
export function checkStep(given: { readonly type: TransactionStep['type'] }): void {
  checkObject('a step', given)
  if (!Object.hasOwn(STEPS, given.type)) {
    throw new TypeError(`unknown operation: ${String(given.type)}`)
  }
  checkFields(`a step of type ${given.type}`, given, STEPS[given.type])
}

/** Throws unless a condition of a transaction has its fields alone; see {@link checkStep}. */
export function checkCondition(given: object): void {
  checkObject('a condition', given)
  const { integer, absent } = given as Readonly<Record<string, unknown>>
  if (integer !== undefined) checkFields('an integer condition', given, INTEGER)
  else if (absent !== undefined) checkFields('a condition with absent', given, ABSENT)
  else checkFields('a condition', given, CONDITION)
}

/** Throws unless what a compare-and-set expects has its fields alone; see {@link checkStep}. */
export function checkExpected(given: object): void {
  checkObject('what compareAndSet expects, such as { version } or { value },', given)
  checkFields('what compareAndSet expects', given, EXPECTED)
}

function checkFields(of: string, given: object, known: Fields): void {
  for (const name in given) {
    // Fields with the value `undefined` are ignored: generated steps may contain them.
    const said = (given as Readonly<Record<string, unknown>>)[name] !== undefined
    if (said && !Object.hasOwn(known, name)) {
      rejectUnknownOptions({ [name]: true }, Object.keys(known), of)
    }
  }
}

/** Throws a TypeError unless it is a list. */
export function checkList(of: string, given: unknown): void {
  if (!Array.isArray(given)) throw new TypeError(`${of} is an array, got ${shownType(given)}`)
}

/** Throws a TypeError unless it is an object. */
export function checkObject(of: string, given: unknown): void {
  if (typeof given !== 'object' || given === null)
    throw new TypeError(`${of} is an object, got ${shownType(given)}`)
}

function shownType(value: unknown): string {
  if (value === null) return 'null'
  return Array.isArray(value) ? 'an array' : typeof value
}
