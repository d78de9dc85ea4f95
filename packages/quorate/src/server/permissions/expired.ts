// The errors for clients whose token or certificate has expired. Each protocol passes the message on.
import type { PeerCertificate } from 'node:tls'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { KvTokenOfUser } from '@quorate/kv'

/** The WebSocket listener and the Redis server recognise this reason. */
const REASON = 'credential-expired'

/** The error for a client that has presented the secret of an expired token. */
export function expiredToken({ id, user, expiresMs }: KvTokenOfUser): QuorateError {
  const date = new Date(expiresMs).toJSON()
  return expired('token', `token ${id} of user ${user} expired on ${date}: create a new token`)
}

/** The error for a certificate that has failed verification with `CERT_HAS_EXPIRED`. */
export function expiredCertificate(certificate: PeerCertificate): QuorateError {
  const expires = new Date(certificate.valid_to)
  return expired(
    'certificate',
    expires.getTime() <= Date.now()
      ? `the client certificate expired on ${expires.toJSON()}: renew it`
      : 'a CA of the client certificate has expired: renew the CA',
  )
}

/** Whether an error reports expired credentials. */
export function isExpiry(error: unknown): error is QuorateError {
  return isQuorateError(error, 'UNAUTHORIZED') && error.details['reason'] === REASON
}

function expired(credential: 'token' | 'certificate', message: string): QuorateError {
  return new QuorateError('UNAUTHORIZED', message, { details: { reason: REASON, credential } })
}
