// Recovery from quorum loss for a group that may have changed its algorithm.
import type { CommittedLog, ConsensusRecovery, DurableState } from '@quorate/core'
import { algorithmOf } from './era.ts'
import type { Algorithms } from './era.ts'
import { decodeHardState, encodeHardState } from './hard-state.ts'

interface SwitchableRecovery extends ConsensusRecovery {
  /** As `takeOver`, for the replica's own log. It keeps the era of `state`. */
  takeOverOwn(state: DurableState, log: CommittedLog): Uint8Array
}

/** The hard state that continues a replica's own log; `undefined` if its algorithm has none. */
export function takeOverIn(
  recovery: Partial<SwitchableRecovery> | undefined,
  state: DurableState,
  log: CommittedLog,
): Uint8Array | undefined {
  return recovery?.takeOverOwn?.(state, log) ?? recovery?.takeOver?.(log)
}

export function recoveryOf(algorithms: Algorithms): SwitchableRecovery {
  return {
    takeOverOwn(state, log) {
      const { era, seal, target } = decodeHardState(algorithms, state.hardState)
      const kept = { era, seal, target: target && { ...target, committed: log } }
      const inner = algorithmOf(algorithms, era.algorithm).recovery.takeOver(log)
      return encodeHardState(algorithms, kept, inner)
    },
    inspect(id, state) {
      const { era, target, inner } = decodeHardState(algorithms, state.hardState)
      const status = algorithmOf(algorithms, era.algorithm).recovery.inspect(id, {
        ...state,
        hardState: inner,
      })
      // A replica of a later era has every committed entry of earlier eras (rule 4). In era 0, the
      // rank must compare with those of hosts that run the algorithm on its own.
      const rank =
        era.number === 0 ? status.rank : [Number.MAX_SAFE_INTEGER, era.number, ...status.rank]
      return {
        ...status,
        rank,
        isJoining: target?.committed.isJoining ?? status.isJoining,
        lacksEntries: status.lacksEntries || target?.needsSnapshot === true,
      }
    },
    forceCommit(state, index, initial) {
      const { era, seal, target, inner } = decodeHardState(algorithms, state.hardState)
      const { epoch, hardState } = algorithmOf(algorithms, era.algorithm).recovery.forceCommit(
        { ...state, hardState: inner },
        index,
        initial,
      )
      // Recovery abandons a swap in progress. Its seal stays in the log, and must not end the era on
      // the replicas that join later. So another era of the same algorithm begins after it.
      const abandoned = target?.era ?? seal
      const next = abandoned ? { ...era, number: abandoned.number + 1, index, epoch } : era
      return { epoch, hardState: encodeHardState(algorithms, { era: next }, hardState) }
    },
  }
}
