// A follower's answers, and what each of them changes at the leader.
import type { Progress } from '../state/progress.ts'
import type { RaftState } from '../state/state.ts'
import type { AppendReply, HeartbeatReply } from '../wire/messages.ts'
import { maybeCommit } from './commit.ts'
import { membershipCaughtUp } from './membership.ts'
import { sendAppend, sendProbe, tellCommit } from './replication.ts'
import { confirmRounds, wakeLeader } from './rounds.ts'
import { transfer } from './transfer.ts'

/** Handles a follower's answer. */
export function handleHeartbeatReply(r: RaftState, p: Progress, m: HeartbeatReply): void {
  p.heardAt = p.answeredAt = r.now
  p.priority = m.priority
  p.starved = m.starved
  p.hibernating = m.hibernating
  if (m.round >= p.round) p.stamp = m.stamp
  noteIncarnation(r, p, m.blank, m.round)
  // What was committed may have ended its membership, or this leadership.
  if (r.progress.get(p.id) !== p) return
  if (m.round > p.round && m.round <= r.round) {
    p.round = m.round
    confirmRounds(r)
  }
  if (r.progress.get(p.id) !== p) return
  if (p.state === 'probe') {
    // The probe or its answer may be lost; after an answered heartbeat it is sent again.
    sendProbe(r, p)
  } else if (p.state === 'replicate' && p.match < r.log.lastIndex) {
    // Nothing moved for an interval though something is missing: what was sent last may be lost,
    // even where the window is full. An empty message finds out.
    if (p.next > p.match + 1 && r.now - p.movedAt >= r.options.heartbeatIntervalMs) {
      p.movedAt = r.now
      sendProbe(r, p)
    } else {
      sendAppend(r, p)
    }
  }
  noteMoved(r, p)
}

/** Handles a follower's answer. */
export function handleAppendReply(r: RaftState, p: Progress, m: AppendReply): void {
  p.heardAt = p.answeredAt = r.now
  if (m.id > r.appendId || m.index > r.log.lastIndex) return
  noteIncarnation(r, p, m.blank, 0)
  if (m.ok) acknowledged(r, p, m)
  else refused(r, p, m)
}

function acknowledged(r: RaftState, p: Progress, m: AppendReply): void {
  // The follower has lost entries since it sent this: the answer proves nothing.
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
  // What was committed may have ended its membership, or this leadership.
  if (r.progress.get(p.id) !== p) return
  noteMoved(r, p)
  sendAppend(r, p)
  if (moved && r.commitIndex === r.log.lastIndex) tellCommit(r, p)
}

/** Continues a transfer or a change of members that waited for this peer's log. */
function noteMoved(r: RaftState, p: Progress): void {
  if (r.transfer?.to === p.id) transfer.proceed(r, p)
  membershipCaughtUp(r)
}

function refused(r: RaftState, p: Progress, m: AppendReply): void {
  if (m.id <= p.answered) {
    r.mark('raft/replication/stale-refusal')
    return
  }
  // What else is on its way follows the refused message and is refused with it.
  p.answered = r.appendId
  if (p.state === 'snapshot') return
  // The follower skipped its entries of later terms; skip ours that are later than its.
  const meet = Math.min(r.log.lastOfEpochUpTo(m.hint, m.hintTerm), m.index - 1)
  if (m.hint < p.match) {
    // It lacks entries that it acknowledged: its disk was damaged, or answers overtook each other.
    // Only the current match of the logs counts, not earlier answers.
    r.mark('raft/replication/log-reverted')
    p.match = Math.max(0, Math.min(m.hint, meet))
    p.staleUpTo = r.appendId
  }
  p.becomeProbe(Math.max(p.match + 1, meet + 1))
  sendAppend(r, p)
}

/**
 * Records whether a peer has lost its state. Such a peer does not count until a membership entry that this
 * leader appends afterwards is committed without it, and the peer has that entry too.
 *
 * Entries that it acknowledged and lost were sent by this leader or an earlier one, and are in its
 * log again. A vote that it gave and lost, for any term, may still be in flight: but its candidate
 * campaigned before that entry existed, so the candidate's log lacks the entry, and each quorum has
 * a member with the entry that refuses. A round of heartbeats would not suffice: an answer promises
 * nothing about candidates of later terms.
 *
 * @param incarnation - the number of its incarnation, or 0 if it has its state. Another number than
 * before means that it has lost its state again, with all acknowledgements in between
 * @param round - the round of heartbeats that it answers; 0 for other answers. An answer to an
 * earlier round may be from before the loss
 */
function noteIncarnation(r: RaftState, p: Progress, incarnation: number, round: number): void {
  if (incarnation === p.incarnation) return
  if (incarnation === 0) {
    if (round >= p.readmitRound) countAgain(r, p)
    return
  }
  // Only a leader that does not hibernate appends the entry that it waits for.
  wakeLeader(r)
  p.amnesiac = true
  p.incarnation = incarnation
  r.mark('raft/amnesiac/counted-for-nothing')
  p.readmitRound = r.round + 1
  p.readmitIndex = 0
  // Acknowledgements from before the loss do not count any more, nor do answers in flight.
  p.staleUpTo = r.appendId
  if (p.match === 0) return
  r.mark('raft/amnesiac/forgotten')
  p.match = 0
  p.becomeProbe(r.log.lastIndex + 1)
}

/** What a peer acknowledged while it counted for nothing may be all that a commit still lacked. */
function countAgain(r: RaftState, p: Progress): void {
  p.amnesiac = false
  p.incarnation = 0
  maybeCommit(r)
}
