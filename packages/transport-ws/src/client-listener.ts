// Accepts client connections over WebSocket, and limits the connections and memory that clients can
// use.
import type { IncomingMessage } from 'node:http'
import type { TlsOptions } from 'node:tls'
import {
  QuorateError,
  type AbortOptions,
  type ClientListener,
  type Connection,
  type ConnectionHandlers,
  type FairPool,
  type Lifecycle,
  type ListenerContext,
  type MaybePromise,
  type Timer,
} from '@quorate/core'
import { fairPool, rejectUnknownOptions, requestBudget } from '@quorate/core/internal'
import { nodeConnection, type NodeConnection } from './client-socket.ts'
import { isInsecure, openListener } from './credentials.ts'
import { Listening, type Accepted, type ListenOptions } from './listening.ts'
import { payloadBytesMax } from './paced-sender.ts'
import { positive } from './positive.ts'
import { Sockets } from './sockets.ts'
import { sparseWarnings } from './sparse-log.ts'
import { checkComplete } from './usable-certificates.ts'

/** Options of {@link webSocketListener}. */
export interface WebSocketListenerOptions extends ListenOptions {
  /**
   * TLS certificates and client certificate requirements. Must not be combined with `server`.
   *
   * @defaultValue No TLS (`ws://`).
   */
  readonly tls?: TlsOptions | undefined
  /**
   * Allowed origins of browser clients, exactly as in the `Origin` header.
   *
   * Clients that send no origin, such as Node programs, are not restricted by this list.
   *
   * @defaultValue `[]`
   */
  readonly origins?: readonly string[] | undefined
  /**
   * Host names that browsers are allowed to use for this listener. IP addresses and `localhost` are
   * always allowed. `'*'` allows any name.
   *
   * @defaultValue `[]`
   */
  readonly hosts?: readonly string[] | undefined
  /**
   * Authenticates a client, for example by its certificate or headers.
   *
   * Return the `identity` of the connection, or `undefined` to refuse the client with status 401.
   *
   * To tell a client that its credentials have expired, throw an `UNAUTHORIZED` error with
   * `details: { reason: 'credential-expired' }`. A Node client then receives the error's message
   * along with status 401.
   *
   * A browser sends its cookies, cached password and client certificate automatically. Any page
   * whose origin is in `origins` can therefore connect with those credentials.
   *
   * @defaultValue Every client is accepted, without an identity. The listener then serves only
   *   loopback addresses, unless it requires client certificates or is `insecure`.
   */
  readonly authenticate?:
    | ((request: IncomingMessage) => MaybePromise<string | undefined>)
    | undefined
  /**
   * Allows an address other than loopback without `authenticate` or client certificates. Any program
   * that reaches the port can then use it.
   *
   * @defaultValue `false`
   */
  readonly insecure?: boolean | undefined
  /**
   * Maps an identity from `authenticate` to a user. The listener's connection and memory limits are
   * shared fairly among users.
   *
   * @defaultValue `(identity) => identity`
   */
  readonly userOf?: ((identity: string) => string | undefined) | undefined
  /**
   * Enables the `/readyz` route for load balancers. The route responds with status 200 if this
   * function returns `true`, and with 503 if it does not. The response has no body.
   *
   * Must not be combined with `server`.
   *
   * @defaultValue Every plain HTTP request gets status 426.
   */
  readonly isReady?: (() => boolean) | undefined
  /**
   * Maximum number of concurrent connections.
   *
   * @defaultValue `10_000`
   */
  readonly connectionsMax?: number | undefined
  /**
   * Maximum number of concurrent connections from one IP address.
   *
   * @defaultValue `1_000`
   */
  readonly connectionsPerAddressMax?: number | undefined
  /**
   * Maximum size of a frame from a client, in bytes.
   *
   * @defaultValue The host's `frameBytesMax`.
   */
  readonly frameBytesMax?: number | undefined
  /**
   * Maximum size of each connection's send queue, in bytes.
   *
   * @defaultValue `8_388_608` (8 MiB)
   */
  readonly queueBytesMax?: number | undefined
  /**
   * Maximum total size of all send queues and incomplete incoming messages, in bytes.
   *
   * Above this limit, the listener disconnects a client. It prefers a client that has many bytes
   * buffered and has made no recent progress.
   *
   * @defaultValue Incoming messages are limited to `268_435_456` bytes (256 MiB). Send queues count
   *   towards the host's own memory limit for responses.
   */
  readonly waitingBytesMax?: number | undefined
  /**
   * Interval between liveness checks, in milliseconds.
   *
   * A check fails if the client has stopped responding or reading. Three consecutive failed checks
   * close the connection.
   *
   * @defaultValue `10_000`
   */
  readonly checkIntervalMs?: number | undefined
  /**
   * Time that a client has to complete the WebSocket upgrade after it has opened the TCP
   * connection, in milliseconds.
   *
   * @defaultValue `5_000`
   */
  readonly handshakeTimeoutMs?: number | undefined
}

/** A {@link ClientListener} over WebSocket. */
export interface WebSocketListener extends ClientListener {
  /** The port that clients connect to; `undefined` while the listener is not listening. */
  readonly port: number | undefined
  /**
   * Replaces the TLS certificates for new connections, and keeps open connections.
   *
   * If the listener was created with the `server` option, this method only logs a warning. Call
   * `setSecureContext` on that server instead.
   *
   * @throws `INVALID_OPTIONS` if the certificates are unusable. The previous certificates stay in
   *   use.
   *
   * @example
   * ```ts
   * import { readFileSync } from 'node:fs'
   * import type { WebSocketListener } from '@quorate/transport-ws'
   *
   * // Call this whenever the certificate has been renewed.
   * export function reloadCertificate(listener: WebSocketListener): void {
   *   const cert = readFileSync('host.crt', 'utf8')
   *   listener.reload({ cert, key: readFileSync('host.key', 'utf8') })
   * }
   * ```
   */
  reload(tls: TlsOptions): void
}

const OPTIONS = [
  'port',
  'host',
  'server',
  'path',
  'tls',
  'origins',
  'hosts',
  'authenticate',
  'insecure',
  'userOf',
  'isReady',
  'connectionsMax',
  'connectionsPerAddressMax',
  'frameBytesMax',
  'queueBytesMax',
  'waitingBytesMax',
  'checkIntervalMs',
  'handshakeTimeoutMs',
]

class WsListener implements WebSocketListener {
  readonly #options: WebSocketListenerOptions
  /**
   * The TLS options given at startup. `reload` compares new options with them. This is a copy,
   * because the caller may modify the original object and then pass it to `reload`.
   */
  readonly #firstTls: TlsOptions
  readonly #sockets = new Sockets()
  readonly #connections = new Set<NodeConnection>()
  readonly #isInsecure: boolean
  readonly #checkIntervalMs: number
  readonly #queueBytesMax: number
  readonly #waiting: FairPool
  #status: Lifecycle = 'opening'
  #context: ListenerContext | undefined
  #listening: Listening | undefined
  #checks: Timer | undefined
  #onConnection: ((connection: Connection) => ConnectionHandlers) | undefined
  #closed: Promise<void> | undefined

  constructor(options: WebSocketListenerOptions) {
    rejectUnknownOptions(options, OPTIONS, 'webSocketListener')
    if (
      options.isReady !== undefined &&
      (typeof options.isReady !== 'function' || options.server)
    ) {
      const message = 'isReady must be a function; with the option server, serve /readyz yourself'
      throw new QuorateError('INVALID_OPTIONS', `webSocketListener: ${message}`)
    }
    this.#options = options
    this.#isInsecure = isInsecure(options.insecure, 'webSocketListener')
    this.#firstTls = { ...options.tls }
    this.#checkIntervalMs = positive('checkIntervalMs', options.checkIntervalMs, 10_000)
    this.#queueBytesMax = positive('queueBytesMax', options.queueBytesMax, 8_388_608)
    const { waitingBytesMax } = options
    const clock = { now: (): number => this.#context?.clock.now() ?? 0 }
    this.#waiting = fairPool(positive('waitingBytesMax', waitingBytesMax, 268_435_456), clock)
  }

  get status(): Lifecycle {
    return this.#status
  }

  get port(): number | undefined {
    return this.#listening?.port
  }

  async start(
    context: ListenerContext,
    onConnection: (connection: Connection) => ConnectionHandlers,
  ): Promise<void> {
    if (this.#status === 'closing' || this.#status === 'closed') throw closedError()
    if (this.#context !== undefined) throw new TypeError('a listener is started once')
    const options = this.#options
    const { clock } = context
    const warn = sparseWarnings(clock, context.logger)
    this.#context = context
    this.#onConnection = onConnection
    const isAuthenticated = options.authenticate !== undefined || context.asksForToken === true
    const gate = {
      connectionsMax: positive('connectionsMax', options.connectionsMax, 10_000),
      connectionsPerAddressMax: positive(
        'connectionsPerAddressMax',
        options.connectionsPerAddressMax,
        1_000,
      ),
      handshakeTimeoutMs: positive('handshakeTimeoutMs', options.handshakeTimeoutMs, 5_000),
      // A JavaScript caller may pass a single string, so wrap it in an array. On a string,
      // `includes` would match any substring.
      origins: [options.origins ?? []].flat(),
      hosts: [options.hosts ?? []]
        .flat()
        .flatMap((name) => (typeof name === 'string' ? name.toLowerCase() : [])),
      authenticate: options.authenticate,
      refuseNetwork: isAuthenticated || this.#isInsecure ? undefined : openListener,
      refusesTokenProbes: context.asksForToken !== true,
      userOf: options.userOf,
      isReady: options.isReady,
      payloadBytesMax: payloadBytesMax(this.#frameBytesMax(context)),
    }
    this.#listening = new Listening(options, gate, {
      clock,
      tls: options.tls,
      onAccepted: (accepted) => this.#accepted(accepted),
      onRejected: (reason, address, fields) =>
        warn({ ...fields, reason, address }, 'a client was rejected'),
    })
    await this.#listening.listen()
    if (this.status !== 'opening') throw closedError()
    this.#status = 'open'
    this.#scheduleChecks()
  }

  reload(tls: TlsOptions): void {
    checkComplete(this.#firstTls, tls)
    if (this.#listening?.reload(tls) !== false) return
    this.#context?.logger.warn(
      {},
      'certificates were not replaced: this listener has no TLS port of its own',
    )
  }

  close(options?: AbortOptions): Promise<void> {
    this.#closed ??= this.#close(options?.signal)
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #frameBytesMax(context: ListenerContext): number {
    return positive('frameBytesMax', this.#options.frameBytesMax, context.limits.frameBytesMax)
  }

  #accepted({ ws, socket, identity, user, settled }: Accepted): void {
    settled()
    this.#sockets.add(ws)
    const context = this.#context
    if (this.#status !== 'open' || context === undefined) return ws.terminate()
    const frameBytesMax = this.#frameBytesMax(context)
    const incoming = this.#waiting
    const outgoing =
      this.#options.waitingBytesMax === undefined ? (context.responses ?? incoming) : incoming
    const limits = {
      frameBytesMax,
      // A response can be as large as the host's frame limit, even if the listener has a lower
      // `frameBytesMax` for incoming frames.
      sentBytesMax: Math.max(frameBytesMax, context.limits.frameBytesMax),
      queueBytesMax: this.#queueBytesMax,
      isTight: () => outgoing.isTight,
    }
    const requests = context.responses && requestBudget(context.responses, context.clock)
    const each = nodeConnection(ws, socket, limits, { user, incoming, outgoing, requests })
    each.connection.userName = user
    each.connection.identity = identity
    this.#connections.add(each)
    ws.once('close', () => this.#connections.delete(each))
    const handlers = this.#onConnection?.(each.connection)
    if (handlers !== undefined) each.connection.attach(handlers)
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    this.#status = 'closing'
    this.#checks?.cancel()
    const stopped = this.#listening?.close()
    for (const { connection } of this.#connections) connection.close('the listener closes')
    if (this.#context !== undefined) await this.#sockets.drain(this.#context.clock, 1001, signal)
    await stopped
    this.#status = 'closed'
  }

  #scheduleChecks(): void {
    this.#checks = this.#context?.clock.setTimer(this.#checkIntervalMs, () => {
      // Schedule the next check first. A handler may close the listener during the checks below,
      // and `close` can cancel the new timer only if it already exists.
      this.#scheduleChecks()
      for (const each of this.#connections) each.check()
    })
  }
}

function closedError(): QuorateError {
  return new QuorateError('CLOSED', 'the listener is closed')
}

/**
 * Creates a listener that accepts client connections over WebSocket.
 *
 * The port opens when a server, such as `serveKv` or `serveStores`, starts the listener.
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid. Some values are checked only when
 *   the listener starts, such as an address other than loopback without credentials.
 *
 * @example
 * ```ts
 * import { createKv, serveKv } from '@quorate/kv'
 * import { raft } from '@quorate/raft'
 * import { hashRing } from '@quorate/ring'
 * import { createHost } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { webSocketListener, webSockets } from '@quorate/transport-ws'
 *
 * const transport = webSockets({ listen: 0 })
 * const host = await createHost({ id: 'a', storage: memoryStorage(), transport })
 * const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
 * const kv = await createKv({ host, consensus: raft(), partitioner })
 *
 * const listener = webSocketListener({ port: 0 }) // any free port
 * const server = await serveKv({ kv, listener })
 * console.log(`clients connect to ws://127.0.0.1:${listener.port}`)
 * for (const part of [server, kv, host]) await part.close()
 * ```
 */
export function webSocketListener(options: WebSocketListenerOptions = {}): WebSocketListener {
  return new WsListener(options)
}
