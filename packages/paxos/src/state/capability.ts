// Predicates on a replica's state: whether its log is complete, and whether it may campaign or
// lead. In plain Paxos, logs are complete and every voter may do both.
import { isMember } from '@quorate/core'
import { RANKS } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'
import { reaches } from '../wire/floor.ts'
import type { PaxosState } from './state.ts'

/** The former end of a damaged log, until the log has reached that end again. */
export function lostSuffix(r: PaxosState): Floor | undefined {
  const { floor } = r
  if (floor === undefined) return undefined
  return reaches({ accepted: r.accepted, length: r.log.lastIndex }, floor) ? undefined : floor
}

/**
 * The floor that remains when earlier acceptances no longer matter, as in a new configuration. A
 * durable state machine may be ahead of a damaged log, and the entries that it has applied were
 * decided.
 */
export function floorOfApplied(r: PaxosState): Floor | undefined {
  return r.applying > r.log.lastIndex ? { accepted: 0, length: r.applying } : undefined
}

/**
 * Whether the replica may lead: it owns ballots, has its state, its log is readable, and no state
 * transfer is pending.
 */
export function mayLead(r: PaxosState): boolean {
  const rank = r.membership.voters.indexOf(r.id)
  if (rank < 0 || rank >= RANKS || r.hasLostState || r.refilling) return false
  return r.leftoverFrom === undefined && lostSuffix(r) === undefined
}

/** After this many election timeouts without a leader a voter of priority 0 prepares too. */
export const TIMEOUTS_MAX = 5

/**
 * Whether the replica campaigns unasked. Even a voter of priority 0 does so eventually: the
 * preferred voters may have lost their disks, and need a leader to be readmitted.
 */
export function mayPrepare(r: PaxosState): boolean {
  return mayLead(r) && (r.options.priority > 0 || r.timeouts >= TIMEOUTS_MAX)
}

/** The current leadership priority of this replica: 0 if it cannot or should not lead. */
export function leaderPriority(r: PaxosState): number {
  if (cannotApply(r)) return 0
  return r.avoidsLeading || !mayLead(r) ? 0 : r.options.priority
}

/**
 * Whether a read of entries to apply is overdue. As a leader it would answer no call, however
 * complete its log is.
 */
function cannotApply(r: PaxosState): boolean {
  return r.applyReading !== 0 && r.now - r.applyReadingSince >= r.options.electionTimeoutMs
}

/** Whether the replica is the only voter. */
export function isSoleVoter(r: PaxosState): boolean {
  return r.membership.voters.length === 1 && r.membership.voters[0] === r.id
}

/**
 * Whether a replica that cannot prepare has to ask for a leader when it misses one. In a group that
 * hibernates, no leader would contact a learner that has just started, and no voter would replace a
 * leader that has failed.
 */
export function mustSeekLeader(r: PaxosState): boolean {
  // A non-member would only keep the group awake.
  return r.options.hibernateAfterMs > 0 && isMember(r.membership, r.id)
}
