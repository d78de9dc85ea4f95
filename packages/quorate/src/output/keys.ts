// Keys, prefixes and ranges as text for people. JSON output has the stored text of tuples instead.
import type { Key } from '@quorate/core'
import type { RangeJson } from '@quorate/kv'
import { textOf } from '../json/bytes-json.ts'
import { tupleIn, tupleText } from '../json/tuple-json.ts'
import { printable, shown } from './report.ts'

/** A tuple is a JSON array. A string that looks like a tuple is quoted on a terminal; scripts get it unchanged. */
export function shownKey(key: Key): string {
  const bytes = Buffer.from(key)
  const text = textOf(bytes) ?? ''
  const json = process.stdout.isTTY && tupleIn(text) ? JSON.stringify(text) : tupleText(text)
  return json === undefined ? shown(bytes) : printable(json)
}

/** A prefix of whole tuple parts is shown as `["users",…]`. */
export function shownPrefix(prefix: Key): string {
  const bytes = Buffer.from(prefix)
  const json = tupleText(textOf(bytes) ?? '')
  return json?.endsWith(',""]') ? printable(`${json.slice(0, -3)}…]`) : shown(bytes)
}

/** For example `a .. m`; an open side is left out. */
export function shownRange({ start, end = '' }: RangeJson): string {
  const bounds = [start, end].map((hex) => hex && shownKey(Buffer.from(hex, 'hex')))
  return bounds.join(' .. ').trim()
}
