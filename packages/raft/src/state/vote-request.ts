// The request for a vote, and the replicas that can give one. Campaigns and probes of zones share both.
import type { Epoch, NodeId } from '@quorate/core'
import type { VoteRequest } from '../wire/messages.ts'
import type { RaftState } from './state.ts'

/** A request for this replica's log that is neither part of a transfer nor to be relayed. */
export function voteRequest(r: RaftState, pre: boolean, term: Epoch): VoteRequest {
  return {
    type: 'vote',
    term,
    pre,
    transfer: false,
    relay: false,
    candidate: r.id,
    lastIndex: r.log.lastIndex,
    lastTerm: r.log.lastEpoch,
  }
}

/** The voters of both halves. */
export function votersOf(r: RaftState): ReadonlySet<NodeId> {
  return new Set([...r.membership.voters, ...r.membership.outgoing])
}
