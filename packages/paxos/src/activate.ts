// Enters the next configuration once the stop-sign that names its members is decided.
import { isVoter } from '@quorate/core'
import { forgetLeader } from '@quorate/core/internal'
import { inspectAgain } from './extensions/quorum-reads.ts'
import { becomeFollower, configurationStarted } from './follower/become-follower.ts'
import { expireElectionTimer } from './follower/election-timer.ts'
import { notifySuccessors } from './follower/next-configuration.ts'
import { startPhase1 } from './prepare.ts'
import { floorOfApplied, mayLead } from './state/capability.ts'
import type { PaxosState } from './state/state.ts'

/**
 * Switches to the configuration of the last decided stop-sign. The promise stays, but the accepted
 * ballot is reset: a ballot of the old configuration says nothing about the slots of the new one.
 *
 * Example: a decides in 1a that slot 5 replaces {a, b, c} with {c, d, e}. d and e choose y for slot
 * 6 in 2d. Meanwhile b, which has missed the decision, decides slot 5 again with c in 3b. If c kept
 * 3b, its five slots would outrank the six of 2d, and the quorum {c, e} would lose y.
 */
export function activateConfig(r: PaxosState): void {
  const { index, membership } = r.configs.at(r.decided)
  const before = r.membership
  const led = r.role === 'leader'
  // If a change waits for the first leader of its configuration, there was one: a later stop-sign
  // proves it.
  configurationStarted(r)
  if (r.change !== undefined) r.change.stage = 'start'
  r.membership = membership
  r.accepted = 0
  r.acceptedSeq = 0
  r.floor = floorOfApplied(r)
  r.sync = undefined
  // Leases of the old configuration end here: its leader knew the stop-sign first.
  // `startupGrantUntil` stays, because the replica may have granted a lease in the new
  // configuration before a restart.
  r.grantedUntil = r.leaseUntil = Number.NEGATIVE_INFINITY
  // Fast failover: not in plain Paxos. The same ballot may have another owner in this
  // configuration, whose rounds begin anew.
  forgetLeader(r)
  // A replica that was removed earlier may be a member again.
  r.awaitsSuccessor = false
  r.out.hardStateChanged = true
  becomeFollower(r, Math.max(r.promised, r.log.epoch(index) ?? 0), undefined)
  expireElectionTimer(r)
  r.event('configuration', { version: membership.version, index })
  inspectAgain(r) // Quorum reads: not in plain Paxos.
  if (!isVoter(membership, r.id)) notifySuccessors(r, before, led)
  else if (led && mayLead(r)) startPhase1(r, false)
}
