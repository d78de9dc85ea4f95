// One client of any store, seen from the host: its handshake timeout, its requests in flight, and the slow-reader rule.
//
// The responses to a slow reader wait in order. That alone would let a burst of small reads pin a large response each, so
// behind a long backlog the response to a read is discarded, and the read runs again when the client has caught up. A write
// cannot run twice, so its response always waits. If the response budget fills nevertheless, it evicts the slowest reader.
import { QuorateError } from '@quorate/core'
import type { Clock, Connection, ConnectionHandlers, FairPool, Logger, Timer } from '@quorate/core'
import { requestBudget } from '@quorate/core/internal'
import { progressFrame } from '../frames.ts'
import { Admission } from './admission.ts'
import { ResponseQueue } from './response-queue.ts'
import type { ServedCall, ServerLimits, Session } from './session.ts'

const HANDSHAKE_TIMEOUT_MS = 5_000
/** Shorter than the time after which a client takes its host for frozen. */
const PROGRESS_EVERY_MS = 200
const TOO_SLOW = 'responses are not read fast enough'

/** What the clients of a server share. */
export interface ClientContext<Call extends ServedCall> {
  readonly clock: Clock
  readonly logger: Logger
  readonly limits: ServerLimits
  readonly requests: FairPool | undefined
  readonly responses: FairPool
  /** Created once, because a stack trace per refusal would make overload expensive. */
  readonly refusals: Readonly<Record<'connection' | 'server', QuorateError>>
  open(client: ServedClient<Call>): Session<Call>
  onClose(client: ServedClient<Call>): void
}

/** A session calls `admit` for each request, `send` with the response, and then `release`. */
export class ServedClient<Call extends ServedCall> implements ConnectionHandlers {
  /** For the client's identity and frame limit. Sending or closing through it would bypass the guards. */
  readonly connection: Connection
  readonly session: Session<Call>
  readonly #context: ClientContext<Call>
  readonly #admission: Admission
  readonly #responses: ResponseQueue
  readonly #handshakeTimer: Timer
  /** Reads that wait to run again, oldest first, with the size of the discarded response. */
  readonly #postponed = new Map<Call, number>()
  /** Reads that are running again. Their sizes add up to `#expectedBytes`, which keeps them from all starting at once. */
  readonly #rerunning = new Map<Call, number>()
  #expectedBytes = 0
  #drainReason: string | undefined
  /** When the client is next told that its frame is still arriving; `undefined` between frames. */
  #progressDueMs: number | undefined
  #isGreeted = false
  #isClosed = false

  constructor(context: ClientContext<Call>, connection: Connection) {
    this.#context = context
    this.connection = connection
    this.session = context.open(this)
    const { user } = this.session
    const budget = requestBudget(context.responses, context.clock)
    this.#admission = new Admission(context.limits, context.requests?.open(user), budget)
    this.#responses = new ResponseQueue({
      connection,
      user,
      budget: context.responses,
      onProgress: this.#resume,
      onOverflow: () => this.#abort(TOO_SLOW),
    })
    this.#handshakeTimer = context.clock.setTimer(HANDSHAKE_TIMEOUT_MS, () =>
      this.end('no handshake in time'),
    )
  }

  get inFlight(): number {
    return this.#admission.inFlight
  }

  get polls(): number {
    return this.#admission.polls
  }

  /** Whether the handshake is complete. */
  get isGreeted(): boolean {
    return this.#isGreeted
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether a successful read must be passed to `postpone` instead of getting its response. */
  get isBacklogged(): boolean {
    return !this.#responses.hasSpace(0)
  }

  onFrame(frame: Uint8Array): void {
    if (this.#isClosed) return
    this.#progressDueMs = undefined
    try {
      this.session.onFrame(frame)
    } catch (error) {
      this.#context.logger.warn({ error }, 'a client sent a malformed request')
      this.end('a malformed frame')
    }
  }

  /** Only the host can see the progress of an upload: buffers and proxies on the way accept the client's bytes at once. */
  onPartialFrame(): void {
    const now = this.#context.clock.now()
    if (now < (this.#progressDueMs ??= now + PROGRESS_EVERY_MS)) return
    this.#progressDueMs = now + PROGRESS_EVERY_MS
    if (this.#isGreeted && this.#responses.isEmpty)
      this.send(this.session.progressFrame?.() ?? progressFrame())
  }

  onClose(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#handshakeTimer.cancel()
    this.#responses.close()
    for (const call of this.#postponed.keys()) this.#admission.release(call)
    this.#postponed.clear()
    this.#context.onClose(this)
    this.session.onClose?.()
  }

  /** Stops the handshake timeout. A session may first await its checks of the client, which the timeout then covers. */
  completeHandshake(): void {
    this.#isGreeted = true
    this.#handshakeTimer.cancel()
  }

  /**
   * Counts a request until `release`, or returns the error to respond with.
   *
   * @param isExempt - whether the request may exceed the limits of the connection
   */
  admit(call: Call, isExempt = false): QuorateError | undefined {
    if (this.#drainReason !== undefined)
      return new QuorateError('UNAVAILABLE', `this connection ends: ${this.#drainReason}`)
    const exceeded = this.#admission.admit(call, isExempt)
    return exceeded && this.#context.refusals[exceeded]
  }

  /** Sends a frame as soon as the connection can take it. Does nothing after the connection has ended. */
  send(frame: Uint8Array): void {
    if (!this.#isClosed) this.#responses.send(frame)
  }

  /** Keeps an admitted read, to run it again when the client has caught up. */
  postpone(call: Call, responseBytes: number): void {
    this.#endRerun(call)
    this.#postponed.set(call, responseBytes)
  }

  /** Ends an admitted request, also after a disconnection. Respond first, because this may end a draining connection. */
  release(call: Call): void {
    this.#admission.release(call)
    // If the response has left at once, the connection will not report progress, so the next reads start from here.
    if (this.#endRerun(call)) this.#context.clock.defer(this.#resume)
    this.#endIfDrained()
  }

  /** Refuses new requests, and ends the connection once all requests except polls have their responses. */
  drain(reason: string): void {
    this.#drainReason = reason
    this.#endIfDrained()
  }

  /** Admits requests again, if the connection is still open. */
  cancelDrain(): void {
    this.#drainReason = undefined
  }

  /** Ends the connection, after sending the responses that it can take at once. */
  end(reason: string): void {
    this.session.flush?.()
    this.#abort(reason)
  }

  #abort(reason: string): void {
    if (this.#isClosed) return
    this.onClose()
    this.connection.close(reason)
  }

  #endIfDrained(): void {
    if (this.#drainReason === undefined || this.inFlight !== this.polls) return
    this.session.flush?.()
    if (this.#responses.isEmpty) this.#abort(this.#drainReason)
  }

  /** Returns whether the call was running again. */
  #endRerun(call: Call): boolean {
    if (this.#rerunning.size === 0) return false
    this.#expectedBytes -= this.#rerunning.get(call) ?? 0
    return this.#rerunning.delete(call)
  }

  readonly #resume = (): void => {
    for (const [call, bytes] of this.#postponed) {
      if (!this.#responses.hasSpace(this.#expectedBytes)) break
      this.#postponed.delete(call)
      const timeoutMs = call.untilMs - this.#context.clock.now()
      if (timeoutMs > 0) {
        this.#rerunning.set(call, bytes)
        this.#expectedBytes += bytes
        this.session.rerun(call, timeoutMs)
      } else {
        const error = new QuorateError('TIMEOUT', `${TOO_SLOW}: make fewer reads at once`)
        this.session.fail(call, error)
      }
    }
    this.#endIfDrained()
  }
}
