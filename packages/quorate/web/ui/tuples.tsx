// Shows tuple keys, and lets the user choose between typing a string and a tuple.
import type { JSX } from 'preact'
import { tupleIn, tupleText } from '../../src/json/tuple-json.ts'
import type { Bytes } from '../../src/server/console/view.ts'
import { printable } from './format.ts'
import { Segments } from './parts.tsx'

/** A tuple is a JSON array, and a string that looks like a tuple is quoted. */
export function shownKey(key: Bytes): string {
  if (typeof key !== 'string') return printable(key)
  return printable(tupleIn(key) === undefined ? (tupleText(key) ?? key) : JSON.stringify(key))
}

/** `value` is `string` or `tuple`. */
export function KeyType(props: { value: string; set: (value: string) => void }): JSX.Element {
  return <Segments label="Read as" options={{ string: 'String', tuple: 'Tuple' }} {...props} />
}
