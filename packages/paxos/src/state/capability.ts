// What a replica is able to do in its present state: whether its log shows all that it accepted, and
// whether it can lead.
import { isMember } from '@quorate/core'
import { RANKS } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'
import { reaches } from '../wire/floor.ts'
import type { PaxosState } from './state.ts'

/** What the replica accepted beyond what it holds, where there is anything. */
export function missing(r: PaxosState): Floor | undefined {
  const { floor } = r
  if (floor === undefined) return undefined
  return reaches({ accepted: r.accepted, length: r.log.lastIndex }, floor) ? undefined : floor
}

/**
 * What binds a replica where new members begin: nothing that it accepted before. But a state machine that
 * keeps its own state may be ahead of a log that was damaged, and what it has applied was decided.
 */
export function lostOfApplied(r: PaxosState): Floor | undefined {
  return r.applying > r.log.lastIndex ? { accepted: 0, length: r.applying } : undefined
}

/**
 * Whether it may lead: it owns ballots, has its state, its log is readable, and no state transfer
 * is pending.
 */
export function mayLead(r: PaxosState): boolean {
  const rank = r.membership.voters.indexOf(r.id)
  if (rank < 0 || rank >= RANKS || r.amnesiac || r.refilling) return false
  return r.leftoverFrom === undefined && missing(r) === undefined
}

/** After this many election timeouts without a leader a voter of priority 0 prepares too. */
export const TIMEOUTS_MAX = 5

/**
 * Whether it prepares by itself. In the end one of priority 0 does: the voters that should lead may have lost their
 * disks, and wait for a leader themselves.
 */
export function mayPrepare(r: PaxosState): boolean {
  return mayLead(r) && (r.options.priority > 0 || r.timeouts >= TIMEOUTS_MAX)
}

/** The current leadership priority of this replica: 0 if it cannot or should not lead. */
export function leaderPriority(r: PaxosState): number {
  if (cannotApply(r)) return 0
  return r.avoidsLeading || !mayLead(r) ? 0 : r.options.priority
}

/** Whether a read of entries to apply is overdue. As a leader it would answer no call, however complete its log is. */
function cannotApply(r: PaxosState): boolean {
  return r.applyReading !== 0 && r.now - r.applyReadingSince >= r.options.electionTimeoutMs
}

/** Whether it is the only voter. */
export function leadsAlone(r: PaxosState): boolean {
  return r.membership.voters.length === 1 && r.membership.voters[0] === r.id
}

/**
 * Whether a replica that cannot prepare has to ask for a leader when it misses one. In a group that hibernates, no leader
 * would contact a learner that has just started, and no voter would replace a leader that has failed.
 */
export function seeks(r: PaxosState): boolean {
  // One that is no member would only keep the others awake.
  return r.options.hibernateAfterMs > 0 && isMember(r.membership, r.id)
}
