// Writes invalid records to a separate file instead of ending a long load, so that they can be
// corrected and loaded later.
import { closeSync, fstatSync, openSync, writeSync } from 'node:fs'
import { parse } from 'node:path'
import type { CsvLayout } from '../files/read-csv.ts'
import { rowText } from '../files/read-csv.ts'
import type { BadRecord } from '../files/source-record.ts'
import { unwritable } from '../../output/output-error.ts'

const SHOWN_MAX = 10

/** The name of the file of what was left out of another, which tells how to read it: JSON has a line for each. */
export function leftOutPath(path: string): string {
  const plain = path === '-' ? 'input.txt' : path.replace(/\.gz$/i, '')
  const { dir, name, ext } = parse(plain.replace(/\.json$/i, '.ndjson'))
  return `${dir === '' || dir.endsWith('/') ? dir : `${dir}/`}${name}.skipped${ext}`
}

/** Receives the skipped records of a load. */
export class LeftOut {
  readonly #path: string | undefined
  readonly #say: (line: string) => void
  readonly #headerLine: number
  #file: number | undefined
  #header: string | undefined
  #count = 0

  /**
   * @param path - the file, to which records are added; `undefined` in a dry run
   * @param say - shows a line to the user
   * @param headerLine - the line for the names of columns, 0 for none: the same options read both files
   */
  constructor(path: string | undefined, say: (line: string) => void, headerLine = 1) {
    this.#path = path
    this.#say = say
    this.#headerLine = headerLine
  }

  /** The names of columns go first, so that the file can be read like the original one. */
  startWith(layout: CsvLayout): void {
    this.#header = rowText(layout.names, layout)
  }

  add({ line, problem, text }: BadRecord): void {
    const [is, are] = this.#path === undefined ? ['would be', 'would be'] : ['is', 'are']
    // What is in no file is always named: it would be lost.
    if (++this.#count <= SHOWN_MAX || text === '')
      this.#say(`line ${line} ${is} left out: ${problem}`)
    else if (this.#count === SHOWN_MAX + 1) this.#say(`more lines ${are} left out`)
    if (text === '' || this.#path === undefined) return
    try {
      this.#file ??= this.#open(this.#path)
      writeSync(this.#file, `${text}\n`)
    } catch (error) {
      throw unwritable(this.#path, error)
    }
  }

  /** Ends the file; returns its name, where there is one. */
  close(): string | undefined {
    if (this.#file === undefined) return undefined
    closeSync(this.#file)
    return this.#path
  }

  #open(path: string): number {
    const file = openSync(path, 'a')
    if (fstatSync(file).size > 0) return file
    // The mark counts for more than the --encoding of the original file.
    writeSync(file, '\uFEFF')
    if (this.#header !== undefined && this.#headerLine > 0) {
      writeSync(file, `${'\n'.repeat(this.#headerLine - 1)}${this.#header}\n`)
    }
    return file
  }
}
