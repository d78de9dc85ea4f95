// The host's end of streams. It queues nothing: a message is built only when its client is ready to receive it.
import { ByteWriter, QuorateError } from '@quorate/core'
import type { Clock, Random, Timer } from '@quorate/core'
import { errorReply, okReply } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import { SharedTimers } from './shared-timers.ts'
import { HEARTBEAT_MS, STREAM_TIMEOUT_MAX_MS, decodeStreamFrame } from './stream-frame.ts'

const NO_BYTES = new Uint8Array(0)

type Respond = (reply: Reply) => void

/** The sender of a stream request. Hosts set it; never take it from a client. */
export interface StreamSender {
  /** Identifies the connection in the cluster. A new stream replaces the previous stream of its connection. */
  readonly connection: string
  /** Identifies the credentials. Only their holder can use the stream. */
  readonly owner: string
}

/** An open stream, for its handler. */
export interface ServerStream {
  /** Reports that `pull` has a message. */
  notify(): void
  close(): void
}

/** Produces and consumes the messages of one stream. */
export interface StreamHandler {
  /** Throwing ends the stream with that error. */
  onMessage(message: Uint8Array): void
  /** Returns the next message; empty if there is none. Called after `notify`, and for each heartbeat. */
  pull(): Uint8Array
  onClose(): void
}

/** What a stream server depends on. */
export interface StreamServerContext<Sender> {
  readonly clock: Clock
  readonly random: Random
  mapVersion(): number
  accept(stream: ServerStream, sender: Sender): StreamHandler
}

/** The streams of one service on one host. */
export class StreamServer<Sender extends StreamSender> {
  readonly #context: StreamServerContext<Sender>
  readonly #byId = new Map<number, Stream<Sender>>()
  readonly #byConnection = new Map<string, Stream<Sender>>()
  readonly #heartbeats: SharedTimers
  #lastId: number
  #isClosed = false

  constructor(context: StreamServerContext<Sender>) {
    this.#context = context
    this.#heartbeats = new SharedTimers(context.clock)
    // A request for another host, or from before a restart, must not find a stream.
    this.#lastId = context.random.uint32() * 2 ** 20 + Math.floor(Math.abs(context.clock.wallNow()))
  }

  /** Handles a request of a `StreamClient`. Calls `respond` once, or throws. */
  handle(payload: Uint8Array, sender: Sender, respond: Respond): void {
    if (this.#isClosed) throw endedError()
    const { type, stream: id, sequence, message } = decodeStreamFrame(payload)
    if (type === 'open') return respond(okReply(this.#context.mapVersion(), this.#open(sender)))
    const stream = this.#byId.get(id)
    if (stream === undefined || stream.owner !== sender.owner) throw endedError()
    try {
      if (type === 'receive') return stream.onReceive(sequence, respond)
      if (type === 'send') stream.onSend(sequence, message)
      else stream.close()
    } catch (error) {
      stream.close(error)
      throw error
    }
    respond(okReply(this.#context.mapVersion(), NO_BYTES))
  }

  /** Ends the stream of a connection that has closed. */
  disconnect(connection: string): void {
    this.#byConnection.get(connection)?.close()
  }

  close(): void {
    this.#isClosed = true
    for (const stream of this.#byId.values()) stream.close()
  }

  #open(sender: Sender): Uint8Array {
    this.disconnect(sender.connection)
    const id = ++this.#lastId
    const stream = new Stream(this.#context, this.#heartbeats, sender, () => {
      this.#byId.delete(id)
      this.#byConnection.delete(sender.connection)
    })
    this.#byId.set(id, stream)
    this.#byConnection.set(sender.connection, stream)
    const writer = new ByteWriter(8)
    writer.varint(id)
    return writer.finish()
  }
}

class Stream<Sender extends StreamSender> implements ServerStream {
  readonly owner: string
  readonly #context: StreamServerContext<Sender>
  readonly #heartbeats: SharedTimers
  readonly #handler: StreamHandler
  readonly #forget: () => void
  /** The `receive` in flight. */
  #credit: Respond | undefined
  /** When the last credit was used. */
  #respondedAtMs: number
  #heartbeat: Timer | undefined
  #expiry: Timer | undefined
  #sends = 0
  #receives = 0
  #hasMessage = false
  #isClosed = false

  constructor(
    context: StreamServerContext<Sender>,
    heartbeats: SharedTimers,
    sender: Sender,
    forget: () => void,
  ) {
    this.owner = sender.owner
    this.#context = context
    this.#heartbeats = heartbeats
    this.#forget = forget
    this.#handler = context.accept(this, sender)
    this.#respondedAtMs = context.clock.now()
    this.#expiry = context.clock.setTimer(STREAM_TIMEOUT_MAX_MS, () => this.#checkExpiry())
  }

  onSend(sequence: number, message: Uint8Array): void {
    if (sequence !== this.#sends++) throw endedError()
    this.#handler.onMessage(message)
  }

  onReceive(sequence: number, respond: Respond): void {
    if (sequence !== this.#receives++ || this.#credit !== undefined) throw endedError()
    this.#credit = respond
    this.#heartbeat = this.#heartbeats.setTimer(HEARTBEAT_MS, () => this.#flush(true))
    if (this.#hasMessage) this.#flushSoon()
  }

  notify(): void {
    if (this.#hasMessage) return
    this.#hasMessage = true
    if (this.#credit !== undefined) this.#flushSoon()
  }

  close(error: unknown = endedError()): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#expiry?.cancel()
    this.#forget()
    this.#handler.onClose()
    this.#respond(errorReply(this.#context.mapVersion(), error))
  }

  /** One message combines the work of a turn, and a busy stream lets other requests run between its messages. */
  #flushSoon(): void {
    this.#context.clock.defer(() => this.#flush(false))
  }

  #flush(isHeartbeat: boolean): void {
    if (this.#credit === undefined) return
    this.#hasMessage = false
    const message = this.#handler.pull()
    if (this.#isClosed || (message.length === 0 && !isHeartbeat)) return
    this.#respondedAtMs = this.#context.clock.now()
    this.#respond(okReply(this.#context.mapVersion(), message))
  }

  #respond(reply: Reply): void {
    const respond = this.#credit
    this.#credit = undefined
    this.#heartbeat?.cancel()
    respond?.(reply)
  }

  /** Ends the stream of a client that has stopped sending credit. Checking late saves a timer per message. */
  #checkExpiry(): void {
    const { clock } = this.#context
    const waitedMs = this.#credit === undefined ? clock.now() - this.#respondedAtMs : 0
    const leftMs = STREAM_TIMEOUT_MAX_MS - waitedMs
    if (leftMs < 1) this.close()
    else this.#expiry = clock.setTimer(leftMs, () => this.#checkExpiry())
  }
}

function endedError(): QuorateError {
  return new QuorateError('UNAVAILABLE', 'the stream has ended; open a new one')
}
