// A follower's side of heartbeats: it resets the election timer, learns the decided index, and
// confirms the leader.
import type { NodeId } from '@quorate/core'
import { runHeartbeatHooks } from '../extensions/heartbeat-hooks.ts'
import { requestConfigCheck } from '../extensions/lost-state/config-check.ts'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { expireElectionTimer, resetElectionTimer } from './election-timer.ts'
import { sendHeartbeatReply } from './heartbeat-reply.ts'
import { advanceDecided } from './learn.ts'
import { follow } from './promise.ts'
import { startPull, stopPull } from './pull.ts'

/** Handles a leader's heartbeat. */
export function handleHeartbeat(r: PaxosState, from: NodeId, m: Heartbeat): void {
  if (!r.membership.voters.includes(r.id) && !r.membership.learners.includes(r.id)) {
    // A joining or removed replica is no acceptor of this ballot. It only learns decided entries.
    requestConfigCheck(r, from) // Lost state: not in plain Paxos.
    sendHeartbeatReply(r, from, m.round, true)
    // Pull after responding: buffered entries may end this configuration, and the response would
    // then confirm a round of the next.
    if (m.decided > r.decided) startPull(r, from)
    return
  }
  if (!m.happy) return handleResignation(r, from, m)
  if (!follow(r, from, m)) return
  resetElectionTimer(r)
  if (r.accepted === m.ballot) advanceDecided(r, Math.min(m.decided, r.log.lastIndex))
  if (r.config !== m.config) return
  // An unanswered request would delay the next one, which may be for a stop-sign.
  if (r.decided >= m.decided) stopPull(r)
  runHeartbeatHooks(r, from, m) // Not in plain Paxos.
  // Only after the promise is durable: a restarted replica respects a lease for as long as it may
  // have granted one, and a replica with an empty disk has granted none.
  sendHeartbeatReply(r, from, m.round, r.durableSeq < r.promiseSeq)
}

/**
 * Releases the lease grant of a leader that has resigned, and starts looking for another leader.
 */
function handleResignation(r: PaxosState, from: NodeId, m: Heartbeat): void {
  if (m.ballot !== r.promised || (r.leader !== undefined && r.leader !== from)) return
  if (r.role !== 'follower') return
  r.grantedUntil = Number.NEGATIVE_INFINITY
  r.leader = undefined
  expireElectionTimer(r)
}
