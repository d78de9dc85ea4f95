// What the leader of any shard does for the rebalancer: describe its group, change its members, transfer leadership.
import { QuorateError } from '@quorate/core'
import type { ConsensusStatus, Membership, NodeId, Replica } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { hostTable } from '../map/map-machine.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { GroupView, PlacementRequest } from '../protocol/admin.ts'

/** The status with which each leader has first reported its membership. */
const firstReports = new WeakMap<Replica, ConsensusStatus>()

/** The error that redirects a request to the leader. */
export function notLeader(host: NodeId, what: string, leader: NodeId | undefined): QuorateError {
  return new QuorateError('NOT_LEADER', `host ${host} does not lead ${what}`, {
    details: leader === undefined ? {} : { leader },
  })
}

/** The state of a group that `replica` leads. */
export async function groupView(
  host: Host,
  replica: Replica,
  status: ConsensusStatus,
  timeoutMs: number,
): Promise<Omit<GroupView, 'bytes'>> {
  const behind = hostTable([]) as unknown as Record<NodeId, number>
  for (const { id, matchIndex } of status.peers) {
    if (matchIndex > 0) behind[id] = status.commitIndex - matchIndex
  }
  const { membership, leader, appliedIndex } = status
  const isJoint = membership.outgoing.length > 0
  const settled = !isJoint && (await hasCommittedMembers(replica, status, timeoutMs))
  const reached = host.reachablePeers()
  return { leader: leader ?? replica.id, membership, settled, behind, reached, appliedIndex }
}

/** Changes the members or the leader of a group that `replica` leads. */
export async function changeGroup(
  replica: Replica,
  request: PlacementRequest & { readonly op: 'membership' | 'transfer' },
  timeoutMs: number,
): Promise<Uint8Array> {
  if (request.op === 'transfer') {
    const { to, waitUntilReady } = request
    await replica.transferLeadership(to, { timeoutMs, waitUntilReady })
    return encodeAnswerJson(true)
  }
  const { voters, learners, version } = request
  const options = { timeoutMs, expectedVersion: version }
  return encodeAnswerJson(await replica.changeMembership({ voters, learners }, options))
}

/**
 * Whether the leader's membership is committed. Until then its entry may be lost, and Raft can reuse its version for
 * another membership. A delayed request with that version would then change members that its sender never saw.
 *
 * The entry was in the log when this leader first reported the membership, so it is committed once the commit index
 * reaches the `lastIndex` of that report. The current `lastIndex` could stay ahead indefinitely under load.
 */
async function hasCommittedMembers(
  replica: Replica,
  status: ConsensusStatus,
  timeoutMs: number,
): Promise<boolean> {
  const { epoch, membership, commitIndex } = status
  const known = firstReports.get(replica)
  const isSame = known?.epoch === epoch && known.membership.version === membership.version
  const first = isSame ? known : status
  firstReports.set(replica, first)
  const isStalled = isSame && commitIndex < first.lastIndex
  // The membership may be committed although later entries cannot commit until a voter is removed, such as the only
  // voter of a lost zone. Waiting for those entries would block that removal.
  if (isStalled) return confirmsMembers(replica, membership, timeoutMs)
  return commitIndex >= first.lastIndex
}

/** A change to the same members appends nothing, and is refused while they are not committed. */
function confirmsMembers(
  replica: Replica,
  membership: Membership,
  timeoutMs: number,
): Promise<boolean> {
  const options = { timeoutMs, expectedVersion: membership.version }
  return replica.changeMembership(membership, options).then(
    () => true,
    () => false,
  )
}
