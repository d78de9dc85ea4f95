// Transfers leadership before a host closes its stores one by one. Otherwise the later stores would keep leading, without a
// client port, for as long as the first store writes snapshots.
import type { AbortOptions } from '@quorate/core'
import type { Host } from '../api/host.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'

/** Leaves out sole voters: they have no successor, and must accept the last writes of the closing stores. */
export async function drainBeforeSnapshots(host: Host, options?: AbortOptions): Promise<void> {
  const replicas = host.replicas() as readonly HostedReplica[]
  if (!replicas.some((replica) => replica.needsClosingSnapshot)) return
  const shared = replicas.filter((replica) => replica.consensus().membership.voters.length > 1)
  await Promise.all(shared.map((replica) => replica.drain(options)))
}
