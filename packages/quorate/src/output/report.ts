// How results and errors are printed: data to standard output, everything else to standard error,
// one JSON document with --json, and never a stack unless asked for. Commands pass lines, never text with line
// breaks, and every line is escaped here: no user text can forge a line or a column, or control the terminal.
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { isQuorateError } from '@quorate/core'
import { bytesAsJson } from '../json/bytes-json.ts'
import { FunctionFailure, CommandEnd, exitOf } from '../process/exit-codes.ts'

export { bytesAsJson } from '../json/bytes-json.ts'

/** Options that every command has. */
export interface OutputOptions {
  /** Print JSON. */
  readonly json?: boolean | undefined
  /** Print stacks of errors. */
  readonly debug?: boolean | undefined
}

/** Output: a string is exactly one line, `columns` are one line separated by tabs, and arrays may be nested. */
export type Lines = string | { readonly columns: readonly string[] } | readonly Lines[]

function rendered(lines: Lines): string {
  if (typeof lines === 'string') return `${printable(lines)}\n`
  if ('columns' in lines) return `${lines.columns.map(printable).join('\t')}\n`
  return lines.map(rendered).join('')
}

/** Prints a result: as a JSON document, or as the lines that people read. An empty string prints nothing. */
export function printResult(options: OutputOptions, value: unknown, text: () => Lines): void {
  const lines = options.json === true ? jsonLine(value) : text()
  if (lines !== '') printLines(lines)
}

/** Prints to standard output. */
export function printLines(lines: Lines): void {
  process.stdout.write(rendered(lines))
}

/** Prints to standard output, and waits if the reader is slower. */
export async function writeLine(lines: Lines): Promise<void> {
  if (!process.stdout.write(rendered(lines))) await once(process.stdout, 'drain')
}

/** Prints to standard output, and resolves once the system has all output so far. */
export function writeThrough(lines: Lines): Promise<void> {
  return flushed(rendered(lines))
}

/** Like `writeThrough`, for a line of a file format that the caller has escaped. */
export function writeEscapedLine(line: string): Promise<void> {
  return flushed(`${line}\n`)
}

function flushed(text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(text, (error) => (error ? reject(error) : resolve()))
  })
}

/** Prints a value as the whole output: unchanged to a file or pipe, and without control sequences to a terminal. */
export function printValue(value: Uint8Array): void {
  if (!process.stdout.isTTY) return void process.stdout.write(value)
  const text = bytesAsJson(value)
  process.stdout.write(`${typeof text === 'string' ? terminalText(text) : JSON.stringify(text)}\n`)
}

/** Prints to standard error. */
export function printNote(lines: Lines): void {
  process.stderr.write(rendered(lines))
}

/** Prints a question to standard error, without ending the line. */
export function printPrompt(question: string): void {
  process.stderr.write(`${printable(question)} `)
}

/** Prints an error: what happened, its code, and the `commands` that it recommends. */
export function printError(options: OutputOptions, error: unknown): void {
  if (error instanceof CommandEnd && error.message === '') return
  const cause = error instanceof FunctionFailure ? error.cause : undefined
  const own = cause === undefined ? undefined : 'APPLICATION_ERROR'
  const code = isQuorateError(error) ? error.code : own
  const exit = exitOf(error)
  const message = printable(error instanceof Error ? error.message : String(error))
  const { commands } = (error ?? {}) as { commands?: readonly string[] }
  const line =
    options.json === true
      ? jsonLine({
          error: {
            code: code ?? exit.replace(/[A-Z]/g, '_$&').toUpperCase(),
            message,
            cause,
            commands,
          },
        })
      : `error${code === undefined ? '' : `[${code}]`}: ${message}`
  printNote(line)
  if (options.json !== true && Array.isArray(commands))
    printNote(commands.map((command) => `  ${command}`))
  if (options.debug !== true || !(error instanceof Error)) return
  printNote((error.stack?.replace(error.message, () => message) ?? '').split('\n'))
}

/**
 * One line for any bytes: text as it is, or in quotes and with JSON's escapes where it could move
 * the cursor, begin another column or line, or look like the output for other bytes.
 */
export function shown(bytes: Uint8Array): string {
  const text = bytesAsJson(bytes)
  return typeof text === 'string' ? shownText(text) : JSON.stringify(text)
}

/**
 * A JSON document on one line, with the same meaning for programs and no control characters for a
 * terminal.
 */
export function jsonLine(
  value: unknown,
  replacer?: (key: string, value: unknown) => unknown,
): string {
  return JSON.stringify(value, replacer).replaceAll(CONTROLS, escaped)
}

/** Text for a terminal: its lines and tabs as they are, everything else that could control it escaped. */
export function terminalText(text: string): string {
  return text.replaceAll(CONTROLS, (character) =>
    character === '\n' || character === '\t' ? character : escaped(character),
  )
}

/** The same of bytes that are this text. */
export function shownText(text: string): string {
  const isPlain = printable(text) === text && !/^(?:"|\{"base64":)/.test(text)
  return isPlain ? text : JSON.stringify(text).replaceAll(CONTROLS, escaped)
}

/**
 * Writes the page for `--picture`.
 *
 * @throws CommandEnd `usage` where it cannot be written
 */
export async function writePicture(path: string, page: string): Promise<void> {
  try {
    await writeFile(path, page)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new CommandEnd('usage', `${path} cannot be written: ${code}`)
  }
}

const CONTROLS = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu

/** Text that cannot move a terminal's cursor or fake another line. */
export function printable(text: string): string {
  return text.replaceAll(CONTROLS, (character) =>
    character === '\n' || character === '\t' ? ' ' : escaped(character),
  )
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}

/** A number with its noun: `1 key`, `2 keys`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Columns of text, aligned. A cell with control characters is quoted. */
export function table(cells: readonly (readonly string[])[]): string[] {
  const rows = cells.map((row) =>
    row.map((cell) => (printable(cell) === cell ? cell : shownText(cell))),
  )
  const widths: number[] = []
  for (const row of rows)
    row.forEach((cell, at) => (widths[at] = Math.max(widths[at] ?? 0, cell.length)))
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  )
}
