// Where a host without a replica of a shard sends the caller.
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { Route } from './routes.ts'

/**
 * The leader, or else any member: a caller that has missed a move may know none of them, and may get no map. No two hosts
 * may name each other for ever, so a former member is never named, and a member names only the leader.
 */
export function redirectOf(
  { members, leader }: Route,
  host: Pick<Host, 'id' | 'reachable'>,
): NodeId | undefined {
  if (leader !== undefined && members.includes(leader)) return leader
  return members.includes(host.id) ? undefined : members.find((id) => host.reachable(id))
}
