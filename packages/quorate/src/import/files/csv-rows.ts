// Rows of comma-separated text as it comes. Libraries for it count lines wrongly where line ends are
// mixed, and lose what follows a row that they cannot read; a load has to name the one and keep the other.

export interface CsvRow {
  /** The line on which it begins, counted from 1. */
  readonly line: number
  /** Its cells, without spaces around them; quoted text is unchanged. */
  readonly cells: readonly string[]
  /** Why it cannot be read. */
  readonly problem?: string | undefined
  /** The text, if it cannot be read. */
  readonly text?: string | undefined
}

const quote = '"'
const lineFeed = 0x0a
const carriageReturn = 0x0d

/** Reads a text in pieces and yields its rows, by RFC 4180 and with common deviations. */
export class CsvRows {
  /** How many unquoted cells have lost whitespace, and where the first is. */
  trimmed: { cells: number; readonly line: number; readonly column: number } | undefined
  readonly #separator: string
  readonly #charactersMax: number
  readonly #hasQuotes: boolean
  #text = ''
  #line: number
  /** Whether the current line is invalid, so that its rest is skipped. */
  #isGivenUp = false

  /**
   * @param separator - one character
   * @param charactersMax - a longer row is a problem
   * @param line - the number of the first line
   * @param hasQuotes - whether cells may be in quotes; otherwise those are ordinary characters
   */
  constructor(separator: string, charactersMax: number, line = 1, hasQuotes = true) {
    this.#hasQuotes = hasQuotes
    this.#separator = separator
    this.#charactersMax = charactersMax
    this.#line = line
  }

  /** The rows that end in this piece. */
  *add(piece: string): Generator<CsvRow> {
    this.#text += piece
    if (this.#isGivenUp && !this.#passOver()) return
    yield* this.#rows(false)
  }

  /** The last row, where it has no end of its own. */
  *end(): Generator<CsvRow> {
    yield* this.#rows(true)
  }

  *#rows(isLast: boolean): Generator<CsvRow> {
    let from = 0
    while (from < this.#text.length) {
      const row = new RowReading(this.#text, from, this.#separator, isLast, this.#hasQuotes)
      const isLong = (row.hasEnded ? row.at : this.#text.length) - from > this.#charactersMax
      if (!row.hasEnded && !isLong && !isLast) break
      const line = this.#line
      if (row.problem === undefined && row.hasEnded && !isLong) {
        this.#line += row.lines
        from = row.at
        for (const column of row.trimmedColumns)
          (this.trimmed ??= { cells: 0, line, column }).cells++
        yield { line, cells: row.cells }
        continue
      }
      // The next line may be valid again: only this one is skipped.
      const end = lineEnd(this.#text, from)
      this.#line++
      const text = this.#text.slice(from, end.at).slice(0, this.#charactersMax)
      const tooLong = `it is longer than ${this.#charactersMax} characters`
      const why = row.problem ?? (row.isInQuotes ? UNCLOSED : tooLong)
      from = end.next
      this.#isGivenUp = end.at === this.#text.length && !isLast
      yield { line, cells: [], problem: why, text }
    }
    this.#text = this.#text.slice(from)
  }

  /** Drops what is left of a line; `false` where its end has not come. */
  #passOver(): boolean {
    const { at, next } = lineEnd(this.#text, 0)
    // A line feed may follow the carriage return that came last.
    const isOpen =
      at === this.#text.length || (this.#text[at] === '\r' && at + 1 === this.#text.length)
    this.#text = this.#text.slice(isOpen ? at : next)
    this.#isGivenUp = isOpen
    return !isOpen
  }
}

const HELP = 'if quotes are ordinary characters use --no-quotes'
const UNCLOSED = `a quote begins on it that is never closed; ${HELP}`

class RowReading {
  readonly cells: string[] = []
  readonly trimmedColumns: number[] = []
  at: number
  lines = 1
  /** Whether its end has come. */
  hasEnded = false
  isInQuotes = false
  problem: string | undefined

  constructor(text: string, from: number, separator: string, isLast: boolean, hasQuotes: boolean) {
    this.at = from
    const separatorCode = separator.charCodeAt(0)
    for (;;) {
      const start = skipBlanks(text, this.at, separatorCode)
      const cell =
        hasQuotes && text[start] === quote
          ? this.#quoted(text, start, separatorCode, isLast)
          : undefined
      if (this.problem !== undefined || this.isInQuotes) return
      const end = cell === undefined ? cellEnd(text, start, separatorCode) : this.at
      // A line feed may follow the carriage return that came last.
      const isOpen =
        end >= text.length || (text.charCodeAt(end) === carriageReturn && end + 1 === text.length)
      if (isOpen && !isLast) return
      this.cells.push(cell ?? this.#unquoted(text.slice(this.at, end)))
      if (text.charCodeAt(end) !== separatorCode) {
        this.at = lineEnd(text, end).next
        this.hasEnded = true
        return
      }
      this.at = end + 1
    }
  }

  #unquoted(text: string): string {
    const cell = text.trim()
    // The byte order mark of a joined file is not data.
    if (cell !== text && `\uFEFF${cell}` !== text) this.trimmedColumns.push(this.cells.length + 1)
    return cell
  }

  /**
   * A cell in quotes, where a doubled quote means one; `at` is then the position after the cell.
   */
  #quoted(text: string, start: number, separator: number, isLast: boolean): string {
    let value = ''
    let from = start + 1
    this.isInQuotes = true
    for (;;) {
      const close = text.indexOf(quote, from)
      if (close === -1 || (close + 1 === text.length && !isLast)) return value
      value += text.slice(from, close)
      from = close + 2
      if (text[close + 1] !== quote) {
        this.at = skipBlanks(text, close + 1, separator)
        break
      }
      value += quote
    }
    this.isInQuotes = false
    this.lines += value.match(/\r\n|\n|\r/g)?.length ?? 0
    const next = text.charCodeAt(this.at)
    const isEnd = this.at >= text.length || next === separator || isLineEnd(next)
    if (!isEnd) {
      this.problem = `${JSON.stringify(text[this.at])} follows a closing quote in column ${this.cells.length + 1}; a quote inside quotes is written twice; ${HELP}`
    }
    return value
  }
}

function isLineEnd(code: number): boolean {
  return code === lineFeed || code === carriageReturn
}

/** Moves past spaces, and past the byte order marks of files that were joined. */
function skipBlanks(text: string, from: number, separator: number): number {
  let at = from
  for (let code = text.charCodeAt(at); isBlank(code) && code !== separator;) {
    code = text.charCodeAt(++at)
  }
  return at
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09 || code === 0xa0 || code === 0xfeff
}

function cellEnd(text: string, from: number, separator: number): number {
  let at = from
  while (at < text.length) {
    const code = text.charCodeAt(at)
    if (code === separator || isLineEnd(code)) break
    at++
  }
  return at
}

/** Where the line ends that a position is on, and where the next begins. */
function lineEnd(text: string, from: number): { readonly at: number; readonly next: number } {
  let at = from
  while (at < text.length && !isLineEnd(text.charCodeAt(at))) at++
  const isPair = text.charCodeAt(at) === carriageReturn && text.charCodeAt(at + 1) === lineFeed
  return { at, next: Math.min(text.length, at + (isPair ? 2 : 1)) }
}
