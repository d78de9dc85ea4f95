// The quorums. Safety only requires that every set that promises intersects every set that accepts;
// all other quorums are derived from those two.
import type { LogIndex, NodeId } from '@quorate/core'
import { majority, quorumIndex } from '@quorate/core'
import type { ResolvedOptions } from '../options.ts'
import { RANKS } from '../wire/ballot.ts'

/** How many of `voters` voters must promise before a proposer leads. */
export function prepareQuorum(voters: number, options: ResolvedOptions): number {
  return options.quorums?.prepare ?? majority(voters)
}

/** How many of `voters` voters must accept an entry before it is decided. */
export function acceptQuorum(voters: number, options: ResolvedOptions): number {
  return options.quorums?.accept ?? majority(voters)
}

/**
 * How many of `voters` voters keep every other proposer from leading: every set that promises has
 * one of them. Confirms reads and grants leases.
 */
export function confirmQuorum(voters: number, options: ResolvedOptions): number {
  return voters + 1 - prepareQuorum(voters, options)
}

/** How many of `voters` voters see every decided entry in one of their logs. */
export function inspectQuorum(voters: number, options: ResolvedOptions): number {
  return voters + 1 - acceptQuorum(voters, options)
}

/** How many voters a leader must reach to keep its leadership: enough to decide and to confirm. */
export function contentQuorum(voters: number, options: ResolvedOptions): number {
  return Math.max(acceptQuorum(voters, options), confirmQuorum(voters, options))
}

/** How many of `voters` voters a proposer must reach to be elected and then to decide. */
export function workingQuorum(voters: number, options: ResolvedOptions): number {
  return Math.max(prepareQuorum(voters, options), acceptQuorum(voters, options))
}

/**
 * Whether only the proposer has its state, and nothing was decided without it. No other ballot of
 * these members can have a leader then, and it knows everything that was accepted in earlier ones:
 * the lost promises and acceptances of the others have no effect, so they count like any voter.
 *
 * @param amnesiacs - how many of the voters have lost their state
 */
export function knowsAll(voters: number, amnesiacs: number, options: ResolvedOptions): boolean {
  return amnesiacs > 0 && amnesiacs === voters - 1 && amnesiacs < acceptQuorum(voters, options)
}

/** Why this number of voters is not possible with these options; `undefined` if it is. */
export function quorumsRefuse(voters: number, options: ResolvedOptions): string | undefined {
  const prepare = prepareQuorum(voters, options)
  const accept = acceptQuorum(voters, options)
  if (prepare > voters || accept > voters) {
    return `quorums of ${prepare} and ${accept} cannot be had of ${voters} voters`
  }
  if (prepare + accept <= voters) {
    return `quorums of ${prepare} and ${accept} of ${voters} voters need not meet`
  }
  return undefined
}

/** Why a change to this number of voters is not possible; `undefined` if it is. */
export function votersRefuse(voters: number, options: ResolvedOptions): string | undefined {
  if (voters > RANKS) return `${voters} voters, at most ${RANKS}`
  return quorumsRefuse(voters, options)
}

/** The largest value that `need` of the voters have reached. */
export function reachedBy(
  voters: readonly NodeId[],
  need: number,
  valueOf: (id: NodeId) => LogIndex,
): number {
  return voters.length === 0 ? 0 : quorumIndex(voters, valueOf, need)
}
