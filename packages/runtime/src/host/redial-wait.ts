// A host on an empty disk knows none of its former peers, and so must wait until they have dialed it (ADR 103).
import type { Clock } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'

/** When each wait ends. The clock identifies the host, whose wrappers and routers share it. */
function ends(): WeakMap<Clock, number> {
  return sharedState('runtime/redial-wait', () => new WeakMap())
}

/** The host with this clock has begun to listen, on an empty disk. */
export function beginRedialWait(clock: Clock, redialMs: number = 0): void {
  ends().set(clock, clock.now() + redialMs)
}

/**
 * How much longer the only initial member of a store or group must wait before it bootstraps: what remains of the
 * transport's `redialMs`. It is 0 if the transport has none, or the host has started with data.
 */
export function bootstrapDelayOf({ clock }: { readonly clock: Clock }): number {
  return Math.max(0, (ends().get(clock) ?? -Infinity) - clock.now())
}
