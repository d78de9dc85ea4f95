// All exit codes, for scripts: documented in the help and tested. Only the program that `lock` runs
// can end a command with another code.
import type { ErrorCode } from '@quorate/core'
import { isQuorateError } from '@quorate/core'

/** Exit codes of the command, with what each means. */
export const exitCodes = {
  ok: [0, 'success'],
  failed: [1, 'any other failure'],
  usage: [2, 'invalid option or argument'],
  notFound: [3, 'the key, topic or blob does not exist'],
  conflict: [4, 'a condition did not hold'],
  unknown: [5, 'timed out: the outcome is unknown'],
  unavailable: [6, 'no host or no quorum could be reached'],
  unauthorized: [7, 'authentication failed or permission denied'],
  config: [8, 'invalid configuration or data directory'],
  corrupt: [9, 'stored data is damaged'],
  compacted: [10, 'the requested changes are no longer in the history'],
  output: [73, 'the output could not be written in full, for example on a full disk'],
  disk: [74, 'the disk has failed: nothing is stored any more until a restart'],
  interrupted: [130, 'interrupted before a graceful shutdown'],
} as const

/** The name of an exit code. */
export type Exit = keyof typeof exitCodes

const byCode: Partial<Record<ErrorCode, Exit>> = {
  CLUSTER_MISMATCH: 'config',
  COMPACTED: 'compacted',
  CONFLICT: 'conflict',
  CROSS_SHARD: 'usage',
  INVALID_ARGUMENT: 'usage',
  INVALID_OPTIONS: 'config',
  LIMIT_EXCEEDED: 'usage',
  NO_QUORUM: 'unavailable',
  NO_SPACE: 'unavailable',
  NOT_LEADER: 'unavailable',
  NOT_SUPPORTED: 'config',
  OUTCOME_UNKNOWN: 'unknown',
  PORT_IN_USE: 'config',
  SESSION_EXPIRED: 'unknown',
  STORAGE_ALGORITHM_MISMATCH: 'config',
  STORAGE_CORRUPT: 'corrupt',
  STORAGE_FAILED: 'disk',
  STORAGE_LOCKED: 'config',
  STORAGE_VERSION_MISMATCH: 'config',
  TIMEOUT: 'unavailable',
  UNAUTHORIZED: 'unauthorized',
  UNAVAILABLE: 'unavailable',
}

/** A command's own end with an exit code and an optional message. */
export class CommandEnd extends Error {
  readonly exit: Exit

  /** Ends with `exit`; an empty message is not printed. */
  constructor(exit: Exit, message = '') {
    super(message)
    this.exit = exit
  }
}

/** What a function of a custom store has thrown. */
export class FunctionFailure extends Error {
  constructor({ name, code, message, details }: Error & { code?: unknown; details?: unknown }) {
    super(message, { cause: { name, code, details } })
  }
}

/** What another process of this command ended with. */
export function exitOfCode(code: number | null): Exit {
  const found = Object.entries(exitCodes).find(([, [known]]) => known === code)
  return found === undefined || code === 0 ? 'failed' : (found[0] as Exit)
}

/** The exit code for an error. */
export function exitOf(error: unknown): Exit {
  if (error instanceof CommandEnd) return error.exit
  // The function of a custom store can throw any code, such as `constructor`.
  const isKnown = isQuorateError(error) && Object.hasOwn(byCode, error.code)
  return (isKnown ? byCode[error.code] : undefined) ?? 'failed'
}
