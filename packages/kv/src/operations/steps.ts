// What callers pass as steps and conditions, checked and as the operations of a shard.
import { QuorateError, encodeUtf8, equalBytes } from '@quorate/core'
import type { Key } from '@quorate/core'
import type { Condition, Expected } from '../kv.ts'
import type { TransactionStep } from '../kv-store.ts'
import type { Comparison, Op, TransactionBody } from '../machine/command.ts'
import type { KvKey } from '../tuple.ts'
import { storedKey } from './entry.ts'
import type { ValueFormat } from './entry.ts'
import type { AbsentCondition, IntegerCondition, KvCondition } from '../kv-transaction.ts'

/** A symbol, so that only leases can ask for it: transactions detect changes by version. */
const KEEP_VERSION = Symbol('keepVersion')

/**
 * A touch that changes no version and causes no watch event. Engines refuse it with `NOT_SUPPORTED`.
 */
export function renewalStep(key: Key, ttlMs: number): TransactionStep {
  const step = { type: 'touch', key, ttlMs, [KEEP_VERSION]: true } as const
  return step
}

/** The operation of a step. */
export function opOf<In>(format: ValueFormat<In, unknown>, step: TransactionStep<In, KvKey>): Op {
  const key = storedKey(format, step.key)
  switch (step.type) {
    case 'put': {
      const value = format.toBytes(step.value, undefined, true)
      if (step.ttlMs === 'keep') return { type: 'rewrite', key, value }
      return until({ type: 'put', key, value, ttlMs: checkTtl(step.ttlMs) }, step.expiresAtMs)
    }
    case 'touch': {
      const { ttlMs } = step
      if (ttlMs === undefined) {
        const message = 'touch needs ttlMs, the new TTL in milliseconds; Infinity: unlimited'
        throw new QuorateError('INVALID_ARGUMENT', message)
      }
      if (KEEP_VERSION in step) return { type: 'touch', key, ttlMs, keepVersion: true }
      const isUnlimited = ttlMs === Number.POSITIVE_INFINITY
      return until(
        { type: 'touch', key, ttlMs: isUnlimited ? 0 : checkTtl(ttlMs) },
        step.expiresAtMs,
      )
    }
    case 'increment':
      return { type: 'increment', key, by: checkedBy(format, step.by ?? 1) }
    case 'delete':
    case 'get':
      return { type: step.type, key }
    default:
      throw new TypeError(`unknown operation: ${String((step as { type: unknown }).type)}`)
  }
}

/**
 * Adds to a number, which gets a TTL if it is new. It uses only basic steps, so that every engine supports it.
 */
export function countingBody(
  format: ValueFormat<never, unknown>,
  key: KvKey,
  by: number,
  ttlMs: number | undefined,
): TransactionBody {
  const bytes = storedKey(format, key)
  const increment: Op = { type: 'increment', key: bytes, by: checkedBy(format, by) }
  const lifetimeMs = checkTtl(ttlMs)
  if (lifetimeMs === 0) return { comparisons: [], success: [increment], failure: [] }
  const value = encodeUtf8(by.toString())
  return {
    comparisons: [{ on: 'version', key: bytes, relation: '=', version: 0 }],
    success: [{ type: 'put', key: bytes, value, ttlMs: lifetimeMs }],
    failure: [increment],
  }
}

/** The comparisons of a condition: two where it has a version and a value, which its type allows. */
export function comparisonsOf<In>(
  format: ValueFormat<In, unknown>,
  given: KvCondition<In, KvKey>,
): readonly Comparison[] {
  const key = storedKey(format, given.key)
  const { integer, absent } = given as Partial<IntegerCondition & AbsentCondition>
  if (integer !== undefined) return [integerComparison(key, given as IntegerCondition)]
  if (absent !== undefined) {
    if (typeof absent !== 'boolean')
      throw new TypeError(`absent must be a boolean, got ${typeof absent}`)
    return [{ on: 'version', key, relation: absent ? '=' : '!=', version: 0 }]
  }
  const condition = given as Condition<In>
  const relation = condition.relation ?? '='
  if (!['=', '!=', '<', '>'].includes(relation))
    throw new TypeError(`unknown relation: ${relation}`)
  const onVersion = (version: number): Comparison => {
    return { on: 'version', key, relation, version: checkedVersion(version) }
  }
  if (!isOnValue(condition)) return [onVersion(condition.version)]
  if (
    format.hasSchema === true &&
    typeof condition.value === 'object' &&
    condition.value !== null
  ) {
    const message =
      'in a view with a schema, compare the version of an object: its stored JSON may lack defaults that a read adds'
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  const onValue: Comparison = { on: 'value', key, relation, value: format.toBytes(condition.value) }
  if (relation === '<' || relation === '>') refuseDigits(condition.value, onValue.value)
  const version = (condition as { readonly version?: number | null }).version ?? undefined
  return version === undefined ? [onValue] : [onVersion(version), onValue]
}

function integerComparison(
  key: Uint8Array,
  { integer, relation = '=' }: IntegerCondition,
): Comparison {
  if (!['=', '!=', '<', '<=', '>', '>='].includes(relation))
    throw new TypeError(`unknown relation: ${relation}`)
  const strict = relation === '<=' ? '<' : relation === '>=' ? '>' : relation
  if (
    !Number.isSafeInteger(integer) ||
    (strict !== relation && Math.abs(integer) === Number.MAX_SAFE_INTEGER)
  ) {
    const message = `integer must be a whole number below 2^53 - 1 in magnitude, got ${String(integer)}`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  const bound = integer + (relation === '<=' ? 1 : relation === '>=' ? -1 : 0)
  return { on: 'value', key, relation: strict, value: encodeUtf8(String(bound)), integer: true }
}

/** Refuses to order a number that is stored as digits. Another codec may preserve the order of numbers. */
function refuseDigits(value: unknown, bytes: Uint8Array): void {
  if (typeof value !== 'number' && typeof value !== 'bigint') return
  if (!equalBytes(bytes, encodeUtf8(String(value)))) return
  const message = `values compare as bytes, so 9 would be greater than 10; use { key, integer: ${value}, relation }, or compare in atomically`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/** The condition of a compare-and-set. */
export function conditionOf<In>(key: KvKey, expected: Expected<In>): Condition<In, KvKey> {
  // Programs without types can pass `absent: false`, or `undefined` beside a version.
  if ('absent' in expected && expected.absent) return { key, version: 0 }
  const { version } = expected as { readonly version: number }
  return isOnValue(expected) ? { key, version, value: expected.value } : { key, version }
}

/** Whether a condition compares values. A codec may write `undefined`, but beside a version it means no value. */
function isOnValue(condition: object): condition is { readonly value: unknown } {
  const { version, value } = condition as { readonly version?: unknown; readonly value?: unknown }
  return 'value' in condition && (value !== undefined || version === undefined)
}

function checkedVersion(version: number): number {
  if (Number.isSafeInteger(version) && version >= 0) return version
  const message = `a version must be a non-negative integer, not ${version}`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

function checkedBy(format: ValueFormat<never, unknown>, by: number): number {
  if (!Number.isSafeInteger(by))
    throw new QuorateError('INVALID_ARGUMENT', `increment by a safe integer, not ${by}`)
  format.checkIncrement?.(by)
  return by
}

function checkTtl(ttlMs: number | undefined): number {
  if (ttlMs === undefined) return 0
  if (Number.isSafeInteger(ttlMs) && ttlMs >= 1) return ttlMs
  throw new QuorateError('INVALID_ARGUMENT', `ttlMs must be a positive integer, not ${ttlMs}`)
}

function until(op: Op & { readonly type: 'put' | 'touch' }, expiresAtMs: number | undefined): Op {
  if (expiresAtMs === undefined) return op
  if (op.ttlMs > 0 && Number.isSafeInteger(expiresAtMs) && expiresAtMs > 0)
    return { ...op, expiresAtMs }
  throw new QuorateError(
    'INVALID_ARGUMENT',
    `expiresAtMs must be a positive integer beside ttlMs, got ${expiresAtMs}`,
  )
}
