// Output that could not be written: the disk is full, or the reader of a pipe has gone. A command then
// ends with one line and an exit code of its own, since what it has written is not whole.
import { systemCode } from '@quorate/core'
import { CommandEnd } from '../process/exit-codes.ts'

const REASONS: Readonly<Record<string, string>> = {
  EDQUOT: 'the quota is used up',
  EFBIG: 'the file would be larger than allowed',
  EPIPE: 'the reader has closed the pipe',
  ENOSPC: 'the disk is full',
}

/** The end of a command whose output could not be written; other errors are returned unchanged. */
export function unwritable(name: string, error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof CommandEnd) return error
  const { syscall } = error as NodeJS.ErrnoException
  const code = systemCode(error)
  if (code === '' || (syscall === undefined && !Object.hasOwn(REASONS, code))) return error
  return new CommandEnd('output', `${name} cannot be written: ${REASONS[code] ?? code}`)
}
