// Between the phases: the proposer makes its log the one that was accepted under the largest ballot
// in its quorum, and the longest of those. It contains all entries that an earlier ballot decided.
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { becomeFollower } from './follower/become-follower.ts'
import { learn } from './follower/learn.ts'
import { lead } from './leader/lead.ts'
import { sendHeartbeat } from './leader/rounds.ts'
import { follows, replaceSuffix, sendForEntries } from './state/log.ts'
import type { PaxosState } from './state/state.ts'
import type { Standing } from './state/under-way.ts'
import type { Ballot } from './wire/ballot.ts'

/** Continues to adopt the log: chooses it once, then fetches missing entries. */
export function adopt(r: PaxosState): void {
  if (r.adoption === undefined) choose(r)
  else pullNext(r)
}

/**
 * The log to adopt: the one with the largest accepted ballot, and then the longest, among voters
 * that count. A log that lacks accepted entries of its ballot is not adopted: either its voter does
 * not count, or another log has more.
 */
function choose(r: PaxosState): void {
  const own = r.promises.get(r.id) as Standing
  let from = r.id
  let best = own
  for (const [id, standing] of r.promises) {
    if (!isWhole(standing) || !isBetter(standing, best)) continue
    from = id
    best = standing
  }
  if (from === r.id) {
    finish(r, [], r.log.lastIndex, own.accepted)
    return
  }
  const { accepted, length } = best
  // Logs accepted under one ballot are prefixes of one log; of others only what is decided is shared.
  const same = accepted === own.accepted && best.decided <= r.decided
  const next = same ? r.log.lastIndex + 1 : r.decided + 1
  r.adoption = { from, accepted, last: length, next, entries: [] }
  r.event('adopt', { from, accepted, length })
  // Usually the promise contained all of it.
  if (!arrived(r, best)) pullNext(r)
}

/**
 * Whether a log has all entries that its voter accepted. Only such a log can complete another, or
 * be adopted.
 */
export function isWhole({ blank, floor }: Standing): boolean {
  return !blank && floor === undefined
}

function isBetter(a: Standing, b: Standing): boolean {
  return a.accepted > b.accepted || (a.accepted === b.accepted && a.length > b.length)
}

/**
 * Requests the rest. If its voter does not answer, the attempt is abandoned, and the next one asks
 * another.
 */
function pullNext(r: PaxosState): void {
  const adoption = r.adoption as NonNullable<PaxosState['adoption']>
  if (adoption.next > adoption.last) return complete(r)
  // One repetition before the deadline: on a slow line, each copy of the answer delays the next part.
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
export function adoptionArrived(
  r: PaxosState,
  from: NodeId,
  m: { readonly prev: LogIndex; readonly decided: LogIndex; readonly entries: readonly Entry[] },
): void {
  if (r.adoption?.from === from) arrived(r, m)
}

function arrived(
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
  takeDecided(r, Math.min(m.decided, adoption.next - 1))
  // What was learned may have ended this configuration, and with it the attempt.
  if (r.adoption === adoption) pullNext(r)
  return true
}

/** Decided entries need not wait for the others: no ballot can have decided anything else there. */
function takeDecided(r: PaxosState, upTo: LogIndex): void {
  const { entries, next } = r.adoption as NonNullable<PaxosState['adoption']>
  const first = next - entries.length
  if (upTo <= r.decided || first > r.decided + 1) return
  learn(r, entries.slice(0, upTo - first + 1))
  entries.splice(0, upTo - first + 1)
}

/** A snapshot has replaced part of the log: the next entries follow it. */
export function adoptionSkips(r: PaxosState): void {
  const { adoption } = r
  if (adoption === undefined || adoption.next > r.decided) return
  adoption.next = r.decided + 1
  adoption.entries.length = 0
  pullNext(r)
}

/**
 * The log can be adopted only once its snapshot is here, which may take long. Others may need none, and lead meanwhile;
 * where none does, this replica tries again, after those that wait for all others. A quorum has promised this ballot,
 * so that no older lease is in use.
 */
export function giveWay(r: PaxosState): void {
  r.mark('paxos/adopt/gives-way')
  for (const id of r.membership.voters) if (id !== r.id) sendHeartbeat(r, id, 0, false, false)
  becomeFollower(r, r.promised, undefined)
  r.actAt = r.now + r.options.electionTimeoutMs * (3 + r.reluctance)
}

function complete(r: PaxosState): void {
  const { entries, last, accepted } = r.adoption as NonNullable<PaxosState['adoption']>
  finish(r, entries, last, accepted)
}

/** One write has the log and the ballot: separately they would claim entries that are missing. */
function finish(r: PaxosState, entries: readonly Entry[], last: LogIndex, accepted: Ballot): void {
  let decided = r.decided
  for (const standing of r.promises.values()) {
    if (!standing.blank && standing.decided > decided) decided = standing.decided
  }
  r.adoption = undefined
  // A snapshot may have replaced the first entries, so that the log no longer has them.
  const undecided = entries.filter(({ index }) => index > r.decided)
  if (decided > last || !follows(r, undecided)) {
    // The voters contradict each other, so at least one of them is none.
    r.mark('paxos/adopt/contradiction')
    becomeFollower(r, r.promised, undefined)
    return
  }
  replaceSuffix(r, undecided, last)
  r.accepted = r.promised
  r.acceptedSeq = r.seq + 1
  r.out.hardStateChanged = true
  // Not the largest ballot promised: a promise after the choice may have an even larger one.
  lead(r, accepted, decided)
}
