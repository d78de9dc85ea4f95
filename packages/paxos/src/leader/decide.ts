// An entry is decided once a quorum has accepted it in this ballot, durably. The leader reports it
// to the followers, and a decided stop-sign ends the configuration.
import type { LogIndex } from '@quorate/core'
import { activate } from '../activate.ts'
import type { Progress } from '../state/progress.ts'
import { acceptQuorum, reachedBy } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import { barriers, tellDecided } from './rounds.ts'

/** Decides what a quorum has accepted in this very ballot, durably, this leader included only as far as its own disk is. */
export function maybeDecide(r: PaxosState): void {
  if (r.role !== 'leader') return
  const { voters } = r.membership
  const index = reachedBy(voters, acceptQuorum(voters.length, r.options), r.matchOf)
  if (index > r.decided) decide(r, index)
}

/** Everything up to `index` is decided: reports it to the followers. */
export function decide(r: PaxosState, index: LogIndex): void {
  const synced = r.decided >= r.syncIndex
  r.undecided.acknowledge(index)
  r.busyAt = r.now
  r.decided = index
  // Before the configuration may end: replicas with the stop-sign can then continue without a
  // request.
  for (let at = 0; at < r.peers.length; at++) tellDecided(r, r.peers[at] as Progress)
  // An adopted stop-sign may have been decided long ago: reads that waited for it belong to the next configuration.
  if (r.configs.at(index).membership.version !== r.config) activate(r)
  else if (!synced && index >= r.syncIndex) barriers.commitKnown(r)
}
