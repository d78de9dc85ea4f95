// Stops a Node HTTP server within a time limit, without losing a request that fits the limit. The client port of `quorate`
// and the servers of `operate` share it.
import type { Clock, Logger } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { OperatedServer } from './api.ts'

const POLL_MS = 20
/** A connection that was opened or used this recently may have a request on its way. */
const LINGER_MS = 250

interface Emitter {
  once(event: 'close', listener: () => void): unknown
}
interface Socket extends Emitter {
  destroy(): void
}
interface Session extends Socket {
  close(): void
}
interface Request {
  readonly httpVersionMajor?: number
  readonly url?: string
  readonly socket?: Socket
}
interface Response extends Emitter {
  readonly headersSent?: boolean
  setHeader?(name: string, value: string): unknown
}
interface NodeServer extends Omit<OperatedServer, 'prependListener' | 'listenerCount'> {
  listenerCount?(event: string): number
  prependListener?(event: string, listener: (...values: never[]) => void): unknown
  on?(event: 'newListener', listener: (event: string) => void): unknown
}

/** What a server is stopped with. */
export interface ServerContext {
  readonly clock: Clock
  readonly logger: Logger
  /** Recognizes the URL of a response that never ends, such as a watch. The stop does not wait for those. */
  readonly isEndless?: (url: string) => boolean
}

/** Reports that a shutdown has stopped waiting for a server. The default logger prints only warnings with an `alarm`. */
export function logUnfinished(logger: Logger, fields: object): void {
  const message = 'the shutdown gives up on HTTP requests: raise drainTimeoutMs if they must finish'
  logger.warn({ alarm: 'shutdown', ...fields }, message)
}

/** Follows the requests of a server, because its own `close` also waits for WebSockets, which are closed later. */
export class FollowedServer {
  readonly #server: NodeServer
  readonly #context: ServerContext
  readonly #sockets = new Set<Socket>()
  readonly #sessions = new Set<Session>()
  /** The last unsent response of each HTTP/1 connection. */
  readonly #responses = new Map<Emitter, Response>()
  /** The open connections that have had a request. */
  readonly #used = new Set<Emitter>()
  readonly #closed = new AbortController()
  readonly #continueListeners: number
  /** Whether no request can have escaped the listeners. */
  #seesAll: boolean
  #isEnding = false
  #activeMs = -Infinity
  #stoppedMs: number | undefined

  /** Call it before the server listens, or the stop also waits for WebSockets. */
  constructor(given: OperatedServer, context: ServerContext) {
    const server = (this.#server = given as NodeServer)
    this.#context = context
    this.#seesAll = !server.listening && server.prependListener !== undefined
    this.#followRequests()
    // Such requests bypass the event `request`, but only if this event has a listener.
    if (server.listenerCount?.('checkContinue'))
      server.prependListener?.('checkContinue', this.#onRequest)
    this.#continueListeners = server.listenerCount?.('checkContinue') ?? 0
    server.prependListener?.('connection', (socket: Socket) => this.#keep(this.#sockets, socket))
    server.prependListener?.('session', (session: Session) => this.#keep(this.#sessions, session))
  }

  /** Ends each connection after its next response, so that its client reconnects to another host. */
  endKeepAlive(): void {
    this.#isEnding = true
    for (const response of this.#responses.values()) endConnectionAfter(response)
    for (const session of this.#sessions) session.close()
  }

  /** Refuses new connections, and waits up to `timeoutMs` for the requests; `undefined` if there are none. Never rejects. */
  drain(timeoutMs: number, signal?: AbortSignal): Promise<void> | undefined {
    const stoppedMs = (this.#stoppedMs ??= this.#stopListening())
    if (this.#seesAll && this.#used.size === 0 && !this.#isBusy()) return undefined
    return this.#finishRequests(stoppedMs + timeoutMs, signal)
  }

  /** Logs the requests that have not finished. */
  report(): void {
    const [requests, sessions] = [this.#responses.size, this.#sessions.size]
    if (this.#closed.signal.aborted) return
    if (requests + sessions > 0) logUnfinished(this.#context.logger, { requests, sessions })
  }

  /** Ends all connections but WebSockets. */
  cutOff(): void {
    this.report()
    for (const session of this.#sessions) session.destroy()
    for (const socket of this.#responses.keys()) (socket as Partial<Socket>).destroy?.()
    this.#server.closeIdleConnections?.()
    this.#server.closeAllConnections?.()
  }

  /** Drains until `graceMs` after the first drain began, and then also ends WebSockets and unfinished TLS handshakes. */
  async close(graceMs: number): Promise<void> {
    await this.drain(graceMs)
    this.cutOff()
    for (const socket of this.#sockets) socket.destroy()
    await sleep(this.#context.clock, LINGER_MS, this.#closed.signal)
  }

  /**
   * The first listener for `request` turns on the compatibility API of an HTTP/2 server, which sends trailers of its
   * own. Only the application may do that.
   */
  #followRequests(): void {
    const server = this.#server
    const follow = (): void => void server.prependListener?.('request', this.#onRequest)
    if (!('updateSettings' in server) || server.listenerCount?.('request')) return follow()
    let isFollowed = false
    // Node's own listener for this event must run first, or it would turn the API on twice.
    server.on?.('newListener', (event: string) => {
      if (event !== 'request' || isFollowed) return
      isFollowed = true
      follow()
    })
  }

  readonly #onRequest = (request: Request, response: Response): void => {
    // A session ends after its streams.
    if (request.httpVersionMajor === 2) return
    if (this.#isEnding) endConnectionAfter(response)
    if (this.#context.isEndless?.(request.url ?? '')) return
    const { socket = response } = request
    // A pipelined response has no event of its own if its connection breaks.
    if (!this.#used.has(socket)) {
      this.#keep(this.#used, socket)
      socket.once('close', () => this.#responses.delete(socket))
    }
    this.#responses.set(socket, response)
    response.once('close', () => {
      if (this.#responses.get(socket) === response) this.#responses.delete(socket)
      this.#activeMs = this.#context.clock.now()
    })
  }

  #keep<T extends Emitter>(open: Set<T>, one: T): void {
    this.#activeMs = this.#context.clock.now()
    open.add(one)
    one.once('close', () => open.delete(one))
  }

  #isBusy(): boolean {
    const isRecent = this.#context.clock.now() < this.#activeMs + LINGER_MS
    return this.#responses.size + this.#sessions.size > 0 || (isRecent && this.#sockets.size > 0)
  }

  /** Returns the time. */
  #stopListening(): number {
    const server = this.#server
    this.endKeepAlive()
    this.#seesAll &&= (server.listenerCount?.('checkContinue') ?? 0) === this.#continueListeners
    // Node's `close` calls this method, which also destroys connections whose response is unsent or whose next request is near.
    const closeIdle: unknown = Reflect.get(server, 'closeIdleConnections')
    if (closeIdle !== undefined) Reflect.set(server, 'closeIdleConnections', () => {})
    server.close(() => this.#closed.abort())
    if (closeIdle !== undefined) Reflect.set(server, 'closeIdleConnections', closeIdle)
    return this.#context.clock.now()
  }

  async #finishRequests(untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#context
    const closed = this.#closed.signal
    let wasBusy = true
    do {
      await sleep(clock, POLL_MS, closed)
      for (const session of this.#sessions) session.close()
      const isBusy = this.#isBusy()
      // After a pause of the process, timers run before the requests that have arrived meanwhile.
      if (!isBusy && !wasBusy) {
        if (this.#seesAll) return
        this.#server.closeIdleConnections?.()
      }
      wasBusy = isBusy
    } while (!closed.aborted && clock.now() < untilMs && signal?.aborted !== true)
  }
}

function endConnectionAfter(response: Response): void {
  if (response.headersSent === false) response.setHeader?.('connection', 'close')
}
