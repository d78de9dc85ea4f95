// Membership changes (Ongaro, chapter 4). A membership is a log entry. Each replica uses the last
// membership in its log, committed or not, so replicas switch at different times. Every quorum of
// one membership must therefore intersect every quorum of the next.
//
// Example: the voters change from {A, B, C} to {A, D, E}. After a direct switch, B and C could
// elect a leader by the old membership while D and E elect another in the same term. So leader A
// appends three entries, each after the previous one is committed:
//
//   entry 10   voters {A, B, C}, learners {D, E}   D and E catch up, and delay no commit
//   entry 11   {A, B, C} and {A, D, E}, joint      a quorum needs a majority of each half
//   entry 12   voters {A, D, E}
//
// D and E can decide alone only with entry 12. By then B or C has entry 11, and so those two can no
// longer decide alone.
//
// Adding or removing one voter needs no joint entry: any two of {A, B, C} and any three of {A, B,
// C, D} share a voter. That argument covers only adjacent memberships, so only one change runs at a
// time.
import type { CallId, Membership, MembershipTarget, NodeId } from '@quorate/core'
import { isQuorateError, membershipOf, membersOf, sameMembers } from '@quorate/core'
import { catchUpIndex, changeDeadline, membershipPayload } from '@quorate/core/internal'
import { notifyRemovedPeers } from '../extensions/removed-members.ts'
import { persistPairCommit } from '../extensions/two-voter.ts'
import { needsUnreachableZone, UNREACHABLE_ZONE } from '../extensions/zones.ts'
import { becomeFollower } from '../follower/become-follower.ts'
import { Progress } from '../state/progress.ts'
import { committable, electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { appendOwn, broadcastAppend } from './replication.ts'
import { sendHeartbeat, startRound, wakeLeader } from './rounds.ts'
import { mayTransfer, nominateSuccessor, transfer } from './transfer.ts'

/** Changes the members to a target, in as many stages as necessary. */
export function changeMembership(
  r: RaftState,
  id: CallId,
  target: MembershipTarget,
  expectedVersion: number | undefined,
): void {
  const refuse = refusal(r, expectedVersion)
  if (refuse !== undefined) {
    r.out.reject(id, refuse.code, refuse.reason, r.leader)
    return
  }
  const desired = validateTarget(r, target)
  if (typeof desired === 'string') {
    r.out.reject(id, 'INVALID_MEMBERSHIP', desired, undefined)
    return
  }
  wakeLeader(r)
  // Zones: never in plain Raft.
  if (needsUnreachableZone(r, desired)) {
    r.out.reject(id, 'PROPOSAL_DROPPED', UNREACHABLE_ZONE, r.leader)
    return
  }
  r.change = { id, target: desired, stage: 'change', deadline: 0, lag: 0, round: 0 }
  if (sameMembers(desired, r.membership)) {
    r.change.stage = 'confirm'
    r.change.round = r.round + 1
    r.change.deadline = r.now + r.options.readTimeoutMs
    startRound(r)
    return
  }
  const behind = laggingVoters(r)
  if (behind.length === 0) enterMembership(r, desired)
  else addAsLearners(r, behind)
}

/** Why no membership change can start now, or `undefined` if one can. */
function refusal(
  r: RaftState,
  expectedVersion: number | undefined,
): { code: 'NOT_LEADER' | 'CONFLICT' | 'PROPOSAL_DROPPED'; reason: string } | undefined {
  const { version, outgoing } = r.membership
  if (r.role !== 'leader') return { code: 'NOT_LEADER', reason: 'only a leader changes members' }
  if (r.transfer !== undefined) {
    return { code: 'PROPOSAL_DROPPED', reason: 'leadership is being transferred' }
  }
  // A leader must first commit in its term, because another log may hold an earlier leader's change
  // (Ongaro, raft-dev, 2015). Example with the voters {A, B, C, D}: in term 1, A adds E, and only E
  // gets the entry. B wins term 2. If B removed A at once, B and C could commit that. A could still
  // win term 3 with D and E, and overwrite the committed entry. Committing B's no-op first takes
  // three of the four voters, which leaves A without a majority.
  if (r.commitIndex < r.termStart) {
    return { code: 'PROPOSAL_DROPPED', reason: 'the leader has not committed in its term yet' }
  }
  // An uncommitted entry that only repeats the membership is not a change.
  const isSettled = sameMembers(r.configs.at(r.commitIndex).membership, r.membership)
  if (r.change !== undefined || outgoing.length > 0 || !isSettled) {
    return { code: 'CONFLICT', reason: 'another change of membership is under way' }
  }
  if (expectedVersion !== undefined && expectedVersion !== version) {
    return { code: 'CONFLICT', reason: `the membership is at version ${version}` }
  }
  return undefined
}

/** Returns the target as a membership, or the reason why it is invalid. */
function validateTarget(r: RaftState, target: MembershipTarget): Membership | string {
  let desired: Membership
  try {
    desired = membershipOf(target)
  } catch (error) {
    if (isQuorateError(error)) return error.message
    throw error
  }
  const count = desired.voters.length + desired.learners.length
  if (count > r.limits.membersMax) return `${count} members, at most ${r.limits.membersMax}`
  const { witnesses, voters } = r.membership
  const stateless = witnesses.find(
    (id) => membersOf(desired).includes(id) && !desired.witnesses.includes(id),
  )
  if (stateless !== undefined) {
    return `witness "${stateless}" has no state: remove it, drop its data and add it anew`
  }
  // A learner may become a witness: every new witness catches up as a learner.
  const demoted = desired.witnesses.find((id) => !witnesses.includes(id) && voters.includes(id))
  if (demoted !== undefined)
    return `voter "${demoted}" keeps state: remove it before it becomes a witness`
  return desired
}

function newVoters(r: RaftState): readonly NodeId[] {
  const { target } = r.change as { target: Membership }
  return target.voters.filter((id) => !r.membership.voters.includes(id))
}

function caughtUp(r: RaftState, id: NodeId): boolean {
  const p = r.progress.get(id)
  // The peer needs the membership entry that names it. Only that entry tells a former witness that
  // it lacks commands.
  if (p === undefined || p.hasLostState || p.match < Math.max(1, r.configs.lastIndex)) return false
  return p.match + r.options.promoteLagEntries >= catchUpIndex(r)
}

/**
 * The voters that the change must wait for: new voters that have not caught up. If the target needs
 * them for a quorum or a leader, it also waits for voters that are unreachable or have lost their
 * state. Readmission takes a commit without the voter, which such a target could never make.
 */
function laggingVoters(r: RaftState): readonly NodeId[] {
  const { target } = r.change as { target: Membership }
  if (target.voters.join() === r.membership.voters.join()) return []
  const behind = newVoters(r).filter((id) => !caughtUp(r, id))
  const since = r.now - r.options.electionTimeoutMs
  const isMissing = (id: NodeId): boolean => {
    const p = r.progress.get(id)
    return p !== undefined && (p.hasLostState || p.answeredAt <= since)
  }
  // With `commitSlack`, the voters that commit may be too few to elect a successor.
  const elects = electionOutcome(target, r.options, (id) => !isMissing(id)) === 'won'
  const canLead =
    (elects || target.voters.includes(r.id)) &&
    target.voters.some((id) => !isMissing(id) && !target.witnesses.includes(id))
  // A voter that lost its state counts for its zone at once.
  const stores = (id: NodeId): number => ((r.progress.get(id)?.answeredAt ?? r.now) > since ? 1 : 0)
  const commits = committable(target, r.options, (id) => (isMissing(id) ? 0 : 1), stores) > 0
  if (canLead && commits) return behind
  return target.voters.filter((id) => isMissing(id) || behind.includes(id))
}

/** New voters catch up as learners first: an empty log must not be needed for a quorum. */
function addAsLearners(r: RaftState, behind: readonly NodeId[]): void {
  const { voters, learners, witnesses } = r.membership
  const added = behind.filter((id) => !learners.includes(id) && !voters.includes(id))
  if (added.length > 0) appendChange(r, voters, [...learners, ...added].sort(), witnesses)
  beginLearning(r)
}

function beginLearning(r: RaftState): void {
  const change = r.change as NonNullable<RaftState['change']>
  change.stage = 'learn'
  change.lag = r.log.lastIndex
  change.deadline = changeDeadline(r)
}

/**
 * Continues a change whose new voters have caught up, or ends it if a zone that it needs was lost
 * meanwhile.
 */
export function membershipCaughtUp(r: RaftState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'learn') return
  if (r.configs.lastIndex > r.commitIndex || r.transfer !== undefined) return
  if (laggingVoters(r).length > 0) return
  // Zones: never in plain Raft.
  if (needsUnreachableZone(r, change.target)) {
    r.change = undefined
    r.out.reject(change.id, 'OUTCOME_UNKNOWN', UNREACHABLE_ZONE, r.id)
    return
  }
  r.mark('raft/membership/promoted')
  change.stage = 'change'
  enterMembership(r, change.target)
}

/**
 * Abandons a membership change whose new voters stop catching up; they stay learners. Also abandons
 * a change to the current members that no quorum confirms: it would block the change that replaces
 * lost members.
 */
export function expireChange(r: RaftState): void {
  const { change } = r
  if (change === undefined || change.stage === 'change' || r.now < change.deadline) return
  if (change.stage === 'confirm') {
    r.mark('raft/membership/not-confirmed')
    r.change = undefined
    r.out.reject(change.id, 'NO_QUORUM', 'no quorum confirmed the members', r.id)
    return
  }
  const matched = [...newVoters(r), ...laggingVoters(r)].map((id) => r.progress.get(id)?.match ?? 0)
  // Progress alone is not enough: with faster writes the change would stay open, and block every
  // other one.
  const lag = r.log.lastIndex - Math.min(...matched)
  if (lag < change.lag) {
    change.lag = lag
    change.deadline = changeDeadline(r)
    return
  }
  r.mark('raft/membership/gave-up')
  r.change = undefined
  // A leader that should not lead leaves at once: a caller may repeat the change before the next
  // heartbeat.
  if (r.avoidsLeading && mayTransfer(r)) transfer.improve(r, r.tookOverAt)
  r.out.reject(
    change.id,
    'OUTCOME_UNKNOWN',
    'voters did not catch up; new ones stay learners',
    r.id,
  )
}

/** Appends the target membership, or a joint membership if a direct switch is unsafe. */
function enterMembership(r: RaftState, desired: Membership): void {
  const { voters, witnesses } = r.membership
  const leaving = voters.filter((id) => !desired.voters.includes(id))
  const joining = desired.voters.filter((id) => !voters.includes(id))
  // Majorities of sets that differ by one voter intersect. Flexible quorums need not.
  if (leaving.length + joining.length <= 1 && r.options.commitSlack === 0) {
    // An initial witness that lost its disk learns only from an entry that its log lacks commands.
    if (leaving.some((id) => witnesses.includes(id))) appendMembership(r, r.membership)
    appendChange(r, desired.voters, desired.learners, desired.witnesses)
    return
  }
  appendChange(
    r,
    desired.voters,
    // A voter of the outgoing half becomes a learner only when that half is gone.
    desired.learners.filter((id) => !voters.includes(id)),
    [...new Set([...desired.witnesses, ...witnesses])].sort(),
    voters,
    desired.learners.filter((id) => voters.includes(id)),
  )
}

function leaveJoint(r: RaftState): void {
  const { voters, learners, learnersNext, witnesses } = r.membership
  const remaining = witnesses.filter((id) => voters.includes(id))
  appendChange(r, voters, [...learners, ...learnersNext].sort(), remaining)
}

/** Appends a change of members. */
function appendChange(
  r: RaftState,
  voters: readonly NodeId[],
  learners: readonly NodeId[],
  witnesses: readonly NodeId[],
  outgoing: readonly NodeId[] = [],
  learnersNext: readonly NodeId[] = [],
): void {
  if (r.change !== undefined) r.change.deadline = changeDeadline(r)
  const version = r.membership.version + 1
  appendMembership(r, { version, voters, learners, witnesses, outgoing, learnersNext })
}

// Never refused because of a limit: a group in joint consensus needs both quorums until its end.
export function appendMembership(r: RaftState, membership: Membership): void {
  const index = r.log.lastIndex + 1
  const payload = membershipPayload(membership)
  const entry = { index, epoch: r.term, kind: 'membership' as const, payload }
  appendOwn(r, [entry], 0)
  r.configs.append(entry)
  r.event('membership', { version: membership.version, index })
  // Lost state: not in plain Raft. Committing this entry readmits such peers.
  for (const p of r.peers) if (p.hasLostState && p.readmitIndex === 0) p.readmitIndex = index
  const before = r.peers
  trackMembers(r)
  broadcastAppend(r)
  notifyRemovedPeers(r, before) // Removed members: not in plain Raft.
}

/** Updates a leader's peers to the membership in force; the records of remaining ones are kept. */
export function trackMembers(r: RaftState): void {
  const { membership } = r
  const peers: Progress[] = []
  for (const id of membersOf(membership)) {
    if (id === r.id) continue
    // Witnesses: none in plain Raft. Until the membership is committed it may be truncated: a
    // replica that is then no witness would lack the commands of entries that were sent meanwhile.
    const committed = r.configs.lastIndex <= r.commitIndex
    const witness = committed && membership.witnesses.includes(id)
    let p = r.progress.get(id)
    if (p === undefined) {
      p = new Progress(id, r.log.lastIndex + 1, witness, r.now)
      // The peer may be a former member, and have deleted entries that it acknowledged then.
      p.staleUpTo = r.appendId
    }
    p.witness = witness
    p.witnessFrom = witness ? r.configs.witnessFrom(id) : Number.POSITIVE_INFINITY
    peers.push(p)
  }
  r.peers = peers
  r.progress.clear()
  for (const p of peers) r.progress.set(p.id, p)
}

/** Starts the next stage of a change once the last membership entry is committed. */
export function membershipCommitted(r: RaftState): void {
  const { membership, configs, change } = r
  if (configs.lastIndex > r.commitIndex) return
  // Two-voter groups and witnesses: plain Raft skips these two lines.
  persistPairCommit(r)
  if (r.peers.some((p) => p.witness !== membership.witnesses.includes(p.id))) trackMembers(r)
  if (membership.outgoing.length > 0) {
    // Both halves have committed the joint membership. This runs once, because `leaveJoint` appends
    // an uncommitted membership.
    if (r.commitIndex >= r.termStart) {
      r.mark('raft/membership/leave-joint')
      leaveJoint(r)
    }
    return
  }
  if (change?.stage === 'learn') {
    membershipCaughtUp(r)
    return
  }
  if (change?.stage === 'change') {
    r.change = undefined
    r.out.complete(change.id)
  }
  if (!r.isVoter) stepDownAfterRemoval(r)
}

/**
 * A leader that has committed its own removal reports the commit, asks a successor to campaign, and
 * steps down.
 */
function stepDownAfterRemoval(r: RaftState): void {
  r.mark('raft/membership/leader-removed')
  for (const p of r.peers) sendHeartbeat(r, p, 0, false)
  // Under steady writes, later entries are still in flight. The request follows them.
  nominateSuccessor(r, r.commitIndex)
  becomeFollower(r, r.term, undefined)
}
