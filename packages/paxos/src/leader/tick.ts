// What a leader does when time has passed: it resigns without a quorum, lets an idle group
// hibernate, or begins another round of heartbeats.
import type { NodeId } from '@quorate/core'
import { awaitsChange, hibernate, isIdle } from '@quorate/core/algorithm'
import { becomeFollower } from '../follower/become-follower.ts'
import { becomeDiscontent } from '../follower/election-timer.ts'
import { ABSTAIN_TIMEOUTS } from '../follower/promise.ts'
import { contentQuorum } from '../state/quorums.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import { isIgnored } from '../state/state.ts'
import { reofferSnapshot } from './replication.ts'
import { sendHeartbeat, startRound } from './rounds.ts'
import { watchStalledDisk } from './stalled-disk.ts'
import { canElect, transfer } from './transfer.ts'

/** What a leader does when time has passed. */
export function tickLeader(r: PaxosState): void {
  if (r.now < r.heartbeatAt || r.hibernating) return
  if (!hearsQuorum(r)) {
    r.mark('paxos/election/quorum-lost')
    resign(r)
    return
  }
  for (const p of r.peers) if (p.state === 'snapshot') reofferSnapshot(r, p)
  // A leader that should not lead may never decide the adopted log or a stop-sign: a peer may need a snapshot that it cannot read.
  const mayLeave = (r.decided >= r.syncIndex && !r.sealed) || r.avoidsLeading
  if (mayLeave && canElect(r)) transfer.improve(r, r.tookOverAt, awaitsChange(r, 'seal'))
  transfer.chooseAgain(r)
  if (watchStalledDisk(r)) return abstain(r)
  const idle = isIdle(r, r.applying) && r.peers.every((p) => mayHibernate(r, p))
  if (!idle || !hibernate(r)) startRound(r, idle)
}

/**
 * Stops leading, and reports it to all peers that it still reaches: one of them may reach a quorum.
 */
function resign(r: PaxosState): void {
  for (const p of r.peers) sendHeartbeat(r, p.id, 0, false, false)
  becomeFollower(r, r.promised, undefined)
  becomeDiscontent(r)
}

/** Resigns, and stays out of the election: a candidate that had its promise would wait for the entries on this disk. */
function abstain(r: PaxosState): void {
  resign(r)
  r.abstainsUntil = r.now + ABSTAIN_TIMEOUTS * r.options.electionTimeoutMs
  r.givesWayUntil = r.abstainsUntil
}

function hearsQuorum(r: PaxosState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  if (r.leaderSince > since) return true
  const { voters } = r.membership
  const heardAt = (id: NodeId): number => {
    if (id === r.id) return r.now
    const p = r.progress.get(id)
    return p === undefined || isIgnored(r, p) ? Number.NEGATIVE_INFINITY : p.heardAt
  }
  const heard = voters.filter((id) => heardAt(id) > since).length
  return heard >= Math.min(contentQuorum(voters.length, r.options), voters.length)
}

/**
 * Whether a peer can do without heartbeats. A voter that has lost its state needs them until it may vote;
 * for a learner this does not matter.
 */
function mayHibernate(r: PaxosState, p: Progress): boolean {
  return p.briefed && !(p.amnesiac && r.membership.voters.includes(p.id))
}
