// Judges what the caller of a membership change was answered, against the memberships in the committed log.
import type { ErrorCode, LogIndex, Membership, MembershipTarget, NodeId } from '@quorate/core'
import { membershipOf } from '@quorate/core'
import type { MembershipAt } from '../model/history.ts'
import { hold } from '../model/violation.ts'

/** One call of `changeMembership`. */
export interface ChangeRecord {
  readonly target: MembershipTarget
  /** How many entries had been applied when it began. */
  readonly invokedIndex: LogIndex
  /** What it resolved with, and the commit index of its replica at that time. */
  result?: { readonly membership: Membership; readonly commitIndex: LogIndex }
  /** What it rejected with. */
  code?: ErrorCode
}

/**
 * Checks the changes of one group.
 *
 * @param committed - the first membership and all later ones, in order
 * @param appliedIndex - how far the log is known; answers about later entries are not judged
 * @throws InvariantViolation `call-outcome` for a change that resolved before its target was committed, or that was
 * refused and took effect
 */
export function judgeChanges(
  records: readonly ChangeRecord[],
  committed: readonly MembershipAt[],
  appliedIndex: LogIndex,
): void {
  for (const record of records) {
    if (isRefused(record)) checkRefused(record, records, committed)
    else checkResolved(record, committed, appliedIndex)
  }
}

/** Whether a change may still take effect, although it is in no log yet: its new voters may be catching up. */
export function isOpen(record: ChangeRecord): boolean {
  return record.result === undefined && !isRefused(record)
}

function isRefused({ code }: ChangeRecord): boolean {
  return code !== undefined && code !== 'OUTCOME_UNKNOWN'
}

function checkResolved(
  { target, invokedIndex, result }: ChangeRecord,
  committed: readonly MembershipAt[],
  appliedIndex: LogIndex,
): void {
  if (result === undefined) return
  const wanted = textOf(membershipOf(target))
  hold(
    textOf(result.membership) === wanted,
    'call-outcome',
    () => `the change to ${wanted} resolved with ${textOf(result.membership)}`,
  )
  if (result.commitIndex > appliedIndex) return
  const wasInForce = committed.some(
    ({ index, membership }, at) =>
      index <= result.commitIndex &&
      (committed[at + 1]?.index ?? Number.POSITIVE_INFINITY) > invokedIndex &&
      textOf(membership) === wanted,
  )
  hold(
    wasInForce,
    'call-outcome',
    () =>
      `the change to ${wanted} resolved, but that was not the committed membership at any index from ${invokedIndex} to ${result.commitIndex}`,
  )
}

function checkRefused(
  { target, invokedIndex, code }: ChangeRecord,
  records: readonly ChangeRecord[],
  committed: readonly MembershipAt[],
): void {
  const wanted = membershipOf(target)
  const at = committed.findIndex(
    ({ index, membership }) => index > invokedIndex && textOf(membership) === textOf(wanted),
  )
  const index = committed[at]?.index
  const before = committed.findLast(
    ({ membership }, each) => each < at && membership.outgoing.length === 0,
  )?.membership.voters
  if (index === undefined || before === undefined || before.join() === wanted.voters.join()) return
  hold(
    records.some(
      (other) =>
        !isRefused(other) &&
        other.invokedIndex < index &&
        (other.result?.commitIndex ?? index) >= index &&
        isBetween(wanted.voters, before, other.target.voters),
    ),
    'call-outcome',
    () => `the change to ${textOf(wanted)} failed with ${code ?? ''} and was committed at ${index}`,
  )
}

/** Whether some voters may be a stage of a change: an algorithm may add and remove one at a time. */
function isBetween(
  voters: readonly NodeId[],
  from: readonly NodeId[],
  to: readonly NodeId[],
): boolean {
  return (
    voters.every((id) => from.includes(id) || to.includes(id)) &&
    from.every((id) => !to.includes(id) || voters.includes(id))
  )
}

function textOf({ voters, outgoing, learners, witnesses }: Membership): string {
  return Object.entries({ voters, outgoing, learners, witnesses })
    .filter(([, ids]) => ids.length > 0)
    .map(([role, ids]) => `${role} ${ids.join()}`)
    .join('; ')
}
