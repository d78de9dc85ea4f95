// Encodes the entries of a secondary index. An entry is one string: the values of the index's
// fields, and then the record's key. Entries sort by their values, so a query is a range of entries.
import { QuorateError, encodeUtf8, flatKey } from '@quorate/core'
import type { RawKey } from '../../../disk/key-range.ts'
import { valueAt } from '../../../json/new-fields.ts'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { rawOf, textOf } from '../../disk/row-keys.ts'
import { sha256 } from '../tasks/sha256.ts'
import { isArrayField, isFieldList, pathOf } from './index-fields.ts'

/** Raise this number whenever the encoding changes, so that hosts rebuild their indexes on disk. */
export const ENTRY_FORMAT = 1
/** A longer string is stored as its beginning and its hash, so that its length needs no limit. */
export const STRING_LENGTH_MAX = 256
const SEPARATOR = '\u0001'
/** Sorts after the separator, and before every character of a value. */
const AFTER_VALUE = '\u0002'
const AFTER_ALL = '\u00ff'
const BOUNDS = ['gt', 'gte', 'lt', 'lte', 'prefix']
export const PRINTABLE: RegExp = /^[ -~]*$/
const SIGN_BIT = 1 << 31
const bits = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8))
/** A query checks many records against one range. */
const encoders = /* @__PURE__ */ new WeakMap<readonly string[], ReturnType<typeof entryEncoder>>()

/** The entries from `start` to just before `end`, in the index with these fields. */
export interface IndexRange {
  readonly fields: readonly string[]
  readonly start: RawKey
  readonly end: RawKey
}

/** Returns a function that lists a record's entries: one, or one for each element of an array. */
export function entryEncoder(
  fields: readonly string[],
): (key: string, state: Container | undefined) => RawKey[] {
  const [paths, arrayAt] = [fields.map(pathOf), fields.findIndex(isArrayField)]
  return (key, state) => {
    if (state === undefined) return []
    const values = paths.map((path) => valueAt(state, path))
    const parts = values.map(partOf)
    parts.push(rawOf(key))
    if (arrayAt < 0) return [parts.join(SEPARATOR)]
    const items: unknown = values[arrayAt]
    const distinct = new Set(Array.isArray(items) ? Array.from(items, partOf) : [])
    return [...distinct].map((item) => parts.with(arrayAt, item).join(SEPARATOR))
  }
}

export function keyOfEntry(fields: readonly string[], entry: RawKey): string {
  let at = 0
  for (let left = fields.length; left > 0; left--) at = entry.indexOf(SEPARATOR, at) + 1
  return textOf(entry.slice(at))
}

export function isInRange(range: IndexRange, key: string, state: Container): boolean {
  const { fields, start, end } = range
  let encode = encoders.get(fields)
  if (encode === undefined) encoders.set(fields, (encode = entryEncoder(fields)))
  return encode(key, state).some((entry) => start <= entry && entry < end)
}

/**
 * Converts the options `where`, with values for the first fields, and `range`, with bounds for the
 * next field. They are separate, so that an object from a caller's input cannot widen an equality.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function indexRangeOf(fields: unknown, where: unknown, range: unknown = {}): IndexRange {
  if (!isFieldList(fields) || !isContainer(where) || !isContainer(range))
    throw invalid('where and range must be objects')
  const count = Object.keys(where).length
  const named = fields.slice(0, count)
  const stray = Object.keys(where).find((one) => !named.includes(one))
  if (stray !== undefined)
    throw invalid(
      `where must name the first fields of [${fields.join(', ')}] without a gap, got ${JSON.stringify(stray.slice(0, 64))}`,
    )
  const values = named.map((one) => where[one])
  if (values.some(isContainer))
    throw invalid('a value in where must be a string, a number, a boolean or null')
  // Otherwise a record would appear once for each element, and not at all if its array is empty.
  const open = fields.slice(count).find(isArrayField)
  if (open !== undefined) throw invalid(`where must have a value for "${open}"`)
  const [[field, bounds] = [fields[count], {}], ...others] = Object.entries(range)
  if (field !== fields[count] || others.length > 0 || !isContainer(bounds))
    throw invalid('range must have bounds for the first field of the index that is not in where')
  const head = values.map((value) => partOf(value) + SEPARATOR).join('')
  const [start, end] = boundsOf(bounds)
  return { fields, start: head + start, end: head + end }
}

/** Bounds select only values of their own type, so `{ lt: 5 }` does not select `null`. */
function boundsOf(bounds: Container): [RawKey, RawKey] {
  let [start, end, type] = ['', AFTER_ALL, '']
  for (const [name, value] of Object.entries(bounds)) {
    const isString = typeof value === 'string' && value.length <= STRING_LENGTH_MAX
    const isNumber = typeof value === 'number' && !Number.isNaN(value)
    const part = partOf(value)
    type ||= part.slice(0, 1)
    if (!BOUNDS.includes(name) || !(isString || (isNumber && name !== 'prefix')))
      throw invalid(
        `a bound must be one of ${BOUNDS.join(', ')}, with a number or a string of at most ${STRING_LENGTH_MAX} characters`,
      )
    if (!part.startsWith(type)) throw invalid('the bounds of a field must have the same type')
    const from = name === 'gt' ? part + AFTER_VALUE : name.startsWith('l') ? type : part
    const suffix = name === 'lte' ? AFTER_VALUE : name === 'prefix' ? AFTER_ALL : ''
    const to = name.startsWith('g') ? type + AFTER_ALL : part + suffix
    if (from > start) start = from
    if (to < end) end = to
  }
  return [start, end]
}

/** The order is: null or anything without an order, false, true, numbers, strings. */
function partOf(value: unknown): RawKey {
  if (typeof value === 'number') return numberPartOf(value)
  if (typeof value !== 'string') return value === true ? 'c' : value === false ? 'b' : 'a'
  if (value.length <= STRING_LENGTH_MAX && PRINTABLE.test(value)) return `s${value}`
  const hash = value.length > STRING_LENGTH_MAX ? sha256(encodeUtf8(JSON.stringify(value))) : ''
  return `s${rawOf(flatKey([value.slice(0, STRING_LENGTH_MAX) + hash]))}`
}

/**
 * With the sign flipped, and all bits of a negative number, IEEE 754 sorts as unsigned integers.
 * Each character holds six bits. Trailing zeros are left out, so that a small integer is short.
 */
function numberPartOf(value: number): RawKey {
  // The sum turns -0 into 0.
  bits.setFloat64(0, value + 0)
  const flip = value < 0 ? -1 : 0
  let [high, low] = [bits.getInt32(0) ^ (flip | SIGN_BIT), bits.getInt32(4) ^ flip]
  let part = 'n'
  while (high !== 0 || low !== 0) {
    part += String.fromCharCode(48 + (high >>> 26))
    high = (high << 6) | (low >>> 26)
    low <<= 6
  }
  return part
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
