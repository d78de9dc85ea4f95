// Detects that a replica belongs to a second group, which its initial voters created while they heard nobody (ADR 103).
import { QuorateError, isMember } from '@quorate/core'
import type { Logger, NodeId } from '@quorate/core'
import { BOOTSTRAP_GRACE_MS } from '../bootstrap/quorum.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'

/** A group changes its members one step at a time, so this version proves that its first change has committed. */
const CHANGED_VERSION = 3

/** Whether a replica has only ever had its initial members, and `peer` is none of them. */
export function isUnawareOf(replica: HostedReplica, peer: NodeId): boolean {
  const { membership } = replica.consensus()
  return membership.version === 1 && !isMember(membership, peer)
}

/**
 * Resolves with whether a replica's group is another than the one that a peer runs with this host as a present or former
 * member, or with `undefined` if that is not known yet.
 *
 * A replica of the same group may merely have missed the change. But no quorum confirms a read without a committed change.
 */
export async function isSecondGroup(
  replica: HostedReplica,
  peer: NodeId,
  peerVersion: number,
): Promise<boolean | undefined> {
  if (replica.isSeparateFrom(peer)) return true
  if (!(peerVersion >= CHANGED_VERSION) || !isUnawareOf(replica, peer)) return false
  return replica.readBarrier('quorum', { timeoutMs: BOOTSTRAP_GRACE_MS }).then(
    () => isUnawareOf(replica, peer),
    () => undefined,
  )
}

/** A group that was created in this run stops. An older one may be the original, so it only reports the conflict. */
export function onSecondGroup(replica: HostedReplica, peer: NodeId, logger: Logger): void {
  if (replica.status !== 'open' || replica.conflict !== undefined) return
  const { id, group, pendingCore } = replica
  const others = replica.consensus().membership.voters.filter((voter) => voter !== id)
  const company = others.length === 0 ? 'alone' : `with ${others.join(', ')}`
  const message = `host ${id} runs group "${group}" ${company}, but host ${peer} has a separate group of that name in which ${id} is or was a member; back up both, and restart the hosts of the unwanted one on empty storage, with bootstrap: false and the other hosts as peers`
  replica.conflict = message
  logger.error({ group, peer }, message)
  if (pendingCore?.decision.action === 'bootstrap')
    replica.fail(new QuorateError('CLUSTER_MISMATCH', message))
}
