// Changes of membership by joint consensus (Ongaro, section 4.3). A membership is in force once it
// is appended; the next steps follow here when it is committed.
import type { CallId, LogIndex, Membership, MembershipTarget, NodeId } from '@quorate/core'
import {
  isMember,
  isQuorateError,
  isVoter,
  membershipOf,
  membersOf,
  sameMembers,
} from '@quorate/core'
import { catchUpIndex, changeDeadline, membershipPayload } from '@quorate/core/algorithm'
import { becomeFollower } from '../follower/become-follower.ts'
import { Progress } from '../state/progress.ts'
import { committable, electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import type { VoteRequest } from '../wire/messages.ts'
import { appendOwn, broadcastAppend, sendRequest } from './replication.ts'
import { sendHeartbeat, startRound, wakeLeader } from './rounds.ts'
import { mayHandOver, missesZone, passOn, transfer } from './transfer.ts'

// The slowest line that is assumed to a removed replica: 0.5 Mbit/s.
const SLOW_BYTES_PER_MS = 64

const SILENT_ZONE = 'the change needs a zone that does not answer'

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
  const wished = wishedMembers(r, target)
  if (typeof wished === 'string') {
    r.out.reject(id, 'INVALID_MEMBERSHIP', wished, undefined)
    return
  }
  wakeLeader(r)
  if (needsSilentZone(r, wished)) {
    r.out.reject(id, 'PROPOSAL_DROPPED', SILENT_ZONE, r.leader)
    return
  }
  r.change = { id, target: wished, stage: 'change', deadline: 0, lag: 0, round: 0 }
  if (sameMembers(wished, r.membership)) {
    r.change.stage = 'confirm'
    r.change.round = r.round + 1
    r.change.deadline = r.now + r.options.readTimeoutMs
    startRound(r)
    return
  }
  const behind = awaited(r)
  if (behind.length === 0) enter(r, wished)
  else learnFirst(r, behind)
}

function refusal(
  r: RaftState,
  expectedVersion: number | undefined,
): { code: 'NOT_LEADER' | 'CONFLICT' | 'PROPOSAL_DROPPED'; reason: string } | undefined {
  const { version, outgoing } = r.membership
  if (r.role !== 'leader') return { code: 'NOT_LEADER', reason: 'only a leader changes members' }
  if (r.transfer !== undefined) {
    return { code: 'PROPOSAL_DROPPED', reason: 'leadership is being transferred' }
  }
  // Before an entry of this term is committed, a change of an earlier leader may still be committed
  // too, and the two could have disjoint majorities (Ongaro, raft-dev, 2015).
  if (r.commitIndex < r.termStart) {
    return { code: 'PROPOSAL_DROPPED', reason: 'the leader has not committed in its term yet' }
  }
  // An entry that only repeats them changes nothing.
  const isSettled = sameMembers(r.configs.at(r.commitIndex).membership, r.membership)
  if (r.change !== undefined || outgoing.length > 0 || !isSettled) {
    return { code: 'CONFLICT', reason: 'another change of membership is under way' }
  }
  if (expectedVersion !== undefined && expectedVersion !== version) {
    return { code: 'CONFLICT', reason: `the membership is at version ${version}` }
  }
  return undefined
}

function wishedMembers(r: RaftState, target: MembershipTarget): Membership | string {
  let wished: Membership
  try {
    wished = membershipOf(target)
  } catch (error) {
    if (isQuorateError(error)) return error.message
    throw error
  }
  const count = wished.voters.length + wished.learners.length
  if (count > r.limits.membersMax) return `${count} members, at most ${r.limits.membersMax}`
  const { witnesses, voters } = r.membership
  const stateless = witnesses.find(
    (id) => membersOf(wished).includes(id) && !wished.witnesses.includes(id),
  )
  if (stateless !== undefined) {
    return `witness "${stateless}" has no state: remove it, drop its data and add it anew`
  }
  // A learner may become one: every new witness is a learner while it catches up.
  const demoted = wished.witnesses.find((id) => !witnesses.includes(id) && voters.includes(id))
  if (demoted !== undefined)
    return `voter "${demoted}" keeps state: remove it before it becomes a witness`
  return wished
}

/**
 * Whether a change begins with an entry that the present voters must commit, while too few of their zones answer. That
 * entry would block all other changes, also the removal of the lost zone.
 */
function needsSilentZone(r: RaftState, wished: Membership): boolean {
  const { membership, options } = r
  if (sameMembers(wished, membership) || !missesZone(r)) return false
  // Only the removal or promotion of one member is committed by the target alone.
  const ids = new Set([...membership.voters, ...wished.voters])
  const moved = [...ids].filter((id) => wished.voters.includes(id) !== isVoter(membership, id))
  return options.commitSlack > 0 || moved.length !== 1 || !isMember(membership, moved[0] as NodeId)
}

function newVoters(r: RaftState): readonly NodeId[] {
  const { target } = r.change as { target: Membership }
  return target.voters.filter((id) => !r.membership.voters.includes(id))
}

function caughtUp(r: RaftState, id: NodeId): boolean {
  const p = r.progress.get(id)
  // It must have the membership that names it: only from that a former witness knows that it lacks
  // commands.
  if (p === undefined || p.amnesiac || p.match < Math.max(1, r.configs.lastIndex)) return false
  return p.match + r.options.promoteLagEntries >= catchUpIndex(r)
}

/**
 * The voters of the target that must catch up before it can be in force: new ones, and where it has no quorum or no leader
 * without them, also those that are silent or lost their state. A voter that lost its state counts only once
 * an entry was committed without it, and the target could never commit one.
 */
function awaited(r: RaftState): readonly NodeId[] {
  const { target } = r.change as { target: Membership }
  if (target.voters.join() === r.membership.voters.join()) return []
  const behind = newVoters(r).filter((id) => !caughtUp(r, id))
  const since = r.now - r.options.electionTimeoutMs
  const isMissing = (id: NodeId): boolean => {
    const p = r.progress.get(id)
    return p !== undefined && (p.amnesiac || p.answeredAt <= since)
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
function learnFirst(r: RaftState, behind: readonly NodeId[]): void {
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

/** Continues a change whose new voters have caught up, or ends it if a zone that it needs was lost meanwhile. */
export function membershipCaughtUp(r: RaftState): void {
  const { change } = r
  if (change === undefined || change.stage !== 'learn') return
  if (r.configs.lastIndex > r.commitIndex || r.transfer !== undefined) return
  if (awaited(r).length > 0) return
  if (needsSilentZone(r, change.target)) {
    r.change = undefined
    r.out.reject(change.id, 'OUTCOME_UNKNOWN', SILENT_ZONE, r.id)
    return
  }
  r.mark('raft/membership/promoted')
  change.stage = 'change'
  enter(r, change.target)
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
  const matched = [...newVoters(r), ...awaited(r)].map((id) => r.progress.get(id)?.match ?? 0)
  // Progress alone is not enough: with faster writes the change would stay open, and block every other one.
  const lag = r.log.lastIndex - Math.min(...matched)
  if (lag < change.lag) {
    change.lag = lag
    change.deadline = changeDeadline(r)
    return
  }
  r.mark('raft/membership/gave-up')
  r.change = undefined
  // A leader that should not lead leaves at once: a caller may repeat the change before the next heartbeat.
  if (r.avoidsLeading && mayHandOver(r)) transfer.improve(r, r.tookOverAt)
  r.out.reject(
    change.id,
    'OUTCOME_UNKNOWN',
    'voters did not catch up; new ones stay learners',
    r.id,
  )
}

function enter(r: RaftState, wished: Membership): void {
  const { voters, witnesses } = r.membership
  const leaving = voters.filter((id) => !wished.voters.includes(id))
  const joining = wished.voters.filter((id) => !voters.includes(id))
  // Majorities of sets that differ by one voter meet; with other quorums they need not.
  if (leaving.length + joining.length <= 1 && r.options.commitSlack === 0) {
    // A founding witness that lost its disk learns only from an entry that its log lacks commands.
    if (leaving.some((id) => witnesses.includes(id))) appendMembership(r, r.membership)
    appendChange(r, wished.voters, wished.learners, wished.witnesses)
    return
  }
  appendChange(
    r,
    wished.voters,
    // A voter of the outgoing half becomes a learner only when that half is gone.
    wished.learners.filter((id) => !voters.includes(id)),
    [...new Set([...wished.witnesses, ...witnesses])].sort(),
    voters,
    wished.learners.filter((id) => voters.includes(id)),
  )
}

function leaveJoint(r: RaftState): void {
  const { voters, learners, learnersNext, witnesses } = r.membership
  const remaining = witnesses.filter((id) => voters.includes(id))
  appendChange(r, voters, [...learners, ...learnersNext].sort(), remaining)
}

/** Whether a peer has lost its state: it needs a leader, and its heartbeats, until it is readmitted. */
export function readmits(r: RaftState): boolean {
  return r.peers.some((p) => p.amnesiac)
}

/** Repeats the members in an entry for peers that have lost their state, unless a change is in progress. */
export function restateMembers(r: RaftState): void {
  // Until then an earlier leader's change may still be committed, and no new entry can be.
  if (r.commitIndex < r.termStart || r.configs.lastIndex > r.commitIndex) return
  if (r.transfer !== undefined) return
  r.mark('raft/membership/restated')
  appendMembership(r, r.membership)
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
function appendMembership(r: RaftState, membership: Membership): void {
  const index = r.log.lastIndex + 1
  const payload = membershipPayload(membership)
  const entry = { index, epoch: r.term, kind: 'membership' as const, payload }
  appendOwn(r, [entry], 0)
  r.configs.append(entry)
  r.event('membership', { version: membership.version, index })
  // It separates what they said before the loss from what they say now.
  for (const p of r.peers) if (p.amnesiac && p.readmitIndex === 0) p.readmitIndex = index
  const before = r.peers
  trackMembers(r)
  broadcastAppend(r)
  farewell(r, before)
}

/** Updates a leader's peers to the membership in force; the records of remaining ones are kept. */
export function trackMembers(r: RaftState): void {
  const { membership } = r
  const peers: Progress[] = []
  for (const id of membersOf(membership)) {
    if (id === r.id) continue
    // Until the membership is committed it may be truncated: a replica that is then no witness
    // would lack the commands of entries that were sent meanwhile.
    const committed = r.configs.lastIndex <= r.commitIndex
    const witness = committed && membership.witnesses.includes(id)
    let p = r.progress.get(id)
    if (p === undefined) {
      p = new Progress(id, r.log.lastIndex + 1, witness, r.now)
      // It may have been a member before, and have acknowledged entries that it has deleted since.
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

/** What a leader does once its commit index has advanced. */
export function membershipCommitted(r: RaftState): void {
  const { membership, configs, change } = r
  if (configs.lastIndex > r.commitIndex) return
  // After a restart, the rules for a group of two apply only to members that are known to be committed.
  if (membership.voters.length <= 2 && r.savedCommit < configs.lastIndex) {
    r.out.hardStateChanged = true
  }
  if (r.peers.some((p) => p.witness !== membership.witnesses.includes(p.id))) trackMembers(r)
  if (membership.outgoing.length > 0) {
    // Committed in both halves, and only now, and only once: the entry appended here is not committed.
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
  if (!r.isVoter) stepAside(r)
}

/** Sends removed members the entries up to their removal, so that they stop campaigning. */
function farewell(r: RaftState, before: readonly Progress[]): void {
  for (const p of before) {
    if (!r.progress.has(p.id) && p.state === 'replicate' && !p.witness) sendRemoval(r, p.id, p.next)
  }
}

/** Sends a replica that is no member what follows an entry, as far as one message holds it, and what is committed. */
function sendRemoval(r: RaftState, to: NodeId, next: LogIndex): void {
  if (next < r.log.windowFirst) return
  const prevTerm = r.log.epoch(next - 1)
  if (prevTerm === undefined) return
  const entries =
    next > r.log.lastIndex ? [] : r.log.slice(next, r.log.lastIndex, r.limits.messageBytesMax)
  const bytes = entries.reduce((sum, { payload }) => sum + payload.length, 0)
  r.tellRemovedAfter = r.now + Math.floor(bytes / SLOW_BYTES_PER_MS)
  r.appendId += 1
  sendRequest(r, to, {
    type: 'append',
    term: r.term,
    id: r.appendId,
    prevIndex: next - 1,
    prevTerm,
    commit: r.commitIndex,
    entries,
  })
}

/**
 * A removed replica that does not know its removal to be committed campaigns for ever, and would keep a group
 * from sleeping.
 */
export function tellRemoved(r: RaftState, m: VoteRequest): void {
  if (r.role !== 'leader' || isMember(r.membership, m.candidate)) return
  // One in a later term would answer with that, and depose this leader.
  if ((m.pre ? m.term - 1 : m.term) > r.term) return
  if (!r.log.matches(m.lastIndex, m.lastTerm)) return
  // It repeats its request at a fixed rate, and each answer would be a copy of entries that are still on their way.
  if (r.now < r.tellRemovedAfter) return
  r.mark('raft/membership/removal-told')
  sendRemoval(r, m.candidate, m.lastIndex + 1)
}

/**
 * A leader that has committed its own removal reports the commit, asks a successor to campaign, and
 * steps down.
 */
function stepAside(r: RaftState): void {
  r.mark('raft/membership/leader-removed')
  for (const p of r.peers) sendHeartbeat(r, p, false, false)
  // Under steady writes later entries are still on their way; the request follows them.
  passOn(r, r.commitIndex)
  becomeFollower(r, r.term, undefined)
}
