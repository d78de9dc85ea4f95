// A table with a row of names as records: finds the names below titles, and reports rows that do
// not fit instead of assigning a value to another name.
import { counted } from '../../output/report.ts'
import type { CsvRow } from './csv-rows.ts'
import { isNumber, judgeNames } from './names.ts'

/** The user's options for the names. */
export interface TableOptions {
  /** The line on which the names are. Default: the first one that holds more than a title. */
  readonly headerLine?: number | undefined
  /** The names, where the file has none. */
  readonly columns?: readonly string[] | undefined
  /** Fields that other options refer to: a row with one of them holds the names. */
  readonly expected?: readonly string[] | undefined
  /** Whether any of the first rows has several values: a row of one is then a title. */
  readonly isWide: boolean
  /** The first rows, which show whether the names are some. */
  readonly sample: readonly CsvRow[]
  /** Called with what was passed over. */
  onNote?(note: string): void
}

/** A row as a record, or why it is none. */
export type TableRecord = { readonly line: number; readonly cells: readonly string[] } & (
  | { readonly fields: Readonly<Record<string, string>>; readonly problem?: undefined }
  | { readonly problem: string; readonly isFatal: boolean; readonly text?: string | undefined }
)

/** The text of a cell; exports write `="007"` so that spreadsheets keep the zeros of 007. */
function textOf(cell: string): string {
  return /^="([^"]*)"$/.exec(cell)?.[1] ?? cell
}

/** What an unnamed first column is called. */
const ROW_NUMBERS = 'column1'

/** Makes records of rows, one after the other. */
export class Table {
  readonly #options: TableOptions
  #names: readonly string[] | undefined
  /** The row with the names, as they are in the file. */
  #header: Pick<CsvRow, 'line' | 'cells'> | undefined
  #hasRepeated = false
  /** Rows of one value above the names. */
  readonly #titles: CsvRow[] = []
  #hasRecord = false

  constructor(options: TableOptions) {
    this.#options = options
    if (options.headerLine === undefined) this.#names = options.columns
  }

  /** The names of the columns, once they are known. */
  get names(): readonly string[] | undefined {
    return this.#names
  }

  /** What a row gives: nothing for names, titles and rows without a value. */
  add(row: CsvRow): TableRecord | undefined {
    const { line, cells, problem, text } = row
    if (problem !== undefined) return { line, cells, problem, text, isFatal: false }
    const filled = cells.reduce((last, cell, at) => (cell === '' ? last : at + 1), 0)
    if (filled === 0) return undefined
    if (this.#names !== undefined) {
      const isHeader = this.#repeats(row, this.#names) || this.#isHeaderAgain(row)
      return isHeader ? undefined : this.#record(row, filled, this.#names)
    }
    const { headerLine, isWide } = this.#options
    if (headerLine !== undefined && line < headerLine) return undefined
    if (headerLine === undefined && isWide && filled === 1) {
      this.#titles.push(row)
      return undefined
    }
    const why = this.#whyNoTitles(row, filled) ?? this.#whyNoNames(row, filled)
    return why === undefined ? undefined : { line, cells, problem: why, isFatal: true }
  }

  /** Whether the first row holds the names that the user has given for a table without any. */
  #repeats({ line, cells }: CsvRow, names: readonly string[]): boolean {
    if (this.#hasRecord || this.#header !== undefined) return false
    const isSame = names.every((name, at) => cells[at]?.toLowerCase() === name.toLowerCase())
    if (!isSame) return false
    this.#header = { line, cells }
    this.#options.onNote?.(`line ${line} has the names of --columns, and is no record`)
    return true
  }

  /** Whether a row is the one with the names once more: files were joined, or pages printed. */
  #isHeaderAgain({ line, cells }: CsvRow): boolean {
    const header = this.#header
    // A list of words may have its own name in it.
    if (header === undefined || header.cells.length < 2) return false
    const isAgain = header.cells.every((name, at) => cells[at] === name)
    if (!isAgain) return false
    if (!this.#hasRepeated) {
      this.#options.onNote?.(
        `line ${line} repeats the names of line ${header.line}, and is no record, nor are others like it`,
      )
    }
    this.#hasRepeated = true
    return true
  }

  /** Why the rows above the names may be no titles; there are none with `headerLine`. */
  #whyNoTitles({ line, cells }: CsvRow, filled: number): string | undefined {
    const names = cells.slice(0, filled)
    const areNames = names.every((cell, at) => (cell !== '' || at === 0) && !isNumber(cell))
    for (const [at, title] of this.#titles.entries()) {
      const text = JSON.stringify(title.cells[0])
      const next = this.#titles[at + 1]?.line ?? line
      // A single word right above other cells may also be the only name in the row.
      const isTitle = title.cells.length > 1 || next > title.line + 1 || /[\s#:]/.test(text)
      if (!areNames || !isTitle) {
        return `it has ${filled} cells, but ${text} on line ${title.line} names one column; say on which line the names are with --header-line, or choose another --separator`
      }
      this.#options.onNote?.(
        `line ${title.line} (${text}) is taken for a title: the names are on line ${line}`,
      )
    }
    return undefined
  }

  /** Takes the names of columns from a row, or says why it cannot. */
  #whyNoNames({ line, cells }: CsvRow, filled: number): string | undefined {
    // Separators at the end of each line make no further column.
    const header = cells.slice(0, filled)
    const names = this.#options.columns ?? this.#named(line, header)
    this.#names = names
    this.#header = { line, cells: header }
    if (this.#options.headerLine === undefined) {
      const other = this.#otherTable(line, names)
      if (other !== undefined) {
        return `it has ${counted(names.length, 'cell')}, but most rows from line ${other.line} on have ${other.cells.length}: say with --header-line which line has the names of columns (--header-line ${line} for this one)`
      }
      if (!this.#areNames(line, header)) {
        return `it may be the first record: name the columns with --columns, or say with --header-line which line has their names (--header-line ${line} for this one)`
      }
    }
    const empty = names.findIndex((name) => name === '')
    const again = names.findIndex((name, at) => names.indexOf(name) !== at)
    if (empty === -1 && again === -1) return undefined
    const what =
      empty === -1
        ? `the name ${JSON.stringify(names[again])} is that of columns ${names.indexOf(names[again] as string) + 1} and ${again + 1}`
        : `column ${empty + 1} has no name`
    return `${what}; if the names are on another line, say which with --header-line, or give them with --columns`
  }

  /**
   * The first row of another table, where rows of two cells, such as `Date;2024-01-31`, are above the one that is
   * meant: they would be loaded before a row does not fit.
   */
  #otherTable(line: number, names: readonly string[]): CsvRow | undefined {
    const below = this.#below(line)
    const fits = ({ cells }: CsvRow): boolean =>
      cells.length >= names.length && cells.slice(names.length).every((cell) => cell === '')
    const [first] = below
    const other = below.find((row) => !fits(row))
    if (first === undefined || other === undefined || !fits(first)) return undefined
    const alike = below.filter(({ cells }) => cells.length === other.cells.length)
    return alike.length * 2 > below.length ? other : undefined
  }

  /** Names the column of row numbers that data frames are saved with. */
  #named(line: number, names: readonly string[]): readonly string[] {
    const [first, ...others] = names
    if (first !== '' || others.length === 0 || others.includes('')) return names
    if (this.#options.expected?.includes(ROW_NUMBERS) !== true) {
      this.#options.onNote?.(
        `column 1 has no name on line ${line}: it is called ${ROW_NUMBERS}, unless --columns names all columns`,
      )
    }
    return [ROW_NUMBERS, ...others]
  }

  /** Whether a row holds names; where that is a guess, the user gets a note. */
  #areNames(line: number, names: readonly string[]): boolean {
    const verdict = judgeNames(names, this.#below(line), this.#options.expected)
    if (verdict === 'guess') {
      const shown = names.slice(0, 3).map((name) => JSON.stringify(name))
      const more = names.length > 3 ? ', …' : ''
      this.#options.onNote?.(
        `line ${line} (${shown.join(', ')}${more}) is taken for the names of columns; if it is a record, give names with --columns`,
      )
    }
    return verdict !== 'unclear'
  }

  #mayBeNames(line: number, cells: readonly string[]): boolean {
    if (cells[0] === '') return false
    return judgeNames(cells, this.#below(line), this.#options.expected) === 'names'
  }

  /** Those of the first rows that follow a line and can be read. */
  #below(line: number): readonly CsvRow[] {
    return this.#options.sample.filter((row) => row.line > line && row.problem === undefined)
  }

  #record({ line, cells }: CsvRow, filled: number, names: readonly string[]): TableRecord {
    if (cells.length < names.length || filled > names.length) {
      const where = this.#header === undefined ? '' : ` on line ${this.#header.line}`
      const help =
        this.#hasRecord || this.#header === undefined
          ? ''
          : '; if other names are below, say on which line with --header-line'
      const problem = `it has ${counted(Math.max(filled, cells.length), 'cell')} for the ${names.length} columns that are named${where}${help}`
      return { line, cells, problem, isFatal: false }
    }
    this.#note(line, cells.slice(0, names.length))
    return {
      line,
      cells,
      fields: Object.fromEntries(names.map((name, at) => [name, textOf(cells[at] as string)])),
    }
  }

  /**
   * Rows that often are not records cannot be distinguished from them: they are loaded, with a note
   * to the user.
   */
  #note(line: number, cells: readonly string[]): void {
    const isFirst = !this.#hasRecord
    this.#hasRecord = true
    if (isFirst && this.#header === undefined && this.#mayBeNames(line, cells)) {
      this.#options.onNote?.(
        `line ${line} is taken for a record; if it holds other names, use --header-line ${line}`,
      )
      return
    }
    const empty = cells.filter((cell) => cell === '').length
    const isLine = isFirst && !cells.some((cell) => /[\p{L}\p{N}]/u.test(cell))
    if (empty === 0 && !isLine) return
    const isSum = /^(?:grand |sub)?totals?:?$/i.test(cells[0] as string)
    const isUnits = isLine || (isFirst && cells[0] === '' && empty * 2 > cells.length)
    if (!isSum && !isUnits) return
    const what = isSum ? 'sums' : 'units'
    this.#options.onNote?.(`line ${line} is taken for a record; if it holds ${what}, remove it`)
  }
}
