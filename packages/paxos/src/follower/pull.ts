// Fetching decided entries: of one donor first, and where that shows that there are many, of several
// at once, each for a stretch as long as one message holds. What comes early waits for what is before.
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { membersOf } from '@quorate/core'
import { NO_CONFIGURATION } from '../state/hard-state.ts'
import { isDiskBehind, sendForEntries } from '../state/log.ts'
import type { PaxosState } from '../state/state.ts'
import type { Pulling, Stretch } from '../state/under-way.ts'
import type { Pulled } from '../wire/messages.ts'
import { raisePromise, sealedWithout } from './become-follower.ts'
import { actLater } from './election-timer.ts'
import { learn } from './learn.ts'

// Each may have one message on its way, and its share of `inflightBytesMax` waiting, which bounds what is held in memory.
const DONORS_MAX = 4

// The longest wait for an answer: by default the time of four commands of 1 MiB at 0.5 Mbit/s.
const BACKOFF_BEATS_MAX = 768

/**
 * Requests missing decided entries from a member, unless there are requests to others.
 *
 * @param isSender - whether that member has just sent a message, and so is known to be up
 */
export function startPull(r: PaxosState, from: NodeId, isSender: boolean = true): void {
  // A state transfer fetches a snapshot even if the others have all entries, and its replica remains an acceptor.
  const isCovered = !r.refilling && (r.fetch?.snapshot.index ?? 0) > r.decided
  if ((isCovered && r.fetch?.leader !== from) || isDiskBehind(r)) return
  // The leader may have sent the requested entries meanwhile, and there may be no request for the
  // rest.
  if (r.pulling !== undefined) settle(r, r.pulling)
  if (r.pulling === undefined || r.pulling.stretches.length === 0) {
    const first = newStretch(r, r.decided + 1, 0)
    r.pulling = { stretches: [first], target: 0, failed: new Set(), up: new Set(), backoffMs: 0 }
  }
  const { stretches, failed, up } = r.pulling
  failed.delete(from)
  const beat = r.options.heartbeatIntervalMs
  const longMs = Math.min(Math.max(3 * beat, r.pulling.backoffMs), BACKOFF_BEATS_MAX * beat)
  // The silence of other donors says nothing about one that has only now turned out to be up.
  const waitMs = isSender && !up.has(from) ? 3 * beat : longMs
  for (const stretch of stretches) {
    if (stretch.from === undefined || r.now < stretch.sentAt + waitMs) continue
    r.mark('paxos/pull/donor-silent')
    // The answer may be on a slow line, which requests at a fixed rate would fill with copies of it. But
    // a donor without any sign of life, while another sends messages, is probably gone.
    if (!isSender || up.has(stretch.from)) r.pulling.backoffMs = 2 * longMs
    // Its next message may be the end of an outage, which must not be followed by a wait as long.
    if (!isSender) up.delete(stretch.from)
    if (stretch.from !== from) failed.add(stretch.from)
    stretch.from = undefined
  }
  assign(r, r.pulling, from)
  if (isSender && isAsked(r, from)) up.add(from)
}

function isAsked({ pulling }: PaxosState, donor: NodeId): boolean {
  return pulling?.stretches.some(({ from }) => from === donor) === true
}

/** Cancels requests that a snapshot, or leadership, makes unnecessary. */
export function stopPull(r: PaxosState): void {
  r.pulling = undefined
}

function newStretch(r: PaxosState, next: LogIndex, last: LogIndex): Stretch {
  return { next, last, from: undefined, since: r.now, sentAt: 0, entries: [], ballot: 0, config: 0 }
}

function ask(r: PaxosState, stretch: Stretch, from: NodeId): void {
  stretch.from = from
  stretch.sentAt = r.now
  if (stretch.entries.length === 0) stretch.next = Math.max(stretch.next, r.decided + 1)
  const { next: first, last } = stretch
  sendForEntries(r, from, { type: 'pull', config: r.config, ballot: 0, first, last })
}

/** Sets the members at the beginning of the log of a replica without members. */
export function takeBase(r: PaxosState, m: Pulled): void {
  const base = m.base as NonNullable<Pulled['base']>
  r.configs.restore(r.decided, base)
  r.membership = base
  if (r.decided === 0) r.initial = base
  r.out.hardStateChanged = true
  // From here on it can look for its leader.
  actLater(r)
}

/** Learns the decided ones of entries that follow the decided index here. */
export function learnFrom(
  r: PaxosState,
  source: { readonly config: number; readonly ballot: number; readonly decided: LogIndex },
  given: readonly Entry[],
): void {
  const entries = given.filter(({ index }) => index > r.decided && index <= source.decided)
  if (entries[0]?.index !== r.decided + 1) return
  sealedWithout(r, source.config)
  raisePromise(r, source.ballot)
  learn(r, entries)
}

/** Keeps entries that arrived early; `true` if they continue the donor's previous ones. */
export function hold(r: PaxosState, stretch: Stretch, m: Pulled): boolean {
  if (m.prev <= r.decided || stretch.last === 0) return false
  const entries = m.entries.filter(
    ({ index }) => index >= stretch.next && index <= Math.min(stretch.last, m.decided),
  )
  if (entries[0]?.index !== stretch.next) return false
  r.mark('paxos/pull/came-early')
  for (const entry of entries) stretch.entries.push(entry)
  stretch.next += entries.length
  stretch.ballot = Math.max(stretch.ballot, m.ballot)
  stretch.config = Math.max(stretch.config, m.config)
  return true
}

/** Learns kept entries that have no gap before them, and removes completed parts. */
export function settle(r: PaxosState, pulling: Pulling): void {
  const { stretches } = pulling
  for (let head = stretches[0]; head !== undefined; head = stretches[0]) {
    const { config, ballot, last } = head
    const entries = head.entries.splice(0)
    if (entries.length > 0) learnFrom(r, { config, ballot, decided: last }, entries)
    if (last === 0 || last > r.decided) {
      head.next = Math.max(head.next, r.decided + 1)
      return
    }
    stretches.shift()
  }
}

/** Requests more from a donor that answers, and from others in parallel. */
export function goOn(
  r: PaxosState,
  pulling: Pulling,
  stretch: Stretch,
  from: NodeId,
  count: number,
): void {
  const { stretches, failed } = pulling
  pulling.backoffMs = Math.min(pulling.backoffMs, 8 * (r.now - stretch.since))
  pulling.up.add(from)
  if (count > 0) failed.delete(from)
  else failed.add(from)
  if (stretches.includes(stretch)) {
    if (stretch.last === 0) stretches.length = 0
    stretch.from = undefined
  }
  if (count > 0) extend(r, pulling, count)
  if (stretches.length === 0) stopPull(r)
  else assign(r, pulling, from)
  // The time that a part has waited for other donors says nothing about this line.
  for (const each of stretches) if (each.from === from) each.since = r.now
}

/**
 * The number of entries for the parts after an answer. A message that was at most half full, because its part ended,
 * doubles it: otherwise one long entry, or the short rest of a part, would limit all later ones.
 */
export function partLength(r: PaxosState, { last }: Stretch, { prev, entries }: Pulled): number {
  const hadRoom = prev + entries.length === last && 2 * bytesOf(entries) <= r.limits.messageBytesMax
  return hadRoom ? 2 * entries.length : entries.length
}

function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { payload }) => sum + payload.length, 0)
}

/** Adds parts of this many entries, about as many as fit into one message. */
function extend(r: PaxosState, { stretches, target }: Pulling, count: number): void {
  let end = stretches[stretches.length - 1]?.last ?? r.decided
  while (stretches.length < DONORS_MAX && end < target) {
    const last = Math.min(end + count, target)
    stretches.push(newStretch(r, end + 1, last))
    end = last
  }
}

/** Requests unassigned parts from idle donors. */
function assign(r: PaxosState, { stretches, failed }: Pulling, alive: NodeId): void {
  for (const stretch of stretches) {
    if (stretch.from !== undefined || isComplete(stretch)) continue
    // Its entries are much longer than those that set its length: the rest waits until it is the first part.
    if (DONORS_MAX * bytesOf(stretch.entries) >= r.limits.inflightBytesMax) continue
    const free = [alive, ...membersOf(r.membership)].find(
      (id) => id !== r.id && !failed.has(id) && !stretches.some((each) => each.from === id),
    )
    if (free === undefined) return
    if (free !== alive) r.mark('paxos/pull/several-donors')
    ask(r, stretch, free)
  }
}

function isComplete({ next, last }: Stretch): boolean {
  return last > 0 && next > last
}

/**
 * A donor has the requested entries only in a snapshot. `true` if there are requests to others:
 * they may still have them as entries. They get an election timeout: members that are gone are asked in turn
 * without end.
 */
export function pullGoesOn(r: PaxosState, donor: NodeId): boolean {
  const { pulling } = r
  const stretch = pulling?.stretches.find((each) => each.from === donor)
  if (pulling === undefined || stretch === undefined) return false
  const other = pulling.stretches.find(({ from }) => from !== undefined && from !== donor)?.from
  if (other === undefined || r.now >= stretch.since + r.options.electionTimeoutMs) {
    stopPull(r)
    return false
  }
  r.mark('paxos/pull/only-a-snapshot')
  pulling.failed.add(donor)
  stretch.from = undefined
  assign(r, pulling, other)
  return true
}

/**
 * Requests missing entries from one member after the other; the replica sends nothing else, so no
 * other member would contact it.
 */
export function askToRelearn(r: PaxosState): void {
  const donors = membersOf(r.membership).filter((id) => id !== r.id)
  const donor = donors[(r.askRound + 1) % Math.max(1, donors.length)] ?? r.failedDonor
  if (donor !== undefined) {
    startPull(r, donor, false)
    // Its turn ends only with a request: a wait of a whole number of rounds would always end at the same member.
    if (isAsked(r, donor)) r.askRound += 1
  }
  wakeAgain(r)
  actLater(r)
}

/**
 * A damaged replica, or an empty one that no leader has answered yet, asks the next host: the members that it knows may
 * all be gone, and a `wake` may be lost.
 */
export function wakeAgain(r: PaxosState): void {
  const [host] = r.hostsToWake
  const isLost = r.relearn !== undefined || r.amnesiacUpTo === NO_CONFIGURATION
  if (host !== undefined && isLost) wakeGroupAt(r, host)
}

/**
 * Asks a connected host to wake the group, and again when its turn comes. A damaged replica does not know its
 * configuration, like one that has lost its disk.
 */
export function wakeGroupAt(r: PaxosState, host: NodeId): void {
  forgetHost(r, host)
  r.hostsToWake = [...r.hostsToWake, host]
  r.out.send(host, { type: 'wake', config: 0, ballot: r.promised })
}

/** Sends a host no further `wake`. */
export function forgetHost(r: PaxosState, host: NodeId): void {
  r.hostsToWake = r.hostsToWake.filter((id) => id !== host)
}

/**
 * A replica without members contacts a host, since the leader of a hibernating group would not find it. Its one
 * donor may have no replica of the group, or no snapshot yet: the leader's heartbeats repeat the request, and
 * go on until this replica answers them.
 */
export function seekGroup(r: PaxosState, peer: NodeId): void {
  wakeGroupAt(r, peer)
  startPull(r, peer)
  actLater(r)
}
