// The beginning of a leadership: the log is adopted, and from here on everything in it and after it
// is accepted under the leader's own ballot.
import type { LogIndex } from '@quorate/core'
import { assert, membersOf } from '@quorate/core'
import { abandonTransfer, startHeartbeats } from '@quorate/core/algorithm'
import { configurationStarted } from '../follower/become-follower.ts'
import { stopPull } from '../follower/pull.ts'
import { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { decide } from './decide.ts'
import { beginStream, broadcastAccept } from './replication.ts'
import { barriers, startRound } from './rounds.ts'

/** Leads the ballot that a quorum promised. */
export function lead(r: PaxosState, adopted: Ballot, decided: LogIndex): void {
  assert(r.role === 'preparing', 'only a proposer that prepared leads')
  r.role = 'leader'
  r.leader = r.id
  r.resendAt = r.prepareDeadline = Number.POSITIVE_INFINITY
  r.adopted = adopted
  r.syncIndex = r.log.lastIndex
  r.leaderSince = r.now
  r.tookOverAt = r.transferring && r.leaderlessAt.size > 0 ? r.now : undefined
  r.busyAt = r.now
  r.undecided.reset()
  abandonTransfer(r)
  trackMembers(r)
  r.event('lead', { syncIndex: r.syncIndex })
  startHeartbeats(r)
  for (const p of r.peers) {
    const standing = r.promises.get(p.id)
    if (standing !== undefined) beginStream(r, p, standing)
  }
  r.promises.clear()
  stopPull(r)
  if (decided > r.decided) decide(r, decided)
  if (r.role !== 'leader') return
  if (r.decided < r.syncIndex) r.undecided.add(r.syncIndex, adoptedBytes(r))
  broadcastAccept(r)
  // The first round announces the leader to voters that did not promise, and renews the lease.
  startRound(r)
  barriers.addForwarded(r)
  configurationStarted(r)
}

/**
 * The bytes of the adopted entries that are not decided; the whole limit where some are not in memory. They count like
 * proposals: a peer takes them in one write, whose size is limited, and each leader could otherwise add as many again.
 */
function adoptedBytes({ log, decided, limits }: PaxosState): number {
  if (decided + 1 < log.windowFirst) return limits.uncommittedBytesMax
  const entries = log.slice(decided + 1, log.lastIndex, Number.POSITIVE_INFINITY)
  return entries.reduce((sum, { payload }) => sum + payload.length, 0)
}

function trackMembers(r: PaxosState): void {
  r.peers = []
  r.progress.clear()
  r.countsAmnesiacs = false
  for (const id of membersOf(r.membership)) {
    if (id === r.id) continue
    const p = new Progress(id, r.now)
    r.peers.push(p)
    r.progress.set(id, p)
  }
}
