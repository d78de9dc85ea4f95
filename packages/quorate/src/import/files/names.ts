// Tells names of columns from a record: in a table without names, its first record would otherwise become
// them and be lost.
import type { CsvRow } from './csv-rows.ts'

/**
 * What the first row of a table is: the names; a guess that it is, without a sign of them; or unclear, so that
 * the user has to decide.
 */
export type NamesVerdict = 'names' | 'guess' | 'unclear'

const NUMBER = /^[-+]?[\d.,]*\d$/
const YEAR = /^(?:18|19|20|21)\d\d$/
/** Dates, times, addresses, identifiers, booleans: nothing that a column is called. */
const VALUE =
  /^(?:\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}(?:[T ].*)?|\d{1,2}:\d\d.*|[^\s@]+@[^\s@]+|\w+:\/\/.*|[\da-f]{8}-[\da-f-]{27}|true|false)$/i
const USUAL =
  /^(?:_?id|city|code|count|country|date|e-?mail|host|index|key|name|number|time|title|ttl|type|url|user|uuid|value|version)s?$/i
const IDENTIFIER = /^(?:[a-z_][\w.-]*|[A-Z_][A-Z\d_]*)$/

/** Whether a cell holds a number. */
export function isNumber(cell: string): boolean {
  return NUMBER.test(cell)
}

/**
 * Judges the first row of a table.
 *
 * @param below - the first rows that follow it
 * @param expected - fields that the user's options refer to
 */
export function judgeNames(
  names: readonly string[],
  below: readonly CsvRow[],
  expected: readonly string[] = [],
): NamesVerdict {
  const cellsOf = (column: number): string[] =>
    below.map(({ cells }) => cells[column] ?? '').filter((cell) => cell !== '')
  const isCertain = names.some((name, column) => {
    const isExpected = expected.some((field) => field.toLowerCase() === name.toLowerCase())
    const cells = cellsOf(column)
    const isOther = !isValue(name) && cells.length > 0 && cells.every(isValue)
    // Without a name is the column of row numbers that data frames are saved with.
    return isExpected || isOther || USUAL.test(name) || (name === '' && column === 0)
  })
  if (isCertain) return 'names'
  const [first = ''] = names
  if (isValue(first) || names.some((name) => isNumber(name) && !YEAR.test(name))) return 'unclear'
  const isLikely = names.every(
    (name, column) =>
      IDENTIFIER.test(name) && cellsOf(column).every((cell) => formOf(cell) !== formOf(name)),
  )
  const isList = names.length === 1
  if (isLikely) return isList ? 'guess' : 'names'
  return isList ? 'unclear' : 'guess'
}

function isValue(cell: string): boolean {
  return isNumber(cell) || VALUE.test(cell)
}

/** What kinds of characters a text has, in order: `Ann Lee` and `Bob Fox` have the same form. */
function formOf(text: string): string {
  return text
    .replace(/\p{Ll}+/gu, 'a')
    .replace(/\p{Lu}+/gu, 'A')
    .replace(/\d+/g, '0')
}
