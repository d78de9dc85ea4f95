// Dispatches messages. Each configuration is a separate instance of Paxos, so promises and
// acceptances count only between replicas in the same configuration.
//
// Example: c missed the stop-sign of configuration 1, and sends a `prepare` to b, which is in
// configuration 2. b only announces its configuration, however high the ballot is. c then fetches
// the decided entries, including the stop-sign.
import type { NodeId } from '@quorate/core'
import { isMember } from '@quorate/core'
import { assertNever, GONE_STAMP } from '@quorate/core/internal'
import { handlePulled } from './catch-up.ts'
import { handleAnswer, handleAsk } from './election.ts'
import { handleGoneReport, withdrawReport } from './extensions/fast-failover.ts'
import { wakeReplica } from './extensions/hibernation.ts'
import { handleTakeOver } from './extensions/leadership-transfer.ts'
import { handleInspect, handleInspected } from './extensions/quorum-reads.ts'
import { handleRefill } from './extensions/state-transfer/donor.ts'
import { handleAccept, handleDecide } from './follower/accept.ts'
import { handleHeartbeat } from './follower/heartbeats.ts'
import { sendAnswer } from './follower/pre-vote.ts'
import { follow, handlePrepare } from './follower/promise.ts'
import { startPull } from './follower/pull.ts'
import { handlePull } from './follower/serve-pull.ts'
import { handleOffer, preferLeader } from './follower/snapshot.ts'
import { handleAccepted, handleHeartbeatReply } from './leader/acknowledgements.ts'
import { handleRead } from './leader/reads.ts'
import { wakeLeader } from './leader/rounds.ts'
import { handleNack } from './prepare.ts'
import { handlePromise } from './promises.ts'
import { handleReadReply } from './reads.ts'
import type { PaxosState } from './state/state.ts'
import { ROUND_MAX, roundOf } from './wire/ballot.ts'
import type { PaxosMessage } from './wire/messages.ts'

/** Handles a message. */
export function receive(r: PaxosState, from: NodeId, m: PaxosMessage): void {
  if (from === r.id || roundOf(m.ballot) >= ROUND_MAX) return
  // Decided entries and snapshots are valid in every configuration.
  if (m.type === 'pull') return handlePull(r, from, m)
  if (m.type === 'pulled') return handlePulled(r, from, m)
  if (m.type === 'offer') return handleOffer(r, from, m)
  if (m.type === 'refill') return handleRefill(r, from, m) // State transfer: not in plain Paxos.
  if (m.type === 'heartbeat') preferLeader(r, from, m)
  // Lost state: not in plain Paxos. A replica that has lost decided entries does not know its
  // configuration. It only fetches entries, from any sender that has a configuration.
  if (r.relearn !== undefined) return m.config === 0 ? undefined : startPull(r, from)
  if (m.config === r.config && r.config > 0) return handle(r, from, m)
  if (m.config > r.config) {
    r.mark('paxos/receive/later-membership')
    startPull(r, from)
  } else if (m.config > 0) {
    r.mark('paxos/receive/earlier-membership')
    sendAnswer(r, from, 0)
  } else if (m.type === 'wake' && isMember(r.membership, from)) {
    // Hibernation: not in plain Paxos. The sender has lost its disk, and does not know that it is a
    // member.
    wakeReplica(r)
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
      handleHeartbeat(r, from, m)
      return withdrawReport(r) // Fast failover: not in plain Paxos.
    case 'heartbeatReply':
      // Fast failover: not in plain Paxos.
      if (m.stamp >= GONE_STAMP) return handleGoneReport(r, from, m)
      return handleHeartbeatReply(r, from, m)
    case 'ask':
      return handleAsk(r, from, m)
    case 'answer':
      return handleAnswer(r, from, m)
    case 'takeOver':
      // Leadership transfer: not in plain Paxos.
      if (r.isRemovedVoter(from)) handleTakeOver(r, true)
      else if (follow(r, from, m)) handleTakeOver(r, false)
      return
    case 'read':
      return handleRead(r, from, m)
    case 'readReply':
      return handleReadReply(r, m)
    case 'inspect':
      return handleInspect(r, from, m) // Quorum reads: not in plain Paxos.
    case 'inspected':
      return handleInspected(r, from, m) // Quorum reads: not in plain Paxos.
    case 'wake':
      if (r.role === 'leader') wakeLeader(r) // Hibernation: not in plain Paxos.
      return
    default:
      return assertNever(m, 'an unknown message')
  }
}
