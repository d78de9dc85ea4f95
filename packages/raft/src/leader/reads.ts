// Read barriers (Ongaro, section 6.4): a leader records its commit index, confirms its leadership,
// and only then answers the read. Followers send their reads to it; a lease or a bound on staleness
// saves the round.
import type { CallId, LogIndex, NodeId, ReadMode } from '@quorate/core'
import { expireReads, forwardRead, forwardedWakeAt, tickForwarded } from '@quorate/core/algorithm'
import { askLeader, nextToken } from '../follower/forwarded-reads.ts'
import { holdRead } from '../follower/refill.ts'
import type { RaftState } from '../state/state.ts'
import { knowsRole, lacksCommands } from '../state/witness.ts'
import type { ReadReply, ReadRequest } from '../wire/messages.ts'
import { barriers } from './rounds.ts'

const WITHOUT_COMMANDS = 'this replica is or was a witness and has no state: read at another'

/** Handles a read barrier of a caller. */
export function readBarrier(r: RaftState, id: CallId, mode: ReadMode): void {
  if (mode === 'local') {
    r.out.read(id, r.applied)
    return
  }
  if (lacksCommands(r)) {
    r.out.reject(id, 'NOT_SUPPORTED', WITHOUT_COMMANDS, r.leader)
    return
  }
  if (typeof mode === 'object' && mode.maxStalenessMs >= staleness(r) && knowsRole(r)) {
    r.mark('raft/read/fresh-enough')
    pass(r, id, r.fresh.index)
    return
  }
  if (r.reads.size >= r.limits.pendingCallsMax) {
    r.out.reject(id, 'LIMIT_EXCEEDED', 'too many reads wait', r.leader)
    return
  }
  const lease = mode !== 'quorum'
  const deadline = r.now + r.options.readTimeoutMs
  if (r.role === 'leader') barriers.add(r, r.id, id, deadline, lease)
  else forwardRead(r, { id, token: nextToken(r), lease, deadline, sentAt: r.now }, askLeader)
}

/** How many milliseconds ago everything that is committed now may have been missing here. */
function staleness(r: RaftState): number {
  return r.role === 'leader' ? Number.POSITIVE_INFINITY : r.now - r.fresh.at
}

/** Handles a follower's request. A repeated request is answered again, by its own round. */
export function handleRead(r: RaftState, from: NodeId, m: ReadRequest): void {
  if (r.role !== 'leader' || !r.progress.has(from)) return
  // A witness may not know yet that it is one, and would wait for entries that arrive without their
  // commands.
  if (r.membership.witnesses.includes(from)) return
  if (r.reads.size >= r.limits.pendingCallsMax) return
  barriers.add(r, from, m.token, r.now + r.options.readTimeoutMs, m.lease)
}

/** Handles the leader's answer. */
export function handleReadReply(r: RaftState, m: ReadReply): void {
  const read = r.reads.forwarded.get(m.token)
  if (read === undefined) {
    r.mark('raft/read/late-reply')
    return
  }
  // The request is repeated until it does.
  if (!knowsRole(r)) return
  r.reads.forwarded.delete(m.token)
  if (lacksCommands(r)) {
    // The read was sent before the replica knew that it is a witness.
    r.out.reject(read.id, 'NOT_SUPPORTED', WITHOUT_COMMANDS, r.leader)
    return
  }
  // The index is only the one to wait for: entries of this log up to it need not be committed.
  pass(r, read.id, m.index)
}

/** Passes a read with an index that a leader has named. */
function pass(r: RaftState, id: CallId, index: LogIndex): void {
  r.readIndex = Math.max(r.readIndex, index)
  if (r.refill === undefined) r.out.read(id, index)
  else holdRead(r, r.refill, id, index)
}

/** Repeats overdue requests, and rejects reads whose deadline has passed. */
export function tickReads(r: RaftState): void {
  if (r.now >= forwardedWakeAt(r) && lacksCommands(r)) refuseForwarded(r)
  else tickForwarded(r, askLeader)
  expireReads(r)
}

/** They were sent before the replica knew that it is a witness. */
function refuseForwarded(r: RaftState): void {
  r.retryReadsAt = Number.POSITIVE_INFINITY
  for (const { id } of r.reads.forwarded.values()) {
    r.out.reject(id, 'NOT_SUPPORTED', WITHOUT_COMMANDS, r.leader)
  }
  r.reads.forwarded.clear()
}

/** The time of the next tick for reads. */
export function readsWakeAt(r: RaftState): number {
  return Math.min(forwardedWakeAt(r), r.reads.led[0]?.deadline ?? Number.POSITIVE_INFINITY)
}
