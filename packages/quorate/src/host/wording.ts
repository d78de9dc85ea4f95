// Errors of the start path name options as the caller wrote them: `shards: 4` in a program, `--shards 4` as a flag.
import type { ErrorCode } from '@quorate/core'

/** How the errors of one kind of caller are written. */
export interface Wording {
  /** An option, with its value if there is one. */
  option(name: string, value?: string | number | boolean): string
  /** The codes for options that contradict the stored data, if not `INVALID_OPTIONS`. */
  readonly mismatchCodes: Readonly<Partial<Record<string, ErrorCode>>>
  /** The option for the first administrator's password. */
  readonly adminPassword: string
  /** The option that disables the bootstrap. */
  readonly noBootstrap: string
  /** The option for the Redis password. */
  readonly redisPassword: string
  /** The option that lists the stores of the end-user port. */
  readonly endUserStores: string
  /** What to choose if the client port is in use. */
  readonly otherClientPort: string
}

/** For callers of `openStore`. */
export const PROGRAM_WORDING: Wording = {
  option: (name, value) => (value === undefined ? name : `${name}: ${value}`),
  mismatchCodes: {},
  adminPassword: 'adminPassword',
  noBootstrap: 'kv: { bootstrap: false } in openStore',
  redisPassword: 'redis.password',
  endUserStores: 'endUsers.stores',
  otherClientPort: 'another client port',
}

/** For the command line. */
export const FLAG_WORDING: Wording = {
  option(name, value) {
    const flag = `--${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`
    if (value === false) return `no ${flag}`
    return value === undefined || value === true ? flag : `${flag} ${value}`
  },
  mismatchCodes: { cluster: 'CLUSTER_MISMATCH', consensus: 'STORAGE_ALGORITHM_MISMATCH' },
  adminPassword: '--admin-password-file',
  noBootstrap: '--no-bootstrap',
  redisPassword: 'redis-password-file',
  endUserStores: '--end-users-stores',
  otherClientPort: 'another one with --client-port',
}
