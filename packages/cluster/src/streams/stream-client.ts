// The client's end of a stream to one host. Messages arrive once and in order until the stream ends; any lost request
// or response ends it.
import { ByteReader } from '@quorate/core'
import type { Clock, Timer } from '@quorate/core'
import { replyError } from '../protocol/reply.ts'
import type { Reply, ReplyError } from '../protocol/reply.ts'
import { HEARTBEAT_MS, STREAM_TIMEOUT_MAX_MS, encodeStreamFrame } from './stream-frame.ts'
import type { StreamFrame } from './stream-frame.ts'

/** Leaves two seconds for a round trip, and enough of five seconds to move to another host. */
const TIMEOUT_MIN_MS = HEARTBEAT_MS + 2_000
/** After this many timely messages in a row, a link no longer counts as slow. */
const TIMELY_MESSAGES = 3
const BUSY_RETRY_MS = 50

/** The channel and the owner of a stream. No callback runs during a call of the stream's methods, except `request`. */
export interface StreamClientContext {
  readonly clock: Clock
  /** Sends a request to the host's `StreamServer`, and calls `respond` once, within the timeout. */
  request(payload: Uint8Array, timeoutMs: number, respond: (reply: Reply) => void): void
  onOpen(): void
  /** Returns the next message for the host; empty if there is none. */
  pull(): Uint8Array
  /** An empty message is a heartbeat. Throwing ends the stream. */
  onMessage(message: Uint8Array): void
  /** The stream has ended, or could not be opened. */
  onError(error: ReplyError): void
}

/** The state between `open` and the end of the stream. */
interface Session {
  id: number | undefined
  sent: number
  received: number
  isSending: boolean
  readonly retries: Map<StreamFrame['type'], Timer>
}

/** A stream that can be opened again after it has ended. */
export class StreamClient {
  readonly #context: StreamClientContext
  #session: Session | undefined
  /** Doubles with each timeout, or a link that is too slow for one message would never deliver it. */
  #timeoutMs = TIMEOUT_MIN_MS
  #timely = 0

  constructor(context: StreamClientContext) {
    this.#context = context
  }

  get isOpen(): boolean {
    return this.#session?.id !== undefined
  }

  /** Does nothing if the stream is open or opening. */
  open(): void {
    if (this.#session !== undefined) return
    const session: Session = {
      id: undefined,
      sent: 0,
      received: 0,
      isSending: false,
      retries: new Map(),
    }
    this.#session = session
    this.#request(session, { type: 'open', stream: 0, sequence: 0 }, (body) => {
      session.id = new ByteReader(body).varint()
      this.#receive(session, session.id)
      this.#context.onOpen()
    })
  }

  /** Reports that `pull` has a message. */
  notify(): void {
    const session = this.#session
    if (session?.id === undefined || session.isSending) return
    const stream = session.id
    const sendNext = (): void => {
      if (this.#session !== session) return
      const message = this.#context.pull()
      session.isSending = message.length > 0
      if (session.isSending)
        this.#request(
          session,
          { type: 'send', stream, sequence: session.sent++, message },
          sendNext,
        )
    }
    session.isSending = true
    queueMicrotask(sendNext)
  }

  /** Ends the stream without calling `onError`. */
  close(): void {
    const session = this.#session
    this.#session = undefined
    for (const timer of session?.retries.values() ?? []) timer.cancel()
    if (session?.id === undefined) return
    // If this request is lost, the stream expires on the host.
    this.#context.request(
      encodeStreamFrame({ type: 'close', stream: session.id, sequence: 0 }),
      TIMEOUT_MIN_MS,
      () => {},
    )
  }

  #receive(session: Session, stream: number): void {
    this.#request(
      session,
      { type: 'receive', stream, sequence: session.received++ },
      (message, tookMs) => {
        this.#timely = tookMs < TIMEOUT_MIN_MS ? this.#timely + 1 : 0
        if (this.#timely >= TIMELY_MESSAGES) this.#timeoutMs = TIMEOUT_MIN_MS
        this.#context.onMessage(message)
        if (this.#session === session) this.#receive(session, stream)
      },
    )
  }

  #request(
    session: Session,
    frame: StreamFrame,
    onBody: (body: Uint8Array, tookMs: number) => void,
  ): void {
    const { clock } = this.#context
    const [sentMs, timeoutMs] = [clock.now(), this.#timeoutMs]
    const onReply = (reply: Reply): void => {
      if (this.#session !== session) return
      const tookMs = clock.now() - sentMs
      if (reply.ok) {
        try {
          onBody(reply.body, tookMs)
        } catch (error) {
          this.#fail(replyError(error))
        }
      } else if (reply.error.code === 'LIMIT_EXCEEDED' && reply.error.retryable) {
        session.retries.set(
          frame.type,
          clock.setTimer(BUSY_RETRY_MS, () => this.#request(session, frame, onBody)),
        )
      } else {
        // Timers can fire slightly early.
        if (tookMs > 0.9 * timeoutMs)
          this.#timeoutMs = Math.min(2 * timeoutMs, STREAM_TIMEOUT_MAX_MS)
        this.#fail(reply.error)
      }
    }
    this.#context.request(encodeStreamFrame(frame), timeoutMs, (reply) =>
      queueMicrotask(() => onReply(reply)),
    )
  }

  #fail(error: ReplyError): void {
    this.#timely = 0
    this.close()
    this.#context.onError(error)
  }
}
