// Reconfiguration by stop-sign: a log entry that ends its configuration and names the next members.
//
// 1. New voters catch up, so that the next configuration need not wait for them.
// 2. The leader appends the stop-sign, and refuses further proposals.
// 3. The old voters decide the stop-sign like any other entry.
// 4. The new voters elect a leader, which continues in the next slot (see activate.ts).
//
// Nothing may follow a stop-sign in its configuration. Each slot then belongs to exactly one
// configuration, so old and new quorums need not intersect.
//
// Example: in 1a, slot 5 replaces {a, b, c} with {d, e, f}. If a went on to propose x for slot 6,
// {a, b} could choose x while {d, e} chose y. If a fails before slot 5 is decided, the next leader
// either adopts the stop-sign and finishes the change, or does not find it and reuses the slot. See
// test/testdata/stop-sign-race.txt.
import type { CallId, LogIndex, Membership, MembershipTarget, NodeId } from '@quorate/core'
import { isQuorateError, membershipOf, sameMembers } from '@quorate/core'
import { changeDeadline, membershipPayload } from '@quorate/core/internal'
import { canElect, transfer } from '../extensions/leadership-transfer.ts'
import type { PendingChange } from '../state/pending.ts'
import { votersError, workingQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import { appendOwn, broadcastAccept } from './replication.ts'
import { joins, newVoters, startRound, wakeLeader } from './rounds.ts'

// A round of catching up lasts so many election timeouts.
const CATCH_UP_TIMEOUTS = 3

/** Changes the members to a target: new voters catch up, then the stop-sign is proposed. */
export function changeMembership(
  r: PaxosState,
  id: CallId,
  target: MembershipTarget,
  expectedVersion: number | undefined,
): void {
  const refuse = refusal(r, expectedVersion)
  if (refuse !== undefined) {
    r.out.reject(id, refuse.code, refuse.reason, r.leader)
    return
  }
  const requested = validateTarget(r, target)
  if (typeof requested === 'string') {
    r.out.reject(id, 'INVALID_MEMBERSHIP', requested, undefined)
    return
  }
  wakeLeader(r)
  if (sameMembers(requested, r.membership)) confirm(r, id, requested)
  else beginChange(r, id, requested)
}

/**
 * Confirms leadership before reporting that nothing has to change: a newer leader may have changed
 * the members.
 */
function confirm(r: PaxosState, id: CallId, target: Membership): void {
  r.change = changeOf(r, id, target, 'confirm')
  startRound(r)
}

function refusal(
  r: PaxosState,
  expectedVersion: number | undefined,
): { code: 'NOT_LEADER' | 'CONFLICT' | 'PROPOSAL_DROPPED'; reason: string } | undefined {
  if (r.role !== 'leader') return { code: 'NOT_LEADER', reason: 'only a leader changes members' }
  if (r.transfer !== undefined) {
    return { code: 'PROPOSAL_DROPPED', reason: 'leadership is being transferred' }
  }
  // A call replaces a readmission that still waits: any stop-sign readmits, and this one may
  // replace voters that are down.
  if (r.change?.id !== undefined || r.sealed) {
    return { code: 'CONFLICT', reason: 'another change of membership is under way' }
  }
  if (expectedVersion !== undefined && expectedVersion !== r.config) {
    return { code: 'CONFLICT', reason: `the membership is at version ${r.config}` }
  }
  return undefined
}

function validateTarget(r: PaxosState, target: MembershipTarget): Membership | string {
  let requested: Membership
  try {
    requested = membershipOf(target, r.config + 1)
  } catch (error) {
    if (isQuorateError(error)) return error.message
    throw error
  }
  const count = requested.voters.length + requested.learners.length
  if (count > r.limits.membersMax) return `${count} members, at most ${r.limits.membersMax}`
  if (requested.witnesses.length > 0) return 'Paxos has no witnesses: every voter keeps state'
  return votersError(requested.voters.length, r.options) ?? requested
}

export function beginChange(r: PaxosState, id: CallId | undefined, target: Membership): void {
  r.change = changeOf(r, id, target, 'learn')
  r.catchUpUntil = r.now
  // The new voters report their progress.
  if (!sealWhenReady(r)) startRound(r)
}

function changeOf(
  r: PaxosState,
  id: CallId | undefined,
  target: Membership,
  stage: PendingChange['stage'],
): PendingChange {
  const deadline = changeDeadline(r)
  const lag = r.log.lastIndex
  return { id, target, stage, round: r.round + 1, deadline, lag, joiners: new Map() }
}

/**
 * The last slot that a new voter is known to hold; `undefined` until it reports that it may vote.
 */
function caughtUpTo(r: PaxosState, change: PendingChange, id: NodeId): LogIndex | undefined {
  const p = r.progress.get(id)
  if (p !== undefined) return p.isSynced && p.briefed ? p.match : undefined
  return change.joiners.get(id)?.decided
}

/**
 * Whether a member is within `promoteLagEntries` of where the log ended when this round of catching
 * up began (Ongaro, section 4.2.1). The current end would be out of reach under load, because the
 * member's report is up to three round trips old.
 */
export function isCaughtUp(r: PaxosState, index: LogIndex): boolean {
  if (r.now >= r.catchUpUntil) {
    r.catchUpTo = r.log.lastIndex
    r.catchUpUntil = r.now + CATCH_UP_TIMEOUTS * r.options.electionTimeoutMs
  }
  return index + r.options.promoteLagEntries >= r.catchUpTo
}

/**
 * Proposes the stop-sign once all new voters are near the end of the log, so that the next
 * configuration need not wait for them, and once enough voters can vote there.
 */
export function sealWhenReady(r: PaxosState): boolean {
  const { change } = r
  if (change === undefined || change.stage !== 'learn' || r.transfer !== undefined) return false
  for (const id of newVoters(r, change)) {
    const index = caughtUpTo(r, change, id)
    if (index === undefined || !isCaughtUp(r, index)) return false
  }
  if (!canVoteNext(r, change)) return false
  seal(r, change)
  return true
}

/**
 * Whether a quorum of the next configuration is reachable and able to vote. A decided stop-sign
 * cannot be undone, so the group would otherwise stop. A voter that has lost its state must have
 * finished its configuration check. It may have failed again, so the leader does not wait for it if
 * the others are enough.
 */
function canVoteNext(r: PaxosState, { target, joiners }: PendingChange): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const isUnsure = (id: NodeId): boolean => {
    if (id === r.id) return false
    const p = r.progress.get(id)
    if (p?.hasLostState === true && !p.briefed) return true
    return ((p ?? joiners.get(id))?.answeredAt ?? Number.NEGATIVE_INFINITY) <= since
  }
  const unsure = target.voters.filter(isUnsure).length
  const { length } = target.voters
  const needed = workingQuorum(length, r.options)
  return unsure === 0 || length - unsure >= needed
}

/** Appends the stop-sign. No limit on undecided entries applies, because nothing follows it. */
function seal(r: PaxosState, change: PendingChange): void {
  change.stage = 'seal'
  change.deadline = changeDeadline(r)
  const payload = membershipPayload(change.target)
  const entry = {
    index: r.log.lastIndex + 1,
    epoch: r.promised,
    kind: 'membership' as const,
    payload,
  }
  appendOwn(r, [entry], 0)
  r.configs.append(entry)
  r.event('seal', { version: change.target.version, index: entry.index })
  broadcastAccept(r)
}

/** Handles the progress of a joining member. */
export function recordJoinerProgress(r: PaxosState, from: NodeId, decided: LogIndex): void {
  const { change } = r
  if (change === undefined || !joins(r, from)) return
  const before = change.joiners.get(from)?.decided ?? 0
  change.joiners.set(from, { decided: Math.max(decided, before), answeredAt: r.now })
  sealWhenReady(r)
}

/** Abandons a change whose new voters stop catching up. Nothing has changed yet. */
export function tickChange(r: PaxosState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'learn' || sealWhenReady(r)) return
  if (r.now < change.deadline) return
  const least = Math.min(...newVoters(r, change).map((id) => caughtUpTo(r, change, id) ?? 0))
  // Progress alone is not enough: with faster writes the change would stay open, and block every
  // other one.
  const lag = r.log.lastIndex - least
  if (lag < change.lag) {
    change.lag = lag
    change.deadline = changeDeadline(r)
    return
  }
  r.mark('paxos/reconfigure/gave-up')
  r.change = undefined
  // Leadership transfer: not in plain Paxos. A leader that should not lead leaves at once: a caller
  // may repeat the change before the next heartbeat.
  if (r.avoidsLeading && canElect(r)) transfer.improve(r, r.tookOverAt)
  if (change.id !== undefined) {
    r.out.reject(change.id, 'UNAVAILABLE', 'voters did not catch up; nothing was changed', r.id)
  }
}
