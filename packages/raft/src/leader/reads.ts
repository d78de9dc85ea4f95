// Linearizable reads without a log entry: ReadIndex (Ongaro, section 6.4). The leader:
//
// 1. waits until it has committed an entry of its term;
// 2. records its commit index as the read index;
// 3. starts a heartbeat round, and waits for a quorum to respond;
// 4. returns the read index. The driver serves the read once that index is applied.
//
// Why step 1: A commits entry 8 in term 2, responds to the client and crashes. B wins term 3. B has
// entry 8, but its commit index is still 7, and a read at 7 would miss the write.
//
// Why step 3: A leads term 2 with commit index 8, and is cut off. B wins term 3 and commits a write
// at index 10. A still considers itself the leader, but no quorum confirms its round. A round sent
// before the read arrived would prove nothing, since B may have won in between.
//
// A follower asks the leader for the read index, and serves the read itself. A lease replaces step
// 3; see `isLeased` in rounds.ts. The steps are shared with Paxos, in `ReadBarriers`.
import type { CallId, LogIndex, NodeId, ReadMode } from '@quorate/core'
import {
  expireReads,
  forwardedWakeAt,
  forwardRead,
  tickForwarded,
  wantLease,
} from '@quorate/core/internal'
import { staleness } from '../extensions/bounded-staleness.ts'
import { holdRead } from '../extensions/state-transfer.ts'
import { knowsRole, lacksCommands } from '../extensions/witness.ts'
import { askLeader, nextToken } from '../follower/forwarded-reads.ts'
import type { RaftState } from '../state/state.ts'
import type { ReadReply, ReadRequest } from '../wire/messages.ts'
import { barriers } from './rounds.ts'

const WITHOUT_COMMANDS = 'this replica is or was a witness and has no state: read at another'

/** Handles a read barrier of a caller. */
export function readBarrier(r: RaftState, id: CallId, mode: ReadMode): void {
  if (mode === 'local') {
    r.out.read(id, r.applied)
    return
  }
  // Witnesses: never in plain Raft.
  if (lacksCommands(r)) {
    r.out.reject(id, 'NOT_SUPPORTED', WITHOUT_COMMANDS, r.leader)
    return
  }
  // Bounded staleness: not in plain Raft.
  if (typeof mode === 'object' && mode.maxStalenessMs >= staleness(r) && knowsRole(r)) {
    r.mark('raft/read/fresh-enough')
    releaseRead(r, id, r.fresh.index)
    return
  }
  if (r.reads.size >= r.limits.pendingCallsMax) {
    r.out.reject(id, 'LIMIT_EXCEEDED', 'too many reads wait', r.leader)
    return
  }
  const lease = mode !== 'quorum'
  if (lease) wantLease(r) // Fast failover: not in plain Raft.
  const deadline = r.now + r.options.readTimeoutMs
  if (r.role === 'leader') barriers.add(r, r.id, id, deadline, lease)
  else forwardRead(r, { id, token: nextToken(r), lease, deadline, sentAt: r.now }, askLeader)
}

/** Handles a follower's request for a read index. A retry is treated as a new read. */
export function handleRead(r: RaftState, from: NodeId, m: ReadRequest): void {
  if (r.role !== 'leader' || !r.progress.has(from)) return
  // A witness may not know yet that it is one, and would wait for entries that arrive without their
  // commands.
  if (r.membership.witnesses.includes(from)) return
  if (r.reads.size >= r.limits.pendingCallsMax) return
  if (m.lease) wantLease(r) // Fast failover: not in plain Raft.
  barriers.add(r, from, m.token, r.now + r.options.readTimeoutMs, m.lease)
}

/** Completes a forwarded read with the leader's read index. */
export function handleReadReply(r: RaftState, m: ReadReply): void {
  const read = r.reads.forwarded.get(m.token)
  if (read === undefined) {
    r.mark('raft/read/late-reply')
    return
  }
  // Witnesses: never in plain Raft. The request is retried until this replica knows its role.
  if (!knowsRole(r)) return
  r.reads.forwarded.delete(m.token)
  // Witnesses: never in plain Raft.
  if (lacksCommands(r)) {
    // The read was sent before the replica knew that it is a witness.
    r.out.reject(read.id, 'NOT_SUPPORTED', WITHOUT_COMMANDS, r.leader)
    return
  }
  // Do not advance the commit index: this log may differ from the leader's up to the read index.
  releaseRead(r, read.id, m.index)
}

/** Passes a confirmed read to the driver, or holds it during a state transfer. */
function releaseRead(r: RaftState, id: CallId, index: LogIndex): void {
  r.readIndex = Math.max(r.readIndex, index) // Witnesses: not in plain Raft.
  // State transfer: plain Raft holds no read.
  if (r.refill === undefined) r.out.read(id, index)
  else holdRead(r, r.refill, id, index)
}

/** Repeats overdue requests, and rejects reads whose deadline has passed. */
export function tickReads(r: RaftState): void {
  // Witnesses: plain Raft takes the `else` branch.
  if (r.now >= forwardedWakeAt(r) && lacksCommands(r)) refuseForwarded(r)
  else tickForwarded(r, askLeader)
  expireReads(r)
}

/** Rejects reads that were forwarded before this replica knew that it is a witness. */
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
