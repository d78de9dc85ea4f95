// What a host can tell about the availability of one of its groups, without asking other hosts.
import type { NodeId, Replica } from '@quorate/core'
import type { Host } from '@quorate/runtime'

/** Whether the host reaches a majority of the voters of a group, itself included. */
export function reachesQuorum(host: Host, replica: Replica): boolean {
  const isQuorum = (voters: readonly NodeId[]): boolean =>
    voters.length === 0 || voters.filter((id) => host.reachable(id)).length > voters.length / 2
  const { voters, outgoing } = replica.consensus().membership
  return isQuorum(voters) && isQuorum(outgoing)
}

/** Whether a group has a quorum and a leader. Reachable voters do not suffice: one that lost its disk cannot vote. */
export function isAvailable(host: Host, replica: Replica): boolean {
  const isLed = replica.status === 'open' && replica.consensus().leader !== undefined
  return isLed && reachesQuorum(host, replica)
}
