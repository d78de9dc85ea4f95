// Answers of peers at a leader: how far their logs match, and which messages were lost.
import type { NodeId } from '@quorate/core'
import { preempted, sendPrepare } from '../prepare.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Accepted, HeartbeatReply } from '../wire/messages.ts'
import { maybeDecide } from './decide.ts'
import { joinerHeard, noteAmnesiac, sealWhenReady } from './membership.ts'
import { noteHeard, sendAccept, sendProbe } from './replication.ts'
import { confirmRounds, tellDecided } from './rounds.ts'
import { transfer } from './transfer.ts'

/**
 * Handles an acceptor's answer. Older answers may arrive later; they never decrease its match
 * index.
 */
export function handleAccepted(r: PaxosState, p: Progress, m: Accepted): void {
  // It may have lost its disk during this ballot, and have fetched the missing entries from another member.
  noteHeard(r, p, m.blank)
  if (!m.blank) p.answeredAt = r.now
  if (m.index > r.log.lastIndex || p.state === 'prepare') return
  p.inflight.acknowledge(m.index)
  if (m.partial) return repairGoesOn(r, p, m)
  const moved = m.index > p.match
  if (moved) {
    p.match = m.index
    p.movedAt = r.now
  }
  p.inStep = true
  if (p.state === 'snapshot' || isLacking(p, m)) goOnFrom(r, p, m)
  else if (p.next <= p.match) p.next = p.match + 1
  if (moved) maybeDecide(r)
  if (r.role !== 'leader') return
  if (r.transfer?.to === p.id) transfer.proceed(r, p)
  sendAccept(r, p)
  tellDecided(r, p)
}

/**
 * Whether a peer reports for the first time that it lacks the entries after an index. Each message
 * in flight causes the same report; one reaction is enough, until the next probe.
 */
function isLacking(p: Progress, m: Accepted): boolean {
  return m.gap && m.index + 1 < p.next && m.index !== p.gapAt
}

/** A peer that is not in step has so much of its repair, and needs none of that again. */
function repairGoesOn(r: PaxosState, p: Progress, m: Accepted): void {
  if (p.state === 'accept' && !p.inStep) {
    if (isLacking(p, m)) {
      goOnFrom(r, p, m)
    } else if (!m.gap) {
      p.next = Math.max(p.next, m.index + 1)
      p.movedAt = r.now
    }
  }
  sendAccept(r, p)
}

/** The peer lacks the entries after an index, or has fetched a snapshot up to there. */
function goOnFrom(r: PaxosState, p: Progress, { index, gap }: Accepted): void {
  const from = Math.max(index, p.match) + 1
  if (p.state === 'snapshot' && from < r.log.firstIndex) {
    // A late answer to a message from before the snapshot offer: the peer is known to have the
    // snapshot too.
    p.next = Math.max(p.next, from)
    return
  }
  p.becomeAccept(from, r.now)
  if (gap) p.gapAt = index
}

/** Handles an answer to a heartbeat. */
export function handleHeartbeatReply(r: PaxosState, from: NodeId, m: HeartbeatReply): void {
  if (r.role !== 'leader') return
  const p = r.progress.get(from)
  if (p === undefined) {
    if (m.briefed) joinerHeard(r, from, m.decided)
    return
  }
  p.priority = m.priority
  p.starved = m.starved
  p.hibernating = m.hibernating
  p.decided = m.decided
  // An answer like this confirms nothing, and nothing will be accepted there in this ballot. A learner
  // may have promised more too, when it was a voter.
  if (m.ballot > r.promised) return preempted(r, m.ballot)
  if (m.ballot < r.promised) return sendPrepare(r, from)
  p.heardAt = p.answeredAt = r.now
  // After a start it counts from elsewhere.
  if (m.round >= p.round) p.stamp = m.stamp
  // A late answer from before the loss of its disk says nothing about its briefing since.
  if (m.blank || m.round > p.amnesiacRound) p.briefed = m.briefed
  noteAmnesiac(r, p, m.blank)
  if (r.role !== 'leader') return
  if (m.round > p.round && m.round <= r.round) {
    p.round = m.round
    confirmRounds(r)
  }
  goOn(r, p)
}

/** An answered heartbeat is the time to repeat lost messages. */
function goOn(r: PaxosState, p: Progress): void {
  const waited = r.now - p.movedAt >= r.options.heartbeatIntervalMs
  if (p.state === 'prepare') {
    // It has promised, and its message was lost.
    r.mark('paxos/prepare/promise-lost')
    sendPrepare(r, p.id)
  } else if (p.state === 'accept' && (p.match < r.log.lastIndex || !p.inStep)) {
    const waits = p.inflight.count > 0 || p.next > p.match + 1
    if (waits && waited) {
      p.movedAt = r.now
      sendProbe(r, p)
    } else {
      sendAccept(r, p)
    }
  } else if (p.state === 'accept' && p.decided < r.decided && waited) {
    // It had acknowledged entries that it does not report as decided now: a damaged disk may have
    // lost them.
    p.movedAt = r.now
    sendProbe(r, p)
  }
  if (r.transfer?.to === p.id) transfer.proceed(r, p)
  if (r.change !== undefined) sealWhenReady(r)
}
