// Between the phases: the proposer adopts the log with the highest accepted ballot in its quorum,
// and the longest such log if there are several.
//
// The proposer cannot tell which entries were chosen, so it must keep all that may have been. An
// entry chosen in ballot n was accepted by a quorum, and one member of that quorum has promised.
// The highest reported ballot is therefore at least n. If it is n, the longest log of n has the
// entry. If it is higher, the leader of that ballot adopted the entry by this same rule.
//
// Example: a was partitioned in 1a and kept appending, while b and c chose y in 2b. Now b is down,
// and a prepares 3a:
//
//   replica  accepted  log
//   a        1a        [x1 x2 x3]
//   c        2b        [y]
//
// a adopts [y] and discards its own entries. Adopting the longest log would lose y. Length only
// breaks ties, because logs of one ballot are prefixes of its leader's log.
// test/testdata/adoption.txt has a similar run.
//
// In "Paxos Made Simple", slots are independent: a new leader may find values for slots 1 and 3,
// and fills slot 2 with a no-op. Here acceptors accept only in order, so the adopted log has no
// gaps to fill (see `acceptInOrder` in follower/accept.ts).
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { isIntact } from './extensions/lost-state/voting.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { learn } from './follower/learn.ts'
import { becomeLeader } from './leader/lead.ts'
import { sendHeartbeat } from './leader/rounds.ts'
import { follows, replaceSuffix, sendForEntries } from './state/log.ts'
import type { AcceptorReport } from './state/pending.ts'
import type { PaxosState } from './state/state.ts'
import type { Ballot } from './wire/ballot.ts'

/** Chooses the log to adopt on the first call, and requests its missing entries on later calls. */
export function adopt(r: PaxosState): void {
  if (r.adoption === undefined) chooseLog(r)
  else pullNext(r)
}

/**
 * Chooses the best of the reported logs. A log that has lost entries is skipped: its promise counts
 * only if an intact log makes up for the loss (see `countablePromises`).
 */
function chooseLog(r: PaxosState): void {
  const own = r.promises.get(r.id) as AcceptorReport
  let from = r.id
  let best = own
  for (const [id, reported] of r.promises) {
    // Lost state: every log is intact in plain Paxos.
    if (!isIntact(reported) || !isBetter(reported, best)) continue
    from = id
    best = reported
  }
  if (from === r.id) {
    acceptAdoptedLog(r, [], r.log.lastIndex, own.accepted)
    return
  }
  const { accepted, length } = best
  // Logs of one ballot are prefixes of each other. Otherwise only decided entries are known to
  // match.
  const same = accepted === own.accepted && best.decided <= r.decided
  const next = same ? r.log.lastIndex + 1 : r.decided + 1
  r.adoption = { from, accepted, last: length, next, entries: [] }
  r.event('adopt', { from, accepted, length })
  // Usually the promise carried all the missing entries.
  if (!addAdoptedEntries(r, best)) pullNext(r)
}

function isBetter(a: AcceptorReport, b: AcceptorReport): boolean {
  return a.accepted > b.accepted || (a.accepted === b.accepted && a.length > b.length)
}

/**
 * Requests the rest of the adopted log. If its acceptor does not respond, the ballot times out, and
 * the next ballot chooses again.
 */
function pullNext(r: PaxosState): void {
  const adoption = r.adoption as NonNullable<PaxosState['adoption']>
  if (adoption.next > adoption.last) return complete(r)
  // Retry only once before the deadline: on a slow link, each duplicate response delays the next
  // part.
  r.resendAt = r.now + r.options.electionTimeoutMs / 2
  sendForEntries(r, adoption.from, {
    type: 'pull',
    config: r.config,
    ballot: r.promised,
    first: adoption.next,
    last: adoption.last,
  })
}

/** Handles a part of the adopted log. */
export function handleAdoptedEntries(
  r: PaxosState,
  from: NodeId,
  m: { readonly prev: LogIndex; readonly decided: LogIndex; readonly entries: readonly Entry[] },
): void {
  if (r.adoption?.from === from) addAdoptedEntries(r, m)
}

function addAdoptedEntries(
  r: PaxosState,
  m: { readonly prev: LogIndex; readonly decided: LogIndex; readonly entries: readonly Entry[] },
): boolean {
  const adoption = r.adoption as NonNullable<PaxosState['adoption']>
  const skip = adoption.next - 1 - m.prev
  if (skip < 0 || skip >= m.entries.length) return false
  for (const entry of m.entries.slice(skip)) {
    if (entry.index > adoption.last) break
    adoption.entries.push(entry)
    adoption.next = entry.index + 1
  }
  r.prepareDeadline = r.now + r.options.electionTimeoutMs
  learnDecidedPrefix(r, Math.min(m.decided, adoption.next - 1))
  // A stop-sign among the learned entries ends this configuration, and with it the ballot.
  if (r.adoption === adoption) pullNext(r)
  return true
}

/** Decided entries need not wait for the others: no ballot can have decided anything else there. */
function learnDecidedPrefix(r: PaxosState, upTo: LogIndex): void {
  const { entries, next } = r.adoption as NonNullable<PaxosState['adoption']>
  const first = next - entries.length
  if (upTo <= r.decided || first > r.decided + 1) return
  learn(r, entries.slice(0, upTo - first + 1))
  entries.splice(0, upTo - first + 1)
}

/** A snapshot has replaced part of the log: the next entries follow it. */
export function resumeAdoption(r: PaxosState): void {
  const { adoption } = r
  if (adoption === undefined || adoption.next > r.decided) return
  adoption.next = r.decided + 1
  adoption.entries.length = 0
  pullNext(r)
}

/**
 * Abandons the ballot because the log to adopt begins with a snapshot, which may take long to
 * fetch.
 *
 * Example: a has slots 1 to 10, and b has compacted up to slot 500. b can lead at once, so a
 * resigns while it fetches the snapshot. If no leader emerges, a retries after three to four
 * election timeouts, later than replicas that avoid leading. The resignation also releases lease
 * grants. That is safe: a quorum has promised this ballot, so no older lease is in use.
 */
export function yieldElection(r: PaxosState): void {
  r.mark('paxos/adopt/gives-way')
  for (const id of r.membership.voters) if (id !== r.id) sendHeartbeat(r, id, 0, false, false)
  becomeFollower(r, r.promised, undefined)
  r.actAt = r.now + r.options.electionTimeoutMs * (3 + r.jitter)
}

function complete(r: PaxosState): void {
  const { entries, last, accepted } = r.adoption as NonNullable<PaxosState['adoption']>
  acceptAdoptedLog(r, entries, last, accepted)
}

/**
 * Accepts the adopted log in the proposer's own ballot, and starts leading.
 *
 * The log and the ballot go into one atomic write. If a, in the example above, stored 3a first and
 * crashed, [x1 x2 x3] would outrank [y] in the next election.
 */
function acceptAdoptedLog(
  r: PaxosState,
  entries: readonly Entry[],
  last: LogIndex,
  accepted: Ballot,
): void {
  let decided = r.decided
  for (const reported of r.promises.values()) {
    if (!reported.blank && reported.decided > decided) decided = reported.decided
  }
  r.adoption = undefined
  // A snapshot may have replaced the first entries, so that the log no longer has them.
  const undecided = entries.filter(({ index }) => index > r.decided)
  if (decided > last || !follows(r, undecided)) {
    // The reports contradict each other, so at least one is invalid.
    r.mark('paxos/adopt/contradiction')
    becomeFollower(r, r.promised, undefined)
    return
  }
  replaceSuffix(r, undecided, last)
  r.accepted = r.promised
  r.acceptedSeq = r.seq + 1
  r.out.hardStateChanged = true
  // Pass the ballot of the adopted log. A promise that arrived after the choice may report a higher
  // one.
  becomeLeader(r, accepted, decided)
}
