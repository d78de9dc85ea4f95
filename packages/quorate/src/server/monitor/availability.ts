// What one host can tell about an outage without asking others: which peers and which of its groups are unavailable.
import type { NodeId, Replica } from '@quorate/core'
import { membersOf } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { HostDirectory } from '../../membership/host-directory.ts'
import { presentHosts } from '../../membership/host-table.ts'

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

/** Whether the host has been removed from its cluster. */
export function hasLeft(host: Host, directory?: Pick<HostDirectory, 'hosts'>): boolean {
  return directory?.hosts.some(({ id, gone }) => id === host.id && gone === true) === true
}

/** The other hosts: those of the address table, or without one the members of this host's groups. */
export function peersOf(host: Host, directory?: Pick<HostDirectory, 'hosts'>): readonly NodeId[] {
  if (hasLeft(host, directory)) return []
  const all =
    directory === undefined
      ? host.replicas().flatMap((replica) => membersOf(replica.consensus().membership))
      : presentHosts(directory.hosts).map(({ id }) => id)
  return [...new Set(all)].filter((id) => id !== host.id)
}
