// What a leader does when time has passed: steps down without a quorum, or begins another round.
import type { NodeId } from '@quorate/core'
import { awaitsChange, catchUpIndex, hibernate, isIdle } from '@quorate/core/algorithm'
import { becomeFollower } from '../follower/become-follower.ts'
import type { Progress } from '../state/progress.ts'
import { committable, confirmed } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { countsAmnesiacs } from '../state/state.ts'
import { readmits, restateMembers } from './membership.ts'
import { reofferSnapshot } from './replication.ts'
import { startRound } from './rounds.ts'
import { watchStalledDisk } from './stalled-disk.ts'
import { mayHandOver, passOn, transfer } from './transfer.ts'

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
  // A leader that should not lead may never commit in its term: a peer may need a snapshot that it cannot read.
  const mayLeave = r.commitIndex >= r.termStart || r.avoidsLeading
  // A leader that cannot commit waits for nothing that needs a commit: another voter may reach the zones that it lacks.
  // A voter that catches up may bring such a zone, and that stage has a deadline.
  if (!canCommit(r)) transfer.improve(r, undefined, r.change?.stage === 'learn')
  else if (mayLeave && mayHandOver(r)) transfer.improve(r, r.tookOverAt, awaitsChange(r, 'change'))
  transfer.chooseAgain(r)
  if (watchStalledDisk(r)) {
    becomeFollower(r, r.term, undefined)
    return
  }
  const idle = isIdle(r, r.applying) && !readmits(r)
  if (!idle || !hibernate(r)) startRound(r, idle)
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
