// Accepts clients over WebSocket, with what keeps strangers from holding more than their share.
import type { IncomingMessage } from 'node:http'
import type { TlsOptions } from 'node:tls'
import {
  QuorateError,
  fairPool,
  rejectUnknownOptions,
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
import { nodeConnection, type NodeConnection } from './client-socket.ts'
import { Listening, type Accepted, type ListenOptions } from './listening.ts'
import { payloadBytesMax } from './paced-sender.ts'
import { positive } from './positive.ts'
import { Sockets } from './sockets.ts'
import { sparseWarnings } from './sparse-log.ts'
import { checkComplete } from './usable-certificates.ts'

/** Options of {@link webSocketListener}. */
export interface WebSocketListenerOptions extends ListenOptions {
  /**
   * Certificates, and requirements on clients. Default: none, `ws://`. Not together with `server`.
   */
  readonly tls?: TlsOptions | undefined
  /** Origins of pages that may connect, as browsers send them. Default: none; programs send no origin and may. */
  readonly origins?: readonly string[] | undefined
  /** Host names, besides addresses and `localhost`, under which pages may reach it. Default: none. */
  readonly hosts?: readonly string[] | undefined
  /**
   * Who asks for a connection, by its certificate or headers, say; `undefined` refuses it with status 401. The
   * name is the `identity` of the connection. Default: every client is accepted, without a name.
   */
  readonly authenticate?:
    | ((request: IncomingMessage) => MaybePromise<string | undefined>)
    | undefined
  /** The user behind a result of `authenticate`. Users share the limits below fairly. Default: the identity itself. */
  readonly userOf?: ((identity: string) => string | undefined) | undefined
  /** Most connections at a time. Default 10,000. */
  readonly connectionsMax?: number | undefined
  /** Most connections at a time from one address. Default 1,000. */
  readonly connectionsPerAddressMax?: number | undefined
  /** Largest frame of a client, in bytes. Default: the host's `frameBytesMax`. */
  readonly frameBytesMax?: number | undefined
  /** Most bytes that wait for one client. Default 8,388,608 (8 MiB). */
  readonly queueBytesMax?: number | undefined
  /**
   * Most bytes queued for all clients together, plus those of incomplete incoming messages. Above
   * it, the slowest client is disconnected. Default: queued bytes count towards the host's response budget, and
   * incoming messages may take 268,435,456 (256 MiB).
   */
  readonly waitingBytesMax?: number | undefined
  /**
   * Milliseconds between checks of a connection; three failed ones in a row end it. Default 10,000.
   */
  readonly checkIntervalMs?: number | undefined
  /** Milliseconds from a socket to the end of its upgrade. Default 5,000. */
  readonly handshakeTimeoutMs?: number | undefined
}

/** A {@link ClientListener} over WebSocket. */
export interface WebSocketListener extends ClientListener {
  /** The TCP port that it listens on; `undefined` while it does not. */
  readonly port: number | undefined
  /**
   * New connections use these certificates; open ones are kept. With `server`, the owner of that
   * server replaces them (`setSecureContext`), and this only logs a warning.
   *
   * @throws QuorateError `INVALID_OPTIONS` if they cannot be used; the previous ones stay in use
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
  'userOf',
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
  /** A copy, since a caller may change its object and pass it to `reload`. */
  readonly #firstTls: TlsOptions
  readonly #sockets = new Sockets()
  readonly #connections = new Set<NodeConnection>()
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
    this.#options = options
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
    const gate = {
      connectionsMax: positive('connectionsMax', options.connectionsMax, 10_000),
      connectionsPerAddressMax: positive(
        'connectionsPerAddressMax',
        options.connectionsPerAddressMax,
        1_000,
      ),
      handshakeTimeoutMs: positive('handshakeTimeoutMs', options.handshakeTimeoutMs, 5_000),
      // One text in place of a list would match each of its parts.
      origins: [options.origins ?? []].flat(),
      hosts: [options.hosts ?? []]
        .flat()
        .flatMap((name) => (typeof name === 'string' ? name.toLowerCase() : [])),
      authenticate: options.authenticate,
      userOf: options.userOf,
      payloadBytesMax: payloadBytesMax(this.#frameBytesMax(context)),
    }
    this.#listening = new Listening(options, gate, {
      clock,
      tls: options.tls,
      onAccepted: (accepted) => this.#accepted(accepted),
      onRejected: (reason, address) => warn({ reason, address }, 'a client was rejected'),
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
      // A host sizes its answers by its own limit.
      sentBytesMax: Math.max(frameBytesMax, context.limits.frameBytesMax),
      queueBytesMax: this.#queueBytesMax,
      isTight: () => outgoing.isTight,
    }
    const each = nodeConnection(ws, socket, limits, { user, incoming, outgoing })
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
      // First, since a handler may close the listener during a check.
      this.#scheduleChecks()
      for (const each of this.#connections) each.check()
    })
  }
}

function closedError(): QuorateError {
  return new QuorateError('CLOSED', 'the listener is closed')
}

/** Makes a listener for clients over WebSocket. */
export function webSocketListener(options: WebSocketListenerOptions = {}): WebSocketListener {
  return new WsListener(options)
}
