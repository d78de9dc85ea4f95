// Bounded staleness: a follower serves a read locally if it can prove that its state is recent
// enough.
//
// The arrival time of a heartbeat proves nothing, because the heartbeat may have been delayed. So
// the follower numbers its responses, and a leader that holds a lease echoes the latest number. The
// age is measured on the follower's clock alone.
//
// Example: b sends stamp 7 at 100 ms. A later heartbeat echoes 7, with the decided index 12. So
// nothing beyond slot 12 was decided at 100 ms. At 350 ms, b can serve a read with a
// `maxStalenessMs` of 250 or more, once it has applied slot 12.
import { echoedStamp } from '@quorate/core/internal'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'

// Sending times are kept to match the responses; older ones are too old to prove freshness.
const STAMPS_MAX = 64

/** Numbers the next heartbeat response, and records when it is sent. */
export function stampReply(r: PaxosState): void {
  r.stamp += 1
  r.stamps.push({ stamp: r.stamp, at: r.now })
  if (r.stamps.length > STAMPS_MAX) r.stamps.shift()
}

/**
 * Records that a heartbeat's decided index covers all decisions from before the echoed response.
 */
export function noteFreshness(r: PaxosState, m: Heartbeat): void {
  const echo = echoedStamp(m.echo)
  if (echo === 0) return
  while (r.stamps.length > 0 && (r.stamps[0]?.stamp ?? 0) < echo) r.stamps.shift()
  const asked = r.stamps[0]
  if (asked === undefined || asked.stamp !== echo || asked.at <= r.fresh.at) return
  r.fresh = { index: m.decided, at: asked.at }
}

/** The age of `r.fresh` in milliseconds. Infinite at a leader, which uses its lease instead. */
export function staleness(r: PaxosState): number {
  return r.role === 'leader' ? Number.POSITIVE_INFINITY : r.now - r.fresh.at
}
