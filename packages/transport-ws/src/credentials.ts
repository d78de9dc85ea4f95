// The rule that a port on a network address must authenticate its connections (ADR 120).
import { QuorateError } from '@quorate/core'

/** The `details.reason` of the errors that this rule causes. */
export const NO_CREDENTIALS = 'no-credentials'

/** Validates the option `insecure`. A string from the environment, such as `'false'`, must not enable it. */
export function isInsecure(insecure: unknown, of: string): boolean {
  if (insecure === undefined || typeof insecure === 'boolean') return insecure === true
  const message = `${of}: insecure must be true or false, got ${JSON.stringify(insecure)}`
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** The error for a peer port that has a network address and no credentials. */
export function openPeerPort(address: string): QuorateError {
  return new QuorateError(
    'INVALID_OPTIONS',
    `the peer port on ${address} needs credentials: set secret or tls on all hosts, or insecure: true on a private network and to upgrade a cluster that has neither`,
    { details: { reason: NO_CREDENTIALS, port: 'peer', address } },
  )
}

/** The error for a client listener that has a network address and no credentials. */
export function openListener(address: string): QuorateError {
  return new QuorateError(
    'INVALID_OPTIONS',
    `webSocketListener on ${address} needs credentials: set authenticate, such as bearerTokens, or tls with ca and requestCert, or insecure: true on a private network`,
    { details: { reason: NO_CREDENTIALS, port: 'client', address } },
  )
}
