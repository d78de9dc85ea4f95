// Reads that other replicas send to the leader.
import type { NodeId } from '@quorate/core'
import { wantLease } from '@quorate/core/internal'
import type { PaxosState } from '../state/state.ts'
import type { ReadRequest } from '../wire/messages.ts'
import { barriers, joins } from './rounds.ts'

/** Handles a follower's request. A repeated request is answered again, by its own round. */
export function handleRead(r: PaxosState, from: NodeId, m: ReadRequest): void {
  if (r.role !== 'leader' || !(r.progress.has(from) || joins(r, from))) return
  if (r.reads.size + r.inspections.size >= r.limits.pendingCallsMax) return
  if (m.lease) wantLease(r) // Fast failover: not in plain Paxos.
  barriers.add(r, from, m.token, r.now + r.options.readTimeoutMs, m.lease)
}
