// With `commitZones`, a leader can reach a majority and still commit nothing. It cannot tell a zone that is down from a
// link that is, and another leader would serve no reads until it commits. So its followers find out which voters they
// reach, and report them with their answers to heartbeats. The leader transfers leadership to one that reaches any voter
// which it misses, whether or not that follower reaches enough zones.
import type { LogIndex, NodeId } from '@quorate/core'
import { isVoter } from '@quorate/core'
import { zoneOf } from '../state/quorums.ts'
import type { RaftState } from '../state/state.ts'
import { voteRequest, votersOf } from '../state/vote-request.ts'
import { leaderPriority } from './election-timer.ts'

/** Probes the voters of other zones once the leader has committed none of the waiting entries for an election timeout. */
export function probeZones(r: RaftState, leader: NodeId, leaderCommit: LogIndex): void {
  if (r.options.commitZones === 1) return
  if (leaderCommit >= r.log.lastIndex || leaderPriority(r) === 0) r.commitStall = undefined
  else if (r.commitStall?.index !== leaderCommit) r.commitStall = { index: leaderCommit, at: r.now }
  if (!isProbing(r)) return
  // A pre-vote for a term that has a leader starts no campaign, and a voter of any release answers it.
  const probe = voteRequest(r, true, r.term)
  const reached = [zoneOf(r.options, leader), zoneOf(r.options, r.id)]
  for (const id of votersOf(r)) {
    if (!reached.includes(zoneOf(r.options, id))) r.out.send(id, probe)
  }
}

/** Records a voter that has answered a probe; a refusal shows the link as well as a grant. */
export function noteProbeAnswer(r: RaftState, from: NodeId): void {
  if (isProbing(r) && isVoter(r.membership, from)) r.leaderlessAt.set(from, r.now)
}

function isProbing({ role, commitStall, now, options }: RaftState): boolean {
  if (role !== 'follower' || commitStall === undefined) return false
  return now >= commitStall.at + options.electionTimeoutMs
}
