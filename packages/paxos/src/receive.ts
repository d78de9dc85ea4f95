// The common part of all messages: they count only if both sides are in the same configuration, and
// a replica in an older one catches up first.
import type { NodeId } from '@quorate/core'
import { assertNever, isMember } from '@quorate/core'
import { handlePulled } from './arrivals.ts'
import { handleAnswer, handleAsk, stirred } from './election.ts'
import { handleAccept, handleDecide } from './follower/accept.ts'
import { sendAnswer } from './follower/asking.ts'
import { handlePull } from './follower/donate.ts'
import { handleHeartbeat } from './follower/heartbeats.ts'
import { follow, handlePrepare } from './follower/promise.ts'
import { startPull } from './follower/pull.ts'
import { handleInspect, handleInspected } from './follower/quorum-read.ts'
import { handleOffer, preferLeader } from './follower/snapshot.ts'
import { handleAccepted, handleHeartbeatReply } from './leader/acknowledgements.ts'
import { handleRead } from './leader/reads.ts'
import { handleRefill } from './leader/refill.ts'
import { wakeLeader } from './leader/rounds.ts'
import { handleNack, handleTakeOver } from './prepare.ts'
import { handlePromise } from './promises.ts'
import { handleReadReply } from './reads.ts'
import type { PaxosState } from './state/state.ts'
import { ROUND_MAX, roundOf } from './wire/ballot.ts'
import type { PaxosMessage } from './wire/messages.ts'

/** Handles a message. */
export function receive(r: PaxosState, from: NodeId, m: PaxosMessage): void {
  if (from === r.id || roundOf(m.ballot) >= ROUND_MAX) return
  // What is decided is decided under every membership.
  if (m.type === 'pull') return handlePull(r, from, m)
  if (m.type === 'pulled') return handlePulled(r, from, m)
  if (m.type === 'offer') return handleOffer(r, from, m)
  if (m.type === 'refill') return handleRefill(r, from, m)
  if (m.type === 'heartbeat') preferLeader(r, from, m)
  // This replica does not know its configuration; but it can send requests to the sender, unless that knows none either.
  if (r.relearn !== undefined) return m.config === 0 ? undefined : startPull(r, from)
  if (m.config === r.config && r.config > 0) return handle(r, from, m)
  if (m.config > r.config) {
    r.mark('paxos/receive/later-membership')
    startPull(r, from)
  } else if (m.config > 0) {
    r.mark('paxos/receive/earlier-membership')
    sendAnswer(r, from, 0)
  } else if (m.type === 'wake' && isMember(r.membership, from)) {
    // The sender has lost its disk, and does not know that it is a member.
    stirred(r)
  }
}

function handle(
  r: PaxosState,
  from: NodeId,
  m: Exclude<PaxosMessage, { type: 'pull' | 'pulled' | 'offer' | 'refill' }>,
): void {
  switch (m.type) {
    case 'prepare':
      return handlePrepare(r, from, m)
    case 'promise':
      return handlePromise(r, from, m)
    case 'nack':
      return handleNack(r, from, m)
    case 'accept':
      return handleAccept(r, from, m)
    case 'accepted': {
      // Acceptances of another ballot prove nothing about this one's entries.
      const p = r.role === 'leader' && m.ballot === r.promised ? r.progress.get(from) : undefined
      if (p === undefined) return
      return handleAccepted(r, p, m)
    }
    case 'decide':
      return handleDecide(r, from, m)
    case 'heartbeat':
      return handleHeartbeat(r, from, m)
    case 'heartbeatReply':
      return handleHeartbeatReply(r, from, m)
    case 'ask':
      return handleAsk(r, from, m)
    case 'answer':
      return handleAnswer(r, from, m)
    case 'takeOver':
      if (r.watchedBy(from)) handleTakeOver(r, true)
      else if (follow(r, from, m)) handleTakeOver(r, false)
      return
    case 'read':
      return handleRead(r, from, m)
    case 'readReply':
      return handleReadReply(r, m)
    case 'inspect':
      return handleInspect(r, from, m)
    case 'inspected':
      return handleInspected(r, from, m)
    case 'wake':
      if (r.role === 'leader') wakeLeader(r)
      return
    default:
      return assertNever(m, 'an unknown message')
  }
}
