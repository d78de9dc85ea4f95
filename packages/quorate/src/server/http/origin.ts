// Protects the HTTP port against DNS rebinding and against requests from pages of other sites.
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { QuorateError } from '@quorate/core'
import { hasOwnOrigin } from '../auth/page-credentials.ts'

/**
 * Refuses host names that are not configured, and cross-origin requests. With TLS, the certificate limits the names.
 *
 * @throws QuorateError `UNAUTHORIZED`
 */
export function checkOrigin(request: IncomingMessage, names: readonly string[]): void {
  const { host = '', origin, 'sec-fetch-site': site } = request.headers
  const secure = 'encrypted' in request.socket
  if (!secure && !isKnown(host, names)) {
    throw new QuorateError(
      'UNAUTHORIZED',
      `the host name ${JSON.stringify(nameOf(host))} is not allowed: add it to http-names, or use an IP address or localhost`,
    )
  }
  if (origin === undefined || hasOwnOrigin(request)) return
  // A proxy may replace Host. Pages cannot set Sec-Fetch-Site, and the name rules out DNS rebinding.
  if (site === 'same-origin' && isKnown(origin.replace(/^https?:\/\//, ''), names)) return
  throw new QuorateError(
    'UNAUTHORIZED',
    'requests from other sites are refused; behind a proxy, add its name to http-names and forward the Host header',
  )
}

/** No site can make its own name an IP address or localhost. */
function isKnown(authority: string, names: readonly string[]): boolean {
  const name = nameOf(authority)
  return (
    name === 'localhost' || isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0 || names.includes(name)
  )
}

function nameOf(authority: string): string {
  return authority.replace(/:\d+$/, '').toLowerCase()
}
