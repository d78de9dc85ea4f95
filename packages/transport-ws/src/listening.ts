// The HTTP side of accepting WebSockets, for peers and clients. It binds its own port or attaches to an existing ("joined")
// server, and rejects connections above the limits, slow handshakes, and disallowed origins.
import { createServer, type IncomingMessage, type Server } from 'node:http'
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https'
import { Socket, type AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TlsOptions, TLSSocket } from 'node:tls'
import {
  QuorateError,
  temporaryListenError,
  type Clock,
  type MaybePromise,
  type Timer,
} from '@quorate/core'
import { TOKEN_PROBE } from '@quorate/core/internal'
import { WebSocketServer, type WebSocket } from 'ws'
import { ConnectionSlots, type Slot } from './connection-slots.ts'
import { FRAGMENTS_MAX } from './paced-sender.ts'
import { answerPings } from './pongs.ts'
import { expiryHeader } from './refusal.ts'
import { checkKey, checkUsable } from './usable-certificates.ts'
import { printable } from './wire.ts'

/** How many extra sockets may authenticate once a connection limit is reached. Their users may still be entitled to a slot. */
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
   * The default is not reachable from other machines. As in Node, `''` and `null` bind every
   * address.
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

/** Which connections to accept. */
export interface GateOptions {
  /** Maximum number of concurrent connections. */
  readonly connectionsMax: number
  /** Maximum number of concurrent connections from one IP address. */
  readonly connectionsPerAddressMax: number
  /** Time from the connection of a socket to the end of its upgrade and handshake. */
  readonly handshakeTimeoutMs: number
  /** Origins of pages that may connect, exactly as browsers send them. */
  readonly origins: readonly string[]
  /** Lower-case names allowed in a browser's `Host` header, in addition to IP addresses and `localhost`. */
  readonly hosts: readonly string[]
  /** Largest WebSocket message. */
  readonly payloadBytesMax: number
  /** Returns the identity of a request, or `undefined` to refuse it. Default: accept every request, without an identity. */
  readonly authenticate?:
    | ((request: IncomingMessage) => MaybePromise<string | undefined>)
    | undefined
  /**
   * Whether to refuse a token probe without calling `authenticate`. A probe omits the token on purpose, and `authenticate`
   * might count it as a failed sign-in.
   */
  readonly refusesTokenProbes?: boolean | undefined
  /** The user of an identity. Default: the identity itself. */
  readonly userOf?: ((identity: string) => string | undefined) | undefined
  /** Decides the status of `/readyz`, except on a joined server. Default: no such route. */
  readonly isReady?: (() => boolean) | undefined
}

/** An accepted connection, with a deadline until {@link Accepted.settled}. */
export interface Accepted {
  readonly ws: WebSocket
  readonly socket: Socket
  readonly request: IncomingMessage
  /** The result of `authenticate`; `undefined` without that option. */
  readonly identity: string | undefined
  readonly user: string | undefined
  /** Cancels the deadline. Call this when the handshake has ended. */
  settled(): void
}

/** The dependencies and callbacks of a {@link Listening}. */
export interface ListeningContext {
  readonly clock: Clock
  /** Certificates, if the port uses TLS. */
  readonly tls?: TlsOptions | undefined
  onAccepted(accepted: Accepted): void
  onRejected(reason: string, address: string): void
}

/** A socket that counts against the limits until it is closed. */
interface Counted {
  readonly socket: Socket
  /** The handshake timeout; `undefined` once the handshake has ended. */
  deadline: Timer | undefined
  /** Absent for a candidate above the limits. */
  slot: Slot | undefined
}

/** A port or a path of a server on which WebSockets are accepted. */
export class Listening {
  readonly #options: ListenOptions
  readonly #gate: GateOptions
  readonly #context: ListeningContext
  readonly #server: Server | SecureServer
  readonly #owned: boolean
  readonly #wss: WebSocketServer
  readonly #sockets = new Set<Counted>()
  /**
   * Sockets accepted on our own port, keyed by {@link nameOf}. With TLS, the upgrade event carries a different socket object
   * from the one that was counted.
   */
  readonly #named = new Map<string, Counted>()
  readonly #slots: ConnectionSlots
  readonly #candidates = new Set<Counted>()
  /** One callback per pending upgrade request for another path. It responds with 404 unless another listener has responded. */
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
    // Skip the key check with `SNICallback`, which may supply other certificates and leave these unused.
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
   * Listens, unless it joined a server.
   *
   * @throws QuorateError `PORT_IN_USE`, `UNAVAILABLE`, `INVALID_OPTIONS`
   */
  async listen(): Promise<void> {
    if (!this.#owned) return
    this.#listened = this.#listen()
    await this.#listened
  }

  async #listen(): Promise<void> {
    const { port = 0, host = '127.0.0.1' } = this.#options
    const server = this.#server
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen({ port, host, exclusive: true }, () => {
        server.off('error', reject)
        // Report failures to accept a connection. An unhandled 'error' event would crash the process.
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
   * @returns whether they were replaced; false without TLS and on a joined server
   * @throws QuorateError `INVALID_OPTIONS` if they cannot be used; the previous ones stay
   */
  reload(tls: TlsOptions): boolean {
    checkUsable(tls)
    if (!this.#owned || !('setSecureContext' in this.#server)) return false
    this.#server.setSecureContext(tls)
    return true
  }

  /** Stops accepting connections. On our own port, resolves once the server and all its sockets have closed. */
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

  /** Counts a new socket on our own port against the limits, and starts its handshake timeout. */
  readonly #onConnection = (socket: Socket): void => {
    const counted = this.#count(socket)
    if (counted === undefined) return void socket.destroy()
    const name = nameOf(socket)
    this.#named.set(name, counted)
    socket.once('close', () => {
      // A client may reconnect from the same address and port before its previous socket emits 'close'.
      if (this.#named.get(name) === counted) this.#named.delete(name)
    })
  }

  readonly #onTlsError = (error: Error, socket: TLSSocket): void => {
    // A certificate error is found in `authorizationError`; `error` then only says that the connection ended.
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
    // Evict the oldest candidate. Otherwise silent sockets could keep every other user from authenticating.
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

  /** Counts a socket for its user; returns the reason if it gets no slot. */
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
    const fault = originFault(request, this.#gate)
    if (fault !== undefined) return this.#reject(request, stream, 403, fault)
    // Newer versions of Node replace the socket by another stream while they expect a body.
    if (!(stream instanceof Socket)) return this.#reject(request, stream, 400, 'a body')
    const counted = this.#owned ? this.#named.get(nameOf(stream)) : this.#count(stream)
    if (counted === undefined) return this.#reject(request, stream, 503, undefined)
    const upgrade = (identity: string | undefined): void => {
      const user = identity ? (this.#gate.userOf?.(identity) ?? identity) : undefined
      const refusal = this.#assign(counted, user)
      if (refusal !== undefined) return this.#reject(request, stream, 503, refusal)
      this.#wss.handleUpgrade(request, stream, head, (ws) => {
        // The new owner adds its own listener; an error without a listener would end the process.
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
      const expiry = expiryHeader(error)
      // An expired credential gets 401. After any other error the check itself has failed, so the client gets 503 and may retry.
      this.#reject(request, stream, expiry === undefined ? 503 : 401, printable(reason), expiry)
    })
  }

  /** Authenticates the request, then continues the upgrade or responds with 401. */
  async #identify(
    request: IncomingMessage,
    stream: Socket,
    upgrade: (identity: string) => void,
  ): Promise<void> {
    const identity = await this.#gate.authenticate?.(request)
    // A JavaScript caller may refuse a client by returning `null` or `false`.
    if (!identity && identity !== '') return this.#reject(request, stream, 401, 'not authenticated')
    if (!stream.destroyed) upgrade(identity)
  }

  /**
   * Responds with 404 to an upgrade request for another path. On a shared server the path may belong to another listener, so
   * that listener gets until the handshake timeout to respond.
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
    // The stream has no error handler before the upgrade, and an unhandled error would end the process.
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

/** Browsers and 0.6.0 clients mark a token probe in the query string instead of a header. */
function isTokenProbe({ headers, url = '' }: IncomingMessage): boolean {
  return TOKEN_PROBE in headers || url.split(/[?&]/).includes(TOKEN_PROBE)
}

/** Returns the reason if a browser's request is not allowed. Requests without an `Origin` header are always allowed. */
function originFault(request: IncomingMessage, gate: GateOptions): string | undefined {
  const { origin, host } = request.headers
  if (origin === undefined) return undefined
  if (!gate.origins.includes(origin)) return 'origin not allowed'
  // Check the `Host` header to prevent DNS rebinding, which makes a foreign name resolve to this machine.
  const name = hostName(host ?? '')
  const known = name === 'localhost' || isAddress(name) || gate.hosts.includes(name)
  return known || gate.hosts.includes('*') ? undefined : 'host not allowed'
}

function settle(counted: Counted): void {
  counted.deadline?.cancel()
  counted.deadline = undefined
}

/** Identifies a TCP connection. The local address is needed because one client port may connect to several of our addresses. */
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

/** The status for a request that is no upgrade. Load balancers probe with `GET`, `HEAD` or `OPTIONS`. */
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
