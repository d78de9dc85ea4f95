// Tells a refusal for a quota from one for a full disk. Both have the code `NO_SPACE`, which every released client
// treats as "not applied".
import { unstatedReason } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'

/** How the message of such a refusal begins. Hosts and clients of release 0.8.0 match it where an error has no reason. */
export const QUOTA_EXCEEDED = 'quota exceeded: '

/**
 * Tests whether an error is a `NO_SPACE` caused by a host's quota, rather than by a full disk.
 *
 * @example
 * ```ts
 * import { isQuotaExceeded, type KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 *
 * await kv.put('cache/home', '<html>').catch((error: unknown) => {
 *   if (!isQuotaExceeded(error)) throw error
 *   console.warn('not cached: the store has reached its quota')
 * })
 * ```
 */
export function isQuotaExceeded(error: unknown): boolean {
  return (
    isQuorateError(error, 'NO_SPACE') &&
    (error.details['reason'] ?? unstatedReason(error)) === 'quota-exceeded'
  )
}
