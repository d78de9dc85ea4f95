// What an error of etcd means for a call: whether it was done, whether to try again, and what its caller can
// do about it.
import { QuorateError } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { UNAVAILABLE } from './channel.ts'
import type { CallFailure } from './channel.ts'

/**
 * What to do after a failure. `again`: it was not done, and another attempt may succeed. `sign-in`: likewise,
 * with a new token. `lost`: it may have been done. Otherwise it was refused with an error for the caller.
 */
export type Verdict = 'again' | 'sign-in' | 'lost' | QuorateError

/** By a part of the message: etcd uses few statuses for many errors. */
const KNOWN: readonly (readonly [
  text: string,
  verdict: 'again' | 'sign-in' | ErrorCode,
  remedy?: string,
])[] = [
  ['no leader', 'again'],
  ['too many requests', 'again'],
  ['not supported for learner', 'again'],
  ['required revision is a future revision', 'again'],
  ['invalid auth token', 'sign-in'],
  ['revision in header is old', 'sign-in'],
  ['revision of auth store is old', 'sign-in'],
  [
    'has been compacted',
    'COMPACTED',
    'etcd has compacted the requested revision: read the keys again',
  ],
  [
    'database space exceeded',
    'NO_SPACE',
    'compact and defragment etcd or raise --quota-backend-bytes, then run etcdctl alarm disarm',
  ],
  ['request is too large', 'LIMIT_EXCEEDED', 'write less at a time, or raise --max-request-bytes'],
  [
    'too many operations',
    'LIMIT_EXCEEDED',
    'read and write fewer keys in one transaction, or raise --max-txn-ops',
  ],
  ['requested lease not found', 'SESSION_EXPIRED'],
  ['user name is empty', 'UNAUTHORIZED', 'this cluster has users: pass user and password'],
  ['authentication failed', 'UNAUTHORIZED', 'user or password is wrong'],
  [
    'permission denied',
    'UNAUTHORIZED',
    "the user's roles do not allow it: etcdctl role grant-permission",
  ],
]
/** Statuses of calls that were refused before anything was done, by their numbers in gRPC. */
const REFUSED: ReadonlyMap<number, ErrorCode> = new Map([
  [3, 'INVALID_ARGUMENT'],
  [5, 'INVALID_ARGUMENT'],
  [7, 'UNAUTHORIZED'],
  [8, 'LIMIT_EXCEEDED'],
  [9, 'CONFLICT'],
  [11, 'INVALID_ARGUMENT'],
  [12, 'NOT_SUPPORTED'],
  [16, 'UNAUTHORIZED'],
])

/** Judges the failure of a call. */
export function judge(failure: CallFailure, what: string, isWrite: boolean = false): Verdict {
  const known = KNOWN.find(([text]) => failure.message.includes(text))
  if (known !== undefined) {
    const [, verdict, remedy] = known
    if (verdict === 'again' || verdict === 'sign-in') return verdict
    const cause = refusal(verdict, failure, what, remedy)
    if (verdict !== 'NO_SPACE' || !isWrite) return cause
    // etcd checks its quota again when it applies a write, and then stores the write and returns this error.
    const message = `${what} exceeded etcd's quota and may have been stored; ${remedy}`
    return new QuorateError('OUTCOME_UNKNOWN', message, { cause })
  }
  const code = REFUSED.get(failure.status)
  if (code !== undefined) return refusal(code, failure, what)
  return failure.status === UNAVAILABLE && !failure.isSent ? 'again' : 'lost'
}

/** The error where new tokens are refused as well. */
export function refusedToken(failure: CallFailure, what: string): QuorateError {
  return refusal('UNAUTHORIZED', failure, what, 'check that the clocks of its members agree')
}

function refusal(code: ErrorCode, cause: CallFailure, what: string, remedy?: string): QuorateError {
  const advice = remedy === undefined ? '' : `; ${remedy}`
  return new QuorateError(code, `${what} was refused by etcd: ${cause.message}${advice}`, { cause })
}
