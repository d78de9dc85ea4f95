// What a leader does when time has passed: steps down without a quorum, or begins another round.
import type { NodeId } from '@quorate/core'
import { catchUpIndex, hibernate, isIdle } from '@quorate/core/algorithm'
import { becomeFollower } from '../follower/become-follower.ts'
import type { Progress } from '../state/progress.ts'
import { committable, confirmed, electionOutcome } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { countsAmnesiacs } from '../state/state.ts'
import { storedIndex } from './commit.ts'
import { restateMembers } from './membership.ts'
import { reofferSnapshot } from './replication.ts'
import { startRound } from './rounds.ts'
import { mayHandOver, passOn, staysForZone, transfer } from './transfer.ts'

/** What a leader does when time has passed. */
export function tickLeader(r: RaftState): void {
  if (r.now < r.heartbeatAt || r.hibernating) return
  if (r.options.checkQuorum && !hearsQuorum(r)) {
    r.mark('raft/check-quorum/step-down')
    passOn(r)
    becomeFollower(r, r.term, undefined)
    return
  }
  for (const p of r.peers) if (p.state === 'snapshot') reofferSnapshot(r, p)
  appendReadmissionEntry(r)
  // A leader that should not lead may never commit in its term, or its change: a peer may need a snapshot that it cannot read.
  const mayLeave = r.commitIndex >= r.termStart || r.avoidsLeading
  const isOverdue = r.avoidsLeading && r.change?.stage === 'change' && r.now >= r.change.deadline
  const awaitsChange = r.change !== undefined && !isOverdue
  // A leader that cannot commit waits for nothing that needs a commit: another voter may reach the zones that it lacks.
  // A voter that catches up may bring such a zone, and that stage has a deadline.
  if (!canCommit(r)) transfer.improve(r, undefined, r.change?.stage === 'learn')
  else if (mayLeave && mayHandOver(r)) transfer.improve(r, r.tookOverAt, awaitsChange)
  transfer.chooseAgain(r)
  const peerWaits = r.peers.some((p) => awaitsRead(r, p.id)) && !staysForZone(r)
  const failed = transfer.watchDisk(r, waitsForDisk(r)) || transfer.watchReads(r, peerWaits)
  // A peer that has lost its state needs a leader, and its heartbeats, until it is readmitted.
  const readmits = r.peers.some((p) => p.amnesiac)
  // With slack, the voters that commit may be too few to elect any leader, also this one once its disk answers again.
  const leaves = transfer.mustLeave(r) && !readmits && mayHandOver(r)
  if ((failed && r.peers.some((p) => othersElect(r, p))) || leaves) {
    becomeFollower(r, r.term, undefined)
    return
  }
  const idle = isIdle(r, r.applying) && !readmits
  if (!idle || !hibernate(r)) startRound(r, idle)
}

/** Whether the others have committed entries that are not durable here, or would if this disk kept nothing from them. */
function waitsForDisk(r: RaftState): boolean {
  const { lastIndex, stableIndex } = r.log
  const reach = (id: NodeId): number =>
    r.configs.hasWitness(id) || awaitsRead(r, id) || awaitsSnapshot(r, id)
      ? lastIndex
      : r.matchOf(id)
  const storedAt = (id: NodeId): number => Math.max(reach(id), storedIndex(r, id))
  return (
    Math.max(r.commitIndex, committable(r.membership, r.options, reach, storedAt)) > stableIndex
  )
}

/** Whether a peer waits for old entries from this disk, and not for its own: it has written all that it was sent. */
function awaitsRead(r: RaftState, id: NodeId): boolean {
  const p = peerIfUp(r, id)
  return p !== undefined && p.reading !== 0 && p.inflight.count === 0
}

function awaitsSnapshot(r: RaftState, id: NodeId): boolean {
  return peerIfUp(r, id)?.state === 'snapshot'
}

/** A peer that answers and counts. */
function peerIfUp(r: RaftState, id: NodeId): Progress | undefined {
  const p = r.progress.get(id)
  return p?.amnesiac === false && p.answeredAt > r.now - r.options.electionTimeoutMs ? p : undefined
}

/** Whether a peer can be elected without this leader: enough voters answer whose logs are not longer. */
function othersElect(r: RaftState, heir: Progress): boolean {
  const votes = (id: NodeId): boolean => {
    const p = peerIfUp(r, id)
    return p !== undefined && p.match <= heir.match
  }
  return (
    heir.priority > 0 && votes(heir.id) && electionOutcome(r.membership, r.options, votes) === 'won'
  )
}

function hearsQuorum(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  if (r.leaderSince > since) return true
  // With up to three voters, no other leader can be elected without a peer that has lost its state,
  // and this leader can still remove that peer from the group. So the peer counts here, although it
  // confirms no round. With more voters, the others may elect a leader that can commit when this
  // one cannot.
  const { voters, outgoing } = r.membership
  const isSmall = voters.length <= 3 && outgoing.length <= 3
  const heardAt = (id: NodeId): number => {
    if (id === r.id) return r.now
    const p = r.progress.get(id)
    return p === undefined || (p.amnesiac && !isSmall) ? Number.NEGATIVE_INFINITY : p.heardAt
  }
  return confirmed(r.membership, r.options, heardAt) > since
}

/** Repeats the members for peers that have lost their state, if no membership entry has followed since. */
function appendReadmissionEntry(r: RaftState): void {
  if (!r.peers.some((p) => p.amnesiac && p.readmitIndex === 0)) return
  // An entry that cannot commit would only block a change of members.
  if (canCommit(r)) restateMembers(r)
}

/** Whether the voters that answer and count are enough to commit an entry soon. */
function canCommit(r: RaftState): boolean {
  const since = r.now - r.options.electionTimeoutMs
  const answers = (id: NodeId): number =>
    id === r.id || (r.progress.get(id)?.heardAt ?? since) > since ? 1 : 0
  const counts = (id: NodeId): number => {
    const p = r.progress.get(id)
    return p?.amnesiac === true && !isBack(r, p) ? 0 : answers(id)
  }
  return committable(r.membership, r.options, counts, answers) > 0
}

/** Whether a peer that lost its state counts all the same, and has nearly all of the log again. */
function isBack(r: RaftState, { match }: Progress): boolean {
  return countsAmnesiacs(r) && match > 0 && match + r.options.promoteLagEntries >= catchUpIndex(r)
}
