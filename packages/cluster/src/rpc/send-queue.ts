// The sending side of a connection: gathers records into frames, and holds them while the connection is full.
import { QuorateError } from '@quorate/core'
import type { Clock, Connection } from '@quorate/core'
import { inMicrotask } from '@quorate/core/internal'
import type { Attempts } from './call-spec.ts'
import type { Codec, RequestWriter, TimedRequest } from './codec.ts'

const FRAME_TARGET_BYTES = 262_144
const RECORD_HEADER_BYTES = 64

/** A request to send. */
export interface Outgoing<Request> {
  readonly id: number
  readonly request: Request
  readonly target: string
  readonly attempts: Attempts | undefined
  /** When the response is due, on the monotonic clock. */
  dueMs: number
  isSent: boolean
}

interface SendQueueContext<Request> {
  readonly connection: Connection
  readonly clock: Clock
  readonly codec: Codec<Request, unknown>
  readonly batchBytesMax: number
  /** A request was not sent, by default because the connection is full. */
  onUnsent(id: number, error?: QuorateError): void
}

export class SendQueue<Request extends TimedRequest> {
  readonly #context: SendQueueContext<Request>
  readonly #out: RequestWriter<Request>
  /** Requests that wait for the connection to drain, oldest first. */
  readonly #backlog = new Set<Outgoing<Request>>()
  /** The requests in the next frame. */
  #framed: Outgoing<Request>[] = []
  #isScheduled = false

  constructor(context: SendQueueContext<Request>) {
    this.#context = context
    this.#out = context.codec.writer()
  }

  add(outgoing: Outgoing<Request>): void {
    if (this.#backlog.size > 0 || !this.#fits(outgoing)) this.#backlog.add(outgoing)
    else this.#append(outgoing, outgoing.request)
  }

  /** Takes a request out of the backlog; `false` if it is not there. */
  withdraw(outgoing: Outgoing<Request>): boolean {
    return this.#backlog.delete(outgoing)
  }

  /** Discards everything that is not sent yet. */
  clear(): void {
    this.#out.take()
    this.#backlog.clear()
  }

  readonly flush = (): void => {
    this.#isScheduled = false
    if (this.#out.length === 0) return
    const framed = this.#framed
    this.#framed = []
    for (const outgoing of framed) outgoing.isSent = true
    if (this.#context.connection.send(this.#out.take()) === 'queued') return
    for (const { id } of framed) this.#context.onUnsent(id)
  }

  /** Whether a record can join the next frame. If not, the connection calls back. */
  #fits({ request, target }: Outgoing<Request>): boolean {
    const { connection, codec, batchBytesMax } = this.#context
    const bytes = codec.sizeOf(request) + 3 * target.length + RECORD_HEADER_BYTES
    if (this.#out.length + bytes > batchBytesMax) this.flush()
    if (connection.mustWait?.(this.#out.length + bytes, this.#drain) !== true) return true
    this.flush()
    return false
  }

  readonly #drain = (): void => {
    for (const outgoing of this.#backlog) {
      if (!this.#fits(outgoing)) return
      if (this.#backlog.delete(outgoing)) this.#appendLate(outgoing)
    }
  }

  #appendLate(outgoing: Outgoing<Request>): void {
    const { clock, onUnsent } = this.#context
    const timeoutMs = outgoing.dueMs - clock.now()
    if (timeoutMs <= 0 || outgoing.attempts?.hasEnded === true) return onUnsent(outgoing.id)
    try {
      this.#append(outgoing, { ...outgoing.request, timeoutMs })
    } catch (error) {
      // No caller is on the stack to catch it.
      const message = `the request cannot be encoded: ${String(error)}`
      onUnsent(outgoing.id, new QuorateError('INVALID_ARGUMENT', message))
    }
  }

  #append(outgoing: Outgoing<Request>, request: Request): void {
    this.#out.request(outgoing.id, outgoing.target, request)
    this.#framed.push(outgoing)
    if (this.#out.length >= FRAME_TARGET_BYTES) return this.flush()
    if (!this.#isScheduled) inMicrotask(this.flush)
    this.#isScheduled = true
  }
}
