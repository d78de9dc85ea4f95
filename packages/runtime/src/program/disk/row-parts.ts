// Reads the parts of a row, `[size,"id",value]`, without parsing its value; see `snapshot-rows.ts`.
import { decodeUtf8 } from '@quorate/core'

const BYTE = { quote: 34, comma: 44, zero: 48, backslash: 92 }
const [BEFORE_VERSION, AFTER_VERSION] = ['{"version":', ',"state":']

export function idOfRow(row: Uint8Array): string {
  const text = decodeUtf8(row.subarray(row.indexOf(BYTE.quote), valueStartOf(row) - 1))
  // Parsing also gives a flat string, which is faster to look up.
  return JSON.parse(text) as string
}

export function jsonOfRow(row: Uint8Array): string {
  return decodeUtf8(row.subarray(valueStartOf(row), -1))
}

/** Returns the version of a record, or `undefined` unless the record begins with its version and state. */
export function versionOfRow(row: Uint8Array): number | undefined {
  let at = valueStartOf(row)
  if (!hasText(row, at, BEFORE_VERSION)) return undefined
  let version = 0
  for (at += BEFORE_VERSION.length; at < row.length && row[at] !== BYTE.comma; at++)
    version = 10 * version + (row[at] as number) - BYTE.zero
  return hasText(row, at, AFTER_VERSION) ? version : undefined
}

function valueStartOf(row: Uint8Array): number {
  let at = row.indexOf(BYTE.quote) + 1
  while (at < row.length && row[at] !== BYTE.quote) at += row[at] === BYTE.backslash ? 2 : 1
  return at + 2
}

function hasText(row: Uint8Array, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) if (row[start + at] !== text.charCodeAt(at)) return false
  return true
}
