// Decides when watches must poll, because the available hosts run release 0.2.0 or earlier, without watch streams.
import type { Clock, NodeId, ShardId } from '@quorate/core'
import type { ReplyError } from '../protocol/wire.ts'

/** After this time, a host may have been upgraded or have recovered. */
const RETRY_MS = 30_000

/** The hosts without streams, and the shards that are polled. */
export class PollingFallback {
  readonly #clock: Pick<Clock, 'now'>
  readonly #unsupportedUntilMs = new Map<NodeId, number>()
  readonly #polledUntilMs = new Map<ShardId, number>()
  /** The hosts that each shard has skipped. */
  readonly #skipped = new Map<ShardId, NodeId[]>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Records the error of a stream, and returns whether it shows that the host has no streams. */
  noteError(host: NodeId, { code }: ReplyError): boolean {
    if (code !== 'MALFORMED' && code !== 'NOT_SUPPORTED') return false
    this.#unsupportedUntilMs.set(host, this.#clock.now() + RETRY_MS)
    return true
  }

  /** How to use a replica. Replicas are tried in turn, so a shard that returns to a skipped host has no better choice. */
  choose(shard: ShardId, host: NodeId): 'stream' | 'skip' | 'poll' {
    const nowMs = this.#clock.now()
    if (nowMs < (this.#polledUntilMs.get(shard) ?? nowMs)) return 'poll'
    if (nowMs >= (this.#unsupportedUntilMs.get(host) ?? nowMs)) return 'stream'
    const skipped = this.#skipped.get(shard) ?? []
    if (!skipped.includes(host)) {
      this.#skipped.set(shard, [...skipped, host])
      return 'skip'
    }
    this.#skipped.delete(shard)
    this.#polledUntilMs.set(shard, nowMs + RETRY_MS)
    return 'poll'
  }
}
