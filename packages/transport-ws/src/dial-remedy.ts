// What a user can do about a client's failed dial. Node's TLS errors name neither the side nor the option at fault.
import type { SecureContextOptions } from 'node:tls'

const UNTRUSTED = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])

/** The text to append to the message of `error`; empty if no remedy is known. */
export function dialRemedy(
  address: string,
  { code = '' }: NodeJS.ErrnoException,
  tls: SecureContextOptions | undefined,
): string {
  if (code === 'CERT_HAS_EXPIRED') return ": renew the host's certificate or its CA"
  if (code === 'ECONNRESET' && address.startsWith('ws:'))
    return ': if the host uses TLS, connect with wss://'
  const isUntrusted = UNTRUSTED.has(code)
  if (code === 'ERR_OSSL_PEM_NO_START_LINE' || (isUntrusted && hasCaPath(tls ?? {})))
    return ": a client's tls must be { ca, cert, key } with the contents of the PEM files, not their paths"
  return isUntrusted ? ": the client needs the certificate of the host's CA" : ''
}

/** Node ignores both `caFile`, which `openStore` takes, and a `ca` that is not PEM. */
function hasCaPath(tls: SecureContextOptions): boolean {
  return 'caFile' in tls || (typeof tls.ca === 'string' && !tls.ca.includes('-----BEGIN'))
}
