// Leadership priorities in elections. A voter with priority 0 normally does not campaign, and a
// replica on an unhealthy host campaigns late. Both remain fallbacks, because the election
// restriction may leave no other winner.
//
// Example: A commits entry 8 with B, which has priority 0, and fails. C's log ends at 7, so B
// refuses C. B then campaigns, replicates entry 8 and transfers leadership to C.
import {
  FAILED_ELECTIONS_MAX,
  mustSeekLeader,
  promotable,
  resetElectionDeadline,
} from '../follower/election-timer.ts'
import type { RaftState } from '../state/state.ts'
import { seekLeader } from './hibernation.ts'

/** The current leadership priority of this replica: 0 if it cannot or should not lead. */
export function leaderPriority(r: RaftState): number {
  // No storage read has completed since one blocked this replica as leader.
  if (r.unreadBeats > 0) return 0
  return r.avoidsLeading || !promotable(r) ? 0 : r.options.priority
}

/** Lets a priority-0 voter campaign until it next hears from a leader. */
export function becomeFallback(r: RaftState): void {
  if (r.options.priority > 0 || r.isFallback || r.role === 'leader') return
  r.mark('raft/election/stands-in')
  r.isFallback = true
  resetElectionDeadline(r)
}

/**
 * Handles the election timeout of a replica that does not campaign. A priority-0 voter eventually
 * becomes a fallback, because the preferred voters may have lost their disks.
 */
export function waitForLeader(r: RaftState): void {
  if (mustSeekLeader(r)) seekLeader(r)
  resetElectionDeadline(r)
  if (!promotable(r)) return
  r.failedElections += 1
  if (r.failedElections >= FAILED_ELECTIONS_MAX) becomeFallback(r)
}

/**
 * Counts a vote that a replica which should not lead has granted or been refused. If the count
 * grows without a leader, a candidate that cannot win may be resetting this replica's timer, or
 * raising the term, before each of its campaigns.
 */
export function noteFailedElection(r: RaftState): void {
  if (r.avoidsLeading || r.isFallback) r.failedElections += 1
}
