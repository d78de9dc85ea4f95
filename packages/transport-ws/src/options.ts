// The options of the transport between hosts. Invalid options are rejected with a QuorateError
// before any socket is opened.
import type { PeerCertificate, TlsOptions } from 'node:tls'
import { checkId, QuorateError, type NodeId } from '@quorate/core'
import { rejectUnknownOptions, shownAddress } from '@quorate/core/internal'
import { BACKOFF_MAX_MS, type BackoffOptions } from './backoff.ts'
import { isInsecure } from './credentials.ts'
import type { ListenOptions } from './listening.ts'
import { positive } from './positive.ts'

/**
 * Mutual TLS options for incoming and outgoing peer connections.
 *
 * Pass `ca`, the certificate of the CA that issued the hosts' certificates, and this host's `cert`
 * and `key`, each as the contents of a PEM file. These three, `passphrase`, `crl` and `pfx` are the
 * options of Node's `tls.createSecureContext`.
 */
export interface PeerTlsOptions extends Pick<
  TlsOptions,
  'ca' | 'cert' | 'key' | 'passphrase' | 'crl' | 'pfx'
> {
  /**
   * Returns the ID of the host that a certificate was issued to.
   *
   * Return `undefined` or throw to refuse the certificate.
   *
   * @defaultValue The host ID is read from the subject alternative name
   *   `quorate://<cluster>/<host>`. If the certificate has no such URI, one of its DNS subject
   *   alternative names must equal the ID that the peer claims.
   */
  readonly identify?: ((certificate: PeerCertificate) => NodeId | undefined) | undefined
}

/** Options of {@link webSockets}. */
export interface WebSocketsOptions {
  /**
   * Peer port, or the full listen options.
   *
   * A port alone binds `127.0.0.1`. To accept peers on other machines, set `host`, and `secret`
   * or `tls`.
   *
   * @defaultValue No listener: the host only dials.
   */
  readonly listen?: number | ListenOptions | undefined
  /**
   * The `ws://` or `wss://` URL of each peer, by host ID.
   *
   * Use `''` for a peer that dials this host but cannot be dialed. A host that is not listed here
   * is refused until `setPeer` adds it.
   *
   * @defaultValue `{}`
   */
  readonly peers?: Readonly<Record<NodeId, string>> | undefined
  /**
   * Certificates for mutual TLS. Peer URLs must then use `wss://`.
   *
   * @defaultValue No TLS (`ws://`).
   */
  readonly tls?: PeerTlsOptions | undefined
  /**
   * Shared secret for peer authentication.
   *
   * A secret must have at least 16 bytes; 32 random bytes are recommended. To rotate secrets, pass
   * up to four, starting with the preferred secret.
   *
   * The secret is never sent. Both peers prove that they know it, and authenticate each message
   * with a per-connection key. The secret does not encrypt the messages.
   *
   * @defaultValue No secret.
   */
  readonly secret?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined
  /**
   * Allows an address other than loopback without `secret` or `tls`. Any program that reaches the
   * port can then act as a host. A `secret` or `tls` that is set still applies.
   *
   * @defaultValue `false`
   */
  readonly insecure?: boolean | undefined
  /**
   * Exponential backoff with full jitter between connection attempts.
   *
   * @defaultValue `{ baseMs: 100, maxMs: 1_000 }`
   */
  readonly backoff?: BackoffOptions | undefined
  /**
   * Interval between liveness checks, in milliseconds.
   *
   * Three consecutive failed checks close the connection.
   *
   * @defaultValue `3_000`
   */
  readonly checkIntervalMs?: number | undefined
  /**
   * Timeout in milliseconds for connecting and completing the handshake. The DNS lookup does not
   * count toward it.
   *
   * @defaultValue `5_000`
   */
  readonly handshakeTimeoutMs?: number | undefined
  /**
   * Maximum number of incoming connections, including handshakes in flight.
   *
   * @defaultValue `256`
   */
  readonly connectionsMax?: number | undefined
  /**
   * Maximum number of concurrent connections from one IP address.
   *
   * @defaultValue `64`
   */
  readonly connectionsPerAddressMax?: number | undefined
}

/** The validated options, with the defaults applied. */
export interface ResolvedOptions {
  readonly listen: ListenOptions | undefined
  readonly peers: ReadonlyMap<NodeId, string>
  readonly tls: PeerTlsOptions | undefined
  readonly secret: WebSocketsOptions['secret']
  readonly insecure: boolean
  readonly backoff: { readonly baseMs: number; readonly maxMs: number }
  readonly checkIntervalMs: number
  readonly handshakeTimeoutMs: number
  readonly connectionsMax: number
  readonly connectionsPerAddressMax: number
}

export function resolveOptions(options: WebSocketsOptions): ResolvedOptions {
  const known = [
    'listen',
    'peers',
    'tls',
    'secret',
    'insecure',
    'backoff',
    'checkIntervalMs',
    'handshakeTimeoutMs',
    'connectionsMax',
    'connectionsPerAddressMax',
  ]
  rejectUnknownOptions(options, known, 'webSockets')
  const peers = new Map<NodeId, string>()
  for (const [peer, url] of Object.entries(options.peers ?? {})) {
    peers.set(checkId(peer, 'a peer'), checkUrl(url, options.tls !== undefined))
  }
  const { baseMs, maxMs } = options.backoff ?? {}
  const { listen } = options
  // Check for unknown keys only if both `port` and `server` are missing. This lets a caller pass
  // the result of `server.address()`, which has a `port` and some extra keys.
  if (listen instanceof Object && !('port' in listen || 'server' in listen)) {
    rejectUnknownOptions(listen, ['port', 'host', 'server', 'path'], 'listen of webSockets')
  }
  return {
    // A JavaScript caller may pass the port as a string, such as an environment variable. It may
    // also pass `false` or `null` to mean that there is no listener.
    listen:
      typeof listen === 'number' || typeof listen === 'string'
        ? { port: listen }
        : listen || undefined,
    peers,
    tls: options.tls && copyTls(options.tls),
    secret: options.secret,
    insecure: isInsecure(options.insecure, 'webSockets'),
    backoff: {
      baseMs: positive('backoff.baseMs', baseMs, 100),
      maxMs: positive('backoff.maxMs', maxMs, BACKOFF_MAX_MS),
    },
    checkIntervalMs: positive('checkIntervalMs', options.checkIntervalMs, 3_000),
    handshakeTimeoutMs: positive('handshakeTimeoutMs', options.handshakeTimeoutMs, 5_000),
    connectionsMax: positive('connectionsMax', options.connectionsMax, 256),
    connectionsPerAddressMax: positive(
      'connectionsPerAddressMax',
      options.connectionsPerAddressMax,
      64,
    ),
  }
}

/**
 * Returns a deep copy of the TLS options. Each dial reads the options again, and by then the caller
 * may have changed its object or overwritten the private key with zeros.
 */
export function copyTls(options: PeerTlsOptions): PeerTlsOptions {
  const copy = { ...options, identify: options.identify }
  // Copy each field by name, because a spread skips inherited fields. Losing `ca` or `crl` would
  // make this host accept certificates that it should refuse.
  for (const name of ['ca', 'cert', 'key', 'passphrase', 'crl', 'pfx'] as const) {
    Object.assign(copy, { [name]: copyPart(options[name]) })
  }
  return copy
}

/**
 * Copies the value of one TLS option. Node accepts a string, bytes, or an array of these. An array
 * element may also be an object with a `pem` or `buf` field and a passphrase.
 */
function copyPart(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(copyPart)
  if (ArrayBuffer.isView(part)) {
    return Buffer.from(new Uint8Array(part.buffer, part.byteOffset, part.byteLength))
  }
  if (typeof part !== 'object' || part === null || !('pem' in part || 'buf' in part)) return part
  // Read the fields by name, as Node does, because they may be inherited.
  const { pem, buf, passphrase } = part as Record<string, unknown>
  return { pem: copyPart(pem), buf: copyPart(buf), passphrase }
}

/**
 * Validates a peer's URL and returns it in normalised form. The empty string marks a peer that is
 * never dialed, and is returned unchanged.
 */
export function checkUrl(text: string, tls: boolean): string {
  if (text === '') return ''
  const url = URL.canParse(text) ? new URL(text) : undefined
  const wanted = tls ? 'wss:' : 'ws:'
  if (url?.protocol !== wanted) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `a peer's address must be a ${wanted}// URL, got ${JSON.stringify(shownAddress(text).slice(0, 200))}`,
    )
  }
  url.hash = ''
  return url.href
}
