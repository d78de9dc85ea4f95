// Read barriers of this replica's callers: answered here where a lease or enough freshness allows it, and
// otherwise by the leader or by a quorum.
import type { CallId, LogIndex, ReadMode } from '@quorate/core'
import {
  expireReads,
  forwardRead,
  forwardedWakeAt,
  leaderFound,
  tickForwarded,
} from '@quorate/core/algorithm'
import { briefingAnswered } from './follower/briefing.ts'
import { askLeader, nextToken } from './follower/forwarded-reads.ts'
import { inspect, inspectionsWakeAt, tickInspections } from './follower/quorum-read.ts'
import { readableFrom } from './follower/refill.ts'
import { barriers } from './leader/rounds.ts'
import type { PaxosState } from './state/state.ts'
import type { ReadReply } from './wire/messages.ts'

/** Handles a read barrier of a caller. */
export function readBarrier(r: PaxosState, id: CallId, mode: ReadMode): void {
  if (mode === 'local') {
    r.out.read(id, r.applied)
    return
  }
  if (
    typeof mode === 'object' &&
    mode.maxStalenessMs >= staleness(r) &&
    mayPass(r, r.fresh.index)
  ) {
    r.mark('paxos/read/fresh-enough')
    r.out.read(id, readableFrom(r, r.fresh.index))
    return
  }
  if (r.reads.size + r.inspections.size >= r.limits.pendingCallsMax) {
    r.out.reject(id, 'LIMIT_EXCEEDED', 'too many reads wait', r.leader)
    return
  }
  const lease = mode !== 'quorum'
  const deadline = r.now + r.options.readTimeoutMs
  if (r.role === 'leader') barriers.add(r, r.id, id, deadline, lease)
  else if (mode === 'quorum' && r.options.quorumReads && r.config > 0)
    inspect(r, id, nextToken(r), deadline)
  else forwardRead(r, { id, token: nextToken(r), lease, deadline, sentAt: r.now }, askLeader)
}

/** How many milliseconds ago everything that is decided now may have been missing here. */
function staleness(r: PaxosState): number {
  return r.role === 'leader' ? Number.POSITIVE_INFINITY : r.now - r.fresh.at
}

/** Whether the entry for which a read would wait is decided. If not, the read is sent to the leader until it is. */
function mayPass(r: PaxosState, index: LogIndex): boolean {
  return readableFrom(r, index) <= Math.max(index, r.decided)
}

/**
 * Repeats forwarded reads at once if this step has decided the entry that a state transfer waits for: their answers may have
 * been dropped.
 *
 * @param before - the decided index before the step
 */
export function repeatReadsOfRefill(r: PaxosState, before: LogIndex): void {
  const { refill } = r
  if (refill === undefined || before > refill.after || r.decided <= refill.after) return
  for (const read of r.reads.forwarded.values()) read.sentAt = Number.NEGATIVE_INFINITY
  leaderFound(r)
}

/** Handles the leader's answer. */
export function handleReadReply(r: PaxosState, m: ReadReply): void {
  if (briefingAnswered(r, m)) return
  const read = r.reads.forwarded.get(m.token)
  if (read === undefined) {
    r.mark('paxos/read/late-reply')
    return
  }
  if (!mayPass(r, m.index)) return
  r.reads.forwarded.delete(m.token)
  // The index is only the one to wait for: entries of this log up to it need not be decided.
  r.out.read(read.id, readableFrom(r, m.index))
}

/** Repeats overdue requests, and rejects reads whose deadline has passed. */
export function tickReads(r: PaxosState): void {
  tickInspections(r)
  tickForwarded(r, askLeader)
  expireReads(r)
}

/** The time of the next tick for reads. */
export function readsWakeAt(r: PaxosState): number {
  const oldest = r.reads.led[0]?.deadline ?? Number.POSITIVE_INFINITY
  return Math.min(forwardedWakeAt(r), inspectionsWakeAt(r), oldest)
}
