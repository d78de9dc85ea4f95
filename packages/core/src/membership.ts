// The members of a group. One type represents every stage of a change, so that a snapshot during a
// change, or a truncated log, restores exactly the membership that was in force.
import type { Codec } from './codec.ts'
import { QuorateError } from './errors.ts'
import type { NodeId } from './ids.ts'
import { checkId, compareIds, isId } from './ids.ts'
import { rejectStringForList } from './options.ts'

/**
 * The members of a group at one position of its log.
 *
 * All lists are sorted and distinct.
 *
 * While `outgoing` is not empty the group is in joint consensus (Ongaro, section 4.3): each
 * decision needs a quorum of `voters` and one of `outgoing`.
 */
export interface Membership {
  /** Version that starts at 1 and increases by 1 with each change or joint consensus stage. */
  readonly version: number
  /** Members whose votes and acknowledgements count; the incoming half in joint consensus. */
  readonly voters: readonly NodeId[]
  /**
   * Members that receive the log and do not vote.
   *
   * Disjoint from `voters`.
   */
  readonly learners: readonly NodeId[]
  /** Voters that vote and acknowledge but keep no state; a subset of `voters`, and of `outgoing` in joint consensus. */
  readonly witnesses: readonly NodeId[]
  /** The voters before the change in joint consensus, otherwise empty. */
  readonly outgoing: readonly NodeId[]
  /** Members of `outgoing` that become learners when joint consensus ends. */
  readonly learnersNext: readonly NodeId[]
}

/** The target of a membership change; its steps depend on the algorithm. */
export interface MembershipTarget {
  /** The new voters; at least one. */
  readonly voters: readonly NodeId[]
  /**
   * The new learners.
   *
   * @defaultValue None.
   */
  readonly learners?: readonly NodeId[] | undefined
  /**
   * Voters that keep no state.
   *
   * @defaultValue None.
   */
  readonly witnesses?: readonly NodeId[] | undefined
}

/**
 * Creates a sorted, non-joint membership from a target.
 *
 * @param version Membership version.
 * @throws `INVALID_MEMBERSHIP` if the target has no voter, a duplicate ID, a learner that is also a
 *   voter, a witness that is not a voter, or only witnesses as voters.
 * @throws `INVALID_ARGUMENT` if an ID is invalid.
 * @example
 * ```ts
 * import { membershipOf } from '@quorate/core'
 *
 * const members = membershipOf({ voters: ['a', 'b', 'c'], learners: ['d'] })
 * ```
 */
export function membershipOf(target: MembershipTarget, version = 1): Membership {
  const voters = sortedIds(target.voters, 'voter')
  const learners = sortedIds(target.learners ?? [], 'learner')
  const witnesses = sortedIds(target.witnesses ?? [], 'witness')
  const fail = (why: string): never => {
    throw new QuorateError('INVALID_MEMBERSHIP', why)
  }
  if (voters.length === 0) fail('a group needs at least one voter')
  const both = learners.find((id) => voters.includes(id))
  if (both !== undefined) fail(`"${both}" cannot be a voter and a learner`)
  const stray = witnesses.find((id) => !voters.includes(id))
  if (stray !== undefined) fail(`witness "${stray}" is not a voter`)
  if (witnesses.length === voters.length) fail('a group needs a voter that keeps state')
  return { version, voters, learners, witnesses, outgoing: [], learnersNext: [] }
}

/** Returns the sorted, distinct IDs of all incoming voters, outgoing voters and learners. */
export function membersOf(membership: Membership): readonly NodeId[] {
  const { voters, learners, outgoing, learnersNext } = membership
  return [...new Set([...voters, ...learners, ...outgoing, ...learnersNext])].sort(compareIds)
}

/** Returns whether `id` is an incoming or outgoing voter. */
export function isVoter(membership: Membership, id: NodeId): boolean {
  return membership.voters.includes(id) || membership.outgoing.includes(id)
}

/** Returns whether `id` belongs to the group in any role. */
export function isMember(membership: Membership, id: NodeId): boolean {
  return isVoter(membership, id) || membership.learners.includes(id)
}

/**
 * Returns whether two memberships have the same members in the same roles, whatever their versions.
 */
export function sameMembers(a: Membership, b: Membership): boolean {
  return LISTS.every(
    (list) => a[list].length === b[list].length && a[list].every((id, at) => id === b[list][at]),
  )
}

const LISTS = ['voters', 'learners', 'witnesses', 'outgoing', 'learnersNext'] as const

/**
 * Codec for a membership.
 *
 * The format is the version as a varint, then each list with its count, in the order of the
 * interface.
 */
export const membershipCodec: Codec<Membership> = {
  write(writer, membership) {
    writer.varint(membership.version)
    for (const list of LISTS) {
      writer.varint(membership[list].length)
      for (const id of membership[list]) writer.text(id)
    }
  },
  read(reader) {
    const version = reader.varint()
    const [voters, learners, witnesses, outgoing, learnersNext] = LISTS.map(() => {
      const ids = Array.from({ length: reader.count(2) }, () => reader.text())
      if (!ids.every(isId)) throw new QuorateError('MALFORMED', 'an invalid member id')
      if (ids.some((id, at) => at > 0 && compareIds(ids[at - 1] as string, id) >= 0)) {
        throw new QuorateError('MALFORMED', 'a membership whose lists are not sorted and distinct')
      }
      return ids
    }) as [NodeId[], NodeId[], NodeId[], NodeId[], NodeId[]]
    return { version, voters, learners, witnesses, outgoing, learnersNext }
  },
}

function sortedIds(ids: readonly NodeId[], what: string): readonly NodeId[] {
  rejectStringForList(`the ${what} list`, ids, 'INVALID_MEMBERSHIP')
  const sorted = ids.map((id) => checkId(id, `a ${what}`)).sort(compareIds)
  const twice = sorted.find((id, at) => at > 0 && sorted[at - 1] === id)
  if (twice !== undefined) {
    throw new QuorateError('INVALID_MEMBERSHIP', `${what} "${twice}" is listed twice`)
  }
  return sorted
}
