// Separates the credentials that a page presents from those that its browser adds. A browser sends the console's password
// and its client certificate with every request to the host, whichever page has made the request.
import type { IncomingMessage } from 'node:http'
import { AUTHORIZATION_PROTOCOL } from '@quorate/core/internal'

/** Whether `Origin` names the address that the request was sent to. A proxy may have terminated TLS. */
export function hasOwnOrigin({ headers: { origin, host }, socket }: IncomingMessage): boolean {
  return origin === `https://${host}` || (!('encrypted' in socket) && origin === `http://${host}`)
}

/**
 * Whether a page of another origin has made the request. Images, scripts and frames have no `Origin`, and only
 * `Sec-Fetch-Site` reveals them. A followed link does not count: its response goes to the user, not to the page.
 */
export function isCrossOrigin(request: IncomingMessage): boolean {
  const { origin, 'sec-fetch-site': site, 'sec-fetch-dest': destination } = request.headers
  if (site === undefined) return origin !== undefined && !hasOwnOrigin(request)
  if (site === 'same-origin' || site === 'none') return false
  return request.method !== 'GET' || destination !== 'document'
}

/** The `Authorization` that the sender has chosen itself. Browsers never add a bearer token. */
export function presentedAuthorization(request: IncomingMessage): string | undefined {
  const { authorization, 'sec-websocket-protocol': protocols } = request.headers
  const hex = protocols?.split(AUTHORIZATION_PROTOCOL)[1]
  if (hex !== undefined) return Buffer.from(hex, 'hex').toString('latin1')
  return !isCrossOrigin(request) || /^bearer /i.test(authorization ?? '')
    ? authorization
    : undefined
}
