// How long the new shard of a split has not answered although the old one has, on the same hosts. Such a group may never
// have a leader, for example if most of its founders have a repaired disk, and the old shard cannot be moved meanwhile.
import type { Clock, ShardId } from '@quorate/core'

/** The splits that wait for their new shard, as the leader of the map sees them. */
export class StalledSplits {
  readonly #clock: Pick<Clock, 'now'>
  readonly #patienceMs: number
  /** By new shard, on the monotonic clock. */
  readonly #since = new Map<ShardId, number>()

  constructor(clock: Pick<Clock, 'now'>, patienceMs: number) {
    this.#clock = clock
    this.#patienceMs = patienceMs
  }

  /** Only the old shard has answered; returns whether that has lasted for too long. */
  stalls(shard: ShardId): boolean {
    const now = this.#clock.now()
    const since = this.#since.get(shard) ?? now
    this.#since.set(shard, since)
    return now - since >= this.#patienceMs
  }

  /** The new shard has answered, or neither has: its time begins again. */
  forget(shard: ShardId): void {
    this.#since.delete(shard)
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
  }
}
