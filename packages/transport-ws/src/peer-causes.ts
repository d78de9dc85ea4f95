// Builds the messages that explain why a host has no connection to a peer. These messages appear in
// health reports, timeout errors and the log.
import type { NodeId } from '@quorate/core'
import { printable } from './wire.ts'

const LOOPBACK = /^(127\.[\d.]+|(.+\.)?localhost\.?|\[?::1\]?|::ffff:127\.[\d.]+)$/

/** Formats a URL for display. Omits the user, password and query, which may hold credentials. */
export function shownUrl(url: string): string {
  const { protocol, host, pathname } = new URL(url)
  return printable(`${protocol}//${host}${pathname === '/' ? '' : pathname}`)
}

/**
 * Describes a failed dial. `reason` is the error message from the operating system or the `ws`
 * library.
 */
export function dialFailure(host: NodeId, peer: NodeId, url: string, reason: string): string {
  return `${host} cannot reach ${peer} at ${shownUrl(url)}: ${explained(printable(reason))}`
}

function explained(reason: string): string {
  if (/ENOTFOUND|EAI_AGAIN/.test(reason)) return `the name does not resolve (${reason})`
  if (reason.includes('ECONNREFUSED')) return `nothing listens there (${reason})`
  const status = /^Unexpected server response: (\d+)$/.exec(reason)?.[1]
  return status === undefined
    ? reason
    : `HTTP status ${status} (check the port and path, and that no other WebSocket server or proxy rejects the upgrade)`
}

/**
 * Returns advice for the operator if the host listens only on a loopback address, although its
 * cluster appears to span several machines. Such a setup can work behind a proxy, so callers show
 * the advice only when a peer is not connected.
 *
 * @param bound - the address that the host listens on
 * @param own - the host's own URL in the `peers` option, if it is listed there. If this URL is not
 *   a loopback address, the cluster is assumed to span several machines.
 * @param peerUrl - the peer's URL. If `own` is `undefined`, this URL is tested in its place.
 */
export function loopbackHint(
  host: NodeId,
  bound: string | undefined,
  own: string | undefined,
  peerUrl: string,
): string | undefined {
  const url = own ?? peerUrl
  if (url === '' || !LOOPBACK.test(bound ?? '') || LOOPBACK.test(new URL(url).hostname))
    return undefined
  const conflict =
    own === undefined ? 'which other machines cannot reach' : `but its address is ${shownUrl(own)}`
  return `${host} listens only on loopback (${bound}), ${conflict}: set listen.host, or bind for a store, to an external address or 0.0.0.0`
}
