// The key that a call carries to its shard, where functions read it as `this.key`.
import { QuorateError, encodeUtf8 } from '@quorate/core'

const KEY_BYTES_MAX = 1_024

/** Whether a call can carry this key. */
export function isCallKey(key: unknown): key is string {
  if (typeof key !== 'string' || key.length > KEY_BYTES_MAX) return false
  return key.length <= KEY_BYTES_MAX / 3 || encodeUtf8(key).length <= KEY_BYTES_MAX
}

/**
 * The key that is sent for a flat key. Stores with `initial` have always accepted bytes and long strings, which only select the shard.
 *
 * @throws QuorateError `INVALID_ARGUMENT` or `LIMIT_EXCEEDED` if a store with `perKey` cannot have the key
 */
export function callKeyOf(key: unknown, isPerKey: boolean | undefined): string | undefined {
  if (isCallKey(key)) return key
  if (isPerKey !== true) return undefined
  if (typeof key === 'string')
    throw new QuorateError('LIMIT_EXCEEDED', `a key must have at most ${KEY_BYTES_MAX} bytes`)
  const got = key instanceof Uint8Array ? 'bytes' : typeof key
  throw new QuorateError('INVALID_ARGUMENT', `a key must be a string or a tuple, got ${got}`)
}

/** With `initial`, a query has no key, so that equal subscriptions to a shard share one run and its memory. */
export function queryKeyOf(
  key: string | undefined,
  isPerKey: boolean | undefined,
): string | undefined {
  return isPerKey === true ? key : undefined
}
