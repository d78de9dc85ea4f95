// Phase 2a: the leader streams its log to each peer, with flow control and retransmission.
//
// Entries are sent in parallel with the leader's own write. That is safe because an `accept` claims
// nothing about the leader's disk: the leader counts towards a quorum only for durable entries.
import type { Entry, LogIndex } from '@quorate/core'
import { defined } from '@quorate/core'
import { recordBlank } from '../extensions/lost-state/voting.ts'
import { offerSnapshotTo } from '../follower/serve-pull.ts'
import { sendPrepare } from '../prepare.ts'
import type { AcceptorReport } from '../state/pending.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Accept, Promise1b } from '../wire/messages.ts'

// Old entries are read for several messages at once.
const READ_MESSAGES = 4

/**
 * Starts the stream to a peer that has promised, after the last slot that is certain to match.
 * Equal lengths prove nothing about the entries, so that slot depends on the peer's accepted
 * ballot.
 *
 * Example: c leads 3c. It adopted 4 slots from 2b, and now has 7. The peer knows that 2 are
 * decided.
 *
 *   accepted  length  keeps  because
 *   3c        6       6      the peer has its log from this leader
 *   2b        5       4      logs of 2b match, but c did not adopt slot 5
 *   1a        9       2      only decided slots are the same in every ballot
 */
export function beginStream(r: PaxosState, p: Progress, reported: AcceptorReport): void {
  p.heardAt = r.now
  if (reported.blank) recordBlank(r, p) // Lost state: not in plain Paxos.
  p.decided = reported.decided
  const { accepted, length, decided } = reported
  let keep = Math.min(decided, r.log.lastIndex)
  if (accepted === r.promised) keep = Math.min(length, r.log.lastIndex)
  else if (accepted === r.adopted) keep = Math.max(keep, Math.min(length, r.syncIndex))
  p.isSynced = false
  if (keep < p.match) {
    // The peer acknowledged more in this ballot. Either this report is old, or its disk has lost
    // entries.
    r.mark('paxos/replicate/log-reverted')
    p.match = 0
  }
  p.becomeAccept(Math.max(keep, p.match) + 1, r.now)
}

/** A peer promised after the leader had its quorum, or reports its state again. */
export function handleLatePromise(r: PaxosState, from: string, m: Promise1b): void {
  const p = r.progress.get(from)
  if (p === undefined) return
  r.mark('paxos/prepare/late-promise')
  if (p.state === 'accept' && !p.isSynced && p.hasResentAfter(m.length)) return
  beginStream(r, p, m)
  p.recordResend(m.length, r.round)
  sendAccept(r, p)
}

/** Appends entries of this ballot to the leader's own log. */
export function appendOwn(r: PaxosState, entries: readonly Entry[], bytes: number): void {
  r.log.append(entries)
  r.out.append(entries)
  r.undecided.add(r.log.lastIndex, bytes)
}

/** Calls `sendAccept` for every peer. */
export function broadcastAccept(r: PaxosState): void {
  for (let at = 0; at < r.peers.length; at++) sendAccept(r, r.peers[at] as Progress)
}

/** Sends a peer its next entries, as far as the in-flight limits allow. */
export function sendAccept(r: PaxosState, p: Progress): void {
  if (p.state !== 'accept') return
  if (p.next < r.log.firstIndex) return offerSnapshot(r, p)
  // Even if no entry is missing, one message is necessary to synchronize the peer.
  if (!p.isSynced && p.inflight.count === 0 && p.next > r.log.lastIndex)
    return sendEntries(r, p, [])
  while (p.next <= r.log.lastIndex && p.reading === 0 && hasCapacity(r, p)) {
    if (p.next < r.log.windowFirst) {
      readEntries(r, p)
      return
    }
    sendEntries(r, p, r.log.slice(p.next, r.log.lastIndex, r.limits.messageBytesMax))
  }
}

function hasCapacity(r: PaxosState, p: Progress): boolean {
  const { inflight } = p
  return inflight.count < r.limits.inflightMessagesMax && inflight.bytes < r.limits.inflightBytesMax
}

function sendEntries(r: PaxosState, p: Progress, entries: readonly Entry[]): void {
  let bytes = 0
  for (let at = 0; at < entries.length; at++) bytes += (entries[at] as Entry).payload.length
  const prev = p.next - 1
  if (p.inflight.count === 0) p.movedAt = r.now
  p.next += entries.length
  p.inflight.add(p.next - 1, bytes)
  sendMessage(r, p, prev, entries)
}

function sendMessage(r: PaxosState, p: Progress, prev: LogIndex, entries: readonly Entry[]): void {
  const message: Accept = {
    type: 'accept',
    config: r.config,
    ballot: r.promised,
    prev,
    prevEpoch: defined(r.log.epoch(prev), 'what is sent follows what is held'),
    syncTo: r.syncIndex,
    decided: r.decided,
    entries,
  }
  const usable = Math.min(r.decided, prev + entries.length)
  if (p.isSynced && usable > p.decidedSent) p.decidedSent = usable
  r.out.send(p.id, message)
}

/** Sends an empty `accept`. The response shows whether earlier messages were lost. */
export function sendProbe(r: PaxosState, p: Progress): void {
  if (p.next < r.log.firstIndex) return offerSnapshot(r, p)
  r.mark('paxos/replicate/probe')
  // Entries that were repeated for a gap may be lost as well: the next response shows it.
  if (!p.isResending) p.gapAt = -1
  sendMessage(r, p, p.next - 1, [])
}

function readEntries(r: PaxosState, p: Progress): void {
  r.readId += 1
  p.reading = r.readId
  const capacity = Math.max(1, r.limits.inflightBytesMax - p.inflight.bytes)
  r.out.readEntries({
    id: r.readId,
    first: p.next,
    last: r.log.windowFirst - 1,
    bytesMax: Math.min(READ_MESSAGES * r.limits.messageBytesMax, capacity),
  })
}

/** Sends old entries that were read for a peer. The read is dropped if the ballot has changed. */
export function entriesReadFor(
  r: PaxosState,
  p: Progress,
  entries: readonly Entry[] | undefined,
): void {
  p.reading = 0
  // The log may have been compacted past them while they were read.
  if (entries === undefined || p.next < r.log.firstIndex) return offerSnapshot(r, p)
  if (entries[0]?.index !== p.next) return sendAccept(r, p)
  for (let at = 0; at < entries.length;) {
    const end = messageEnd(entries, at, r.limits.messageBytesMax)
    sendEntries(r, p, entries.slice(at, end))
    at = end
  }
  sendAccept(r, p)
}

function messageEnd(entries: readonly Entry[], start: number, bytesMax: number): number {
  let bytes = (entries[start] as Entry).payload.length
  let end = start + 1
  while (end < entries.length) {
    bytes += (entries[end] as Entry).payload.length
    if (bytes > bytesMax) break
    end++
  }
  return end
}

/** Continues after the last accepted entry: messages in flight are probably lost. */
export function resend(r: PaxosState, p: Progress): void {
  if (p.state === 'prepare' || !p.isSynced) {
    // Request a new report of the peer's log.
    sendPrepare(r, p.id)
  } else if (p.state === 'accept' && p.hasBacklog) {
    // Ask before repeating a backlog. A driver may report one connection twice, when it opens and
    // when the peer is admitted, and the entries may then be on their way already.
    sendProbe(r, p)
  } else if (p.state === 'accept') {
    p.becomeAccept(p.match + 1, r.now)
    // Probe even if there is nothing to send: the peer may have restarted without its entries.
    if (p.next > r.log.lastIndex) sendProbe(r, p)
    else sendAccept(r, p)
  }
}

/** Offers a snapshot to a peer that needs compacted entries. */
function offerSnapshot(r: PaxosState, p: Progress): void {
  p.becomeSnapshot(r.now)
  offerSnapshotTo(r, p.id)
}

/** Repeats an offer that may have been lost, or that a newer snapshot has overtaken. */
export function reofferSnapshot(r: PaxosState, p: Progress): void {
  if (r.now - p.offeredAt >= r.options.electionTimeoutMs) offerSnapshot(r, p)
}
