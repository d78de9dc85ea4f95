// A fake host for tests of components that watch peer connections.
import { silentLogger } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { prometheusMetrics } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { ManualClock } from '@quorate/test-support/time/manual-clock'

/** A fake host a, whose peers a test connects and disconnects. */
export class Peers {
  readonly clock = new ManualClock()
  readonly metrics = prometheusMetrics()
  readonly logger = silentLogger
  readonly id = 'a'
  readonly #unreachable = new Set<NodeId>()
  readonly listeners = new Set<(event: object) => void>()
  readonly host = this as unknown as Host

  reachable(id: NodeId): boolean {
    return !this.#unreachable.has(id)
  }
  on(_: string, listener: (event: object) => void): () => void {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }
  set(peer: NodeId, state: 'reachable' | 'unreachable'): void {
    if (state === 'reachable') this.#unreachable.delete(peer)
    else this.#unreachable.add(peer)
    for (const listener of this.listeners) listener({ peer, state })
  }
  /** The values of a gauge. */
  gauge(name: string): number[] {
    const lines = this.metrics.text().matchAll(new RegExp(`^${name}\\{store="s"\\} (.*)$`, 'gm'))
    return [...lines].map((line) => Number(line[1]))
  }
}
