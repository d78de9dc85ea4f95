// Network addresses: how messages quote them without credentials, and which are loopback addresses or wildcards.
import type { Logger } from './observability.ts'

/** Where the next address of a list such as `a=ws://…,b=ws://…` begins. */
const NEXT_ADDRESS = /(?<=,)(?= ?(?:(?:[\w.-]+=)?[a-z]+:\/\/|[\w.-]+=wss?:?\/))/
const SCHEME = /^ ?(?:[\w.-]+=)?(?:[a-z][a-z\d+.-]*:\/\/|wss?:?\/+)/i
const WILDCARD =
  /^(?:[a-z][a-z\d+.-]*:\/\/(?:[^/]*@)?)?(?:0\.0\.0\.0|\[[0:]+\])(?::\d+)?(?:[/?#]|$)|^0*:[0:]+$/i
const LOOPBACK = /^(?:localhost|::1|(?:::ffff:)?127(?:\.\d+){3})$/

/** Whether only programs of the same machine can reach a listen address, or the local address of a socket. */
export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

/**
 * An address, or a list of addresses, without the user, password and query.
 *
 * It does not parse the address, because a mistyped one must be safe to quote too.
 */
export function shownAddress(address: string): string {
  return String(address).split(NEXT_ADDRESS).map(withoutCredentials).join('')
}

function withoutCredentials(address: string): string {
  const at = address.lastIndexOf('@')
  const before = address.slice(0, Math.max(0, at))
  // A path, such as C:\app\@scope, has no credentials.
  if (!/:\/\/|:[^\\/]/.test(before)) return withoutQuery(address)
  const scheme = SCHEME.exec(before)?.[0] ?? ''
  // The "@" may belong to a query, whose remainder is secret too.
  if (/\?[\w-]+=/.test(before)) return `${scheme}***`
  return `${scheme}***${withoutQuery(address.slice(at))}`
}

function withoutQuery(address: string): string {
  return address.replace(/\?[\w-]+=.*?(,?)$/s, '?***$1')
}

/**
 * The warning for an address, host name or IP address that others are to dial, if it is a wildcard.
 *
 * @param what - the option, such as `advertise of serveKv`
 */
export function wildcardWarning(what: string, address: string | undefined): string | undefined {
  if (address === undefined || !WILDCARD.test(address)) return undefined
  return `${what} is the wildcard ${shownAddress(address)}, which other machines cannot connect to: use the name or IP address at which they reach that host`
}

/** Logs the {@link wildcardWarning}. A wildcard is not refused, because it works within one machine. */
export function warnOfWildcard(logger: Logger, what: string, address: string | undefined): void {
  const warning = wildcardWarning(what, address)
  // The default logger prints only warnings with an `alarm`.
  if (warning !== undefined) logger.warn({ alarm: 'address' }, warning)
}
