// The leader's side of the log: appending, sending as much as limits allow, and learning from each
// answer how far a follower's log is equal to its own.
import type { Entry, LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import type { Progress } from '../state/progress.ts'
import type { RaftState } from '../state/state.ts'
import { NO_PAYLOAD, withoutCommands } from '../state/witness.ts'
import type { AppendRequest } from '../wire/messages.ts'

// Old entries are read for several messages at once.
const READ_MESSAGES = 4

/** Sends a peer the new commit index for the entries that it has. */
export function tellCommit(r: RaftState, p: Progress): void {
  const commit = Math.min(p.match, r.commitIndex)
  if (commit <= p.commitSent) return
  p.commitSent = commit
  r.out.send(p.id, { type: 'commit', term: r.term, commit })
}

/** Appends entries of this term to the leader's own log. */
export function appendOwn(r: RaftState, entries: readonly Entry[], bytes: number): void {
  if (r.tracer.enabled) r.event('append', { from: r.log.lastIndex + 1, count: entries.length })
  r.log.append(entries)
  r.out.append(entries)
  r.uncommitted.add(r.log.lastIndex, bytes)
}

/** Appends the no-op that begins a leader's term. */
export function appendNoop(r: RaftState): void {
  const index = r.log.lastIndex + 1
  appendOwn(r, [{ index, epoch: r.term, kind: 'noop', payload: NO_PAYLOAD }], 0)
}

/** Sends every peer what it may be sent. */
export function broadcastAppend(r: RaftState): void {
  for (let at = 0; at < r.peers.length; at++) sendAppend(r, r.peers[at] as Progress)
}

/** Sends a peer what it may be sent: one message where its log is being probed, else up to its limits. */
export function sendAppend(r: RaftState, p: Progress): void {
  if (p.state === 'probe') {
    if (!p.probing) sendProbe(r, p)
    return
  }
  if (p.state === 'snapshot') return
  while (p.next <= r.log.lastIndex && p.reading === 0 && hasRoom(r, p)) {
    if (p.next < r.log.firstIndex) {
      offerSnapshot(r, p)
      return
    }
    if (p.next < r.log.windowFirst) {
      readEntries(r, p)
      return
    }
    sendEntries(r, p, r.log.slice(p.next, r.log.lastIndex, r.limits.messageBytesMax))
  }
}

function hasRoom(r: RaftState, p: Progress): boolean {
  const { inflight } = p
  return inflight.count < r.limits.inflightMessagesMax && inflight.bytes < r.limits.inflightBytesMax
}

function sendEntries(r: RaftState, p: Progress, entries: readonly Entry[]): void {
  let bytes = 0
  for (let at = 0; at < entries.length; at++) bytes += (entries[at] as Entry).payload.length
  const prevIndex = p.next - 1
  const prevTerm = r.log.epoch(prevIndex)
  if (prevTerm === undefined) {
    offerSnapshot(r, p)
    return
  }
  if (p.inflight.count === 0) p.movedAt = r.now
  p.next += entries.length
  p.inflight.add(p.next - 1, bytes)
  sendMessage(r, p, prevIndex, prevTerm, entriesFor(p, entries))
}

/**
 * Sends one message that finds out whether the logs meet right before `next`, with entries where they are at hand. A
 * repeated one has none: the first may still be on a slow line, or wait for a slow or full disk.
 */
export function sendProbe(r: RaftState, p: Progress): void {
  const prevIndex = p.next - 1
  const prevTerm = r.log.epoch(prevIndex)
  if (prevTerm === undefined) {
    // An unknown term must never be sent: a missing entry of the follower has none either, both
    // would seem equal, and the commit index would exceed the follower's log.
    offerSnapshot(r, p)
    return
  }
  if (
    p.state === 'probe' &&
    !p.probing &&
    p.next >= r.log.windowFirst &&
    p.next <= r.log.lastIndex
  ) {
    p.probing = true
    const entries = r.log.slice(p.next, r.log.lastIndex, r.limits.messageBytesMax)
    sendMessage(r, p, prevIndex, prevTerm, entriesFor(p, entries))
    return
  }
  if (p.state === 'probe') p.probing = true
  sendMessage(r, p, prevIndex, prevTerm, [])
}

function sendMessage(
  r: RaftState,
  p: Progress,
  prevIndex: LogIndex,
  prevTerm: number,
  entries: readonly Entry[],
): void {
  r.appendId += 1
  const message: AppendRequest = {
    type: 'append',
    term: r.term,
    id: r.appendId,
    prevIndex,
    prevTerm,
    commit: r.commitIndex,
    entries,
  }
  const usable = Math.min(r.commitIndex, prevIndex + entries.length)
  if (usable > p.commitSent) p.commitSent = usable
  sendRequest(r, p.id, message)
}

/**
 * Sends entries, to a witness only once they are durable here. If a crash lost them, its log would be longer than that of
 * every replica that can lead, and it would vote for none.
 */
export function sendRequest(r: RaftState, to: NodeId, message: AppendRequest): void {
  if (isLeavingPair(r) || r.configs.hasWitness(to)) r.out.sendAfterPersist(to, message)
  else r.out.send(to, message)
}

/**
 * Whether an entry that is not durable here makes another replica the only voter. That one needs no vote from then on,
 * so this leader must not restart without the entry and take itself for the last leader of two. It cannot after
 * more than two voters: no third member is added without its disk.
 */
export function isLeavingPair(r: RaftState): boolean {
  const { lastIndex } = r.configs
  if (lastIndex <= r.log.stableIndex || r.membership.voters.length !== 1 || r.isVoter) return false
  return r.configs.at(lastIndex - 1).membership.outgoing.length <= 2
}

/**
 * A witness keeps no state: it gets an empty no-op in place of each command. Not of those before the entry
 * that made it one, since until it holds that it passes reads.
 */
function entriesFor(p: Progress, entries: readonly Entry[]): readonly Entry[] {
  return p.witness ? withoutCommands(entries, p.witnessFrom) : entries
}

function readEntries(r: RaftState, p: Progress): void {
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

/**
 * Sends old entries that were read for a peer. The read is dropped if the term or the state of the
 * peer has changed.
 */
export function entriesReadFor(
  r: RaftState,
  p: Progress,
  entries: readonly Entry[] | undefined,
): void {
  p.reading = 0
  if (entries === undefined || entries.length === 0 || entries[0]?.index !== p.next) {
    r.mark('raft/replication/read-useless')
    // The entries were compacted meanwhile, or the peer no longer needs them.
    if (p.next < r.log.firstIndex) offerSnapshot(r, p)
    else if (entries?.length) sendAppend(r, p)
    return
  }
  let at = 0
  while (at < entries.length && p.state === 'replicate' && hasRoom(r, p)) {
    const end = messageEnd(entries, at, r.limits.messageBytesMax)
    sendEntries(r, p, entries.slice(at, end))
    at = end
  }
  sendAppend(r, p)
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

/** Offers a snapshot to a peer that needs compacted entries. */
function offerSnapshot(r: RaftState, p: Progress): void {
  const { snapshot } = r
  // Without a snapshot the log reaches back to its start, so nothing can be missing from it.
  if (snapshot === undefined) return
  p.becomeSnapshot(snapshot.index, r.now)
  sendOffer(r, p, snapshot)
}

/** Offers a peer the latest snapshot, and names the members that have it. */
export function sendOffer(r: RaftState, p: Progress, snapshot: SnapshotMeta): void {
  r.appendId += 1
  const others: NodeId[] = []
  for (const other of r.peers) {
    if (other.id !== p.id && !other.witness && other.match >= snapshot.index) others.push(other.id)
  }
  r.event('offer-snapshot', { to: p.id, index: snapshot.index })
  r.out.send(p.id, { type: 'snapshotOffer', term: r.term, id: r.appendId, snapshot, others })
}

/** Repeats an offer that may have been lost, or that a newer snapshot has overtaken. */
export function reofferSnapshot(r: RaftState, p: Progress): void {
  if (r.now - p.offeredAt >= r.options.electionTimeoutMs) offerSnapshot(r, p)
}
