// Detects when a voter is in every quorum, which the rules in two-voter.ts depend on.
import type { LogIndex, Membership, NodeId } from '@quorate/core'
import { membersOf } from '@quorate/core'
import type { ConfigHistory, ReplicaLog } from '@quorate/core/internal'
import type { ResolvedOptions } from '../options.ts'

/** The fields of `RaftState` that are needed here. Importing that class would form a cycle. */
export interface QuorumState {
  readonly id: NodeId
  readonly options: ResolvedOptions
  readonly log: ReplicaLog
  readonly configs: ConfigHistory
  readonly membership: Membership
  readonly commitIndex: LogIndex
  readonly termStart: LogIndex
}

/**
 * Whether this leader may count peers that have lost their state: it cannot have been replaced, so
 * it has everything that they lost. Until the leader commits in its term, the group must have no
 * third member, which might hold a later membership from an earlier leader and be elected by it.
 */
export function countsEmptyVoters(r: QuorumState): boolean {
  return r.commitIndex >= r.termStart ? isInEveryQuorum(r, r.id) : isOneOfTwo(r, r.id)
}

/** Whether `id` is one of at most two voters in each membership of this log that may be in use. */
function isInEveryQuorum(r: QuorumState, id: NodeId): boolean {
  // Until a membership is committed, others may elect by the one before it.
  for (let config = r.configs.at(r.log.lastIndex); ; config = r.configs.at(config.index - 1)) {
    const { voters, outgoing } = config.membership
    if (![voters, outgoing].some((half) => half.length <= 2 && half.includes(id))) return false
    if (config.index <= r.commitIndex) return true
  }
}

/**
 * Whether no election and no commit can have happened without `id`, even if this log lacks the last
 * entries. Those entries cannot have added a third voter to two members: a new voter starts as a
 * learner, in an entry that both must store.
 */
export function isOneOfTwo(r: QuorumState, id: NodeId): boolean {
  const isPair = membersOf(r.membership).length <= 2
  return isPair && r.options.commitSlack === 0 && isInEveryQuorum(r, id)
}
