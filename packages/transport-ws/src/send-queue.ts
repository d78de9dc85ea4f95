// The send queue of one connection. It holds frames, which are the byte arrays passed to `send`.
// The queue has two lanes that share one size limit: `bulk` for snapshots and `fast` for all other
// frames. A frame that does not fit is refused immediately. An accepted frame is lost only if the
// connection is lost.
import type { Lane } from '@quorate/core'
import { BATCH_FRAMES_MAX, framedBytes, writeFrame } from './batch.ts'

/** The estimated memory that each queued frame uses in addition to its payload, in bytes. */
const FRAME_COST = 64

/** A first-in, first-out queue of frames. Removing the first frame takes amortised O(1) time. */
class Fifo {
  #frames: (Uint8Array | undefined)[] = []
  #head = 0
  bytes = 0

  get length(): number {
    return this.#frames.length - this.#head
  }

  push(frame: Uint8Array): void {
    this.#frames.push(frame)
    this.bytes += frame.length
  }

  peek(at: number): Uint8Array | undefined {
    return this.#frames[this.#head + at]
  }

  drop(count: number): void {
    for (let dropped = 0; dropped < count; dropped++) {
      this.bytes -= this.#frames[this.#head]?.length ?? 0
      this.#frames[this.#head++] = undefined
    }
    if (this.#head === this.#frames.length) {
      this.#frames.length = 0
      this.#head = 0
    } else if (this.#head >= 4_096 && this.#head * 2 >= this.#frames.length) {
      this.#frames = this.#frames.slice(this.#head)
      this.#head = 0
    }
  }
}

function zeros(bytes: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes)
}

/** Holds the frames that are waiting to be written to one connection. */
export class SendQueue {
  readonly #fast = new Fifo()
  readonly #bulk = new Fifo()
  readonly #bytesMax: number
  readonly #lowBytes: number
  readonly #allocate: (bytes: number) => Uint8Array<ArrayBuffer>

  /**
   * @param allocate - allocates the buffer for a message. The buffer is overwritten completely, so
   *   a custom allocator need not fill it with zeros.
   * @param lowBytes - while the queue holds at most this many bytes, it accepts a frame even if the
   *   total then exceeds `bytesMax`
   */
  constructor(bytesMax: number, allocate: typeof zeros = zeros, lowBytes = 0) {
    this.#lowBytes = lowBytes
    this.#bytesMax = bytesMax
    this.#allocate = allocate
  }

  /** Total payload of the queued frames, in bytes. */
  get bytes(): number {
    return this.#fast.bytes + this.#bulk.bytes
  }

  /** Estimated memory used by the queued frames. */
  get heldBytes(): number {
    return this.bytes + FRAME_COST * (this.#fast.length + this.#bulk.length)
  }

  /**
   * Adds a frame, or returns false if the queue is full. Bulk frames are limited to half of the
   * queue, so that space remains for the fast lane. Each frame counts as `FRAME_COST` bytes more
   * than its length, so that even empty frames cannot accumulate without limit.
   */
  offer(frame: Uint8Array, lane: Lane): boolean {
    const held = this.heldBytes
    if (held > this.#lowBytes && held + frame.length > this.#bytesMax) return false
    if (lane === 'fast') {
      this.#fast.push(frame)
      return true
    }
    const bulkFull = this.#bulk.bytes + frame.length > this.#bytesMax / 2
    if (bulkFull && this.#bulk.length > 0) return false
    this.#bulk.push(frame)
    return true
  }

  waits(lane: Lane): boolean {
    return (lane === 'fast' ? this.#fast : this.#bulk).length > 0
  }

  /**
   * Removes frames from a lane and encodes them as one message. The lane must not be empty.
   *
   * From the bulk lane, takes one frame. From the fast lane, takes as many frames as fit in
   * `bytesTarget`, but at least one. `before` and `after` are the numbers of bytes to reserve at
   * the start and the end of the message. The caller fills them in.
   */
  take(lane: Lane, bytesTarget: number, before: number, after: number): Uint8Array<ArrayBuffer> {
    const fifo = lane === 'fast' ? this.#fast : this.#bulk
    const countMax = lane === 'bulk' ? 1 : Math.min(fifo.length, BATCH_FRAMES_MAX)
    let count = 0
    let bytes = 0
    for (; count < countMax; count++) {
      const next = framedBytes((fifo.peek(count) as Uint8Array).length)
      if (count > 0 && bytes + next > bytesTarget) break
      bytes += next
    }
    const message = this.#allocate(before + bytes + after)
    let at = before
    for (let index = 0; index < count; index++) {
      at = writeFrame(message, at, fifo.peek(index) as Uint8Array)
    }
    fifo.drop(count)
    return message
  }
}
