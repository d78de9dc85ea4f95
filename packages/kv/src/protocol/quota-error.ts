// Tells a refusal for a quota from one for a full disk. Both have the code `NO_SPACE`, which every released client
// treats as "not applied".
import { releasedReason } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'

/** How the message of such a refusal begins. Earlier clients match it. */
export const QUOTA_EXCEEDED = 'quota exceeded: '

/** Whether an error is `NO_SPACE` because a host has reached its quota, rather than because a disk is full. */
export function isQuotaExceeded(error: unknown): boolean {
  return (
    isQuorateError(error, 'NO_SPACE') &&
    (error.details['reason'] ?? releasedReason(error)) === 'quota-exceeded'
  )
}
