// The terminal of a program that fills it: its own screen, keys as they are pressed, and everything as it was
// afterwards.
import type { ReadStream, WriteStream } from 'node:tty'
import { printable } from '../../output/report.ts'
import type { Line, Room } from './frame.ts'

/** A key that means something. */
export type Key = 'end' | 'up' | 'down'

/** What a terminal sends for keys. */
const KEYS: Readonly<Record<string, Key>> = {
  q: 'end',
  '\u0003': 'end',
  '\u001b[A': 'up',
  '\u001bOA': 'up',
  '\u001b[B': 'down',
  '\u001bOB': 'down',
}

const STYLES = { title: '\u001b[1m', problem: '\u001b[31m' } as const

/** A terminal that is filled. */
export class Screen {
  readonly #input: ReadStream
  readonly #output: WriteStream
  readonly #isColoured: boolean
  readonly #listen: (data: Buffer) => void

  /** Takes the terminal; calls `onKey` for keys. */
  constructor(
    input: ReadStream,
    output: WriteStream,
    env: Readonly<Record<string, string | undefined>>,
    onKey: (key: Key) => void,
  ) {
    this.#input = input
    this.#output = output
    this.#isColoured = (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb'
    this.#listen = (data) => {
      const key = KEYS[data.toString()]
      if (key !== undefined) onKey(key)
    }
    output.write('\u001b[?1049h\u001b[?25l')
    if (input.isTTY) input.setRawMode(true)
    input.on('data', this.#listen).resume()
  }

  /** How large it is now. */
  get room(): Omit<Room, 'first'> {
    const { columns, rows } = this.#output
    return { columns, rows }
  }

  /** Shows lines. */
  show(lines: readonly Line[]): void {
    const text = lines.map(({ text: plain, mark }) =>
      mark === undefined || !this.#isColoured
        ? printable(plain)
        : `${STYLES[mark]}${printable(plain)}\u001b[0m`,
    )
    // Each line is cleared behind its end, and so is all below: nothing flickers.
    this.#output.write(`\u001b[H${text.map((row) => `${row}\u001b[K`).join('\r\n')}\u001b[J`)
  }

  /** Gives the terminal back. */
  close(): void {
    this.#input.off('data', this.#listen).pause()
    if (this.#input.isTTY) this.#input.setRawMode(false)
    this.#output.write('\u001b[?25h\u001b[?1049l')
  }
}
