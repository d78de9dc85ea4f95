// The leader's side of log replication (Raft, section 5.3). Each peer is in one of three states:
//
//   probe       The last matching entry is unknown. One request at a time searches for it.
//   replicate   The logs match. Requests are pipelined, up to the in-flight limits.
//   snapshot    The peer needs compacted entries, and is fetching a snapshot.
//
// Example: A wins term 3 with a log that ends at 7, and probes B with its no-op, entry 8. B
// accepts, so `match` is 8 and `next` is 9. A sends entries 9 and 10 as they are proposed, and
// advances `next` to 11 without waiting. If the request with entry 9 is lost, B rejects entry 10,
// and A probes again from 9.
import type { Entry, LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import { isLeavingPair } from '../extensions/two-voter.ts'
import { withoutCommands } from '../extensions/witness.ts'
import type { Progress } from '../state/progress.ts'
import type { RaftState } from '../state/state.ts'
import type { AppendRequest } from '../wire/messages.ts'

// Old entries are read for several messages at once.
const READ_MESSAGES = 4

/** Sends a peer the new commit index for the entries that it has. */
export function sendCommit(r: RaftState, p: Progress): void {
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
  appendOwn(r, [{ index, epoch: r.term, kind: 'noop', payload: new Uint8Array(0) }], 0)
}

/** Sends pending entries to every peer. */
export function broadcastAppend(r: RaftState): void {
  for (let at = 0; at < r.peers.length; at++) sendAppend(r, r.peers[at] as Progress)
}

/**
 * Sends pending entries to a peer: one request while probing, otherwise up to the in-flight limits.
 */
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
    // Older entries are no longer in memory. They are sent once storage has returned them.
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
 * The entries as a peer gets them: unchanged in plain Raft.
 *
 * A witness gets no-ops in place of commands. Entries before the membership that names the witness
 * stay complete, because the peer serves reads until it has that membership.
 */
function entriesFor(p: Progress, entries: readonly Entry[]): readonly Entry[] {
  return p.witness ? withoutCommands(entries, p.witnessFrom) : entries
}

/**
 * Tests whether the logs match at `next - 1`. The first probe carries entries if they are in
 * memory. A retry is empty, because the first may still be on a slow link or wait for a slow or
 * full disk.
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

/** Sends an append request, in parallel with the leader's own write. */
export function sendRequest(r: RaftState, to: NodeId, message: AppendRequest): void {
  // Two-voter groups and witnesses may wait for that write. Plain Raft always sends at once.
  if (isLeavingPair(r) || r.configs.hasWitness(to)) r.out.sendAfterPersist(to, message)
  else r.out.send(to, message)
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
