// Holds the frames that a full connection cannot take yet, in order, and charges them to the host's response budget.
import type { Connection, FairPool, PoolShare } from '@quorate/core'

/** From this backlog on, reads are postponed. The second value applies once half of the budget is used. */
const READ_AHEAD_BYTES = 4_194_304
const TIGHT_READ_AHEAD_BYTES = 262_144
/** What a waiting frame costs besides its bytes. */
const FRAME_OVERHEAD_BYTES = 256

interface QueueContext {
  readonly connection: Connection
  readonly budget: FairPool
  readonly user: string | undefined
  /** The backlog may have shrunk. */
  readonly onProgress: () => void
  /** A response is lost, so the connection must end: clients assume that an open connection loses nothing. */
  readonly onOverflow: () => void
}

/** The unsent frames of one connection. */
export class ResponseQueue {
  readonly #context: QueueContext
  readonly #share: PoolShare
  readonly #frames = new Set<Uint8Array>()
  #bytes = 0

  constructor(context: QueueContext) {
    this.#context = context
    this.#share = context.budget.open(context.user, context.onOverflow)
  }

  get isEmpty(): boolean {
    return this.#frames.size === 0
  }

  /** Whether the backlog, with `expectedBytes` more, is short enough to keep the response to a read. */
  hasSpace(expectedBytes: number): boolean {
    const bytesMax = this.#context.budget.isTight ? TIGHT_READ_AHEAD_BYTES : READ_AHEAD_BYTES
    return this.#bytes + expectedBytes < bytesMax
  }

  send(frame: Uint8Array): void {
    // Most frames leave at once, and are never charged.
    if (this.isEmpty && !this.#mustWait(frame)) return this.#write(frame)
    this.#frames.add(frame)
    this.#bytes += frame.length + FRAME_OVERHEAD_BYTES
    this.#share.set(this.#bytes)
  }

  close(): void {
    this.#frames.clear()
    this.#bytes = 0
    this.#share.close()
  }

  #mustWait(frame: Uint8Array): boolean {
    return this.#context.connection.mustWait?.(frame.length, this.#sendBacklog) === true
  }

  #write(frame: Uint8Array): void {
    if (this.#context.connection.send(frame) === 'dropped') this.#context.onOverflow()
  }

  readonly #sendBacklog = (): void => {
    for (const frame of this.#frames) {
      if (this.#mustWait(frame)) break
      this.#frames.delete(frame)
      this.#bytes -= frame.length + FRAME_OVERHEAD_BYTES
      this.#write(frame)
    }
    this.#share.set(this.#bytes)
    this.#context.onProgress()
  }
}
