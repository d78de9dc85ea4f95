// The message of Paxos that asks the leader for a read's index, and the tokens that match its
// responses.
import type { NodeId } from '@quorate/core'
import type { ForwardedRead } from '@quorate/core/internal'
import { drawToken } from '@quorate/core/internal'
import type { PaxosState } from '../state/state.ts'

/** Sends a read to the leader. */
export function askLeader(r: PaxosState, leader: NodeId, { token, lease }: ForwardedRead): void {
  r.out.send(leader, { type: 'read', config: r.config, ballot: r.promised, token, lease })
}

/** A token that no other read of this replica has. */
export function nextToken(r: PaxosState): number {
  return drawToken(r.random, (token) => r.reads.forwarded.has(token) || r.inspections.has(token))
}
