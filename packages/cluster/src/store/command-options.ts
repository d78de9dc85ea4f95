// The options of a call to a key or shard of a custom store.
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'

const LENGTH_MAX = 1_024

/** Options of `key()` and `shard()` of a custom store. */
export interface StoreCallOptions extends CallOptions {
  /**
   * Identifies one command, in 1 to 1,024 characters. Within the store's `idempotencyWindowMs`, by default 24 hours,
   * a repeat gets the first response instead of running.
   *
   * An idempotency key belongs to its user and to the key that is called. With another command or other arguments, the
   * call fails with `CONFLICT`. Queries ignore the option.
   */
  readonly idempotencyKey?: string | undefined
}

/** @throws QuorateError `INVALID_ARGUMENT` */
export function checkedIdempotencyKey(key: unknown): string {
  if (typeof key === 'string' && key !== '' && key.length <= LENGTH_MAX) return key
  const got = typeof key === 'string' ? `${key.length} characters` : typeof key
  const message = `an idempotency key must be a string of 1 to ${LENGTH_MAX} characters, got ${got}`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
