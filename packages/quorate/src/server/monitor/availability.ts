// The peers that a host should reach, and whether the host has left its cluster.
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { HostDirectory } from '../../membership/host-directory.ts'
import { presentHosts } from '../../membership/host-table.ts'

/** Whether the host has been removed from its cluster. */
export function hasLeft(host: Host, directory: Pick<HostDirectory, 'hosts'>): boolean {
  return directory.hosts.some(({ id, gone }) => id === host.id && gone === true)
}

/** The other hosts of the address table. */
export function peersOf(host: Host, directory: Pick<HostDirectory, 'hosts'>): readonly NodeId[] {
  if (hasLeft(host, directory)) return []
  return presentHosts(directory.hosts).flatMap(({ id }) => (id === host.id ? [] : id))
}
