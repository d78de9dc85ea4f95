// The follower's side of heartbeats. In the paper a heartbeat is an empty append request. Here it
// is a separate message that acknowledges no entries, so the response need not wait for the disk.
import type { NodeId } from '@quorate/core'
import { runHeartbeatHooks } from '../extensions/heartbeat-hooks.ts'
import { becomeReadmitted, lostIncarnation } from '../extensions/lost-state.ts'
import { leaderPriority } from '../extensions/priority.ts'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat, HeartbeatReply, VoteRequest } from '../wire/messages.ts'
import { advanceCommit, committableHere } from './append.ts'

/**
 * Handles a heartbeat of this term's leader: adopts its commit index, and responds. The caller has
 * reset the election timer; see `follow` in receive.ts.
 */
export function handleHeartbeat(r: RaftState, from: NodeId, m: Heartbeat): void {
  // Lost state: not in plain Raft. A readmission is valid for one incarnation only.
  if (r.hasLostState && m.vouch === r.incarnation) becomeReadmitted(r, from)
  advanceCommit(r, Math.min(m.commit, committableHere(r)))
  runHeartbeatHooks(r, from, m) // Not in plain Raft.
  const reply = heartbeatReply(r, m.round)
  // A replica with an empty disk would start after a crash as if it had never voted or
  // acknowledged.
  if (r.durableSeq === 0 && r.neverStored) r.out.sendAfterPersist(from, reply)
  // Otherwise the term need not be durable here. The leader has a quorum of durable votes, and a
  // restarted replica refuses votes until any lease based on this response has expired.
  else r.out.send(from, reply)
}

/**
 * The response to the heartbeat of `round`. With round 0, the response confirms no heartbeat. Plain
 * Raft needs only the term and the round.
 */
export function heartbeatReply(r: RaftState, round: number): HeartbeatReply {
  const recent = r.now - 2 * r.options.electionTimeoutMs
  const starved: NodeId[] = []
  for (const [id, at] of r.leaderlessAt) {
    if (at > recent) starved.push(id)
    else r.leaderlessAt.delete(id)
  }
  return {
    type: 'heartbeatReply',
    term: r.term,
    round,
    // The remaining fields are reports for extensions: not in plain Raft.
    stamp: r.stamp,
    priority: leaderPriority(r),
    blank: lostIncarnation(r),
    hibernating: r.hibernating,
    starved,
  }
}

/**
 * Tells a candidate that this replica has lost its state and cannot vote. The last leader of two
 * voters can then win alone; see extensions/two-voter.ts. Not in plain Raft.
 */
export function reportStateLoss(r: RaftState, m: VoteRequest): void {
  r.mark('raft/election/amnesiac-refuses')
  // Use the candidate's current term, because it drops messages of earlier terms.
  const term = m.pre ? m.term - 1 : r.term
  r.out.sendAfterPersist(m.candidate, { ...heartbeatReply(r, 0), term })
}
