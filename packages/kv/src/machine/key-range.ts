// Ranges of keys in the order of their bytes, as a shard of sorted ranges serves them.
import type { RangeJson } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import type { ByteReader, ByteWriter } from '@quorate/core'
import type { KeyRange } from '@quorate/runtime/internal'
import { kvLimits } from '../limits.ts'
import { rawBound, rawKey, rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { ByteRange } from './range-transfer-command.ts'

export { holds } from '@quorate/runtime/internal'
export type { KeyRange, RangeJson }

/** All keys: what every shard of hash slots serves. */
export const ALL_KEYS: KeyRange = { start: '', end: undefined }

/** Whether a range holds all keys of another. */
export function covers(range: KeyRange | undefined, part: KeyRange): boolean {
  if (range === undefined || part.start < range.start) return false
  return range.end === undefined || (part.end !== undefined && part.end <= range.end)
}

/** Whether two ranges are the same. */
export function sameRange(a: KeyRange, b: KeyRange): boolean {
  return a.start === b.start && a.end === b.end
}

/** What is left of a range without a part at one of its ends; `'none'` where the part is no such. */
export function without(range: KeyRange, part: KeyRange): KeyRange | undefined | 'none' {
  if (!covers(range, part)) return 'none'
  if (sameRange(range, part)) return undefined
  if (part.end === range.end) return { start: range.start, end: part.start }
  if (part.start === range.start) return { start: part.end as RawKey, end: range.end }
  return 'none'
}

/** A range and one that adjoins it as one; `undefined` where they do not adjoin. */
export function joined(range: KeyRange | undefined, part: KeyRange): KeyRange | undefined {
  if (range === undefined) return part
  if (range.end === part.start) return { start: range.start, end: part.end }
  if (part.end === range.start) return { start: part.start, end: range.end }
  return undefined
}

/** A range from its bounds as bytes. */
export function rangeOfBytes({ start, end }: ByteRange): KeyRange {
  return { start: rawBound(start), end: end.length === 0 ? undefined : rawBound(end) }
}

/** The bounds of a range as bytes. */
export function rangeBytes({ start, end }: KeyRange): ByteRange {
  return { start: rawKeyBytes(start), end: rawKeyBytes(end ?? '') }
}

/** A range as plain data. */
export function rangeJson({ start, end }: KeyRange): RangeJson {
  return end === undefined ? { start: hexOf(start) } : { start: hexOf(start), end: hexOf(end) }
}

/** Reads what {@link rangeJson} made. */
export function rangeFromJson({ start, end }: RangeJson): KeyRange {
  return { start: keyOfHex(start), end: end === undefined ? undefined : keyOfHex(end) }
}

/** The bytes of a key in hexadecimal digits. */
export function hexOf(key: RawKey): string {
  let digits = ''
  for (let at = 0; at < key.length; at++) digits += key.charCodeAt(at).toString(16).padStart(2, '0')
  return digits
}

/** The key of hexadecimal digits. */
export function keyOfHex(digits: string): RawKey {
  let key = ''
  for (let at = 0; at < digits.length; at += 2) {
    key += String.fromCharCode(Number.parseInt(digits.slice(at, at + 2), 16))
  }
  return key
}

/** Appends a range, or that there is none. */
export function writeRange(writer: ByteWriter, range: KeyRange | undefined): void {
  writer.uint8(range === undefined ? 0 : range.end === undefined ? 2 : 1)
  if (range === undefined) return
  writer.bytes(rawKeyBytes(range.start))
  if (range.end !== undefined) writer.bytes(rawKeyBytes(range.end))
}

/** Reads what {@link writeRange} wrote. */
export function readRange(reader: ByteReader): KeyRange | undefined {
  const kind = reader.uint8()
  if (kind === 0) return undefined
  if (kind > 2) throw malformed('an unknown kind of range')
  const start = readBound(reader)
  const end = kind === 1 ? readBound(reader) : undefined
  if (end !== undefined && end <= start) throw malformed('a range that ends where it begins')
  return { start, end }
}

function readBound(reader: ByteReader): RawKey {
  const bytes = reader.bytes()
  if (bytes.length > kvLimits.keyBytesMax) throw malformed('a bound that is longer than a key')
  return rawKey(bytes)
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed range: ${what}`)
}
