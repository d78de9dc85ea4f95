// Tells a refusal for a quota from one for a full disk. Both have the code `NO_SPACE`, which every released client
// treats as "not applied", and replies carry no details, so the message marks the difference.
import { isQuorateError } from '@quorate/core'

/** How the message of such a refusal begins. Part of the wire protocol. */
export const QUOTA_EXCEEDED = 'quota exceeded: '

/** Whether an error is `NO_SPACE` because a host has reached its quota, rather than because a disk is full. */
export function isQuotaExceeded(error: unknown): boolean {
  return isQuorateError(error, 'NO_SPACE') && error.message.includes(QUOTA_EXCEEDED)
}
