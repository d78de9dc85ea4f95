// Finds out whether a group has no leader by asking its voters. A replica cannot see that itself: a dead leader looks
// like a cut link.
import type { GroupId, NodeId } from '@quorate/core'
import { majority } from '@quorate/core'
import type { Calls } from '../rpc/calls.ts'
import { decodeGroupRequest, encodeGroupRequest } from '../rpc/group-request.ts'

/** The service with which hosts ask each other whether a replica lacks a leader. */
export const LEADERLESS_SERVICE = 'quorate-leaderless'

const ASK_TIMEOUT_MS = 2_500

/** Answers the question of a host; `lacksLeader` returns whether the group has a replica here that reaches no leader. */
export function answerLeaderless(
  request: Uint8Array,
  lacksLeader: (group: GroupId) => boolean,
): Uint8Array {
  return Uint8Array.of(Number(lacksLeader(decodeGroupRequest(request))))
}

/** What asking the voters needs. */
export interface LeaderlessContext {
  readonly group: GroupId
  /** Calls to hosts, this one included. */
  readonly calls: Pick<Calls, 'call'>
  /** Whether a host is this one, or connected to it. */
  reachable(peer: NodeId): boolean
}

/** Whether a majority of the voters reports that it reaches no leader. */
export async function isLeaderless(
  context: LeaderlessContext,
  voters: readonly NodeId[],
  signal: AbortSignal,
): Promise<boolean> {
  const request = encodeGroupRequest(context.group)
  const lacksLeader = (voter: NodeId): Promise<boolean> =>
    context.calls
      .call(voter, LEADERLESS_SERVICE, request, { timeoutMs: ASK_TIMEOUT_MS, signal })
      .then(
        (answer) => answer[0] === 1,
        () => false,
      )
  const asked = voters.filter((voter) => context.reachable(voter))
  const answers = await Promise.all(asked.map(lacksLeader))
  return answers.filter(Boolean).length >= majority(voters.length)
}
