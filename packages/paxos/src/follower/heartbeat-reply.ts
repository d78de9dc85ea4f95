// A follower's response to heartbeats: it confirms the leader, and reports the state of this
// replica.
import type { NodeId } from '@quorate/core'
import { leaderPriority } from '../state/capability.ts'
import { NO_CONFIGURATION } from '../state/hard-state.ts'
import type { PaxosState } from '../state/state.ts'
import type { HeartbeatReply } from '../wire/messages.ts'

/** Answers a heartbeat. */
export function sendHeartbeatReply(
  r: PaxosState,
  to: NodeId,
  round: number,
  afterPersist = false,
): void {
  const message = heartbeatReply(r, round, afterPersist)
  if (afterPersist) r.out.sendAfterPersist(to, message)
  else r.out.send(to, message)
}

/**
 * The response to the heartbeat of `round`. With round 0, the response confirms no heartbeat. Plain
 * Paxos needs only the configuration, the ballot, the round and the decided index.
 */
export function heartbeatReply(
  r: PaxosState,
  round: number,
  afterPersist: boolean,
): HeartbeatReply {
  const recent = r.now - 2 * r.options.electionTimeoutMs
  const starved: NodeId[] = []
  for (const [id, at] of r.leaderlessAt) {
    if (at > recent) starved.push(id)
    else r.leaderlessAt.delete(id)
  }
  return {
    type: 'heartbeatReply',
    config: r.config,
    ballot: r.promised,
    round,
    stamp: r.stamp,
    priority: leaderPriority(r),
    decided: r.decided,
    blank: r.hasLostState,
    briefed: afterPersist ? r.lostStateUpTo !== NO_CONFIGURATION : isConfigChecked(r),
    hibernating: r.hibernating,
    starved,
  }
}

/**
 * Whether the configurations with possibly lost votes are known, durably: then it may vote in the
 * next one.
 */
function isConfigChecked(r: PaxosState): boolean {
  return r.lostStateUpTo !== NO_CONFIGURATION && r.durableSeq >= r.configCheckSeq
}
