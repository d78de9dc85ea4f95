// Finds the separator of a table. Spreadsheets use that of their locale, and a file does not name
// it; but the right one occurs equally often on each of the first lines.
import { CommandEnd } from '../../process/exit-codes.ts'
import { CsvRows } from './csv-rows.ts'
import type { CsvRow } from './csv-rows.ts'

/** The separators that are looked for, those that are more usual first. */
const SEPARATORS = [',', ';', '\t', '|'] as const
const ROWS = 20

/** A separator, and what of the text is before the table. */
interface FoundSeparator {
  readonly separator: string
  /** Characters at the beginning that are not part of the table. */
  readonly skip: number
  /** The line on which the rest begins, counted from 1. */
  readonly line: number
  /** Whether it separates most of the first rows, and any of them has several values. */
  readonly isWide: boolean
  /** The first rows. */
  readonly sample: readonly CsvRow[]
}

/** What is known of a table before it is read. */
export interface KnownOfTable {
  /** The name of the file, for messages. */
  readonly name: string
  /** What parts the cells, one character. Default: what fits the first rows. */
  readonly separator?: string | undefined
  /** Whether cells may be in quotes; otherwise those are ordinary characters. Default `true`. */
  readonly quotes?: boolean | undefined
  /** The line with the names of columns: what is above it is not part of the table. */
  readonly headerLine?: number | undefined
  /** Whether the first part of the text is all of it, so that its last line is a row. */
  readonly isWhole: boolean
}

/**
 * Finds the separator of a table by its first part.
 *
 * @throws CommandEnd `usage` where two fit equally well
 */
export function findSeparator(head: string, known: KnownOfTable): FoundSeparator {
  // Excel writes and reads a first line that names it.
  const named = /^"?sep=([^\r\n])"?[^\S\r\n]*(?:\r\n|\n|\r|$)/i.exec(head)
  const first = { at: named?.[0].length ?? 0, line: named === null ? 1 : 2 }
  // Titles above the names are text of any kind, with quotes that are never closed.
  const { at: skip, line } = startOf(head, known.headerLine ?? 1, first)
  const given = known.separator ?? named?.[1]
  const table = head.slice(skip)
  const scores = (given === undefined ? SEPARATORS : [given]).map((separator) =>
    scoreOf(firstRows(table, separator, line, known), separator),
  )
  const best = scores.reduce((a, b) => (isBetter(b, a) ? b : a))
  const { separator, columns, rows } = best
  const isSplit = columns > 1
  const rival = scores.find((other) => isSplit && other !== best && !isBetter(best, other))
  if (rival === undefined) {
    // A separator at the end of each line makes no further column, and of a list no titles.
    const isWide =
      isSplit && rows.some(({ cells }) => cells.filter((cell) => cell !== '').length > 1)
    return { separator, skip, line, isWide, sample: rows }
  }
  throw new CommandEnd(
    'usage',
    `${known.name}, line ${line}: cells may be separated by ${shown(best.separator)} or ${shown(rival.separator)}; choose one with --separator`,
  )
}

/** Where a line begins; where the text has fewer lines, the place that is given. */
function startOf(
  text: string,
  wanted: number,
  from: { readonly at: number; readonly line: number },
): { readonly at: number; readonly line: number } {
  const ends = /\r\n|\n|\r/g
  ends.lastIndex = from.at
  for (let line = from.line; line < wanted; line++) if (ends.exec(text) === null) return from
  return wanted > from.line ? { at: ends.lastIndex, line: wanted } : from
}

interface Score {
  readonly separator: string
  /** The first rows, as it parts them. */
  readonly rows: readonly CsvRow[]
  /** How many of the first rows have the same number of cells, in parts of one. */
  readonly alike: number
  /** That number of cells. */
  readonly columns: number
  /** How many rows have a cell in which a bracket is opened or closed, but not both. */
  readonly cut: number
}

function isBetter(a: Score, b: Score): boolean {
  // A separator that occurs nowhere is alike everywhere.
  if (a.columns < 2 || b.columns < 2) return a.columns > b.columns
  if (a.alike !== b.alike) return a.alike > b.alike
  // In "size (width, height)" the comma separates no cells.
  if (a.cut !== b.cut) return a.cut < b.cut
  return a.columns > b.columns
}

function firstRows(
  table: string,
  separator: string,
  line: number,
  { isWhole, quotes }: KnownOfTable,
): CsvRow[] {
  const reader = new CsvRows(separator, table.length + 1, line, quotes)
  const rows: CsvRow[] = []
  for (const some of [reader.add(table), isWhole ? reader.end() : []]) {
    for (const row of some) {
      if (row.problem === undefined && row.cells.every((cell) => cell === '')) continue
      rows.push(row)
      if (rows.length === ROWS) return rows
    }
  }
  return rows
}

function scoreOf(rows: readonly CsvRow[], separator: string): Score {
  const widths = new Map<number, number>()
  for (const { cells, problem } of rows) {
    const width = problem === undefined ? cells.length : 0
    widths.set(width, (widths.get(width) ?? 0) + 1)
  }
  const [columns, count] = [...widths].reduce(
    (a, b) => (b[1] > a[1] || (b[1] === a[1] && b[0] > a[0]) ? b : a),
    [0, 0],
  )
  const alike = rows.length === 0 ? 0 : count / rows.length
  return { separator, rows, columns, alike, cut: rows.filter(isCut).length }
}

function isCut({ cells }: CsvRow): boolean {
  return cells.some((cell) => cell.split('(').length !== cell.split(')').length)
}

function shown(separator: string): string {
  return separator === '\t' ? 'tabs' : JSON.stringify(separator)
}
