// Reads and rewrites the hard state of a stopped replica, for recovery from quorum loss and for a
// change of algorithm.
import type { ConsensusRecovery, DurableState, Epoch } from '@quorate/core'
import { assert, decode, encode } from '@quorate/core'
import { configHistory } from '@quorate/core/internal'
import { hardStateCodec, noHardState } from './hard-state.ts'

/** Ranks replicas as an election does: by last term, then by length. */
export const recovery: ConsensusRecovery = {
  inspect(id, state) {
    assert(state.hardState !== undefined, 'an inspected replica has a hard state')
    const hard = decode(hardStateCodec, state.hardState)
    const configs = configHistory(state, hard.initial, state.lastIndex)
    return {
      rank: [lastTermOf(state), state.lastIndex],
      memberships: [configs.at(hard.commit).membership, configs.last],
      isJoining: hard.hasLostState,
      lacksEntries:
        hard.lacksCommands ||
        configs.hasWitness(id) ||
        Math.max(hard.lostIndex, hard.commit) > state.lastIndex,
    }
  },
  forceCommit(state, commit, initial) {
    const hard = state.hardState ? decode(hardStateCodec, state.hardState) : { term: 0, initial }
    const term = Math.max(hard.term, lastTermOf(state)) + 1
    const forced = { ...noHardState, term, commit, initial: hard.initial }
    return { epoch: term, hardState: encode(hardStateCodec, forced) }
  },
  takeOver: ({ index, epoch, initial, isJoining }) =>
    encode(hardStateCodec, {
      ...noHardState,
      term: epoch,
      commit: index,
      initial,
      hasLostState: isJoining,
    }),
}

/** The term of the last entry. If that entry is unreadable, only the snapshot may know it. */
export function lastTermOf(state: DurableState): Epoch {
  return Math.max(state.epochs.at(-1)?.epoch ?? 0, state.snapshot?.epoch ?? 0)
}
