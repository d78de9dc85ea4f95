// The leader learns what is chosen: an entry is decided once an accept quorum has durably accepted
// it in the leader's ballot. Copies on a majority are not enough, because adoption goes by ballot.
//
// Example, all in slot 1:
//
// 1. a accepts x in 1a, alone.
// 2. b wins 2b with c's promise, and accepts y, alone. None of b's later messages reaches c.
// 3. a wins 3a with c's promise, adopts [x], and sends it to c.
//
// If a and c held x under 1a, the quorum {b, c} would still adopt y from 2b. x is safe only when
// both have stored 3a as their accepted ballot. Synchronization does that for the whole log, so a
// new leader needs no no-op entry to decide old entries, unlike in Raft.
import type { LogIndex } from '@quorate/core'
import { activateConfig } from '../activate.ts'
import type { Progress } from '../state/progress.ts'
import { acceptQuorum, reachedBy } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import { barriers, sendDecide } from './rounds.ts'

/**
 * Decides the longest prefix that a quorum has accepted. The leader counts only its durable
 * entries.
 */
export function maybeDecide(r: PaxosState): void {
  if (r.role !== 'leader') return
  const { voters } = r.membership
  const index = reachedBy(voters, acceptQuorum(voters.length, r.options), r.matchOf)
  if (index > r.decided) decide(r, index)
}

/** Records that all slots up to `index` are decided, and notifies the followers. */
export function decide(r: PaxosState, index: LogIndex): void {
  const synced = r.decided >= r.syncIndex
  r.undecided.acknowledge(index)
  r.busyAt = r.now // Hibernation: not in plain Paxos.
  r.decided = index
  // Notify before a stop-sign ends this leadership, so that peers can enter the next configuration
  // without a request.
  for (let at = 0; at < r.peers.length; at++) sendDecide(r, r.peers[at] as Progress)
  // An adopted stop-sign may have been decided long ago: reads that waited for it belong to the
  // next configuration.
  if (r.configs.at(index).membership.version !== r.config) activateConfig(r)
  else if (!synced && index >= r.syncIndex) barriers.commitKnown(r)
}
