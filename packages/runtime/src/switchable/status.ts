// The status of a replica. Between two cores, it follows from the stored log.
import { isVoter } from '@quorate/core'
import type { ConsensusStatus, LogIndex, Membership, SnapshotPosition } from '@quorate/core'
import { configHistory } from '@quorate/core/internal'
import type { SwitchState, Transition } from './state.ts'
import { epochAt } from './stored-log.ts'

export function statusOf(r: SwitchState): ConsensusStatus {
  if (r.core !== undefined) return r.core.status()
  const { index: commitIndex, epoch, isJoining } = (r.transition as Transition).committed
  const { firstIndex, lastIndex } = r.log
  const { id } = r.init
  const membership = membershipAt(r, lastIndex)
  const role = isVoter(membership, id) ? 'follower' : 'learner'
  return {
    id,
    role,
    leader: undefined,
    epoch,
    commitIndex,
    appliedIndex: r.applied,
    firstIndex,
    lastIndex,
    membership,
    peers: [],
    ...(isJoining && { isJoining }),
  }
}

export function appliedPosition(r: SwitchState): SnapshotPosition {
  if (r.core !== undefined) return r.core.appliedPosition()
  // The log lacks the applied entry while a snapshot is being installed, or after damage.
  const index = epochAt(r.log, r.applied) === undefined ? (r.log.snapshot?.index ?? 0) : r.applied
  return { index, epoch: epochAt(r.log, index) ?? 0, membership: membershipAt(r, index) }
}

function membershipAt(r: SwitchState, index: LogIndex): Membership {
  return configHistory(r.log, r.initial, r.log.lastIndex).at(index).membership
}
