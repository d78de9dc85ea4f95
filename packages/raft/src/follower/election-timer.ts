// The election timer, and whether a replica may campaign when it expires.
import type { Epoch, LogIndex, NodeId } from '@quorate/core'
import { isMember, isVoter } from '@quorate/core'
import { noteLeaderAlive } from '@quorate/core/internal'
import { lacksCommands } from '../extensions/witness.ts'
import type { RaftState } from '../state/state.ts'

/** The count of `failedElections` at which a priority-0 voter starts to campaign. */
export const FAILED_ELECTIONS_MAX = 5

/**
 * Restarts the timer with a random duration of one to two election timeouts (Raft, section 5.2).
 * With equal durations, B and C would campaign together after A fails, each vote for itself, and
 * split the vote again in every term.
 */
export function resetElectionDeadline(r: RaftState): void {
  const timeout = r.options.electionTimeoutMs
  r.electionTimeout = timeout * (1 + r.random.fraction())
  // In plain Raft, the timer runs only on voters, and on a voter whose removal is not committed yet.
  r.electionDeadline =
    promotable(r) || mustSeekLeader(r) ? nextDeadline(r) : Number.POSITIVE_INFINITY
}

/**
 * When the timer expires if it starts now: `r.now + r.electionTimeout` in plain Raft.
 *
 * With priorities, a replica that should not lead waits two more election timeouts, so that the
 * others campaign first. Without pre-vote, that delay is dropped after repeated failed elections.
 * It is also dropped for the last leader: a member that does not know it as a voter would raise the
 * term faster, and depose it after each election.
 */
function nextDeadline(r: RaftState): number {
  const races = r.ledLast || r.failedElections > FAILED_ELECTIONS_MAX
  const isLast = (r.avoidsLeading || r.isFallback) && (r.options.preVote || !races)
  return r.now + r.electionTimeout + (isLast ? 2 * r.options.electionTimeoutMs : 0)
}

/** A message from this term's leader has arrived: resets the election timer. */
export function noteLeaderContact(r: RaftState, from: NodeId): void {
  r.heardAt = r.now
  r.heardFrom = from
  noteLeaderAlive(r) // Fast failover: not in plain Raft.
  // Priorities: plain Raft has no fallbacks, and takes the `else` branch.
  r.failedElections = 0
  if (r.isFallback) {
    r.isFallback = false
    resetElectionDeadline(r)
  } else if (r.electionDeadline !== Number.POSITIVE_INFINITY) r.electionDeadline = nextDeadline(r)
}

/**
 * Whether the replica may campaign; checked before every campaign. In plain Raft it only has to be
 * a voter, or to have been one before an uncommitted removal.
 *
 * The other conditions belong to extensions, and are true in plain Raft: the state is valid, and
 * the log has all commands and all entries that the replica acknowledged.
 */
export function promotable(r: RaftState): boolean {
  return (
    !refilling(r) &&
    (r.isVoter || isBeingRemoved(r)) &&
    !lacksCommands(r) &&
    !r.hasLostState &&
    upToDate(r.log.lastIndex, r.log.lastEpoch, r.lostIndex, r.lostTerm)
  )
}

/**
 * Whether this replica's removal is in its log but not known to be committed. It must still
 * campaign, because it may have the only log that can win (Ongaro, section 4.2.2).
 *
 * Example: A leads the voters A and B, stores its own removal as entry 9, and restarts before
 * sending it. B still needs A's vote, which A refuses to a log that ends at 8.
 */
function isBeingRemoved(r: RaftState): boolean {
  const { lastIndex } = r.configs
  // After a restart the commit index may be before the entry that made it a voter.
  return lastIndex > r.commitIndex && isVoter(r.configs.at(lastIndex - 1).membership, r.id)
}

/** Whether one log is at least as up to date as another: by last term, then by last index. */
export function upToDate(
  lastIndex: LogIndex,
  lastTerm: Epoch,
  thanIndex: LogIndex,
  thanTerm: Epoch,
): boolean {
  return lastTerm > thanTerm || (lastTerm === thanTerm && lastIndex >= thanIndex)
}

// --- Only for extensions: in plain Raft, nothing is backdated and both predicates are false ---

/** Lets the timer start `byMs` ago at the latest. Its random part remains, to avoid split votes. */
export function backdateElectionTimer(r: RaftState, byMs: number): void {
  if (r.electionDeadline === Number.POSITIVE_INFINITY) return
  const deadline = nextDeadline(r) - Math.min(byMs, r.options.electionTimeoutMs)
  r.electionDeadline = Math.min(r.electionDeadline, deadline)
}

/**
 * Whether the replica has to ask for its leader: in a group that hibernates, no leader would
 * contact a replica that cannot campaign, such as a learner that has just started, and no voter
 * would notice the loss of the leader that this replica waits for.
 */
export function mustSeekLeader(r: RaftState): boolean {
  const { membership, options } = r
  if (options.hibernateAfterMs === 0) return false
  if (r.contacts.length > 0) return true
  // A non-member would get no response. But a damaged log may have lost the entry that added this
  // replica.
  return isMember(membership, r.id) || (r.lostIndex > 0 && membership.voters.length > 0)
}

/** Whether a state transfer is waiting for its snapshot. */
export function refilling(r: RaftState): boolean {
  return r.refill?.installed === 0
}
