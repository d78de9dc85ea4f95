// Handles the responses of followers: updates each peer's progress, and then commits or resends.
import { noteIncarnation } from '../extensions/readmission.ts'
import type { Progress } from '../state/progress.ts'
import type { RaftState } from '../state/state.ts'
import type { AppendReply, HeartbeatReply } from '../wire/messages.ts'
import { maybeCommit } from './commit.ts'
import { membershipCaughtUp } from './membership.ts'
import { sendAppend, sendCommit, sendProbe } from './replication.ts'
import { confirmRounds } from './rounds.ts'
import { transfer } from './transfer.ts'

/** Counts a response towards its heartbeat round, and retries replication that has stopped. */
export function handleHeartbeatReply(r: RaftState, p: Progress, m: HeartbeatReply): void {
  p.heardAt = p.answeredAt = r.now
  noteReports(r, p, m) // Not in plain Raft.
  // A commit may have removed the peer or this leader.
  if (r.progress.get(p.id) !== p) return
  if (m.round > p.round && m.round <= r.round) {
    p.round = m.round
    confirmRounds(r)
  }
  if (r.progress.get(p.id) !== p) return
  if (p.state === 'probe') {
    // The peer is reachable, so retry the probe: the request or its response may be lost.
    sendProbe(r, p)
  } else if (p.state === 'replicate' && p.match < r.log.lastIndex) {
    // Entries are in flight, but none was acknowledged for a heartbeat interval. An empty request
    // detects their loss, even if the in-flight window is full.
    if (p.next > p.match + 1 && r.now - p.movedAt >= r.options.heartbeatIntervalMs) {
      p.movedAt = r.now
      sendProbe(r, p)
    } else {
      sendAppend(r, p)
    }
  }
  noteProgress(r, p)
}

/** Handles the response to an append request or snapshot offer. */
export function handleAppendReply(r: RaftState, p: Progress, m: AppendReply): void {
  p.heardAt = p.answeredAt = r.now
  if (m.id > r.appendId || m.index > r.log.lastIndex) return
  noteIncarnation(r, p, m.blank, 0) // Lost state: not in plain Raft.
  if (m.ok) handleAccepted(r, p, m)
  else handleRejected(r, p, m)
}

/** Advances `match` and `next`, commits what a quorum now has, and sends further entries. */
function handleAccepted(r: RaftState, p: Progress, m: AppendReply): void {
  // The follower may have lost entries since it sent this acknowledgement.
  if (m.id <= p.staleUpTo) {
    r.mark('raft/replication/stale-ack')
    return
  }
  if (m.id > p.answered) p.answered = m.id
  const moved = m.index > p.match
  if (moved) {
    p.match = m.index
    p.movedAt = r.now
  }
  p.inflight.acknowledge(m.index)
  if (p.next <= p.match) p.next = p.match + 1
  if (p.state === 'probe') {
    p.becomeReplicate()
  } else if (p.state === 'snapshot' && p.match + 1 >= r.log.firstIndex) {
    // As soon as the follower's log overlaps with this one, by whatever means, replication
    // continues from there.
    r.mark('raft/snapshot/reconnected')
    p.becomeReplicate()
  }
  if (moved) maybeCommit(r)
  // A commit may have removed the peer or this leader.
  if (r.progress.get(p.id) !== p) return
  noteProgress(r, p)
  sendAppend(r, p)
  if (moved && r.commitIndex === r.log.lastIndex) sendCommit(r, p)
}

/** Continues a transfer or a change of members that waited for this peer's log. */
function noteProgress(r: RaftState, p: Progress): void {
  if (r.transfer?.to === p.id) transfer.proceed(r, p)
  membershipCaughtUp(r)
}

/**
 * The leader's half of conflict backtracking; `rejectAppend` in follower/append.ts has an example.
 */
function handleRejected(r: RaftState, p: Progress, m: AppendReply): void {
  if (m.id <= p.answered) {
    r.mark('raft/replication/stale-refusal')
    return
  }
  // Later requests in flight follow the rejected one, so ignore their rejections.
  p.answered = r.appendId
  if (p.state === 'snapshot') return
  // Skip this log's entries whose term is higher than the follower's term at the hint.
  const meet = Math.min(r.log.lastOfEpochUpTo(m.hint, m.hintTerm), m.index - 1)
  if (m.hint < p.match) {
    // The follower lacks entries that it acknowledged: its disk was damaged, or responses were
    // reordered. Unlike in the paper, the match index then decreases.
    r.mark('raft/replication/log-reverted')
    p.match = Math.max(0, Math.min(m.hint, meet))
    p.staleUpTo = r.appendId
  }
  p.becomeProbe(Math.max(p.match + 1, meet + 1))
  sendAppend(r, p)
}

// --- Only for extensions: not in plain Raft ---

/** Records what a heartbeat response says about the peer. A readmitted peer can cause a commit. */
function noteReports(r: RaftState, p: Progress, m: HeartbeatReply): void {
  p.priority = m.priority
  p.starved = m.starved
  p.hibernating = m.hibernating
  if (m.round >= p.round) p.stamp = m.stamp
  noteIncarnation(r, p, m.blank, m.round)
}
