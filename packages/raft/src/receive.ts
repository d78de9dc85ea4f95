// Dispatches each message, first by its term and then by its type (Raft, section 5.1).
//
// A higher term makes the receiver a follower in that term. A message of a lower term is rejected
// or dropped. For example, A led term 2 and was cut off while B won term 3. C responds to A's next
// heartbeat with term 3, and A steps down.
//
// Vote requests have their own rules, in election.ts. Granted pre-votes, wake requests and
// responses that are only relayed change no term. Read requests are accepted from earlier terms.
import type { NodeId } from '@quorate/core'
import { assertNever, GONE_STAMP } from '@quorate/core/internal'
import {
  handleStateLoss,
  handleTimeoutNow,
  handleVote,
  handleVoteReply,
  rejectVote,
} from './election.ts'
import { handleGoneReport, withdrawReport } from './extensions/fast-failover.ts'
import { handleWake, resumeElectionTimer, wakeReplica } from './extensions/hibernation.ts'
import { noteFailedElection } from './extensions/priority.ts'
import { noteRelay, relayVoteReply } from './extensions/relay.ts'
import { handleRefill } from './extensions/state-transfer.ts'
import { noteProbeReply } from './extensions/zones.ts'
import { handleAppend, handleCommit } from './follower/append.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { noteLeaderContact } from './follower/election-timer.ts'
import { handleHeartbeat, heartbeatReply } from './follower/heartbeats.ts'
import { handleOffer } from './follower/snapshot.ts'
import { handleAppendReply, handleHeartbeatReply } from './leader/acknowledgements.ts'
import { handleRead, handleReadReply } from './leader/reads.ts'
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

/** Handles a message. */
export function receive(r: RaftState, from: NodeId, m: RaftMessage): void {
  if (from === r.id || (m.term > TERM_MAX && m.term > r.term + TERM_STEP_MAX)) return
  if (m.type === 'vote') {
    if (r.hibernating) wakeReplica(r) // Hibernation: not in plain Raft.
    if (m.term < r.term) rejectVote(r, from, m)
    else handleVote(r, from, m)
    return
  }
  // Hibernation: not in plain Raft. The sender has no leader, so its term does not matter.
  if (m.type === 'wake') return handleWake(r, from)
  // Relayed votes: in plain Raft, every response goes directly to its candidate.
  if (m.type === 'voteReply' && m.candidate !== r.id) {
    relayVoteReply(r, m)
    return
  }
  // Zones, relayed votes and priorities: not in plain Raft.
  if (m.type === 'voteReply') {
    noteProbeReply(r, from)
    if (m.granted) noteRelay(r, from)
    else noteFailedElection(r)
  }
  if (m.term > r.term) {
    // A granted pre-vote has the requested term, which no replica has entered yet.
    if (m.type === 'voteReply' && m.pre && m.granted) return handleVoteReply(r, from, m)
    becomeFollower(r, m.term, undefined)
  } else if (m.term < r.term && m.type !== 'read') {
    rejectStaleLeader(r, from, m)
    return
  }
  handle(r, from, m)
}

/** Sends the current term to a leader of an earlier term, so that it steps down. */
function rejectStaleLeader(r: RaftState, from: NodeId, m: RaftMessage): void {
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
      return withdrawReport(r) // Fast failover: not in plain Raft.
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
      return handleRefill(r, from, m) // State transfer: not in plain Raft.
    case 'heartbeatReply':
      // Fast failover and two-voter groups: plain Raft skips these two lines.
      if (m.stamp >= GONE_STAMP) return handleGoneReport(r, from, m)
      handleStateLoss(r, from, m)
      return handleFollowerReply(r, from, m)
    case 'appendReply':
      return handleFollowerReply(r, from, m)
    default:
      return assertNever(m, 'an unknown message')
  }
}

function handleFollowerReply(r: RaftState, from: NodeId, m: AppendReply | HeartbeatReply): void {
  // A response from a removed member does not count.
  const p = r.role === 'leader' ? r.progress.get(from) : undefined
  if (p === undefined) return
  if (m.type === 'appendReply') handleAppendReply(r, p, m)
  else handleHeartbeatReply(r, p, m)
}

/**
 * Accepts the sender as this term's leader, and resets the election timer. Returns `false` if the
 * term has another leader.
 */
function follow(r: RaftState, from: NodeId): boolean {
  // A term has one leader: a message of another is ignored.
  if (r.role === 'leader' || (r.leader !== undefined && r.leader !== from)) return false
  if (r.leader === undefined) becomeFollower(r, r.term, from)
  noteLeaderContact(r, from)
  resumeElectionTimer(r) // Hibernation: not in plain Raft.
  return true
}
