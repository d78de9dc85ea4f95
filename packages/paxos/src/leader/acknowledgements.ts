// The leader handles its peers' responses: it advances their match indexes, and retransmits lost
// messages.
import type { NodeId } from '@quorate/core'
import { transfer } from '../extensions/leadership-transfer.ts'
import { readmitIfReady } from '../extensions/lost-state/readmission.ts'
import { recordBlank } from '../extensions/lost-state/voting.ts'
import { preempted, sendPrepare } from '../prepare.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Accepted, HeartbeatReply } from '../wire/messages.ts'
import { maybeDecide } from './decide.ts'
import { recordJoinerProgress, sealWhenReady } from './membership.ts'
import { sendAccept, sendProbe } from './replication.ts'
import { confirmRounds, sendDecide } from './rounds.ts'

/**
 * Handles an acceptor's response. Older responses may arrive later; they never decrease its match
 * index.
 */
export function handleAccepted(r: PaxosState, p: Progress, m: Accepted): void {
  p.heardAt = r.now
  // Lost state: `blank` is false in plain Paxos. The peer may have lost its disk during this
  // ballot, and have fetched the missing entries from another member.
  if (m.blank) recordBlank(r, p)
  if (!m.blank) p.answeredAt = r.now
  if (m.index > r.log.lastIndex || p.state === 'prepare') return
  p.inflight.acknowledge(m.index)
  if (!m.gap && m.index >= p.gapAt) p.resentRound = -1
  if (m.partial) return handlePartialSync(r, p, m)
  const moved = m.index > p.match
  if (moved) {
    p.match = m.index
    p.movedAt = r.now
  }
  p.isSynced = true
  if (p.state === 'snapshot' || isNewGap(p, m)) resumeFrom(r, p, m)
  else if (p.next <= p.match) p.next = p.match + 1
  if (moved) maybeDecide(r)
  if (r.role !== 'leader') return
  if (r.transfer?.to === p.id) transfer.proceed(r, p) // Leadership transfer: not in plain Paxos.
  sendAccept(r, p)
  sendDecide(r, p)
}

/** Whether a peer lacks entries that were sent to it, and have not been resent. */
function isNewGap(p: Progress, m: Accepted): boolean {
  return m.gap && m.index + 1 < p.next && !p.hasResentAfter(m.index)
}

/** Records how much an unsynchronized peer has buffered, and sends the next part. */
function handlePartialSync(r: PaxosState, p: Progress, m: Accepted): void {
  if (p.state === 'accept' && !p.isSynced) {
    if (isNewGap(p, m)) {
      resumeFrom(r, p, m)
    } else if (!m.gap) {
      p.next = Math.max(p.next, m.index + 1)
      p.movedAt = r.now
    }
  }
  sendAccept(r, p)
}

/** Restarts the stream after a reported gap, or after the snapshot that the peer has fetched. */
function resumeFrom(r: PaxosState, p: Progress, { index, gap }: Accepted): void {
  const from = Math.max(index, p.match) + 1
  if (p.state === 'snapshot' && from < r.log.firstIndex) {
    // A late response to a message from before the snapshot offer: the peer is known to have the
    // snapshot too.
    p.next = Math.max(p.next, from)
    return
  }
  p.becomeAccept(from, r.now)
  if (gap) p.recordResend(index, r.round)
}

/** Handles a response to a heartbeat. */
export function handleHeartbeatReply(r: PaxosState, from: NodeId, m: HeartbeatReply): void {
  if (r.role !== 'leader') return
  const p = r.progress.get(from)
  if (p === undefined) {
    if (m.briefed) recordJoinerProgress(r, from, m.decided)
    return
  }
  p.decided = m.decided
  // Leadership transfer and hibernation: plain Paxos needs none of these three reports.
  p.priority = m.priority
  p.starved = m.starved
  p.hibernating = m.hibernating
  // A peer with a higher promise confirms nothing, and accepts nothing in this ballot. That
  // includes a learner, which may have promised when it was a voter.
  if (m.ballot > r.promised) return preempted(r, m.ballot)
  if (m.ballot < r.promised) return sendPrepare(r, from)
  p.heardAt = p.answeredAt = r.now
  // Bounded staleness: not in plain Paxos. Compare rounds, not stamps: a restarted peer begins at a
  // random stamp.
  if (m.round >= p.round) p.stamp = m.stamp
  // Lost state: not in plain Paxos. A delayed response from before the disk loss says nothing about
  // the peer's configuration check.
  if (m.blank || m.round > p.lostStateRound) p.briefed = m.briefed
  readmitIfReady(r, p, m.blank) // Lost state: not in plain Paxos.
  if (r.role !== 'leader') return
  if (m.round > p.round && m.round <= r.round) {
    p.round = m.round
    confirmRounds(r)
  }
  retransmit(r, p)
}

/**
 * Resends what may have been lost, now that a heartbeat response shows that the peer is reachable.
 */
function retransmit(r: PaxosState, p: Progress): void {
  const waited = r.now - p.movedAt >= r.options.heartbeatIntervalMs
  if (p.state === 'prepare') {
    // The peer has promised, but its `promise` was lost.
    r.mark('paxos/prepare/promise-lost')
    sendPrepare(r, p.id)
  } else if (p.state === 'accept' && (p.match < r.log.lastIndex || !p.isSynced)) {
    const waits = p.inflight.count > 0 || p.next > p.match + 1
    if (waits && waited) {
      p.movedAt = r.now
      sendProbe(r, p)
    } else {
      sendAccept(r, p)
    }
  } else if (p.state === 'accept' && p.decided < r.decided && waited) {
    // The peer had acknowledged entries that it does not report as decided now: a damaged disk may
    // have lost them.
    p.movedAt = r.now
    sendProbe(r, p)
  }
  if (r.transfer?.to === p.id) transfer.proceed(r, p) // Leadership transfer: not in plain Paxos.
  if (r.change !== undefined) sealWhenReady(r)
}
