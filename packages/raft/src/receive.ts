// Handles every message: first by its term, then by its type.
import type { NodeId } from '@quorate/core'
import { assertNever, isMember } from '@quorate/core'
import {
  handleLoss,
  handleTimeoutNow,
  handleVote,
  handleVoteReply,
  noteRelay,
  rejectVote,
} from './election.ts'
import { handleAppend, handleCommit } from './follower/append.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { hearLeader, noteSetback, wake, wakeFollower } from './follower/election-timer.ts'
import { handleHeartbeat, heartbeatReply } from './follower/heartbeats.ts'
import { handleOffer } from './follower/snapshot.ts'
import { noteProbeAnswer } from './follower/zone-probe.ts'
import { handleAppendReply, handleHeartbeatReply } from './leader/acknowledgements.ts'
import { handleRead, handleReadReply } from './leader/reads.ts'
import { handleRefill } from './leader/refill.ts'
import { sendAppend } from './leader/replication.ts'
import { wakeLeader } from './leader/rounds.ts'
import type { RaftState } from './state/state.ts'
import type {
  AppendReply,
  HeartbeatReply,
  RaftMessage,
  VoteRequest,
  Wake,
} from './wire/messages.ts'

// No group reaches this term normally. Above it, terms grow only in small steps: a message with the
// last possible term would otherwise prevent all further elections.
const TERM_MAX = 2 ** 53 - 2 ** 32

const TERM_STEP_MAX = 2 ** 20

/** An active member has no leader. */
function stirred(r: RaftState): void {
  if (r.role === 'leader') wakeLeader(r)
  else wakeFollower(r)
}

/** Handles a message. */
export function receive(r: RaftState, from: NodeId, m: RaftMessage): void {
  if (from === r.id || (m.term > TERM_MAX && m.term > r.term + TERM_STEP_MAX)) return
  if (m.type === 'vote') {
    if (r.hibernating) stirred(r)
    if (m.term < r.term) rejectVote(r, from, m)
    else handleVote(r, from, m)
    return
  }
  // It comes from a replica without a leader; its term does not matter.
  if (m.type === 'wake') return handleWake(r, from)
  if (m.type === 'voteReply' && m.candidate !== r.id) {
    r.mark('raft/election/answer-passed-on')
    if (isMember(r.membership, m.candidate)) r.out.send(m.candidate, m)
    return
  }
  if (m.type === 'voteReply') {
    noteProbeAnswer(r, from)
    if (m.granted) noteRelay(r, from)
    else noteSetback(r)
  }
  if (m.term > r.term) {
    // A granted pre-vote has the requested term, which no replica has entered yet.
    if (m.type === 'voteReply' && m.pre && m.granted) return handleVoteReply(r, from, m)
    becomeFollower(r, m.term, undefined)
  } else if (m.term < r.term && m.type !== 'read') {
    answerStale(r, from, m)
    return
  }
  handle(r, from, m)
}

/** Answers a leader of an earlier term with the current one, so that it steps down. */
function answerStale(r: RaftState, from: NodeId, m: RaftMessage): void {
  if (m.type === 'append' || m.type === 'heartbeat' || m.type === 'snapshotOffer') {
    r.mark('raft/receive/stale-leader')
    r.out.send(from, heartbeatReply(r, 0))
  }
}

function handle(r: RaftState, from: NodeId, m: Exclude<RaftMessage, VoteRequest | Wake>): void {
  switch (m.type) {
    case 'append':
      if (follow(r, from)) handleAppend(r, from, m)
      return
    case 'heartbeat':
      if (follow(r, from)) handleHeartbeat(r, from, m)
      return
    case 'commit':
      if (follow(r, from)) handleCommit(r, m)
      return
    case 'snapshotOffer':
      if (follow(r, from)) handleOffer(r, from, m)
      return
    case 'timeoutNow':
      if (follow(r, from)) handleTimeoutNow(r)
      return
    case 'readReply':
      if (follow(r, from)) handleReadReply(r, m)
      return
    case 'read':
      return handleRead(r, from, m)
    case 'voteReply':
      return handleVoteReply(r, from, m)
    case 'refill':
      return handleRefill(r, from, m)
    case 'heartbeatReply':
      handleLoss(r, from, m)
      return answered(r, from, m)
    case 'appendReply':
      return answered(r, from, m)
    default:
      return assertNever(m, 'an unknown message')
  }
}

function answered(r: RaftState, from: NodeId, m: AppendReply | HeartbeatReply): void {
  // An answer from a removed member does not count.
  const p = r.role === 'leader' ? r.progress.get(from) : undefined
  if (p === undefined) return
  if (m.type === 'appendReply') handleAppendReply(r, p, m)
  else handleHeartbeatReply(r, p, m)
}

/** Follows the leader of this term; `false` where that is this replica itself. */
function follow(r: RaftState, from: NodeId): boolean {
  // A term has one leader: a message of another is ignored.
  if (r.role === 'leader' || (r.leader !== undefined && r.leader !== from)) return false
  if (r.leader === undefined) becomeFollower(r, r.term, from)
  hearLeader(r, from)
  wake(r)
  return true
}

/** A member has no leader, or lacks entries that this leader has recorded as matching. */
function handleWake(r: RaftState, from: NodeId): void {
  // A leader sends nothing to any other replica, whose requests would keep the group awake.
  if (!isMember(r.membership, from)) return
  stirred(r)
  const p = r.progress.get(from)
  if (p === undefined) return
  // It may have restarted with a damaged log: probes for the match again.
  if (p.state === 'replicate') p.becomeProbe()
  sendAppend(r, p)
}
