// Read barriers: each yields the index that the state machine must have applied before a read.
//
// A linearizable read must see every write that completed before the read began. The leader notes
// its decided index, and then confirms its ballot with a round of heartbeats (leader/rounds.ts). A
// follower requests the index from the leader.
//
// Example: a leads 1a, has decided slot 4, and is partitioned. b and c choose y for slot 5 in 2b. A
// read at a's decided index would miss y. But neither b nor c confirms 1a any more, so a cannot
// serve that read.
//
// Leases, quorum reads and bounded staleness are shortcuts; see extensions/.
import type { CallId, ReadMode } from '@quorate/core'
import {
  expireReads,
  forwardedWakeAt,
  forwardRead,
  tickForwarded,
  wantLease,
} from '@quorate/core/internal'
import { staleness } from './extensions/bounded-staleness.ts'
import { handleConfigCheckReply } from './extensions/lost-state/config-check.ts'
import { inspect, inspectionsWakeAt, tickInspections } from './extensions/quorum-reads.ts'
import { mayPass, readableFrom } from './extensions/state-transfer/receiver.ts'
import { askLeader, nextToken } from './follower/forwarded-reads.ts'
import { barriers } from './leader/rounds.ts'
import type { PaxosState } from './state/state.ts'
import type { ReadReply } from './wire/messages.ts'

/** Handles a read barrier of a caller. */
export function readBarrier(r: PaxosState, id: CallId, mode: ReadMode): void {
  if (mode === 'local') {
    r.out.read(id, r.applied)
    return
  }
  // Bounded staleness: not in plain Paxos.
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
  if (lease) wantLease(r) // Fast failover: not in plain Paxos.
  const deadline = r.now + r.options.readTimeoutMs
  if (r.role === 'leader') barriers.add(r, r.id, id, deadline, lease)
  // Quorum reads: not in plain Paxos.
  else if (mode === 'quorum' && r.options.quorumReads && r.config > 0)
    inspect(r, id, nextToken(r), deadline)
  else forwardRead(r, { id, token: nextToken(r), lease, deadline, sentAt: r.now }, askLeader)
}

/** Handles the leader's response. */
export function handleReadReply(r: PaxosState, m: ReadReply): void {
  if (handleConfigCheckReply(r, m)) return // Lost state: never in plain Paxos.
  const read = r.reads.forwarded.get(m.token)
  if (read === undefined) {
    r.mark('paxos/read/late-reply')
    return
  }
  // State transfer: in plain Paxos every read may pass, and waits for `m.index`.
  if (!mayPass(r, m.index)) return
  r.reads.forwarded.delete(m.token)
  // Wait for the index, but do not mark it as decided: this log may hold other entries up to there.
  r.out.read(read.id, readableFrom(r, m.index))
}

/** Repeats overdue requests, and rejects reads whose deadline has passed. */
export function tickReads(r: PaxosState): void {
  tickInspections(r) // Quorum reads: not in plain Paxos.
  tickForwarded(r, askLeader)
  expireReads(r)
}

/** The time of the next tick for reads. */
export function readsWakeAt(r: PaxosState): number {
  const oldest = r.reads.led[0]?.deadline ?? Number.POSITIVE_INFINITY
  // Quorum reads: plain Paxos has no inspections to wait for.
  return Math.min(forwardedWakeAt(r), inspectionsWakeAt(r), oldest)
}
