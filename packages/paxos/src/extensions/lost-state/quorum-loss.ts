// Reads and rewrites the hard state of a stopped replica, for recovery from quorum loss and for a
// change of algorithm.
import type { ConsensusRecovery, DurableState } from '@quorate/core'
import { assert, decode, encode } from '@quorate/core'
import { configHistory } from '@quorate/core/internal'
import { NO_CONFIGURATION, hardStateCodec } from '../../state/hard-state.ts'
import type { Ballot } from '../../wire/ballot.ts'
import { ballotOf, roundOf } from '../../wire/ballot.ts'
import { reaches } from '../../wire/floor.ts'

/**
 * Ranks replicas by configuration, and within one as a proposer does: by accepted ballot, then by
 * length.
 */
export const recovery: ConsensusRecovery = {
  inspect(_id, state) {
    assert(state.hardState !== undefined, 'an inspected replica has a hard state')
    const hard = decode(hardStateCodec, state.hardState)
    const { accepted, floor } = hard
    const { lastIndex: length } = state
    const configs = configHistory(state, hard.initial, length)
    const { membership } = configs.at(hard.decided)
    const isBelowFloor = floor !== undefined && !reaches({ accepted, length }, floor)
    return {
      // A replica that is catching up learns decided entries without accepting their ballot.
      rank: [membership.version, Math.max(accepted, lastBallotOf(state)), length],
      memberships: [membership, configs.last],
      isJoining: membership.version <= hard.lostStateUpTo,
      lacksEntries: isBelowFloor || hard.relearn !== undefined || hard.decided > length,
    }
  },
  forceCommit(state, decided, initial) {
    const hard = state.hardState
      ? decode(hardStateCodec, state.hardState)
      : { promised: 0, initial }
    const round = roundOf(Math.max(hard.promised, lastBallotOf(state))) + 1
    const promised = ballotOf({ round, priority: 0, rank: 0 })
    const hardState = encode(hardStateCodec, {
      promised,
      accepted: 0,
      decided,
      lostStateUpTo: 0,
      floor: undefined,
      relearn: undefined,
      initial: hard.initial,
    })
    return { epoch: promised, hardState }
  },
  takeOver: ({ index, epoch, initial, isJoining }) =>
    encode(hardStateCodec, {
      promised: epoch,
      accepted: 0,
      decided: index,
      lostStateUpTo: isJoining ? NO_CONFIGURATION : 0,
      floor: undefined,
      relearn: undefined,
      initial,
    }),
}

function lastBallotOf({ epochs, snapshot }: DurableState): Ballot {
  return Math.max(epochs.at(-1)?.epoch ?? 0, snapshot?.epoch ?? 0)
}
