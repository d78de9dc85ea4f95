// Builds the messages that explain why a host has no connection to a peer. They appear in health
// reports, timeout errors and the log.
import type { NodeId } from '@quorate/core'
import { printable } from './wire.ts'

const LOOPBACK = /^(127\.[\d.]+|(.+\.)?localhost\.?|\[?::1\]?|::ffff:127\.[\d.]+)$/

/** Formats a URL for display. Omits the user, password and query, which may hold credentials. */
export function shownUrl(url: string): string {
  const { protocol, host, pathname } = new URL(url)
  return printable(`${protocol}//${host}${pathname === '/' ? '' : pathname}`)
}

/** Describes a failed dial. `reason` is the error message from the operating system or `ws`. */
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
 * Returns a hint if the host appears to be part of a multi-machine cluster but listens only on a
 * loopback address. Such a setup can work behind a proxy, so callers show the hint only when a peer
 * is not connected.
 *
 * @param bound - the address that the host listens on
 * @param own - the host's own URL in `peers`, if it has one. If this URL is not a loopback address,
 *   the cluster is assumed to span several machines.
 * @param peerUrl - the peer's URL, which is tested instead if `own` is `undefined`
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
