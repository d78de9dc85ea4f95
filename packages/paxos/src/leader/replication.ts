// The leader's side of phase 2: one stream of entries to each peer, beginning at the end of the
// match, within limits, and repeated after a loss.
import type { Entry, LogIndex } from '@quorate/core'
import { defined } from '@quorate/core'
import { offerSnapshotTo } from '../follower/donate.ts'
import { sendPrepare } from '../prepare.ts'
import type { Progress } from '../state/progress.ts'
import { knowsAll } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import type { Standing } from '../state/under-way.ts'
import type { Accept, Promise1b } from '../wire/messages.ts'

// Old entries are read for several messages at once.
const READ_MESSAGES = 4

/**
 * Begins the stream to a peer that promised. It keeps the part of its log that certainly matches
 * the leader's: all of it if it was accepted in this ballot; the common length if it was accepted
 * under the ballot of the adopted log; otherwise only decided entries, since equal lengths or
 * rounds prove nothing about the entries.
 */
export function beginStream(r: PaxosState, p: Progress, standing: Standing): void {
  noteHeard(r, p, standing.blank)
  p.decided = standing.decided
  const { accepted, length, decided } = standing
  let keep = Math.min(decided, r.log.lastIndex)
  if (accepted === r.promised) keep = Math.min(length, r.log.lastIndex)
  else if (accepted === r.adopted) keep = Math.max(keep, Math.min(length, r.syncIndex))
  p.inStep = false
  if (keep < p.match) {
    // It acknowledged more in this ballot before: that answer was late, or its disk lost the
    // entries.
    r.mark('paxos/replicate/log-reverted')
    p.match = 0
  }
  p.becomeAccept(Math.max(keep, p.match) + 1, r.now)
}

/**
 * Records a promise or an acceptance. That of a peer without its state does not show whether it may vote in the next
 * configuration: only its answers to heartbeats do, and the last one may be from before it lost its disk.
 */
export function noteHeard(r: PaxosState, p: Progress, blank: boolean): void {
  p.heardAt = r.now
  if (blank) {
    if (!p.amnesiac) p.briefed = false
    becomeAmnesiac(r, p)
  }
}

/** A peer has lost its state, for as long as this configuration lasts. */
export function becomeAmnesiac(r: PaxosState, p: Progress): void {
  if (p.amnesiac) return
  p.amnesiac = true
  p.amnesiacRound = r.round
  const { voters } = r.membership
  const amnesiacs = voters.filter((id) => r.progress.get(id)?.amnesiac).length
  r.countsAmnesiacs = knowsAll(voters.length, amnesiacs, r.options)
}

/** A peer promised after the leader had its quorum, or reports its state again. */
export function promisedLate(r: PaxosState, from: string, m: Promise1b): void {
  const p = r.progress.get(from)
  if (p === undefined) return
  r.mark('paxos/prepare/late-promise')
  // Each message in flight after a lost one causes the same report; one reaction is enough, until the next probe.
  if (p.state === 'accept' && !p.inStep && p.gapAt === m.length) return
  beginStream(r, p, m)
  p.gapAt = m.length
  sendAccept(r, p)
}

/** Appends entries of this ballot to the leader's own log. */
export function appendOwn(r: PaxosState, entries: readonly Entry[], bytes: number): void {
  r.log.append(entries)
  r.out.append(entries)
  r.undecided.add(r.log.lastIndex, bytes)
}

/** Sends every peer what it may be sent. */
export function broadcastAccept(r: PaxosState): void {
  for (let at = 0; at < r.peers.length; at++) sendAccept(r, r.peers[at] as Progress)
}

/** Sends a peer what it may be sent. */
export function sendAccept(r: PaxosState, p: Progress): void {
  if (p.state !== 'accept') return
  if (p.next < r.log.firstIndex) return offerSnapshot(r, p)
  // Even if no entry is missing, one message is necessary to synchronise the peer.
  if (!p.inStep && p.inflight.count === 0 && p.next > r.log.lastIndex) return sendEntries(r, p, [])
  while (p.next <= r.log.lastIndex && p.reading === 0 && hasRoom(r, p)) {
    if (p.next < r.log.windowFirst) {
      readEntries(r, p)
      return
    }
    sendEntries(r, p, r.log.slice(p.next, r.log.lastIndex, r.limits.messageBytesMax))
  }
}

function hasRoom(r: PaxosState, p: Progress): boolean {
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
  if (p.inStep && usable > p.decidedSent) p.decidedSent = usable
  r.out.send(p.id, message)
}

/** Sends one message without entries, which finds out what of the last ones was lost. */
export function sendProbe(r: PaxosState, p: Progress): void {
  if (p.next < r.log.firstIndex) return offerSnapshot(r, p)
  r.mark('paxos/replicate/probe')
  // Entries that were repeated for a gap may be lost as well: the next answer shows it.
  p.gapAt = -1
  sendMessage(r, p, p.next - 1, [])
}

function readEntries(r: PaxosState, p: Progress): void {
  r.readId += 1
  p.reading = r.readId
  const room = Math.max(1, r.limits.inflightBytesMax - p.inflight.bytes)
  r.out.readEntries({
    id: r.readId,
    first: p.next,
    last: r.log.windowFirst - 1,
    bytesMax: Math.min(READ_MESSAGES * r.limits.messageBytesMax, room),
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
  if (p.state === 'prepare' || !p.inStep) {
    // Its state must be requested again.
    sendPrepare(r, p.id)
  } else if (p.state === 'accept') {
    p.becomeAccept(p.match + 1, r.now)
    // Where nothing is to be sent it is asked all the same: it may have started again without what it had.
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
