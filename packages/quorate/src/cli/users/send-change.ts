// Sends a change of the users. The first user, or a new password, signs out the command that makes the change. If that
// command then has to retry, the hosts refuse it, although the change has been made.
import { randomUUID } from 'node:crypto'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { KvClient, KvUserChange, UserChangeResult } from '@quorate/kv'
import type { ClientOptions } from '../options/options.ts'
import { signedInAs, withConnection } from '../options/options.ts'

/** The credentials that replace those of the command once the change has been made. */
export interface NewCredentials {
  readonly user: string
  readonly password: string
}

/**
 * Makes a change at most once. If the command is signed out meanwhile, it retries with the new credentials.
 *
 * @throws QuorateError `OUTCOME_UNKNOWN` if it is signed out and cannot sign in again
 */
export function sendChange(
  options: ClientOptions,
  change: KvUserChange,
  next?: NewCredentials,
): Promise<UserChangeResult> {
  const call = { timeoutMs: options.timeout, operation: randomUUID() }
  const send = ({ admin }: KvClient): Promise<UserChangeResult> => admin.changeUsers(change, call)
  return withConnection(options, (client) =>
    send(client).catch(async (error: unknown) => {
      if (!isRefusal(error) || !(await isSignedOut(options))) throw error
      if (next === undefined) throw unknownOutcome(error)
      return withConnection(signedInAs(options, next.user, next.password), send).catch(
        (cause: unknown) => Promise.reject(unknownOutcome(cause)),
      )
    }),
  )
}

function isRefusal(error: unknown): boolean {
  return isQuorateError(error, 'UNAUTHORIZED')
}

/** Tells invalid credentials from a missing permission, which has the same error code. */
function isSignedOut(options: ClientOptions): Promise<boolean> {
  return withConnection(options, () => Promise.resolve(false)).catch(isRefusal)
}

function unknownOutcome(cause: unknown): QuorateError {
  const message = `this command was signed out before it got a response (${(cause as Error).message}); the change may have been made: check "user list" or "token list" as an admin`
  return new QuorateError('OUTCOME_UNKNOWN', message, { cause })
}
