// Shares health checks between status requests, leave checks and gauges, because each check reads all references.
import type { BlobsHealth } from '../blobs.ts'
import type { BlobsContext } from '../context.ts'
import { checkHealth } from './health.ts'
import { CopyDeadline, pendingTest } from './pending-copies.ts'

/** A result is reused for this multiple of the time that it took, which bounds the load from polling. */
const REUSE_FACTOR = 10

/** The result of one check. */
export interface BlockCount extends BlobsHealth {
  /** The fewest replicas of any block; `Infinity` without blocks. */
  readonly copiesMin: number
  /** Blocks that have yet to be moved or repaired. */
  readonly pending: number
}

/** The recent health checks of one host. */
export class Census {
  /** The last result, of any age. */
  last: BlockCount | undefined
  readonly deadline: CopyDeadline
  readonly #context: BlobsContext
  #topology = ''
  #validUntilMs = 0
  #running: Promise<void> | undefined

  constructor(context: BlobsContext) {
    this.#context = context
    this.deadline = new CopyDeadline(context)
  }

  /** A result from the current hosts and connections. */
  async recent(): Promise<BlockCount> {
    const { host, registry, tasks } = this.#context
    const askedMs = host.clock.now()
    while (
      this.last === undefined ||
      askedMs > this.#validUntilMs ||
      this.#topology !== registry.topology
    ) {
      await (this.#running ??= tasks
        .run(undefined, (signal) => this.#count(signal))
        .finally(() => (this.#running = undefined)))
    }
    return this.last
  }

  async #count(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context.host
    const { topology } = this.#context.registry
    const startMs = clock.now()
    let copiesMin = Infinity
    let pending = 0
    const isPending = pendingTest(this.#context, signal)
    const health = await checkHealth(
      this.#context,
      signal,
      async ({ hash }, holders, reachable) => {
        if (await isPending(hash, holders, reachable)) pending++
        copiesMin = Math.min(copiesMin, holders.length)
      },
    )
    this.last = { ...health, copiesMin, pending }
    this.#topology = topology
    this.#validUntilMs = clock.now() + REUSE_FACTOR * (clock.now() - startMs)
  }
}
