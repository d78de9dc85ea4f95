// Accepts WebSocket upgrade requests, for both the peer transport and the client listener. It
// either listens on a port of its own or attaches to an HTTP server supplied by the caller. It
// enforces the connection limits, the handshake timeout and the list of allowed origins, and keeps a
// port without credentials from the network.
import { createServer, type IncomingMessage, type Server } from 'node:http'
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https'
import { Socket, type AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TlsOptions, TLSSocket } from 'node:tls'
import {
  QuorateError,
  isQuorateError,
  type Clock,
  type LogFields,
  type MaybePromise,
  type Timer,
} from '@quorate/core'
import {
  isLoopback,
  requiresCertificates,
  temporaryListenError,
  TOKEN_PROBE,
} from '@quorate/core/internal'
import { WebSocketServer, type WebSocket } from 'ws'
import { ConnectionSlots, type Slot } from './connection-slots.ts'
import { FRAGMENTS_MAX } from './paced-sender.ts'
import { answerPings } from './pongs.ts'
import { refusalHeader } from './refusal.ts'
import { checkKey, checkUsable } from './usable-certificates.ts'
import { printable } from './wire.ts'

/**
 * Maximum number of candidates. A candidate is a socket that arrived after a connection limit had
 * been reached. It stays open so that it can authenticate. If the authenticated user has less than
 * a fair share of the connections, the candidate replaces a connection of another user.
 */
const CANDIDATES_MAX = 64

/** The address or HTTP server on which to accept connections. */
export interface ListenOptions {
  /**
   * TCP port, or 0 for any free port. Must not be combined with `server`.
   *
   * @defaultValue `0`
   */
  readonly port?: number | undefined
  /**
   * Bind address.
   *
   * The default address is not reachable from other machines. As in Node, `''` and `null` bind all
   * network interfaces. An address other than loopback needs credentials, or `insecure`.
   *
   * @defaultValue `'127.0.0.1'`
   */
  readonly host?: string | undefined
  /** An existing HTTP or HTTPS server to use. The caller must start and close the server. */
  readonly server?: Server | SecureServer | undefined
  /**
   * URL path, without a query string.
   *
   * @defaultValue `'/'`
   */
  readonly path?: string | undefined
}

/** The limits and checks that decide which connections are accepted. */
export interface GateOptions {
  /** Maximum number of concurrent connections. */
  readonly connectionsMax: number
  /** Maximum number of concurrent connections from one IP address. */
  readonly connectionsPerAddressMax: number
  /**
   * Time allowed for a new socket to complete the WebSocket upgrade, and any handshake that follows
   * the upgrade.
   */
  readonly handshakeTimeoutMs: number
  /** Origins of the web pages that may connect, exactly as browsers send them. */
  readonly origins: readonly string[]
  /**
   * Lower-case host names that are allowed in a browser's `Host` header. IP addresses and
   * `localhost` are always allowed.
   */
  readonly hosts: readonly string[]
  /** Maximum size of an incoming WebSocket message, in bytes. */
  readonly payloadBytesMax: number
  /**
   * Returns the identity of the client that sent a request, or `undefined` to refuse the client. By
   * default, every client is accepted and has no identity.
   */
  readonly authenticate?:
    | ((request: IncomingMessage) => MaybePromise<string | undefined>)
    | undefined
  /**
   * Creates the error for an address other than loopback. It is `undefined` if the port may have
   * such an address, because its owner authenticates connections or was given `insecure`.
   */
  readonly refuseNetwork: ((address: string) => QuorateError) | undefined
  /**
   * Whether to refuse token probes without calling `authenticate`. A token probe is a connection
   * attempt in which a client leaves out its token on purpose, to learn whether the port expects
   * the token in a header or in a message. `authenticate` might count a probe as a failed sign-in.
   */
  readonly refusesTokenProbes?: boolean | undefined
  /**
   * Returns the user that an identity belongs to. The connection limits are shared fairly among
   * users. By default, each identity counts as a separate user.
   */
  readonly userOf?: ((identity: string) => string | undefined) | undefined
  /**
   * Returns true if `/readyz` should respond with 200, and false for 503. The route does not exist
   * if this function is omitted, or if the caller supplies the HTTP server.
   */
  readonly isReady?: (() => boolean) | undefined
}

/**
 * An accepted connection. The receiver of `onAccepted` must call {@link Accepted.settled} before
 * the handshake timeout expires, or else the connection is closed.
 */
export interface Accepted {
  readonly ws: WebSocket
  readonly socket: Socket
  readonly request: IncomingMessage
  /** The result of `authenticate`, or `undefined` if that option is not set. */
  readonly identity: string | undefined
  readonly user: string | undefined
  /** Cancels the handshake timeout. Call this method when the handshake has ended. */
  settled(): void
}

/** The dependencies and callbacks of a {@link Listening}. */
export interface ListeningContext {
  readonly clock: Clock
  /** Certificates, if the port uses TLS. */
  readonly tls?: TlsOptions | undefined
  onAccepted(accepted: Accepted): void
  onRejected(reason: string, address: string, fields?: LogFields): void
}

/** A socket that counts against the limits until it is closed. */
interface Counted {
  readonly socket: Socket
  /** The handshake timeout; `undefined` once the handshake has ended. */
  deadline: Timer | undefined
  /**
   * The socket's reserved place within the connection limits. It is `undefined` while the socket is
   * a candidate (see `CANDIDATES_MAX`).
   */
  slot: Slot | undefined
}

/** Accepts WebSockets on a port of its own, or on one path of the caller's HTTP server. */
export class Listening {
  readonly #options: ListenOptions
  readonly #gate: GateOptions
  readonly #context: ListeningContext
  readonly #server: Server | SecureServer
  readonly #owned: boolean
  readonly #wss: WebSocketServer
  readonly #sockets = new Set<Counted>()
  /**
   * The sockets of a server that this class created, keyed by {@link nameOf}. The socket object
   * cannot serve as the key: with TLS, the 'connection' and 'upgrade' events pass different socket
   * objects for the same connection.
   */
  readonly #named = new Map<string, Counted>()
  readonly #slots: ConnectionSlots
  readonly #candidates = new Set<Counted>()
  /**
   * Holds a callback for each pending upgrade request for a path other than `options.path`. The
   * callback responds with 404, unless another 'upgrade' listener on the server has already
   * responded.
   */
  readonly #unclaimed = new Set<() => void>()
  #listened: Promise<void> | undefined
  #closed: Promise<void> | undefined

  constructor(options: ListenOptions, gate: GateOptions, context: ListeningContext) {
    this.#options = options
    this.#gate = gate
    this.#context = context
    this.#slots = new ConnectionSlots(
      context.clock,
      gate.connectionsMax,
      gate.connectionsPerAddressMax,
    )
    this.#owned = !options.server
    const { tls } = context
    if (tls !== undefined && this.#owned) checkUsable(tls)
    // Check that the key matches the certificate, unless there is an `SNICallback`. That callback
    // may supply other certificates, in which case `cert` and `key` are never used.
    if (tls && this.#owned && !tls.SNICallback) checkKey(tls)
    this.#server = options.server || ownServer(gate, tls)
    this.#wss = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: gate.payloadBytesMax,
      maxFragments: FRAGMENTS_MAX,
      autoPong: false,
    })
    this.#server.on('upgrade', this.#onUpgrade)
    if (this.#owned) this.#server.on('connection', this.#onConnection)
    if (this.#owned) this.#server.on('tlsClientError', this.#onTlsError)
  }

  get port(): number | undefined {
    const address = this.#server.address() as AddressInfo | string | null
    return typeof address === 'object' ? (address?.port ?? undefined) : undefined
  }

  /** The IP address that the server is bound to. */
  get address(): string | undefined {
    const address = this.#server.address() as AddressInfo | string | null
    return typeof address === 'object' ? address?.address : undefined
  }

  /**
   * Binds the port and starts listening, unless the caller supplied the server. Then checks the
   * address, which is known only now if `host` is a name.
   *
   * @throws QuorateError `PORT_IN_USE`, `UNAVAILABLE`, `INVALID_OPTIONS`
   */
  async listen(): Promise<void> {
    if (this.#owned) {
      this.#listened = this.#listen()
      await this.#listened
    }
    const refusal = this.#networkRefusal(this.address)
    if (refusal === undefined) return
    await this.close()
    throw refusal
  }

  /** Returns the error if the port must not serve this local address. A Unix socket has none. */
  #networkRefusal(address: string | undefined): QuorateError | undefined {
    if (address === undefined || isLoopback(address)) return undefined
    if (requiresCertificates(this.#owned ? this.#context.tls : this.#server)) return undefined
    return this.#gate.refuseNetwork?.(address)
  }

  async #listen(): Promise<void> {
    const { port = 0, host = '127.0.0.1' } = this.#options
    const server = this.#server
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen({ port, host, exclusive: true }, () => {
        server.off('error', reject)
        // Report failures to accept a connection. An unhandled 'error' event would crash the
        // process.
        server.on('error', (error) => this.#context.onRejected(error.message, ''))
        resolve()
      })
    }).catch((error: NodeJS.ErrnoException) => {
      // This also catches synchronous errors from `listen`, such as an invalid port number.
      throw temporaryListenError(error, host, port) ?? bindError(error, host, port)
    })
  }

  /**
   * Replaces the certificates for new connections.
   *
   * @returns false if nothing was replaced, because the port does not use TLS or the caller
   *   supplied the server
   * @throws QuorateError `INVALID_OPTIONS` if the new certificates are unusable. The previous
   *   certificates stay in use.
   */
  reload(tls: TlsOptions): boolean {
    checkUsable(tls)
    if (!this.#owned || !('setSecureContext' in this.#server)) return false
    this.#server.setSecureContext(tls)
    return true
  }

  /**
   * Stops accepting connections. If this class created the server, the promise resolves once the
   * server and all its sockets have closed.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    const server = this.#server
    server.off('upgrade', this.#onUpgrade)
    for (const end of this.#unclaimed) end()
    for (const { socket, deadline } of this.#sockets) {
      deadline?.cancel()
      if (deadline !== undefined) socket.destroy()
    }
    if (!this.#owned) return
    server.off('connection', this.#onConnection)
    // Wait for a pending `listen`, so that its port is released too.
    await this.#listened?.catch(() => {})
    if (!server.listening) return
    await new Promise<void>((resolve) => server.close(() => resolve()))
  }

  /**
   * Counts a new socket against the limits, and starts its handshake timeout. It is called only for
   * a server that this class created.
   */
  readonly #onConnection = (socket: Socket): void => {
    const counted = this.#count(socket)
    if (counted === undefined) return void socket.destroy()
    const name = nameOf(socket)
    this.#named.set(name, counted)
    socket.once('close', () => {
      // The entry may already belong to a newer socket, because a client can reconnect from the
      // same address and port before its previous socket emits 'close'.
      if (this.#named.get(name) === counted) this.#named.delete(name)
    })
  }

  readonly #onTlsError = (error: Error, socket: TLSSocket): void => {
    // If the client's certificate was rejected, the reason is in `authorizationError`, and `error`
    // only says that the connection ended.
    const reason = String(socket.authorizationError ?? error.message)
    this.#context.onRejected(`TLS: ${printable(reason)}`, socket.remoteAddress ?? '')
  }

  #count(socket: Socket): Counted | undefined {
    const address = socket.remoteAddress ?? ''
    const slot = this.#slots.take(address, undefined, () => socket.destroy())
    const isFull = typeof slot === 'string'
    if (isFull && this.#gate.authenticate === undefined) {
      this.#context.onRejected(slot, address)
      return undefined
    }
    const { clock } = this.#context
    const deadline = clock.setTimer(this.#gate.handshakeTimeoutMs, () => {
      this.#context.onRejected('no handshake in time', address)
      socket.destroy()
    })
    const counted: Counted = { socket, deadline, slot: isFull ? undefined : slot }
    if (isFull) this.#candidates.add(counted)
    // If there are too many candidates, close the oldest. If the newest were refused instead, idle
    // sockets could fill the set and keep all other users from authenticating.
    const [oldest] = this.#candidates
    if (oldest !== undefined && this.#candidates.size > CANDIDATES_MAX) {
      this.#candidates.delete(oldest)
      oldest.socket.destroy()
    }
    this.#sockets.add(counted)
    socket.once('close', () => {
      settle(counted)
      this.#sockets.delete(counted)
      this.#candidates.delete(counted)
      counted.slot?.close()
    })
    return counted
  }

  /**
   * Counts a socket as a connection of `user`, and reserves a slot if the socket is still a
   * candidate. If no slot is available, returns the reason for refusing the socket.
   */
  #assign(counted: Counted, user: string | undefined): string | undefined {
    const { socket } = counted
    const slot =
      counted.slot ?? this.#slots.take(socket.remoteAddress ?? '', user, () => socket.destroy())
    if (typeof slot === 'string') return slot
    slot.assign(user)
    counted.slot = slot
    this.#candidates.delete(counted)
    return undefined
  }

  readonly #onUpgrade = (request: IncomingMessage, stream: Duplex, head: Buffer): void => {
    const path = (request.url ?? '/').split('?', 1)[0]
    if (path !== (this.#options.path ?? '/')) return this.#onOtherPath(request, stream)
    // The caller's server may have started to listen after `listen` had checked its address.
    const refusal = this.#networkRefusal(request.socket.localAddress)
    if (refusal !== undefined) {
      // The default logger prints only warnings with an `alarm`.
      const { remoteAddress = '' } = request.socket
      this.#context.onRejected(refusal.message, remoteAddress, { alarm: 'credentials' })
      return this.#reject(request, stream, 401, undefined, refusalHeader(refusal))
    }
    const fault = originFault(request, this.#gate)
    if (fault !== undefined) return this.#reject(request, stream, 403, fault)
    // Reject an upgrade request that has a body. For such a request, newer versions of Node pass a
    // separate stream instead of the socket, and the code below needs the socket.
    if (!(stream instanceof Socket)) return this.#reject(request, stream, 400, 'a body')
    const counted = this.#owned ? this.#named.get(nameOf(stream)) : this.#count(stream)
    if (counted === undefined) return this.#reject(request, stream, 503, undefined)
    const upgrade = (identity: string | undefined): void => {
      const user = identity ? (this.#gate.userOf?.(identity) ?? identity) : undefined
      const full = this.#assign(counted, user)
      if (full !== undefined) return this.#reject(request, stream, 503, full)
      this.#wss.handleUpgrade(request, stream, head, (ws) => {
        // An unhandled 'error' event would crash the process. Ignore errors here, because the
        // receiver of `onAccepted` adds its own listener to handle them.
        ws.on('error', () => {})
        answerPings(ws)
        const settled = (): void => settle(counted)
        this.#context.onAccepted({ ws, socket: stream, request, identity, user, settled })
      })
    }
    if (this.#gate.authenticate === undefined) return upgrade(undefined)
    if (this.#gate.refusesTokenProbes === true && isTokenProbe(request))
      return this.#reject(request, stream, 401, undefined)
    stream.on('error', () => {})
    this.#identify(request, stream, upgrade).catch((error: unknown) => {
      const reason = error instanceof Error ? error.message : 'authenticate failed'
      const header = refusalHeader(error)
      const isFinal = header !== undefined && isQuorateError(error, 'UNAUTHORIZED')
      // Respond with 401 if `authenticate` threw to tell the client why it is refused. Any other
      // error means that the credentials could not be checked, so respond with 503 to let the
      // client retry.
      this.#reject(request, stream, isFinal ? 401 : 503, printable(reason), header)
    })
  }

  /** Authenticates the request, then continues the upgrade or responds with 401. */
  async #identify(
    request: IncomingMessage,
    stream: Socket,
    upgrade: (identity: string) => void,
  ): Promise<void> {
    const identity = await this.#gate.authenticate?.(request)
    // An `authenticate` function in plain JavaScript may also return `null` or `false` to refuse.
    if (!identity && identity !== '') return this.#reject(request, stream, 401, 'not authenticated')
    if (!stream.destroyed) upgrade(identity)
  }

  /**
   * Responds with 404 to an upgrade request for a path other than `options.path`. If the server has
   * other 'upgrade' listeners, the path may belong to one of them. In that case, the 404 is sent
   * only if no listener has responded within the handshake timeout.
   */
  #onOtherPath(request: IncomingMessage, stream: Duplex): void {
    if (this.#server.listenerCount('upgrade') === 1)
      return this.#reject(request, stream, 404, 'path')
    const { socket } = request
    const { bytesWritten } = socket
    const end = (): void => {
      forget()
      if (!socket.destroyed && socket.bytesWritten === bytesWritten) {
        this.#reject(request, stream, 404, 'path')
      }
    }
    // The stream has no error handler yet, and an unhandled 'error' event would end the process.
    stream.on('error', () => {})
    const timer = this.#context.clock.setTimer(this.#gate.handshakeTimeoutMs, end)
    const forget = (): void => {
      timer.cancel()
      socket.off('close', forget)
      this.#unclaimed.delete(end)
    }
    socket.once('close', forget)
    this.#unclaimed.add(end)
  }

  #reject(
    request: IncomingMessage,
    stream: Duplex,
    status: number,
    reason: string | undefined,
    headerLines = '',
  ): void {
    if (reason !== undefined) {
      this.#context.onRejected(reason, request.socket.remoteAddress ?? '')
    }
    const text = STATUS[status] ?? ''
    const challenge = status === 401 ? 'WWW-Authenticate: Bearer realm="quorate"\r\n' : ''
    const head = `HTTP/1.1 ${status} ${text}\r\n${challenge}${headerLines}Connection: close\r\nContent-Length: 0\r\n\r\n`
    stream.on('error', () => {})
    stream.end(head, () => {
      stream.destroy()
      request.socket.destroy()
    })
  }
}

const STATUS: Readonly<Record<number, string>> = {
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  503: 'Service Unavailable',
}

/**
 * Whether the request is a token probe (see {@link GateOptions.refusesTokenProbes}). Node clients
 * mark a probe with a header. Browsers use a query parameter instead.
 */
function isTokenProbe({ headers, url = '' }: IncomingMessage): boolean {
  return TOKEN_PROBE in headers || url.split(/[?&]/).includes(TOKEN_PROBE)
}

/**
 * Returns the reason for refusing a browser's request, or `undefined` if the request is allowed.
 * Requests without an `Origin` header are always allowed.
 */
function originFault(request: IncomingMessage, gate: GateOptions): string | undefined {
  const { origin, host } = request.headers
  if (origin === undefined) return undefined
  if (!gate.origins.includes(origin)) return 'origin not allowed'
  // Check the `Host` header to prevent DNS rebinding, an attack in which the attacker's domain name
  // is made to resolve to this machine.
  const name = hostName(host ?? '')
  const known = name === 'localhost' || isAddress(name) || gate.hosts.includes(name)
  return known || gate.hosts.includes('*') ? undefined : 'host not allowed'
}

function settle(counted: Counted): void {
  counted.deadline?.cancel()
  counted.deadline = undefined
}

/**
 * Returns a key that identifies a TCP connection. The key includes the local address, because a
 * client can use the same source port for connections to several IP addresses of this machine.
 */
function nameOf(socket: Socket): string {
  return `${socket.remoteAddress}|${socket.remotePort}|${socket.localAddress}`
}

function hostName(host: string): string {
  return host.replace(/:\d+$/, '').toLowerCase()
}

function isAddress(name: string): boolean {
  return /^\d{1,3}(\.\d{1,3}){3}$/.test(name) || /^\[[0-9a-f:.]+\]$/.test(name)
}

function ownServer(gate: GateOptions, tls: TlsOptions | undefined): Server | SecureServer {
  const http = { maxHeaderSize: 8_192, headersTimeout: 0, requestTimeout: 0, keepAliveTimeout: 1 }
  const server =
    tls === undefined
      ? createServer(http)
      : createSecureServer({ ...tls, ...http, handshakeTimeout: gate.handshakeTimeoutMs })
  server.on('request', (request, response) => {
    response.writeHead(statusOf(request, gate), { connection: 'close', 'content-length': 0 }).end()
  })
  // Close the socket of an invalid HTTP request without a response.
  server.on('clientError', (_error, socket) => void socket.destroy())
  return server
}

/**
 * Returns the status for a plain HTTP request: the readiness status for `/readyz`, and otherwise
 * 426 (Upgrade Required). The HTTP method is ignored, because load balancers send their health
 * checks with `GET`, `HEAD` or `OPTIONS`.
 */
function statusOf({ url = '' }: IncomingMessage, { isReady }: GateOptions): number {
  if (isReady === undefined || url.split('?', 1)[0] !== '/readyz') return 426
  try {
    return isReady() ? 200 : 503
  } catch {
    // An error in `isReady` must not let an unauthenticated request crash the process.
    return 503
  }
}

function bindError(error: NodeJS.ErrnoException, host: string, port: number): QuorateError {
  if (error.code === 'EADDRINUSE') {
    return new QuorateError(
      'PORT_IN_USE',
      `port ${port} of ${host} is in use: stop what listens there, or choose another port`,
      { cause: error, details: { host, port } },
    )
  }
  return new QuorateError('INVALID_OPTIONS', `cannot listen on ${host}:${port}: ${error.message}`, {
    cause: error,
    details: { host, port },
  })
}
