// Applies the cluster's pause, cordon and move rate to the blocks that move to this host.
import { sleep } from '@quorate/core/internal'
import type { BlobsContext } from '../context.ts'

/** A pass leaves later moves to the next pass, so that a low rate does not delay garbage collection and damaged blocks. */
const SLICE_MS = 30_000

/** Decides when the next block may move. */
export class MoveGate {
  /** Whether the rate has postponed a move of the current pass. */
  hasBacklog = false
  readonly #context: BlobsContext
  #nextMs = -Infinity
  #sliceEndMs: number | undefined

  constructor(context: BlobsContext) {
    this.#context = context
  }

  /** Whether moves may have to wait. */
  get isLimited(): boolean {
    return this.#isClosed || this.#bytesPerSecond !== Infinity
  }

  beginPass(): void {
    this.hasBacklog = false
    this.#sliceEndMs = undefined
  }

  /** Waits for the rate limit, and returns whether a block may move in this pass. */
  async admit(signal: AbortSignal): Promise<boolean> {
    if (this.#isClosed) return false
    const { clock } = this.#context.host
    this.#sliceEndMs ??= clock.now() + SLICE_MS
    const waitMs = Math.min(this.#nextMs, this.#sliceEndMs) - clock.now()
    if (waitMs > 0) await sleep(clock, waitMs, signal)
    this.#nextMs = Math.max(this.#nextMs, clock.now())
    this.hasBacklog = this.#nextMs > this.#sliceEndMs
    return !this.hasBacklog && !this.#isClosed
  }

  /** Counts an admitted block. Hosts copy independently, so each has an equal share of the rate. */
  charge(bytes: number): void {
    const { layout } = this.#context.registry
    const receivers = layout.hosts.filter(({ weight }) => weight > 0)
    this.#nextMs += (1_000 * bytes * receivers.length) / this.#bytesPerSecond
  }

  get #isClosed(): boolean {
    const { cluster, host, registry } = this.#context
    const { layout } = registry
    return cluster?.view().paused === true || layout.cordoned.includes(host.id)
  }

  get #bytesPerSecond(): number {
    return this.#context.cluster?.view().moveBytesPerSecond ?? Infinity
  }
}
