// A follower's side of heartbeats: it resets the election timer, and grants the leader a lease.
import type { NodeId } from '@quorate/core'
import { grantLease } from '../state/lease.ts'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { askBriefing } from './briefing.ts'
import { becomeContent, becomeDiscontent } from './election-timer.ts'
import { sendHeartbeatReply } from './heartbeat-reply.ts'
import { advanceDecided } from './learn.ts'
import { follow } from './promise.ts'
import { startPull, stopPull } from './pull.ts'

// Sending times are kept to match the answers; older ones are too old to prove freshness.
const STAMPS_MAX = 64

/** Handles a leader's heartbeat. */
export function handleHeartbeat(r: PaxosState, from: NodeId, m: Heartbeat): void {
  if (!r.membership.voters.includes(r.id) && !r.membership.learners.includes(r.id)) {
    // It joins, or has left: it is no acceptor of this ballot, and learns decided entries.
    askBriefing(r, from)
    sendHeartbeatReply(r, from, m.round, true)
    // Last: entries that came early may end this configuration, and the answer would confirm a round of the next.
    if (m.decided > r.decided) startPull(r, from)
    return
  }
  if (!m.happy) return handleUnhappy(r, from, m)
  if (!follow(r, from, m)) return
  becomeContent(r)
  if (r.accepted === m.ballot) advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
  if (r.config !== m.config) return
  // An unanswered request would delay the next one, which may be for a stop-sign.
  if (r.decided >= m.decided) stopPull(r)
  askBriefing(r, from)
  noteFreshness(r, m)
  // A forwarded read needs the election timer: this heartbeat may be the leader's last.
  const isIdle = r.reads.size === 0 && r.decided === r.log.lastIndex
  if (m.hibernate && isIdle && m.decided === r.decided) {
    r.hibernating = true
    r.actAt = Number.POSITIVE_INFINITY
  }
  grantLease(r, from)
  r.stamp += 1
  r.stamps.push({ stamp: r.stamp, at: r.now })
  if (r.stamps.length > STAMPS_MAX) r.stamps.shift()
  // Only after the promise is durable: a restarted replica respects a lease for as long as it may
  // have granted one, and a replica with an empty disk has granted none.
  sendHeartbeatReply(r, from, m.round, r.durableSeq < r.promiseSeq)
}

/** The leader ends its lease with its leadership. */
function handleUnhappy(r: PaxosState, from: NodeId, m: Heartbeat): void {
  if (m.ballot !== r.promised || (r.leader !== undefined && r.leader !== from)) return
  if (r.role !== 'follower') return
  r.grantedUntil = Number.NEGATIVE_INFINITY
  r.leader = undefined
  becomeDiscontent(r)
}

/** A heartbeat that echoes an answer was sent after it: what it calls decided was so at that time. */
function noteFreshness(r: PaxosState, m: Heartbeat): void {
  if (m.echo === 0) return
  while (r.stamps.length > 0 && (r.stamps[0]?.stamp ?? 0) < m.echo) r.stamps.shift()
  const asked = r.stamps[0]
  if (asked === undefined || asked.stamp !== m.echo || asked.at <= r.fresh.at) return
  r.fresh = { index: m.decided, at: asked.at }
}
