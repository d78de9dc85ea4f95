// A follower's request for a read index, and the tokens that match responses to requests.
import type { NodeId } from '@quorate/core'
import type { ForwardedRead } from '@quorate/core/internal'
import { drawToken } from '@quorate/core/internal'
import type { RaftState } from '../state/state.ts'

/** Sends a read to the leader. */
export function askLeader(r: RaftState, leader: NodeId, { token, lease }: ForwardedRead): void {
  r.out.send(leader, { type: 'read', term: r.term, token, lease })
}

/** A token that no other read of this replica has. */
export function nextToken(r: RaftState): number {
  return drawToken(r.random, (token) => r.reads.forwarded.has(token))
}
