// Suggests how to fix a client's failed connection attempt. Node's TLS errors do not say whether
// the client or the host is misconfigured, or which option is wrong.
import type { SecureContextOptions } from 'node:tls'

const UNTRUSTED = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])

/** Returns advice to append to the error's message, or `''` if there is none for this error. */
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

/**
 * Whether the options appear to give the CA as a file path instead of as PEM text. The path may be
 * in `ca`, or in `caFile`, an option that only `openStore` understands. In both cases, Node
 * silently ignores the path.
 */
function hasCaPath(tls: SecureContextOptions): boolean {
  return 'caFile' in tls || (typeof tls.ca === 'string' && !tls.ca.includes('-----BEGIN'))
}
