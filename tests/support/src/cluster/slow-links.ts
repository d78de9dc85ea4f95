// Adds latency and a bandwidth limit to the transports of a test.
import type { Clock, NodeId, Transport } from '../../../../packages/core/src/index.ts'

/** The links between all hosts. */
export class SlowLinks {
  /** The latency of every frame. */
  delayMs: number = 0
  /** The host whose incoming frames share one narrow link. */
  narrow: { readonly to: NodeId; readonly bytesPerMs: number } | undefined
  /** The bytes that were sent over that link. */
  narrowBytes: number = 0
  readonly #clock: Clock
  #busyUntil = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Routes the frames of a transport over these links. */
  wrap(transport: Transport): Transport {
    const send = transport.send.bind(transport)
    transport.send = (to, frame, lane) => {
      const waitMs = this.delayMs + this.#enqueue(to, frame.length)
      if (waitMs === 0) return send(to, frame, lane)
      this.#clock.setTimer(waitMs, () => void send(to, frame, lane))
      return 'queued'
    }
    return transport
  }

  /** Returns the time until a frame has crossed the narrow link. */
  #enqueue(to: NodeId, bytes: number): number {
    if (to !== this.narrow?.to) return 0
    const now = this.#clock.now()
    this.narrowBytes += bytes
    this.#busyUntil = Math.max(this.#busyUntil, now) + bytes / this.narrow.bytesPerMs
    return this.#busyUntil - now
  }
}
