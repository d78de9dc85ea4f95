// Releases up to 0.2.0 send no reason, and match error messages instead. Hosts must keep these phrases.
import type { Reason } from '../reasons.ts'

const PHRASES: readonly (readonly [Reason, codes: readonly string[], RegExp])[] = [
  ['exceeds-frame', ['OUTCOME_UNKNOWN', 'LIMIT_EXCEEDED'], /^the answer exceeds a frame/],
  ['quota-exceeded', ['NO_SPACE'], /quota exceeded: /],
  ['unchecked-host', ['UNAUTHORIZED', 'UNAVAILABLE'], /rights of users/],
  ['no-such-blob', ['NOT_FOUND'], /blob/],
]

/** The reason of an error from a release before 0.3.0. */
export function releasedReason(error: {
  readonly code: string
  readonly message: string
}): Reason | undefined {
  return PHRASES.find(
    ([, codes, phrase]) => codes.includes(error.code) && phrase.test(error.message),
  )?.[0]
}
