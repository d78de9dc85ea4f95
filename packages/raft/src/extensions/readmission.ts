// The leader's side of readmission: excludes a peer that has lost its state, and appends the entry
// that readmits the peer. lost-state.ts describes the whole exchange.
import type { NodeId } from '@quorate/core'
import { catchUpIndex } from '@quorate/core/internal'
import { maybeCommit } from '../leader/commit.ts'
import { appendMembership } from '../leader/membership.ts'
import { wakeLeader } from '../leader/rounds.ts'
import type { Progress } from '../state/progress.ts'
import { committable } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { countsEmptyVoters } from './two-voter-quorum.ts'

/**
 * Records whether a peer has lost its state. Such a peer counts again once it has a membership
 * entry that was appended after the loss and committed without it. All committed entries that the
 * peer once acknowledged precede that entry, so the peer has them again.
 *
 * Catching up alone would not cover forgotten votes. Example with five voters: A leads term 2, and
 * all logs end at 8. B votes for C in term 3 and loses its disk. If B counted again at once, A
 * could commit entry 9 with B and D, while C wins with the votes of B and E. Without B, entry 9
 * needs both D and E, which then refuse C's shorter log. A heartbeat round would not do either,
 * because its responses promise nothing lasting about later terms.
 *
 * @param incarnation The peer's incarnation number, or 0 if it has its state. A new number means
 * another loss, which includes everything acknowledged in between.
 * @param round The heartbeat round of the response, or 0 for other responses. A response to an
 * earlier round may predate the loss.
 */
export function noteIncarnation(
  r: RaftState,
  p: Progress,
  incarnation: number,
  round: number,
): void {
  if (incarnation === p.incarnation) return
  if (incarnation === 0) {
    if (round >= p.readmitRound) countAgain(r, p)
    return
  }
  // A hibernating leader would not append the readmission entry.
  wakeLeader(r)
  p.hasLostState = true
  p.incarnation = incarnation
  r.mark('raft/amnesiac/counted-for-nothing')
  p.readmitRound = r.round + 1
  p.readmitIndex = 0
  // Discard acknowledgements from before the loss, including those in flight.
  p.staleUpTo = r.appendId
  if (p.match === 0) return
  r.mark('raft/amnesiac/forgotten')
  p.match = 0
  p.becomeProbe(r.log.lastIndex + 1)
}

/** Counts a readmitted peer, whose acknowledgements so far may complete a quorum. */
function countAgain(r: RaftState, p: Progress): void {
  p.hasLostState = false
  p.incarnation = 0
  maybeCommit(r)
}

/** Repeats the membership if a peer has lost its state and no membership entry has followed. */
export function appendReadmissionEntry(r: RaftState): void {
  if (!r.peers.some((p) => p.hasLostState && p.readmitIndex === 0)) return
  // An entry that cannot commit would only block a change of members.
  if (canCommit(r)) repeatMembership(r)
}

/** Appends the current membership again, unless a membership is uncommitted or a transfer runs. */
function repeatMembership(r: RaftState): void {
  // As for any membership entry, the leader must first commit in its term.
  if (r.commitIndex < r.termStart || r.configs.lastIndex > r.commitIndex) return
  if (r.transfer !== undefined) return
  r.mark('raft/membership/restated')
  appendMembership(r, r.membership)
}

/** Whether the voters that respond and count are enough to commit an entry soon. */
export function canCommit(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const answers = (id: NodeId): number =>
    id === r.id || (r.progress.get(id)?.heardAt ?? since) > since ? 1 : 0
  const counts = (id: NodeId): number => {
    const p = r.progress.get(id)
    return p?.hasLostState === true && !countsAndCaughtUp(r, p) ? 0 : answers(id)
  }
  return committable(r.membership, r.options, counts, answers) > 0
}

/** Whether a peer that lost its state counts by the two-voter rule, and has nearly caught up. */
function countsAndCaughtUp(r: RaftState, { match }: Progress): boolean {
  return countsEmptyVoters(r) && match > 0 && match + r.options.promoteLagEntries >= catchUpIndex(r)
}
