// Checks that a port can use a certificate with its key. Node itself accepts an RSA key beside an ECDSA certificate, and
// then fails every handshake.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { QuorateError } from '@quorate/core'
import type { Certificates } from './credentials.ts'

/** Throws `INVALID_OPTIONS` if the certificates are unreadable, or the key belongs to another certificate. */
export function checkKeyPair(
  tls: Omit<Certificates, 'ca'> | undefined,
  what = 'the certificates',
): void {
  if (tls === undefined) return
  let cause: unknown
  try {
    createSecureContext(tls)
    if (new X509Certificate(tls.cert).checkPrivateKey(createPrivateKey(tls.key))) return
  } catch (error) {
    cause = error
  }
  throw new QuorateError(
    'INVALID_OPTIONS',
    `${what} cannot be used: cert and key must be complete, unencrypted and belong together`,
    { cause },
  )
}
