// The one way back to being a follower, and all that ends with a leadership.
import type { NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import { leaderFound, leaderLost, settleTransfer } from '@quorate/core/algorithm'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { actLater } from './election-timer.ts'
import { nextToken } from './forwarded-reads.ts'

/** Follows in a ballot at least as large as any promised; the promise is kept from this step's write on. */
export function becomeFollower(r: PaxosState, ballot: Ballot, leader: NodeId | undefined): void {
  assert(ballot >= r.promised, 'promises are never taken back')
  if (ballot > r.promised) {
    r.promised = ballot
    r.promiseSeq = r.seq + 1
    // What an earlier leader had sent of its log is no part of this ballot's.
    r.repair = undefined
    r.out.hardStateChanged = true
  }
  if (ballot > r.seen) r.seen = ballot
  const wasLeader = r.role === 'leader'
  r.role = 'follower'
  r.leader = leader
  r.promises.clear()
  r.adoption = undefined
  r.transferring = false
  r.resendAt = r.prepareDeadline = Number.POSITIVE_INFINITY
  r.reluctance = r.random.fraction()
  if (wasLeader) stopLeading(r)
  if (leader !== undefined) {
    settleTransfer(r)
    configurationStarted(r)
    leaderFound(r)
  }
  actLater(r)
  r.event('become-follower', { leader: leader ?? null })
}

function stopLeading(r: PaxosState): void {
  r.peers = []
  r.progress.clear()
  r.heartbeatAt = Number.POSITIVE_INFINITY
  r.leaseUntil = Number.NEGATIVE_INFINITY
  r.undecided.reset()
  r.rounds.length = 0
  r.hibernating = false
  abandonChange(r)
  leaderLost(r, nextToken)
}

/** The current configuration has a leader: completes the call that requested the change. */
export function configurationStarted(r: PaxosState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'start') return
  r.change = undefined
  // This replica may have learned of later configurations meanwhile.
  if (change.id !== undefined) r.out.complete(change.id, change.target)
}

/** A former leader does not know the outcome of an undecided stop-sign. */
function abandonChange(r: PaxosState): void {
  const { change } = r
  if (change === undefined || change.stage === 'start') return
  r.change = undefined
  if (change.id === undefined) return
  const [code, why] =
    change.stage !== 'seal'
      ? (['UNAVAILABLE', 'leadership was lost before the change; nothing was changed'] as const)
      : (['OUTCOME_UNKNOWN', 'leadership was lost during the change'] as const)
  r.out.reject(change.id, code, why, undefined)
}

/**
 * Decided entries come with the largest ballot that their donor has promised: they may have been
 * decided in it, and a log that shows them must not be lent to a smaller one.
 */
export function raisePromise(r: PaxosState, ballot: Ballot): void {
  if (ballot > r.promised) becomeFollower(r, ballot, undefined)
}

/** Another leader has ended the configuration in which this replica leads or campaigns. */
export function sealedWithout(r: PaxosState, config: number): void {
  if (config <= r.config || r.role === 'follower') return
  r.mark('paxos/learn/sealed-without')
  becomeFollower(r, r.promised, undefined)
}
