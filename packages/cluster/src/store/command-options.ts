// The options of a call to a key or shard of a custom store.
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'

const LENGTH_MAX = 1_024

/** Options for the `key()` and `shard()` methods of a custom store. */
export interface StoreCallOptions extends CallOptions {
  /**
   * A string of 1 to 1,024 characters that identifies one command. If the command is sent again
   * with the same idempotency key, it does not run again, and the caller gets the first response.
   * The store remembers that response for the time set by its `idempotencyWindowMs` option, by
   * default 24 hours.
   *
   * An idempotency key applies only to the calling user, and only to the store key or shard that is
   * called. Reusing an idempotency key with another command or other arguments fails with
   * `CONFLICT`. Queries ignore this option.
   */
  readonly idempotencyKey?: string | undefined
}

/** @throws QuorateError `INVALID_ARGUMENT` unless `key` is a string of 1 to 1,024 characters */
export function checkedIdempotencyKey(key: unknown): string {
  if (typeof key === 'string' && key !== '' && key.length <= LENGTH_MAX) return key
  const got = typeof key === 'string' ? `${key.length} characters` : typeof key
  const message = `an idempotency key must be a string of 1 to ${LENGTH_MAX} characters, got ${got}`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
