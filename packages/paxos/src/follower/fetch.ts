// Which snapshots a replica needs, and how long it keeps to the one that it fetches.
import type { NodeId, SnapshotMeta } from '@quorate/core'
import type { PaxosState } from '../state/state.ts'
import type { PendingFetch } from '../state/under-way.ts'
import { refillsFrom } from './refill.ts'

// How many election timeouts a lost donor has to return: by default the longest pause of a transport before it connects
// again. Another snapshot would begin at its first byte.
const DONOR_TIMEOUTS = 10

/** Whether the log or the state machine needs a snapshot. */
export function isNeeded(r: PaxosState, snapshot: SnapshotMeta): boolean {
  return snapshot.index > r.decided || refillsFrom(r, snapshot)
}

/** The current fetch, while its snapshot is needed and its donor is not given up. */
export function awaitedFetch(r: PaxosState): PendingFetch | undefined {
  const { fetch } = r
  if (fetch === undefined || !isNeeded(r, fetch.snapshot)) return undefined
  const { lostAt = r.now } = fetch
  return r.now < lostAt + DONOR_TIMEOUTS * r.options.electionTimeoutMs ? fetch : undefined
}

/** A host is reported as unreachable. Silence alone proves nothing: messages may wait behind the snapshot. */
export function donorLost({ fetch, now }: PaxosState, peer: NodeId): void {
  if (fetch?.donor === peer) fetch.lostAt ??= now
}

/** A host has sent a message. */
export function donorHeard({ fetch }: PaxosState, peer: NodeId): void {
  if (fetch?.donor === peer) fetch.lostAt = undefined
}

/** A host is connected. If it is not the donor, the outage may have been one of this host: the wait begins again. */
export function donorMayReturn(r: PaxosState, peer: NodeId): void {
  donorHeard(r, peer)
  if (r.fetch?.lostAt !== undefined) r.fetch.lostAt = r.now
}
