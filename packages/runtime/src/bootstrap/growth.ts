// The rule that one or two initial members share their data with further hosts only while they cannot bootstrap (ADR 119).
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'

/** What must not be created twice, and the option that prevents it, as the caller writes it. */
export interface GrowthSubject {
  /** Such as `group "orders"`. */
  readonly name: string
  readonly flag: string
}

/** Whether a host is one of so few initial members that a minority of a grown cluster can lose all their disks. */
export function isOneOfFew(host: NodeId, initial: readonly NodeId[]): boolean {
  return initial.length < 3 && initial.includes(host)
}

/** The error for adding the host `later` while `member` may bootstrap. */
export function growthRefusal(
  { name, flag }: GrowthSubject,
  member: NodeId,
  later: NodeId,
): QuorateError {
  const message = `cannot add host ${later}: ${name} began with fewer than three hosts, and would be created again on empty disks; first restart host ${member} with ${flag}, and keep that setting. With memory storage, begin with three hosts instead`
  return new QuorateError('INVALID_OPTIONS', message, { details: { host: member } })
}

/** The error for adding the host `later` while `member` does not say whether it may bootstrap. */
export function silentMemberRefusal(
  { name, flag }: GrowthSubject,
  member: NodeId,
  later: NodeId,
): QuorateError {
  const message = `cannot add host ${later}: ${name} began with fewer than three hosts, and host ${member} does not respond; start it with ${flag}`
  return new QuorateError('UNAVAILABLE', message, { details: { host: member } })
}

/** The error for starting `member` without the flag after the host `later` was added. */
export function startRefusal(
  { name, flag }: GrowthSubject,
  member: NodeId,
  later: NodeId,
): QuorateError {
  const message = `${name} began with fewer than three hosts and has added host ${later}, so it must not be created again on empty disks: start host ${member} with ${flag}, and keep that setting`
  return new QuorateError('INVALID_OPTIONS', message, { details: { host: member } })
}

/** Names a group without a guard. */
export function groupSubject(group: string): GrowthSubject {
  return {
    name: `group "${group}"`,
    flag: 'bootstrap: false in createHost (or, if it still creates other groups, without voters or members for this group)',
  }
}
