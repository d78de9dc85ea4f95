// Which votes count after a loss of state. Paxos assumes that acceptors never forget: quorum
// intersection proves nothing if the common voter has lost what it accepted.
//
// A voter that restarts with an empty disk therefore marks its responses as `blank`, and counts
// towards no quorum in its current configuration.
//
// Example: a and b choose x for slot 1 in 1a, and b loses its disk. c, which never saw x, prepares
// 2c. If b's promise counted, c would find two empty logs and reuse slot 1. So c must wait for a.
//
// The voter returns in three steps: discovery.ts, config-check.ts and readmission.ts.
// damaged-log.ts covers a voter that has kept its hard state, but lost entries.
import type { NodeId } from '@quorate/core'
import type { ResolvedOptions } from '../../options.ts'
import type { AcceptorReport } from '../../state/pending.ts'
import type { Progress } from '../../state/progress.ts'
import { acceptQuorum, inspectQuorum } from '../../state/quorums.ts'
import type { PaxosState } from '../../state/state.ts'
import { reaches } from '../../wire/floor.ts'

/**
 * Whether a log has all entries that its voter accepted. Only such a log can be adopted, or make up
 * for a damaged one.
 */
export function isIntact({ blank, floor }: AcceptorReport): boolean {
  return !blank && floor === undefined
}

/**
 * Returns the predicate for whether a voter's promise counts towards the prepare quorum.
 *
 * - A promise with an intact log always counts.
 * - A promise from an empty disk does not count, except under {@link isSoleSurvivor}.
 * - A promise with a damaged log counts if an intact log reaches its floor, the log's former end.
 *
 * Example: a and b accepted [x y] in 1a, and c only [x]. b loses y, and reports the floor (1a, slot
 * 2). The promises of b and c elect no leader, because y may have been chosen. Those of a and b do.
 *
 * A damaged log also counts if the intact logs intersect every accept quorum. With only the voters
 * a and b, nothing is chosen without a. If a has [x], the y that b lost was never chosen.
 */
export function countablePromises(r: PaxosState): (id: NodeId) => true | undefined {
  const { voters } = r.membership
  const all = [...r.promises.values()]
  const intact = all.filter(isIntact)
  const emptyVoters = all.filter(({ blank }) => blank).length
  const countsEmptyVoters = isSoleSurvivor(voters.length, emptyVoters, r.options)
  // Every accept quorum includes one of these logs, as with two voters: an entry that all of them
  // lack is not decided.
  const showsAll = intact.length >= inspectQuorum(voters.length, r.options)
  return (id) => {
    const reported = r.promises.get(id)
    if (reported === undefined) return undefined
    if (reported.blank) return countsEmptyVoters ? true : undefined
    const { floor } = reported
    if (floor === undefined || intact.some((each) => reaches(each, floor))) return true
    if (showsAll) return true
    r.mark('paxos/prepare/below-lost-entry')
    return undefined
  }
}

/**
 * Whether only the proposer has its state, and nothing can have been decided without it. No other
 * voter can lead this configuration then, and the proposer holds every chosen entry. What the
 * others forgot has no effect, so they count like any voter.
 *
 * Example: the voters are a and b, and b loses its disk. Every chosen entry is on a. Without b's
 * vote, a could never decide the stop-sign that readmits b. The exception does not apply if b and c
 * of three voters lose their disks: they may have chosen an entry without a.
 *
 * @param emptyVoters How many voters have lost their state.
 */
function isSoleSurvivor(voters: number, emptyVoters: number, options: ResolvedOptions): boolean {
  return (
    emptyVoters > 0 && emptyVoters === voters - 1 && emptyVoters < acceptQuorum(voters, options)
  )
}

/**
 * Whether this replica's promise could count. If not, its pre-vote must not count either: it would
 * start campaigns that fail, and that keep resetting the timer of a voter that could win. An empty
 * voter counts only if all voters must accept (see {@link isSoleSurvivor}).
 */
export function mayCount(r: PaxosState): boolean {
  const { length } = r.membership.voters
  return !r.hasLostState || acceptQuorum(length, r.options) >= length
}

/**
 * Records a `blank` promise or acceptance at the leader. The first such message also clears
 * `briefed`: only heartbeat responses carry that flag, and the last one may predate the disk loss.
 */
export function recordBlank(r: PaxosState, p: Progress): void {
  if (!p.hasLostState) p.briefed = false
  recordStateLoss(r, p)
}

/**
 * Marks a peer as having lost its state. No later message clears the mark, because it may predate
 * the loss.
 */
export function recordStateLoss(r: PaxosState, p: Progress): void {
  if (p.hasLostState) return
  p.hasLostState = true
  p.lostStateRound = r.round
  const { voters } = r.membership
  const emptyVoters = voters.filter((id) => r.progress.get(id)?.hasLostState).length
  r.countsEmptyVoters = isSoleSurvivor(voters.length, emptyVoters, r.options)
}
