// The transition to follower, which raises the promise and discards the state of a proposer or
// leader.
import type { NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import { leaderFound, leaderLost, settleTransfer } from '@quorate/core/internal'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { scheduleElectionTimer } from './election-timer.ts'
import { nextToken } from './forwarded-reads.ts'

/** Becomes a follower in `ballot`. A higher promise is stored with this step's write. */
export function becomeFollower(r: PaxosState, ballot: Ballot, leader: NodeId | undefined): void {
  assert(ballot >= r.promised, 'promises are never taken back')
  if (ballot > r.promised) {
    r.promised = ballot
    r.promiseSeq = r.seq + 1
    // Entries buffered from an earlier leader do not belong to this ballot's log.
    r.sync = undefined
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
  r.jitter = r.random.fraction()
  if (wasLeader) stopLeading(r)
  if (leader !== undefined) {
    settleTransfer(r)
    configurationStarted(r)
    leaderFound(r)
  }
  scheduleElectionTimer(r)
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
 * Promises a donor's ballot before learning its decided entries. They may have been decided in that
 * ballot, and then this log is no longer a prefix of an older leader's log.
 *
 * Example, with five voters: e is synchronized with a in 1a, and has an empty log. b, c and d
 * choose y for slot 1 in 2b, and e fetches y from c. Then a's x for slot 1 arrives. Still in 1a, e
 * would take x for a duplicate, and acknowledge an entry that it does not hold.
 */
export function raisePromise(r: PaxosState, ballot: Ballot): void {
  if (ballot > r.promised) becomeFollower(r, ballot, undefined)
}

/** Stops leading or campaigning if another leader has ended this configuration. */
export function stepDownIfSuperseded(r: PaxosState, config: number): void {
  if (config <= r.config || r.role === 'follower') return
  r.mark('paxos/learn/sealed-without')
  becomeFollower(r, r.promised, undefined)
}
