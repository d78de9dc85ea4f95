// Asks on a terminal before a command destroys data. Scripts are never asked, and replace no file unless told to.
import { openSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { ReadStream } from 'node:tty'
import type { Command } from 'commander'
import { CommandEnd } from '../process/exit-codes.ts'
import { counted, printNote, printPrompt } from './report.ts'
import type { OutputOptions } from './report.ts'

/** Options of a command that may ask. */
export interface ConfirmOptions extends OutputOptions {
  /** Answers yes in advance. */
  readonly yes?: true | undefined
}

/**
 * Asks a question whose default answer is no. Resolves with `undefined` with `--json` or without a terminal.
 *
 * @param isInputUsed - standard input has carried data, so the answer comes from the controlling terminal
 */
export async function confirm(
  { yes, json }: ConfirmOptions,
  question: string,
  { signal, isInputUsed = false }: { signal?: AbortSignal; isInputUsed?: boolean } = {},
): Promise<boolean | undefined> {
  if (yes === true) return true
  if (json === true || !process.stderr.isTTY) return undefined
  const input = isInputUsed ? controllingTerminal() : process.stdin
  if (input?.isTTY !== true) return undefined
  printPrompt(`${question} [y/N]`)
  const lines = createInterface({ input, terminal: false, signal })
  try {
    for await (const line of lines) return /^y(es)?$/i.test(line.trim())
    printNote('')
    return false
  } finally {
    lines.close()
    if (isInputUsed) input.destroy()
  }
}

function controllingTerminal(): ReadStream | undefined {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'))
  } catch {
    return undefined
  }
}

/** Adds the options that {@link confirmReplacing} reads. */
export function withOverwrite(command: Command): Command {
  return command
    .option('--overwrite', 'replace an existing file')
    .option('--yes', 'the same as --overwrite')
}

/**
 * Asks before a file with content is replaced.
 *
 * @throws CommandEnd `conflict` if the answer is no, or if nobody can be asked
 */
export async function confirmReplacing(
  options: ConfirmOptions & { readonly overwrite?: true },
  path: string,
): Promise<void> {
  if (options.overwrite === true) return
  const found = path === '-' ? undefined : await stat(path).catch(() => undefined)
  if (found?.isFile() !== true || found.size === 0) return
  const question = `Replace ${path} (${counted(found.size, 'byte')}, modified ${found.mtime.toISOString()})?`
  if ((await confirm(options, question)) === true) return
  const message = `${path} exists, and was not replaced: choose another name, or add --overwrite`
  throw new CommandEnd('conflict', message)
}
