// Converts records to entries of a store. Entries that a host would refuse are found before they
// are sent, and reported with their line.
import { kvLimits } from '@quorate/kv'
import type { SourceRecord } from '../files/source-record.ts'
import {
  RecordProblem,
  compileTemplate,
  compileTupleTemplate,
  fieldOf,
  fieldsOfTemplate,
  valueOf,
} from './template.ts'
import type { TextOrBytes } from './template.ts'

/** A key with its value, ready to be written. */
export interface Entry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The remaining lifetime in milliseconds. */
  readonly ttlMs: number | undefined
}

/** How records become entries. */
export interface EntryOptions {
  /** The template of the key. */
  readonly key: string
  /** Whether the template is a tuple. */
  readonly tuple?: boolean | undefined
  /** The field that is the value. Default: the record as JSON. */
  readonly value?: string | undefined
  /** The field with the lifetime of a key in milliseconds. */
  readonly ttl?: string | undefined
}

/** Makes the function that turns records into entries; it throws {@link RecordProblem}. */
export function compileEntry(options: EntryOptions): (record: SourceRecord) => Entry {
  const keyOf = (options.tuple === true ? compileTupleTemplate : compileTemplate)(options.key)
  const { value: valueField, ttl } = options
  return (record) => {
    if (valueField === 'value' && isStoreRecord(record))
      throw new RecordProblem(
        'it is a record of a custom store: use "quorate stores import STORE FILE"',
      )
    const name = keyOf(record)
    const key = bytesOf(name, 'key', kvLimits.keyBytesMax)
    if (key.length === 0) throw new RecordProblem('its key would be empty')
    if (typeof name === 'string' && name.includes('\uFFFD') && !isEntryLine(record)) {
      throw new RecordProblem(
        'its key holds U+FFFD, which another program has put in place of a letter, so that different keys may be alike: correct the file, or make the key of other fields',
      )
    }
    const given = valueField === undefined ? record.value : fieldOf(record, valueField)
    const value = bytesOf(given, 'value', kvLimits.valueBytesMax)
    // The output of `scan --json` includes the remaining lifetime.
    const ttlField = ttl ?? (valueField !== undefined && isEntryLine(record) ? 'ttlMs' : undefined)
    return { key, value, ttlMs: ttlField === undefined ? undefined : ttlOf(record, ttlField) }
  }
}

/** The fields that the user's options refer to. */
export function fieldsOfEntries({ key, value, ttl }: EntryOptions): readonly string[] {
  return [...fieldsOfTemplate(key), value, ttl].filter((name) => name !== undefined)
}

/** Whether a record is a line that `scan --json` or `export` has written. */
function isEntryLine({ fields }: Pick<SourceRecord, 'fields'>): boolean {
  const names = Object.keys(fields)
  const known = ['key', 'value', 'version', 'ttlMs']
  return (
    ['key', 'value', 'version'].every((name) => names.includes(name)) &&
    names.every((name) => known.includes(name))
  )
}

/** Whether a record is a line that `stores export` has written. */
function isStoreRecord({ fields }: SourceRecord): boolean {
  return !('value' in fields) && ['key', 'version', 'state'].every((name) => name in fields)
}

function bytesOf(given: TextOrBytes, what: string, max: number): Uint8Array {
  if (typeof given === 'string' && !given.isWellFormed()) {
    throw new RecordProblem(`its ${what} holds half a character (a lone surrogate)`)
  }
  const bytes = typeof given === 'string' ? Buffer.from(given) : given
  if (bytes.length <= max) return bytes
  throw new RecordProblem(`its ${what} has ${bytes.length} bytes; a ${what} has at most ${max}`)
}

function ttlOf(record: SourceRecord, field: string): number | undefined {
  const value = valueOf(record, field)
  if (value === undefined && record.isRow === true) fieldOf(record, field)
  if (value === undefined || value === null || value === '') return undefined
  const ttlMs = Number(value)
  if (Number.isSafeInteger(ttlMs) && ttlMs >= 1) return ttlMs
  throw new RecordProblem(
    `its field ${JSON.stringify(field)} holds no number of milliseconds from 1`,
  )
}
