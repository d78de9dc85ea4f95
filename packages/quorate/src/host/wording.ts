// Errors of the start path name options as the caller wrote them: `shards: 4` in a program, `--shards 4` as a flag.
import type { ErrorCode } from '@quorate/core'

/** How the errors of one kind of caller are written. */
export interface Wording {
  /** An option, with its value if there is one. */
  option(name: string, value?: string | number | boolean): string
  /** The codes for options that contradict the stored data, if not `INVALID_OPTIONS`. */
  readonly mismatchCodes: Readonly<Partial<Record<string, ErrorCode>>>
}

/** For callers of `openStore`. */
export const PROGRAM_WORDING: Wording = {
  option: (name, value) => (value === undefined ? name : `${name}: ${value}`),
  mismatchCodes: {},
}

/** For the command line. */
export const FLAG_WORDING: Wording = {
  option(name, value) {
    const flag = `--${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`
    if (value === false) return `no ${flag}`
    return value === undefined || value === true ? flag : `${flag} ${value}`
  },
  mismatchCodes: { cluster: 'CLUSTER_MISMATCH', consensus: 'STORAGE_ALGORITHM_MISMATCH' },
}
