// Follower reads with `maxStalenessMs`, which need neither a round trip nor synchronized clocks.
//
// Example: B sends a heartbeat response with stamp 41 at 5,000 ms on its own clock. A, which holds
// a lease, echoes 41 in a heartbeat with commit index 8. That heartbeat was sent after the
// response, so index 8 covers everything committed by 5,000. At 5,300, B can serve a read that
// allows 500 ms of staleness as soon as it has applied entry 8.
import { echoedStamp } from '@quorate/core/internal'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'

/** How many send times are kept. Older ones are too old to prove freshness. */
const STAMPS_MAX = 64

/** Numbers the next heartbeat response, and records its send time. */
export function stampReply(r: RaftState): void {
  r.stamp += 1
  r.stamps.push({ stamp: r.stamp, at: r.now })
  if (r.stamps.length > STAMPS_MAX) r.stamps.shift()
}

/**
 * Records that a heartbeat's commit index covers all commits before the response that it echoes.
 */
export function noteFreshness(r: RaftState, m: Heartbeat): void {
  const echo = echoedStamp(m.echo)
  if (echo === 0) return
  while (r.stamps.length > 0 && (r.stamps[0]?.stamp ?? 0) < echo) r.stamps.shift()
  const asked = r.stamps[0]
  if (asked === undefined || asked.stamp !== echo || asked.at <= r.fresh.at) return
  r.fresh = { index: m.leaderCommit, at: asked.at }
}

/** The age of `fresh` in milliseconds. Infinite on a leader, which uses its lease instead. */
export function staleness(r: RaftState): number {
  return r.role === 'leader' ? Number.POSITIVE_INFINITY : r.now - r.fresh.at
}
