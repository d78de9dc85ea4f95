// Lines of a text that arrives in pieces, with any line ending, and with a limit on the length that
// is kept.

export interface TextLine {
  /** Its number, counted from 1. */
  readonly line: number
  /** Its text, without its end; nothing of a line that is too long. */
  readonly text: string
  /** Whether it is longer than allowed. */
  readonly isTooLong: boolean
}

/**
 * Reads a text in pieces and yields its lines; `\n`, `\r\n` and `\r` end one. A line that is too long comes as
 * soon as it is: its end may be far away, or never come.
 */
export class TextLines {
  readonly #charactersMax: number
  #rest = ''
  #line = 1
  /** Whether the current line was too long, so that its rest is skipped. */
  #isGivenUp = false
  /** Whether the last piece ended with a carriage return, so that a line feed belongs to it. */
  #afterReturn = false

  /** @param charactersMax - of a longer line nothing is kept but that it was there */
  constructor(charactersMax: number) {
    this.#charactersMax = charactersMax
  }

  /** The lines that end in this piece. */
  *add(piece: string): Generator<TextLine> {
    if (piece === '') return
    let from = this.#afterReturn && piece.startsWith('\n') ? 1 : 0
    this.#afterReturn = piece.endsWith('\r')
    const ends = /\r\n|\n|\r/g
    ends.lastIndex = from
    for (let end = ends.exec(piece); end !== null; end = ends.exec(piece)) {
      yield* this.#take(piece.slice(from, end.index))
      from = ends.lastIndex
    }
    yield* this.#keep(piece.slice(from))
  }

  /** The last line, where it has no end of its own. */
  *end(): Generator<TextLine> {
    if (this.#rest !== '') yield* this.#take('')
  }

  *#keep(text: string): Generator<TextLine> {
    if (this.#isGivenUp) return
    this.#rest += text
    if (this.#rest.length <= this.#charactersMax) return
    this.#isGivenUp = true
    this.#rest = ''
    yield { line: this.#line, text: '', isTooLong: true }
  }

  *#take(text: string): Generator<TextLine> {
    yield* this.#keep(text)
    if (!this.#isGivenUp) yield { line: this.#line, text: this.#rest, isTooLong: false }
    this.#line++
    this.#rest = ''
    this.#isGivenUp = false
  }
}
