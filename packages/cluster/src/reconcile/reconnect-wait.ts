// Delays the refusal of a request that needs an unreachable host. After a restart, a running host may be suspect
// until its connection has been dialled again.
import type { NodeId } from '@quorate/core'
import type { PlacedStore } from '../hosts/placed-store.ts'

/** Several dials at the longest backoff, and half of the default timeout of a call. */
export const RECONNECT_WAIT_MS = 5_000

/** The requests that are waiting for a host to reconnect, on the leader of the map. */
export class ReconnectWait {
  readonly #store: Pick<PlacedStore, 'host' | 'suspects'>
  /** When each request first found a suspect host. The outage may be much older, and about to end. */
  readonly #sinceMs = new Map<string, number>()

  constructor(store: Pick<PlacedStore, 'host' | 'suspects'>) {
    this.#store = store
  }

  /**
   * Whether the caller should retry a request to which a host has not responded.
   *
   * @param request - a key that is the same for all attempts of the request
   */
  isRetryable(request: string, host: NodeId): boolean {
    if (!this.#store.suspects().has(host)) return true
    const now = this.#store.host.clock.now()
    // The callers of these requests have succeeded or given up.
    for (const [key, sinceMs] of this.#sinceMs)
      if (now - sinceMs > 2 * RECONNECT_WAIT_MS) this.#sinceMs.delete(key)
    const key = `${host} ${request}`
    const sinceMs = this.#sinceMs.get(key) ?? now
    const isWaiting = now - sinceMs < RECONNECT_WAIT_MS
    if (isWaiting) this.#sinceMs.set(key, sinceMs)
    else this.#sinceMs.delete(key)
    return isWaiting
  }
}
