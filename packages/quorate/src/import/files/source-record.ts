// The content of a file, for all formats: valid and invalid records.

/** One record, and where it is. */
export interface SourceRecord {
  /** Counts records from 1. */
  readonly number: number
  /** The line on which it begins, counted from 1. */
  readonly line: number
  /** Its fields by name. A number that JavaScript would write in another way is the text from the file. */
  readonly fields: Readonly<Record<string, unknown>>
  /** Whether it is a row of a table, which has a field for each column. */
  readonly isRow?: true | undefined
  /** Its bytes as a value: the line of JSON, or the fields as JSON. */
  readonly value: string
  /** The text from the file, or an equivalent one. */
  readonly text: string
}

/** Something in a file that is no record. */
export interface BadRecord {
  /** Counts records from 1, those that are bad included. */
  readonly number: number
  /** The line on which it begins, counted from 1. */
  readonly line: number
  /** Why it is none. */
  readonly problem: string
  /** The text from the file, as far as it was kept. */
  readonly text: string
  /** Whether nothing after it can be read either. */
  readonly isFatal: boolean
}

/** What a file is made of. */
export type SourceItem = SourceRecord | BadRecord

/** Most characters of one record: room for the largest value with each of its bytes escaped. */
export const RECORD_CHARACTERS_MAX = 8_388_608
