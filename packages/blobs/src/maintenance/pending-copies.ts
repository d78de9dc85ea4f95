// Finds the blocks that have yet to be copied, and reports when their number stops falling.
import type { NodeId } from '@quorate/core'
import type { BlobsContext } from '../context.ts'

/** The same as for the copy of a shard. */
const STUCK_AFTER_MS = 600_000

/** Tells whether a block must leave a host or reach one. Valid for one health check. */
export function pendingTest(
  { exchange, registry }: BlobsContext,
  signal: AbortSignal,
): (hash: string, holders: readonly NodeId[], reachable: readonly NodeId[]) => Promise<boolean> {
  const full = new Map<NodeId, boolean>()
  return async (hash, holders, reachable) => {
    const { layout } = registry
    if (holders.length === 0) return false
    if (layout.hosts.some(({ id, weight }) => weight === 0 && holders.includes(id))) return true
    const lacks = (id: NodeId): boolean => reachable.includes(id) && !holders.includes(id)
    if (!layout.suffices(holders))
      return layout.hosts.some(({ id, weight }) => weight > 0 && lacks(id))
    if (!layout.owners(hash).some(lacks)) return false
    for (const id of reachable) if (!full.has(id)) full.set(id, await exchange.isFull(id, signal))
    const avoided = reachable.filter((id) => full.get(id) === true || layout.cordoned.includes(id))
    return layout.ownersAvoiding(hash, avoided.filter(lacks)).some(lacks)
  }
}

/** The deadline of blob copies, on the coordinator. */
export class CopyDeadline {
  /** The cause and remedy, while the copies are stuck. */
  stuck: string | undefined
  readonly #context: BlobsContext
  #pending = 0
  #sinceMs = 0
  #hasExpired = false

  constructor(context: BlobsContext) {
    this.#context = context
  }

  /** Whether the deadline has passed since the last call, so that a pass should check the copies. */
  expires(): boolean {
    if (this.#pending === 0 || this.#hasExpired) return false
    return (this.#hasExpired = this.#context.host.clock.now() - this.#sinceMs >= STUCK_AFTER_MS)
  }

  /** Takes the number of pending blocks after a pass. A pause does not count. */
  update(blocks: number): void {
    const { cluster, host, name: store } = this.#context
    const pending = cluster?.view().paused === true ? 0 : blocks
    if (pending < this.#pending || this.#pending === 0) this.#sinceMs = host.clock.now()
    this.#pending = pending
    const wasStuck = this.stuck !== undefined
    const isStuck = host.clock.now() - this.#sinceMs >= STUCK_AFTER_MS
    this.#hasExpired = isStuck
    this.stuck = isStuck
      ? `${pending} blocks are not being copied: start, add or uncordon a host, or free disk space`
      : undefined
    if (isStuck === wasStuck) return
    const message = isStuck ? 'move is stuck' : 'move is no longer stuck'
    host.logger.warn({ store, move: 'blobs', cause: this.stuck }, message)
  }
}
