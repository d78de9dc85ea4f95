// What a leader does when time has passed: it resigns without a quorum, lets an idle group
// hibernate, or begins another round of heartbeats.
import type { NodeId } from '@quorate/core'
import { hibernate, isIdle } from '@quorate/core/algorithm'
import { becomeFollower } from '../follower/become-follower.ts'
import { becomeDiscontent } from '../follower/election-timer.ts'
import { acceptQuorum, contentQuorum, prepareQuorum, reachedBy } from '../state/quorums.ts'
import type { Progress } from '../state/progress.ts'
import type { PaxosState } from '../state/state.ts'
import { isIgnored } from '../state/state.ts'
import { reofferSnapshot } from './replication.ts'
import { sendHeartbeat, startRound } from './rounds.ts'
import { canElect, transfer } from './transfer.ts'

// So many election timeouts a leader that has resigned for its disk leaves the election to the others.
const ABSTAIN_TIMEOUTS = 5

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
  const isOverdue = r.avoidsLeading && r.change?.stage === 'seal' && r.now >= r.change.deadline
  const awaitsChange = r.change !== undefined && !isOverdue
  if (mayLeave && canElect(r)) transfer.improve(r, r.tookOverAt, awaitsChange)
  transfer.chooseAgain(r)
  const peerWaits = r.peers.some((p) => isUp(r, p) && awaitsRead(r, p))
  const failed = transfer.watchDisk(r, waitsForDisk(r)) || transfer.watchReads(r, peerWaits)
  if ((failed || transfer.mustLeave(r)) && othersCanElect(r)) return abstain(r)
  const idle = isIdle(r, r.applying) && r.peers.every((p) => mayHibernate(r, p))
  if (!idle || !hibernate(r)) startRound(r, idle)
}

/** Whether the others have decided entries that are not durable here, or would if this disk kept nothing from them. */
function waitsForDisk(r: PaxosState): boolean {
  const { voters } = r.membership
  const index = reachedBy(voters, acceptQuorum(voters.length, r.options), (id) => {
    const p = r.progress.get(id)
    if (p === undefined) return 0
    const waits = awaitsRead(r, p) || p.state === 'snapshot'
    return isUp(r, p) && waits ? r.log.lastIndex : r.matchOf(id)
  })
  return Math.max(r.decided, index) > r.log.stableIndex
}

/** Whether a peer waits for old entries from this disk, and not for its own: it has written all that it was sent. */
function awaitsRead(r: PaxosState, p: Progress): boolean {
  return (p.reading !== 0 && p.inflight.count === 0) || pulls(r, p)
}

/** Whether enough voters answer to elect a leader without this one. */
function othersCanElect(r: PaxosState): boolean {
  const { voters } = r.membership
  const up = r.peers.filter((p) => voters.includes(p.id) && isUp(r, p))
  return up.length >= prepareQuorum(voters.length, r.options)
}

function isUp(r: PaxosState, p: Progress): boolean {
  return !p.amnesiac && (p.answeredAt > r.now - r.options.electionTimeoutMs || pulls(r, p))
}

/** Whether entries that a peer requested are being read. One that has missed a stop-sign sends nothing else. */
function pulls(r: PaxosState, { id }: Progress): boolean {
  return [...r.donations.values()].some(({ to, isLost }) => to === id && !isLost)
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
