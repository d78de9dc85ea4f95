// Changes of membership by stop-sign: an entry that ends its configuration and names the members of
// the next one. Once it is decided the next configuration begins, as soon as a quorum of its
// members has all entries before it.
import type { CallId, LogIndex, Membership, MembershipTarget, NodeId } from '@quorate/core'
import { isQuorateError, membershipOf, sameMembers } from '@quorate/core'
import { changeDeadline, membershipPayload } from '@quorate/core/algorithm'
import type { Progress } from '../state/progress.ts'
import { votersRefuse, workingQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import type { PendingChange } from '../state/under-way.ts'
import { appendOwn, becomeAmnesiac, broadcastAccept } from './replication.ts'
import { joins, newVoters, startRound, wakeLeader } from './rounds.ts'
import { canElect, transfer } from './transfer.ts'

// A round of catching up lasts so many election timeouts.
const CATCH_UP_TIMEOUTS = 3

// For so many election timeouts after a readmission began, a leader begins no other, and no automatic transfer.
const READMIT_TIMEOUTS = 10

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
  const wished = wishedMembers(r, target)
  if (typeof wished === 'string') {
    r.out.reject(id, 'INVALID_MEMBERSHIP', wished, undefined)
    return
  }
  wakeLeader(r)
  if (sameMembers(wished, r.membership)) confirm(r, id, wished)
  else begin(r, id, wished)
}

/** Another leader may have changed the members since this one was last confirmed. */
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
  // A call replaces a readmission that still waits: any stop-sign readmits, and this one may replace voters that are down.
  if (r.change?.id !== undefined || r.sealed) {
    return { code: 'CONFLICT', reason: 'another change of membership is under way' }
  }
  if (expectedVersion !== undefined && expectedVersion !== r.config) {
    return { code: 'CONFLICT', reason: `the membership is at version ${r.config}` }
  }
  return undefined
}

function wishedMembers(r: PaxosState, target: MembershipTarget): Membership | string {
  let wished: Membership
  try {
    wished = membershipOf(target, r.config + 1)
  } catch (error) {
    if (isQuorateError(error)) return error.message
    throw error
  }
  const count = wished.voters.length + wished.learners.length
  if (count > r.limits.membersMax) return `${count} members, at most ${r.limits.membersMax}`
  if (wished.witnesses.length > 0) return 'Paxos has no witnesses: every voter keeps state'
  return votersRefuse(wished.voters.length, r.options) ?? wished
}

function begin(r: PaxosState, id: CallId | undefined, target: Membership): void {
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

/** The decided index of a new voter, if it has answered. */
function comeTo(r: PaxosState, change: PendingChange, id: NodeId): LogIndex | undefined {
  const p = r.progress.get(id)
  if (p !== undefined) return p.inStep && p.briefed ? p.match : undefined
  return change.joiners.get(id)?.decided
}

/**
 * Whether a member has caught up. Its report is up to three round trips old, so under load it is never near the present
 * end of the log: it has to come near the end as it was when a round of catching up began (Ongaro, section 4.2.1).
 */
function isNear(r: PaxosState, index: LogIndex): boolean {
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
    const index = comeTo(r, change, id)
    if (index === undefined || !isNear(r, index)) return false
  }
  if (!canVoteNext(r, change)) return false
  seal(r, change)
  return true
}

/**
 * Whether a quorum of the next configuration is there and can vote. A voter that has lost its state must know
 * before where the last configuration with a possibly lost vote ends. It may never, if it has failed again:
 * others do not wait for it where they are enough.
 */
function canVoteNext(r: PaxosState, { target, joiners }: PendingChange): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const isUnsure = (id: NodeId): boolean => {
    if (id === r.id) return false
    const p = r.progress.get(id)
    if (p?.amnesiac === true && !p.briefed) return true
    return ((p ?? joiners.get(id))?.answeredAt ?? Number.NEGATIVE_INFINITY) <= since
  }
  const unsure = target.voters.filter(isUnsure).length
  const { length } = target.voters
  const needed = workingQuorum(length, r.options)
  return unsure === 0 || length - unsure >= needed
}

/** The stop-sign. Never refused because of a limit: nothing follows it in this configuration. */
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
export function joinerHeard(r: PaxosState, from: NodeId, decided: LogIndex): void {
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
  const least = Math.min(...newVoters(r, change).map((id) => comeTo(r, change, id) ?? 0))
  // Progress alone is not enough: with faster writes the change would stay open, and block every other one.
  const lag = r.log.lastIndex - least
  if (lag < change.lag) {
    change.lag = lag
    change.deadline = changeDeadline(r)
    return
  }
  r.mark('paxos/reconfigure/gave-up')
  r.change = undefined
  // A leader that should not lead leaves at once: a caller may repeat the change before the next heartbeat.
  if (r.avoidsLeading && canElect(r)) transfer.improve(r, r.tookOverAt)
  if (change.id !== undefined) {
    r.out.reject(change.id, 'UNAVAILABLE', 'voters did not catch up; nothing was changed', r.id)
  }
}

/**
 * Records whether a peer has lost its state. Such a voter does not count in this configuration,
 * since others rely on its lost promises. So the configuration is ended: the next one has the same
 * members, and no promises yet.
 */
export function noteAmnesiac(r: PaxosState, p: Progress, amnesiac: boolean): void {
  if (amnesiac) becomeAmnesiac(r, p)
  if (!p.amnesiac || !p.briefed || !r.membership.voters.includes(p.id)) return
  if (r.change !== undefined || r.sealed || r.decided < r.syncIndex || r.now < r.readmitAfter)
    return
  if (r.transfer !== undefined || !isNear(r, p.decided)) return
  r.mark('paxos/reconfigure/for-an-amnesiac-voter')
  r.readmitAfter = r.handOverAfter = r.now + READMIT_TIMEOUTS * r.options.electionTimeoutMs
  begin(r, undefined, { ...r.membership, version: r.config + 1 })
}
