// Addresses for other hosts and clients: a host that is bound to every address needs a specific
// one, and an IPv6 address needs brackets.
import { shownAddress } from '@quorate/core/internal'

const WILDCARDS: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' }

/** Whether a host that is bound to it accepts connections at every address of its machine. */
export function isWildcard(bind: string): boolean {
  return Object.hasOwn(WILDCARDS, bind)
}

/** The host part of a URL for what is bound to an address: this machine's own where it is bound to all. */
export function urlHost(bind: string): string {
  const name = (Object.hasOwn(WILDCARDS, bind) ? WILDCARDS[bind] : undefined) ?? bind
  return name.includes(':') && !name.startsWith('[') ? `[${name}]` : name
}

/** Whether received data or an option is the URL of a host or of its port for clients. */
export function isWebSocketUrl(value: unknown): value is string {
  return typeof value === 'string' && /^wss?:\/\/./.test(value) && URL.canParse(value)
}

/** Whether received data or an option is the address of a host for some transport, such as `tcp://10.0.0.1:7001`. */
export function isPeerAddress(value: unknown): value is string {
  if (typeof value !== 'string') return false
  return /^wss?:/.test(value)
    ? isWebSocketUrl(value)
    : /^[a-z][a-z\d+.-]*:[^\s\p{C}]+$/iu.test(value)
}

/** The host and port of a peer address; `undefined` if it has no port, as in `unix:/run/a.sock`. */
export function endpointOf(address: string): ReturnType<typeof boundTo> | undefined {
  const hasPort = isWebSocketUrl(address) || (URL.canParse(address) && new URL(address).port !== '')
  return hasPort ? boundTo(address) : undefined
}

/** What a host that others reach at a URL is bound to: an IPv6 address is then without brackets. */
export function boundTo(url: string): { readonly host: string; readonly port: number } {
  const { protocol, hostname, port } = new URL(url)
  const usual = protocol === 'wss:' ? 443 : 80
  return { host: hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(port || usual) }
}

/** Replaces the scheme of a WebSocket URL. */
export function withScheme(address: string, scheme: 'ws:' | 'wss:'): string {
  return address.replace(/^wss?:/, scheme)
}

/** The HTTP origin of a host whose address for clients is `client`. */
export function httpOrigin(client: string): string {
  return new URL(client.replace(/^ws/, 'http')).origin
}

/** The path under which a proxy serves the host with this client address, such as `/db`; usually empty. */
export function httpPrefix(client: string): string {
  return new URL(client).pathname.replace(/\/(client)?$/, '')
}

/** Whether a value is the origin of a page, exactly as browsers send it. */
export function isOrigin(value: unknown): boolean {
  return typeof value === 'string' && URL.canParse(value) && new URL(value).origin === value
}

/** Hides the credentials of the addresses in a message that a library has written. */
export function withoutSecrets(message: string): string {
  return message.replaceAll(/'[^']*'|"[^"]*"|\S+/g, (part) => {
    // Masking JSON twice would hide everything before the address.
    if (part.includes('@') && !/(?<![/"]\*\*\*)@/.test(part)) return part
    const [, quote = '', text = part] = /^(['"])(.*)\1$/s.exec(part) ?? []
    return `${quote}${shownAddress(text)}${quote}`
  })
}

/** A replacer for `JSON.stringify` that hides the credentials of addresses. */
export function hidingSecrets(_name: string, value: unknown): unknown {
  return typeof value === 'string' ? shownAddress(value) : value
}
