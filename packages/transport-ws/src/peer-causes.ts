// Describes why a host has no connection to a peer, for health reports, timeout errors and the log.
import type { NodeId } from '@quorate/core'
import { printable } from './wire.ts'

const LOOPBACK = /^(127\.[\d.]+|(.+\.)?localhost\.?|\[?::1\]?|::ffff:127\.[\d.]+)$/

/** A URL without its user, password and query, which may hold credentials. */
export function shownUrl(url: string): string {
  const { protocol, host, pathname } = new URL(url)
  return printable(`${protocol}//${host}${pathname === '/' ? '' : pathname}`)
}

/** Describes a failed dial, given the message of the system or of `ws`. */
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
 * Returns a hint if the host listens only on loopback, where other machines cannot reach it. A proxy may still make the host
 * reachable, so the hint is only used when a connection is missing.
 *
 * @param bound - the address that the host listens on
 * @param own - the host's own entry in `peers`; without one, the peer's address shows whether it is on another machine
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
