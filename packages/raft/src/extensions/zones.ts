// Leadership and membership changes with `commitZones`. The commit rule itself is `committable` in
// state/quorums.ts.
//
// A leader can reach a majority, but too few zones to commit. It cannot tell a failed zone from a
// failed link, and a successor would serve no reads until it commits. So followers probe the other
// zones, and the leader transfers only to a follower that reaches a missing voter, whether or not
// that follower reaches enough zones.
//
// Example: A and B are in one zone, C is in another, and `commitZones` is 2. The link between
// leader A and C fails, so entry 8 cannot commit. After an election timeout, B probes C and reports
// the response to A, which transfers leadership to B. If C is down, A stays and serves reads.
import type { LogIndex, Membership, NodeId } from '@quorate/core'
import { isMember, isVoter, sameMembers } from '@quorate/core'
import { committable, zoneOf } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { voteRequest, votersOf } from '../state/vote-request.ts'
import { leaderPriority } from './priority.ts'

/** The reason given when {@link needsUnreachableZone} ends a membership change. */
export const UNREACHABLE_ZONE = 'the change needs a zone that does not answer'

/**
 * Probes the voters of other zones once the leader has committed none of the waiting entries for an
 * election timeout.
 */
export function probeZones(r: RaftState, leader: NodeId, leaderCommit: LogIndex): void {
  if (r.options.commitZones === 1) return
  if (leaderCommit >= r.log.lastIndex || leaderPriority(r) === 0) r.commitStall = undefined
  else if (r.commitStall?.index !== leaderCommit) r.commitStall = { index: leaderCommit, at: r.now }
  if (!isProbing(r)) return
  // A pre-vote for a term that has a leader starts no campaign, and a voter of any release responds
  // to it.
  const probe = voteRequest(r, true, r.term)
  const reached = [zoneOf(r.options, leader), zoneOf(r.options, r.id)]
  for (const id of votersOf(r)) {
    if (!reached.includes(zoneOf(r.options, id))) r.out.send(id, probe)
  }
}

/** Records a voter that responded to a probe. A rejection proves the link as well as a grant. */
export function noteProbeReply(r: RaftState, from: NodeId): void {
  if (isProbing(r) && isVoter(r.membership, from)) r.leaderlessAt.set(from, r.now)
}

function isProbing({ role, commitStall, now, options }: RaftState): boolean {
  if (role !== 'follower' || commitStall === undefined) return false
  return now >= commitStall.at + options.electionTimeoutMs
}

/** Whether too few zones have responded within an election timeout for the voters to commit. */
function missesZone(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const answers = (id: NodeId): number => ((r.progress.get(id)?.heardAt ?? r.now) > since ? 1 : 0)
  return committable(r.membership, r.options, () => 1, answers) === 0
}

/**
 * Whether the next leader would serve no reads and could not remove a lost zone, since it could not
 * commit in its term.
 */
export function staysForZone(r: RaftState): boolean {
  return r.commitIndex >= r.termStart && missesZone(r)
}

/**
 * Whether a change begins with an entry that the current voters must commit, while too few of their
 * zones respond. That entry would block all other changes, including the removal of the lost zone.
 */
export function needsUnreachableZone(r: RaftState, desired: Membership): boolean {
  const { membership, options } = r
  if (sameMembers(desired, membership) || !missesZone(r)) return false
  // Only the removal or promotion of one member is committed by the target alone.
  const ids = new Set([...membership.voters, ...desired.voters])
  const moved = [...ids].filter((id) => desired.voters.includes(id) !== isVoter(membership, id))
  return options.commitSlack > 0 || moved.length !== 1 || !isMember(membership, moved[0] as NodeId)
}
