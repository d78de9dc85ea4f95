// Tracks unreachable hosts. A host becomes suspect soon, which only means that it gets no new
// replicas; its replicas are replaced much later.
import type { Gauge, NodeId, Timer } from '@quorate/core'
import type { Host } from '@quorate/runtime'

const LOOK_EVERY_MS = 250
const SUSPECT_AFTER_MS = 500

/** What suspicion is made of. */
export interface SuspicionContext {
  readonly host: Host
  readonly store: string
  /** A host that was not reached for this many milliseconds is suspect. Default 500. */
  readonly suspectAfterMs?: number | undefined
  /** The hosts of the store. */
  hosts(): readonly NodeId[]
}

/** Keeps an eye on the other hosts. */
export class Suspicion {
  readonly #context: SuspicionContext
  readonly #gauge: Gauge
  readonly #stop: () => void
  /** Since when each host has not been reached, on the monotonic clock. */
  readonly #away = new Map<NodeId, number>()
  #timer: Timer | undefined

  constructor(context: SuspicionContext) {
    this.#context = context
    const { host, store } = context
    this.#gauge = host.metrics.gauge(
      'kv_hosts_suspect',
      'hosts that have been unreachable for longer than suspect-after',
      { store },
    )
    this.#stop = host.on('peer', () => void this.suspects())
    this.#again()
  }

  /** The hosts that are suspect now. */
  suspects(): ReadonlySet<NodeId> {
    const { host, hosts, suspectAfterMs = SUSPECT_AFTER_MS } = this.#context
    const now = host.clock.now()
    const suspects = new Set<NodeId>()
    const all = hosts()
    for (const id of this.#away.keys()) if (!all.includes(id)) this.#away.delete(id)
    for (const id of all) {
      if (host.reachable(id)) {
        this.#away.delete(id)
        continue
      }
      const since = this.#away.get(id) ?? now
      this.#away.set(id, since)
      if (now - since >= suspectAfterMs) suspects.add(id)
    }
    this.#gauge.set(suspects.size)
    return suspects
  }

  /** The hosts that have been unreachable for at least `ms`. */
  awayFor(ms: number): ReadonlySet<NodeId> {
    this.suspects()
    const now = this.#context.host.clock.now()
    return new Set([...this.#away].flatMap(([id, since]) => (now - since >= ms ? id : [])))
  }

  close(): void {
    this.#stop()
    this.#timer?.cancel()
  }

  #again(): void {
    this.#timer = this.#context.host.clock.setTimer(LOOK_EVERY_MS, () => {
      this.suspects()
      this.#again()
    })
  }
}
