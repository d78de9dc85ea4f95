// Asks a host of release 0.4.0 or earlier about a group. Its services only show whether the group has a leader.
import type { CallOptions, GroupId, NodeId } from '@quorate/core'
import type { Report } from '../bootstrap/reports.ts'
import { readinessOf } from '../replica/successor.ts'
import type { Calls } from '../rpc/calls.ts'
import { encodeGroupRequest } from '../rpc/group-request.ts'
import { LEADERLESS_SERVICE } from '../snapshot/leaderless.ts'

export async function legacyReport(
  calls: Pick<Calls, 'call'>,
  peer: NodeId,
  group: GroupId,
  options: CallOptions,
): Promise<Report> {
  const readiness = await readinessOf(peer, group, calls.call.bind(calls), options)
  const [lacksLeader] = await calls.call(
    peer,
    LEADERLESS_SERVICE,
    encodeGroupRequest(group),
    options,
  )
  // A host without the replica does not lack a leader either.
  const isVoter = readiness !== 'no' && readiness !== 'avoids'
  return { state: isVoter && lacksLeader === 0 ? 'exists' : 'legacy' }
}
