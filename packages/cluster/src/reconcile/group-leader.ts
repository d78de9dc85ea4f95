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
  const reached = host.reachablePeers?.()
  return { leader: leader ?? replica.id, membership, settled, behind, reached, appliedIndex }
}

/** Changes the members or the leader of a group that `replica` leads. */
export async function changeGroup(
  replica: Replica,
  request: PlacementRequest & { readonly op: 'membership' | 'transfer' },
  timeoutMs: number,
): Promise<Uint8Array> {
  if (request.op === 'transfer') {
    await replica.transferLeadership(request.to, { timeoutMs })
    return encodeAnswerJson(true)
  }
  const { voters, learners, version } = request
  const options = { timeoutMs, expectedVersion: version }
  return encodeAnswerJson(await replica.changeMembership({ voters, learners }, options))
}

/**
 * Whether the members of a leader are committed. Until then their entry may be lost, and Raft gives its version to other
 * members, which a delayed request would change.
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
  // Later entries may wait for the removal of a voter, such as the only one of a lost zone.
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
