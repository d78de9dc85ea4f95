// Elections: the pre-vote, the campaign, and how votes are given and counted.
// Nothing here counts a vote, its own included, before it is durable where it was given.
import type { Epoch, NodeId } from '@quorate/core'
import { assert, isMember, isVoter, membersOf } from '@quorate/core'
import { abandonTransfer, startHeartbeats } from '@quorate/core/algorithm'
import { becomeFollower } from './follower/become-follower.ts'
import {
  mayCampaign,
  missLeader,
  noteSetback,
  promotable,
  resetElectionDeadline,
  standIn,
  upToDate,
} from './follower/election-timer.ts'
import { heartbeatReply } from './follower/heartbeats.ts'
import { tellRemoved, trackMembers } from './leader/membership.ts'
import { appendNoop, broadcastAppend } from './leader/replication.ts'
import { barriers } from './leader/rounds.ts'
import { passToRelay } from './leader/transfer.ts'
import { electionOutcome } from './state/quorums.ts'
import type { RaftState } from './state/state.ts'
import { isOneOfTwo } from './state/state.ts'
import { voteRequest, votersOf } from './state/vote-request.ts'
import { knowsRole } from './state/witness.ts'
import type { HeartbeatReply, VoteReply, VoteRequest } from './wire/messages.ts'

/** The election timeout has passed. */
export function timedOut(r: RaftState): void {
  // No request leaves before its vote is durable, and another campaign would wait as long. That one would only raise the
  // term, which deposes each leader that the others elect meanwhile.
  if (r.role === 'candidate' && r.durableSeq < r.voteSeq) resetElectionDeadline(r)
  else if (mayCampaign(r)) campaign(r, false)
  else missLeader(r)
}

/**
 * Campaigns, after a pre-vote unless that is switched off or the leader itself requested the
 * campaign. The caller has checked that this replica is {@link promotable}.
 */
function campaign(r: RaftState, transfer: boolean): void {
  assert(r.role !== 'leader', 'a leader does not campaign')
  if (!r.isVoter) r.mark('raft/election/leaving-campaigns')
  // The last campaign had no result: a quorum may be reachable only through other voters.
  r.relaying = !transfer && r.role !== 'follower'
  r.relayedBy = undefined
  // An earlier answer may name a voter that is out of reach now, and this leader would not step down for another.
  if (!r.options.checkQuorum) r.relays = []
  const alone = r.isVoter && membersOf(r.membership).length === 1
  if (r.options.preVote && !transfer && !alone) becomePreCandidate(r)
  else becomeCandidate(r, transfer)
}

function becomePreCandidate(r: RaftState): void {
  r.role = 'pre-candidate'
  r.leader = undefined
  r.votes.clear()
  r.transferring = false
  resetElectionDeadline(r)
  r.event('become-pre-candidate', {})
  // A pre-vote promises nothing, so the own answer need not be durable.
  r.votes.set(r.id, true)
  requestVotes(r, true, r.term + 1)
  tally(r)
}

function becomeCandidate(r: RaftState, transfer: boolean): void {
  r.role = 'candidate'
  r.leader = undefined
  r.votes.clear()
  r.term += 1
  r.vote = r.id
  r.transferring = transfer
  r.out.hardStateChanged = true
  // This step's batch carries the vote; it counts once that is durable.
  r.voteSeq = r.seq + 1
  resetElectionDeadline(r)
  r.event('become-candidate', { transfer })
  requestVotes(r, false, r.term)
}

function requestVotes(r: RaftState, pre: boolean, term: Epoch): void {
  const message = { ...voteRequest(r, pre, term), transfer: r.transferring, relay: r.relaying }
  for (const id of votersOf(r)) {
    if (id === r.id) continue
    // A grant binds the voter to this log: a request that left before the log and the vote were
    // durable could elect, after a crash, the same replica with a shorter log in the same term.
    if (pre) r.out.send(id, message)
    else r.out.sendAfterPersist(id, message)
  }
}

/** Counts its own vote, now that it is durable. */
export function ownVoteDurable(r: RaftState): void {
  if (r.role !== 'candidate' || r.durableSeq < r.voteSeq || r.votes.has(r.id)) return
  r.votes.set(r.id, true)
  tally(r)
}

function tally(r: RaftState): void {
  const outcome = electionOutcome(r.membership, r.options, (id) => r.votes.get(id))
  if (outcome === 'lost') {
    r.mark('raft/election/lost')
    becomeFollower(r, r.term, undefined)
  } else if (outcome === 'won') {
    if (r.role === 'pre-candidate') becomeCandidate(r, false)
    else if (r.votes.get(r.id) === true) becomeLeader(r)
    // The others elected it before its own vote was durable. It waits for that: after a crash it
    // could otherwise vote for another candidate in this term, while its entries are counted.
    else r.mark('raft/election/won-before-own-vote')
  }
}

/** Leads the term that it won. */
function becomeLeader(r: RaftState): void {
  assert(r.role === 'candidate' && r.vote === r.id, 'a leader won its term')
  r.role = 'leader'
  r.leader = r.id
  r.ledLast = true
  r.electionDeadline = Number.POSITIVE_INFINITY
  r.votes.clear()
  r.fetch = undefined
  r.leaderSince = r.now
  r.tookOverAt = r.transferring && r.leaderlessAt.size > 0 ? r.now : undefined
  r.busyAt = r.now
  r.handOverAfter = r.now + 2 * r.options.electionTimeoutMs
  r.leaseUntil = Number.NEGATIVE_INFINITY
  abandonTransfer(r)
  r.peers = []
  r.progress.clear()
  trackMembers(r)
  // An entry of its own term shows the commit index (Ongaro, section 6.4) and commits the entries
  // of earlier terms; there is no read and no membership change before it is committed.
  appendNoop(r)
  r.termStart = r.log.lastIndex
  // These entries announce the leader until the first round.
  broadcastAppend(r)
  startHeartbeats(r)
  barriers.addForwarded(r)
  passToRelay(r)
  r.event('become-leader', { index: r.log.lastIndex })
}

/** Answers a request for a vote of this or a later term. */
export function handleVote(r: RaftState, from: NodeId, m: VoteRequest): void {
  const { candidate } = m
  if (shielded(r, m)) {
    r.mark('raft/election/shielded')
    tellRemoved(r, m)
    if (m.pre) {
      if (from === candidate && isMember(r.membership, from)) r.leaderlessAt.set(from, r.now)
      rejectVote(r, from, m)
    }
    return
  }
  if (!m.pre && !r.options.preVote && isOutsider(r, m)) {
    r.mark('raft/election/outsider-ignored')
    standIn(r)
    return
  }
  if (!m.pre && m.term > r.term) becomeFollower(r, m.term, undefined)
  const free = r.vote === candidate || (r.vote === undefined && r.leader === undefined)
  const may = m.pre ? m.term > r.term || (m.term === r.term && free) : m.term === r.term && free
  if (may && !r.amnesiac && acceptable(r, m)) {
    grantVote(r, from, m)
  } else {
    if (may && r.amnesiac) tellLoss(r, m)
    rejectVote(r, from, m)
  }
}

/**
 * Whether there is a live leader, or one that may rely on its lease, so that this replica must
 * reject other candidates. The leader may campaign itself, and may ask another voter to (Ongaro,
 * sections 4.2.3, 6.4.1).
 */
function shielded(r: RaftState, m: VoteRequest): boolean {
  if (m.transfer || m.term < r.term) return false
  if (r.now < r.silentUntil) return true
  if (!r.options.checkQuorum) return false
  if (r.role === 'leader') return true
  return r.heardFrom !== m.candidate && r.now < r.heardAt + r.options.electionTimeoutMs
}

/**
 * Whether a candidate was removed and lacks the entry that says so. Without pre-vote it raises its term for ever, but
 * only at the members that it knows: a voter that it does not know would always campaign in a term that is over.
 * Like all protection from such candidates, this belongs to check-quorum (Ongaro, section 4.2.3).
 */
function isOutsider(r: RaftState, m: VoteRequest): boolean {
  // One that has lost its disk may have entries and know no members yet. The other one of two waits for its answer.
  if (!knowsRole(r)) return false
  if (!r.options.checkQuorum || isVoter(r.membership, m.candidate)) return false
  return !upToDate(m.lastIndex, m.lastTerm, r.log.lastIndex, r.log.lastEpoch)
}

function acceptable(r: RaftState, m: VoteRequest): boolean {
  if (keepsLead(r, m)) return false
  const { log } = r
  if (!upToDate(m.lastIndex, m.lastTerm, log.lastIndex, log.lastEpoch)) {
    standIn(r)
    return false
  }
  if (upToDate(m.lastIndex, m.lastTerm, r.lostIndex, r.lostTerm)) return true
  // An unreadable entry that the candidate has too may have added a third member, which committed the later ones.
  const sharesNone = m.lastIndex <= log.lastIndex
  if (sharesNone && r.lostUndecided && isOneOfTwo(r, m.candidate)) {
    r.mark('raft/election/lost-entry-undecided')
    return true
  }
  r.mark('raft/election/below-lost-entry')
  return false
}

/**
 * Whether the last leader of two has the same log as a candidate that it has removed. After a vote for that one it would
 * no longer be the last leader, which alone is elected if the other voter has lost its disk.
 */
function keepsLead(r: RaftState, m: VoteRequest): boolean {
  if (isVoter(r.membership, m.candidate) || !isOneOfTwo(r, r.id) || !r.ledLast) return false
  return promotable(r) && m.lastIndex === r.log.lastIndex && m.lastTerm === r.log.lastEpoch
}

function grantVote(r: RaftState, to: NodeId, m: VoteRequest): void {
  const { candidate } = m
  if (m.relay) relay(r, m)
  const reply = voteReply(r, m, m.term, true)
  if (m.pre) {
    r.out.send(to, reply)
    return
  }
  if (r.role !== 'follower') becomeFollower(r, r.term, undefined)
  r.vote = candidate
  r.ledLast = false
  r.out.hardStateChanged = true
  noteSetback(r)
  resetElectionDeadline(r)
  r.event('grant-vote', { to: candidate })
  r.out.sendAfterPersist(to, reply)
}

/**
 * Relays a request that this replica itself grants. A vote is a durable statement of the voter, so
 * its route does not matter. If no replica with all committed entries reaches a quorum directly,
 * one of them is elected in this way, and replicates the entries to the members that it reaches.
 */
function relay(r: RaftState, m: VoteRequest): void {
  // A witness passes on neither entries nor leadership, so such elections would only delay the other candidates.
  if (r.membership.witnesses.includes(r.id) && !needsWitnessRelay(r)) return
  r.mark('raft/election/passed-on')
  for (const id of votersOf(r)) {
    if (id !== r.id && id !== m.candidate) r.out.send(id, { ...m, relay: false })
  }
}

/**
 * Whether a candidate may be of use that only a witness can get elected. One whose entries can go further has four votes
 * anyway: its own and those of the witness, a neighbour and that one's neighbour. They are a majority of up to seven
 * voters. With slack, the winner may commit without the voters that it does not reach. A candidate whose removal is
 * not committed has no vote of its own, and may lack one.
 */
function needsWitnessRelay({ membership, options }: RaftState): boolean {
  return membership.voters.length > 7 || membership.outgoing.length > 0 || options.commitSlack > 0
}

function voteReply(r: RaftState, m: VoteRequest, term: Epoch, granted: boolean): VoteReply {
  const { pre, candidate } = m
  return { type: 'voteReply', term, pre, granted, candidate, voter: r.id }
}

/** Refuses a vote and returns its own term, which may be newer than the candidate's. */
export function rejectVote(r: RaftState, to: NodeId, m: VoteRequest): void {
  r.out.sendAfterPersist(to, voteReply(r, m, r.term, false))
}

/** Counts an answer. Each voter counts once, also if a message is repeated. */
export function handleVoteReply(r: RaftState, from: NodeId, m: VoteReply): void {
  const asked = m.pre
    ? r.role === 'pre-candidate' && (!m.granted || m.term === r.term + 1)
    : r.role === 'candidate' && m.term === r.term
  if (!asked) {
    r.mark('raft/election/late-vote')
    return
  }
  if (!isVoter(r.membership, m.voter)) return
  if (from !== m.voter && m.granted) r.relayedBy = from
  if (!r.votes.has(m.voter)) r.votes.set(m.voter, m.granted)
  tally(r)
}

/**
 * Records a voter that answers a relayed campaign. An answer that is too late counts for the next election: over a slow link,
 * it may always be.
 */
export function noteRelay(r: RaftState, from: NodeId): void {
  // Of up to five voters, one that relays a vote reaches a majority: itself, that voter and the candidate.
  if (r.relaying && votersOf(r).size > 5 && !r.relays.includes(from)) r.relays = [...r.relays, from]
}

/** It gives no vote without its state, and says why: the candidate may need none. */
function tellLoss(r: RaftState, m: VoteRequest): void {
  r.mark('raft/election/amnesiac-refuses')
  // A candidate ignores what is of an earlier term than its own.
  const term = m.pre ? m.term - 1 : r.term
  r.out.sendAfterPersist(m.candidate, { ...heartbeatReply(r, 0), term })
}

/**
 * The other one of two voters has lost its state, and gives no vote before a leader readmits it. Since this replica
 * led, no other leader was elected and nothing was committed without it, so that it needs none.
 */
export function handleLoss(r: RaftState, from: NodeId, m: HeartbeatReply): void {
  if (m.blank === 0 || (r.role !== 'pre-candidate' && r.role !== 'candidate')) return
  if (!r.ledLast || !isOneOfTwo(r, r.id) || !isVoter(r.membership, from)) return
  r.mark('raft/election/needs-no-vote')
  r.votes.set(from, true)
  tally(r)
}

/** The leader has asked this replica to take over. */
export function handleTimeoutNow(r: RaftState): void {
  if (!promotable(r)) {
    r.mark('raft/transfer/not-promotable')
    return
  }
  campaign(r, true)
}
