// Tables as spreadsheets save them, read into records.
import { counted } from '../../output/report.ts'
import { CsvRows } from './csv-rows.ts'
import type { CsvRow } from './csv-rows.ts'
import { findSeparator } from './separator.ts'
import type { KnownOfTable } from './separator.ts'
import { RECORD_CHARACTERS_MAX } from './source-record.ts'
import type { SourceItem } from './source-record.ts'
import { Table } from './table.ts'
import type { TableOptions, TableRecord } from './table.ts'

/** How a table is to be read. */
export type CsvOptions = KnownOfTable & Omit<TableOptions, 'isWide' | 'sample'>

/** How rows are written. */
type RowForm = Pick<CsvLayout, 'separator' | 'quotes'>

/** How a table was found to be written. */
export interface CsvLayout {
  /** What parts the cells. */
  readonly separator: string
  /** Whether cells may be in quotes. */
  readonly quotes: boolean
  /** The names of the columns, as they stand in the file. */
  readonly names: readonly string[]
}

/**
 * The records of a table.
 *
 * @param head - the first part of the text, which `rest` continues
 * @param onLayout - called before the first record
 */
export async function* readCsv(
  head: string,
  rest: AsyncIterable<string>,
  options: CsvOptions,
  onLayout: (layout: CsvLayout) => void = () => {},
): AsyncGenerator<SourceItem> {
  const { separator, skip, line, isWide, sample } = findSeparator(head, options)
  const { quotes = true, onNote } = options
  const rows = new CsvRows(separator, RECORD_CHARACTERS_MAX, line, quotes)
  const table = new Table({ ...options, isWide, sample })
  let number = 0
  let isNoted = separator !== '\t'
  const itemsOf = function* (some: Iterable<CsvRow>): Generator<SourceItem> {
    for (const row of some) {
      if (!isNoted && row.cells.some((cell) => /^[^\r\n]*[\r\n][^\t]*\t/.test(cell))) {
        isNoted = true
        onNote?.(
          `line ${row.line} has a cell in quotes that goes on over lines and tabs; if quotes are ordinary characters use --no-quotes`,
        )
      }
      const record = table.add(row)
      if (record === undefined) continue
      if (number === 0) onLayout({ separator, quotes, names: table.names ?? [] })
      yield itemOf(record, ++number, { separator, quotes })
    }
  }
  yield* itemsOf(rows.add(head.slice(skip)))
  for await (const text of rest) yield* itemsOf(rows.add(text))
  yield* itemsOf(rows.end())
  const { trimmed } = rows
  if (trimmed === undefined) return
  onNote?.(
    `whitespace is trimmed from ${counted(trimmed.cells, 'unquoted cell')}, first on line ${trimmed.line} in column ${trimmed.column}${quotes ? '; quote a cell to keep its whitespace' : ''}`,
  )
}

function itemOf(record: TableRecord, number: number, form: RowForm): SourceItem {
  const { line, cells } = record
  if (record.problem === undefined) {
    const { fields } = record
    const text = rowText(cells, form)
    return { number, line, fields, isRow: true, value: JSON.stringify(fields), text }
  }
  const { problem, isFatal, text = rowText(cells, form) } = record
  return { number, line, problem, text, isFatal }
}

/** A row as text that is read as the same row. */
export function rowText(cells: readonly string[], { separator, quotes }: RowForm): string {
  if (!quotes) return cells.join(separator)
  return cells
    .map((cell) => {
      const isPlain = !cell.includes(separator) && !/^[\s"]|[\r\n]|\s$/.test(cell)
      return isPlain ? cell : `"${cell.replaceAll('"', '""')}"`
    })
    .join(separator)
}
