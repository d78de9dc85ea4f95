// Explains why a replica does not count in its group, for health reports and errors.
import { isMember } from '@quorate/core'
import type { ConsensusStatus, GroupId } from '@quorate/core'
import type { PendingGroup } from '../api/host.ts'
import { FIRST_START_REMEDY } from './decide.ts'
import type { GroupDecision } from './decide.ts'

/** What helps a group whose majority has lost its data. */
export const LOST_MAJORITY_REMEDY =
  'recover from quorum loss, or with memory storage stop all hosts at once'

/** Returns `undefined` for a member that has been admitted. */
export function admissionOf(
  group: GroupId,
  { id, membership, isJoining, leader }: ConsensusStatus,
  decision: GroupDecision | undefined,
): PendingGroup | undefined {
  if (decision?.action === 'wait') {
    const message = `host ${id} has no data of group "${group}", and is waiting for ${decision.awaited}`
    return { group, state: 'waiting', message }
  }
  const joined = decision?.action === 'join' ? decision : undefined
  // A replica that is catching up passes through memberships from before it was added.
  const reported = joined?.holder.voters
  const lacksLeader = leader === undefined && reported?.includes(id) === true
  const keeper = joined?.holder.host
  // Joining is permanent, so this replica must be dropped as well.
  const ifDropped = reported?.includes(keeper ?? id)
    ? ''
    : `; if they have dropped the group, call dropReplica on its former member ${keeper}, and then on this host`
  const advice = lacksLeader
    ? `if no leader is elected, ${joined?.mayBeFirstStart ? FIRST_START_REMEDY : `start the other voters that host ${joined?.holder.host} lists: ${reported.filter((voter) => voter !== id).join(', ')}`}${ifDropped}`
    : joined?.mayBeFirstStart === true && reported?.includes(id) === true
      ? `if it is not admitted, ${FIRST_START_REMEDY}`
      : undefined
  // A Raft leader stays in office among emptied voters, but cannot admit them.
  const ifLost = `; if a majority has lost its data, ${LOST_MAJORITY_REMEDY}`
  if (isMember(membership, id)) {
    // An algorithm need not admit a learner, which has no vote anyway.
    const isLearner = membership.learners.includes(id) && reported?.includes(id) !== true
    if (isJoining !== true || isLearner) return undefined
    const message = `host ${id} has no vote in group "${group}" until it has caught up; ${advice ?? 'keep the other voters running'}${ifLost}`
    return { group, state: 'joining', message }
  }
  const remedy = `call addMember('${id}', address) or changeMembership on a member`
  const voters = isJoining === true ? reported : membership.voters
  const source =
    joined !== undefined && isJoining === true ? `host ${joined.holder.host}` : undefined
  if (voters === undefined || voters.length === 0 || voters.includes(id)) {
    const known = source === undefined ? '' : `, since ${source} knows that group`
    const message = `host ${id} is waiting for the leader of group "${group}" to admit it${known}; ${advice ?? `if it is not a member, ${remedy}`}${reported?.includes(id) ? ifLost : ''}`
    return { group, state: 'joining', message }
  }
  const message = `host ${id} is not a member of group "${group}", whose voters are ${voters.join(', ')}${source === undefined ? '' : ` according to ${source}`}; ${remedy}`
  return { group, state: 'not-member', message }
}
