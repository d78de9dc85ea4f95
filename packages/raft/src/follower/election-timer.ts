// The election timer, and whether a replica may campaign when it expires.
import type { Epoch, LogIndex, NodeId } from '@quorate/core'
import { isMember, isVoter, membersOf } from '@quorate/core'
import type { RaftState } from '../state/state.ts'
import { lacksCommands } from '../state/witness.ts'

// After this many setbacks without a leader a voter of priority 0 campaigns too, and after more it no longer waits for others.
const SETBACKS_MAX = 5

/** Sets a random election timeout. */
export function resetElectionDeadline(r: RaftState): void {
  const timeout = r.options.electionTimeoutMs
  r.electionTimeout = timeout * (1 + r.random.fraction())
  r.electionDeadline = promotable(r) || seeks(r) ? nextDeadline(r) : Number.POSITIVE_INFINITY
}

/**
 * One that should not lead waits until all others have had their chance. Without pre-vote the last leader does not: a
 * member that does not know it as a voter would raise its own term faster, and depose it after each election. Nor does one
 * for which elections have failed again and again, see {@link noteSetback}.
 */
function nextDeadline(r: RaftState): number {
  const races = r.ledLast || r.setbacks > SETBACKS_MAX
  const isLast = (r.avoidsLeading || r.standsIn) && (r.options.preVote || !races)
  return r.now + r.electionTimeout + (isLast ? 2 * r.options.electionTimeoutMs : 0)
}

/**
 * A replica that should not lead has given its vote, or was refused one. If that goes on without a leader, a candidate that
 * cannot win may be restarting its timer, or raising the term, before each of its campaigns.
 */
export function noteSetback(r: RaftState): void {
  if (r.avoidsLeading || r.standsIn) r.setbacks += 1
}

/**
 * Whether it campaigns at its election deadline. A voter of priority 0 that was asked to lead does so once more, since only
 * the requests of a second campaign are relayed.
 */
export function mayCampaign(r: RaftState): boolean {
  return promotable(r) && (r.options.priority > 0 || r.standsIn || r.transferring)
}

/**
 * Only this replica may be able to win, as where a candidate lacks entries of its log: if it never campaigned, the
 * others could wait forever. It leads until another one has its log.
 */
export function standIn(r: RaftState): void {
  if (r.options.priority > 0 || r.standsIn || r.role === 'leader') return
  r.mark('raft/election/stands-in')
  r.standsIn = true
  resetElectionDeadline(r)
}

/**
 * The election timeout of a replica that does not campaign has passed. In the end one of priority 0 does: the voters
 * that should lead may have lost their disks, and wait for a leader themselves.
 */
export function missLeader(r: RaftState): void {
  if (seeks(r)) seekLeader(r)
  resetElectionDeadline(r)
  if (!promotable(r)) return
  r.setbacks += 1
  if (r.setbacks >= SETBACKS_MAX) standIn(r)
}

/** A message from this term's leader has arrived: resets the election timer. */
export function hearLeader(r: RaftState, from: NodeId): void {
  r.heardAt = r.now
  r.heardFrom = from
  r.setbacks = 0
  if (r.standsIn) {
    r.standsIn = false
    resetElectionDeadline(r)
  } else if (r.electionDeadline !== Number.POSITIVE_INFINITY) r.electionDeadline = nextDeadline(r)
}

/**
 * Whether the replica may campaign: it votes, its state is valid, and its log has all commands and
 * all entries that it acknowledged. Checked before every campaign.
 */
export function promotable(r: RaftState): boolean {
  return (
    !refilling(r) &&
    (r.isVoter || leaving(r)) &&
    !lacksCommands(r) &&
    !r.amnesiac &&
    upToDate(r.log.lastIndex, r.log.lastEpoch, r.lostIndex, r.lostTerm)
  )
}

/**
 * Whether its own removal is in its log and may not be committed. It may have the only log that can
 * win, so that without it the remaining members could wait forever (Ongaro, section 4.2.2).
 */
function leaving(r: RaftState): boolean {
  const { lastIndex } = r.configs
  // After a restart the commit index may be before the entry that made it a voter.
  return lastIndex > r.commitIndex && isVoter(r.configs.at(lastIndex - 1).membership, r.id)
}

/** Whether a log that ends at one entry holds all that a log ending at another committed (Raft, section 5.4.1). */
export function upToDate(
  lastIndex: LogIndex,
  lastTerm: Epoch,
  thanIndex: LogIndex,
  thanTerm: Epoch,
): boolean {
  return lastTerm > thanTerm || (lastTerm === thanTerm && lastIndex >= thanIndex)
}

/**
 * Whether the replica has to ask for its leader: in a group that hibernates, no leader would
 * contact a replica that cannot campaign, such as a learner that has just started, and no voter
 * would notice the loss of the leader that this replica waits for.
 */
function seeks(r: RaftState): boolean {
  const { membership, options } = r
  if (options.hibernateAfterMs === 0) return false
  if (r.contacts.length > 0) return true
  // One that is no member would get no answer. The entry that made it one may be among
  // those that a damaged log has lost.
  return isMember(membership, r.id) || (r.lostIndex > 0 && membership.voters.length > 0)
}

/** Asks a host that may be a member to wake its leader, and again after each election timeout until it is repaired. */
export function seekAt(r: RaftState, peer: NodeId): void {
  r.out.send(peer, { type: 'wake', term: r.term })
  if (!r.contacts.includes(peer)) r.contacts = [...r.contacts, peer]
  if (r.electionDeadline === Number.POSITIVE_INFINITY) resetElectionDeadline(r)
}

/** Asks all that may be members to wake their leader, or to become it. */
function seekLeader(r: RaftState): void {
  r.mark('raft/hibernation/leader-sought')
  // A leader that is only behind a slow line would send its entries again. During a repair it may hibernate instead.
  const spared = r.contacts.length > 0 ? r.id : r.leader
  for (const id of new Set([...membersOf(r.membership), ...r.contacts])) {
    if (id !== r.id && id !== spared) r.out.send(id, { type: 'wake', term: r.term })
  }
}

/** A follower was addressed by its leader and waits for it again. */
export function wake(r: RaftState): void {
  if (!r.hibernating) return
  r.hibernating = false
  resetElectionDeadline(r)
}

/**
 * The leader of a hibernating group may be down: asks it to wake up, and campaigns if there is no
 * answer. An immediate campaign would depose a leader that only hibernates.
 */
export function wakeFollower(r: RaftState): void {
  if (r.role === 'leader' || !r.hibernating) return
  r.mark('raft/hibernation/follower-woken')
  wake(r)
  if (r.leader !== undefined) r.out.send(r.leader, { type: 'wake', term: r.term })
}

/** After how long an answer is overdue. */
export function retryMs(r: RaftState): number {
  return 3 * r.options.heartbeatIntervalMs
}

/** Whether what is applied waits to be replaced. */
export function refilling(r: RaftState): boolean {
  return r.refill?.installed === 0
}

/** The current leadership priority of this replica: 0 if it cannot or should not lead. */
export function leaderPriority(r: RaftState): number {
  // Its disk has answered no read since one held it up as the leader.
  if (r.unreadBeats > 0) return 0
  return r.avoidsLeading || !promotable(r) ? 0 : r.options.priority
}
