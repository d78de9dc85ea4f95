// Estimates the heap of a record's index entries without encoding them. Each element of an indexed
// array repeats the key and the other fields, so the entries can be far larger than their record.
import { QuorateError } from '@quorate/core'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { PRINTABLE, STRING_LENGTH_MAX } from './index-entries.ts'
import { isArrayField, pathOf } from './index-fields.ts'
import { ENTRY_BYTES } from './index-rows.ts'

/** The limit on the entries of one record in one index. A replica holds them all while it changes them. */
export const RECORD_ENTRY_BYTES_MAX = 1_048_576
/** The most that a part of an entry takes, with its separator. */
const PART_BYTES = { number: 13, other: 2, hash: 64, encodedCharacter: 3 }

/** Reads a property, perhaps as it was before a command. */
type Read = (container: Container, key: string | number) => unknown

const readCurrent: Read = (container, key) => container[key]

/** Returns a function that measures a record's entries. It counts only to just beyond their limit. */
export function entrySizer(
  fields: readonly string[],
): (key: string, state: Container, read?: Read) => number {
  const [paths, arrayAt] = [fields.map(pathOf), fields.findIndex(isArrayField)]
  return (key, state, read = readCurrent) => {
    let repeated = ENTRY_BYTES + textBytes(key)
    let items: unknown
    for (let at = 0; at < paths.length; at++) {
      let value: unknown = state
      for (const name of paths[at] as readonly string[])
        value = isContainer(value) ? read(value, name) : undefined
      if (at === arrayAt) items = value
      else repeated += partBytes(value)
    }
    if (arrayAt < 0) return repeated
    if (!isContainer(items) || !Array.isArray(items)) return 0
    let bytes = 0
    for (let at = read(items, 'length') as number; at > 0 && bytes <= RECORD_ENTRY_BYTES_MAX; at--)
      bytes += repeated + partBytes(read(items, at - 1))
    return bytes
  }
}

/** Measures records in all indexes of a store, for the host that runs its commands. */
export class EntrySizes {
  /** The top-level fields of a state on which entries depend. */
  readonly roots: ReadonlySet<string>
  readonly #sizers: readonly (readonly [name: string, sizeOf: ReturnType<typeof entrySizer>])[]

  constructor(indexes: Readonly<Record<string, readonly string[]>>) {
    const fields = Object.values(indexes).flat()
    this.roots = new Set(fields.map((field) => pathOf(field)[0] as string))
    this.#sizers = Object.entries(indexes).map(([name, own]) => [name, entrySizer(own)])
  }

  bytesOf(key: string, state: Container | undefined, read?: Read): number {
    let bytes = 0
    if (state !== undefined)
      for (const [, sizeOf] of this.#sizers) bytes += sizeOf(key, state, read)
    return bytes
  }

  /**
   * @param subject - names the record in the error
   * @throws QuorateError `LIMIT_EXCEEDED` if an index could not hold the record
   */
  check(key: string, state: Container | undefined, subject: string): void {
    for (const [name, sizeOf] of this.#sizers) {
      if (state === undefined || sizeOf(key, state) <= RECORD_ENTRY_BYTES_MAX) continue
      const message = `the entries of ${subject} in the index "${name}" must take at most ${RECORD_ENTRY_BYTES_MAX} bytes; shorten its array, or keep each element in a record of its own`
      throw new QuorateError('LIMIT_EXCEEDED', message)
    }
  }
}

function partBytes(value: unknown): number {
  if (typeof value === 'number') return PART_BYTES.number
  if (typeof value !== 'string') return PART_BYTES.other
  if (value.length <= STRING_LENGTH_MAX) return PART_BYTES.other + textBytes(value)
  return PART_BYTES.other + textBytes(value.slice(0, STRING_LENGTH_MAX)) + PART_BYTES.hash
}

function textBytes(text: string): number {
  return PRINTABLE.test(text) ? text.length : PART_BYTES.encodedCharacter * text.length
}
