// Whether a host can follow a group that has changed its consensus algorithm.
import { QuorateError } from '@quorate/core'
import type { MemberReplica } from './address-book.ts'

/** The first and the current algorithm of a group; `undefined` if it has never changed. */
export function requiredAlgorithms(replica: MemberReplica): readonly string[] | undefined {
  const { algorithm, hasChangedAlgorithm } = replica.consensus()
  if (algorithm === undefined || hasChangedAlgorithm !== true) return undefined
  return [...new Set([replica.consensusFactory.name, algorithm])]
}

/** Why a replica cannot join a group that has these {@link requiredAlgorithms}; `undefined` if it can. */
export function algorithmRefusal(
  { id, group, consensusFactory: { name, algorithms } }: MemberReplica,
  required: readonly string[] | undefined,
): QuorateError | undefined {
  const isListed = (needed: string): boolean =>
    algorithms?.some((each) => each.name === needed) === true
  if (required === undefined || (required[0] === name && required.every(isListed))) return undefined
  // A peer has sent the names.
  const calls = required.map((each) => `${JSON.stringify(each).slice(1, -1)}()`).join(', ')
  return new QuorateError(
    'NOT_SUPPORTED',
    `host ${id} cannot join group "${group}", which has changed its consensus algorithm; start it with consensus: switchable(${calls}${required.length === 1 ? ', …' : ''})`,
  )
}
