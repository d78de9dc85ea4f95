// Leader election (Raft, section 5.2): campaigning, granting votes and counting them.
//
//   follower --timeout--> pre-candidate --quorum--> candidate --quorum--> leader
//
// The paper has neither the pre-candidate (see `becomePreCandidate`) nor campaigns at the leader's
// request (leader/transfer.ts). For its rules alone, read `pre` and `transfer` as false.
//
// A term has at most one leader, because each voter votes once per term and any two election
// quorums share a voter. A vote therefore counts only once it is durable. If B voted for A in term
// 3, restarted without that record and voted for C, both A and C would lead term 3.
import type { Epoch, NodeId } from '@quorate/core'
import { assert, isVoter, membersOf } from '@quorate/core'
import {
  abandonTransfer,
  agreesGone,
  noLeaseDemand,
  noteElected,
  startHeartbeats,
} from '@quorate/core/internal'
import { delayAutomaticTransfer, noteLeaderless } from './extensions/automatic-transfer.ts'
import { coversLostEntries } from './extensions/damaged-log.ts'
import { takeEarlyCampaign, yieldToEarlyCandidate } from './extensions/fast-failover.ts'
import { becomeFallback, noteFailedElection, waitForLeader } from './extensions/priority.ts'
import {
  noteRelayedVote,
  prepareRelay,
  relayVoteRequest,
  transferToRelay,
} from './extensions/relay.ts'
import { isRemovedCandidate, notifyRemovedCandidate } from './extensions/removed-members.ts'
import { needsNoVote, staysLastLeader } from './extensions/two-voter.ts'
import { becomeFollower } from './follower/become-follower.ts'
import { promotable, resetElectionDeadline, upToDate } from './follower/election-timer.ts'
import { reportStateLoss } from './follower/heartbeats.ts'
import { trackMembers } from './leader/membership.ts'
import { appendNoop, broadcastAppend } from './leader/replication.ts'
import { barriers } from './leader/rounds.ts'
import { electionOutcome } from './state/quorums.ts'
import type { RaftState } from './state/state.ts'
import { voteRequest, votersOf } from './state/vote-request.ts'
import type { HeartbeatReply, VoteReply, VoteRequest } from './wire/messages.ts'

/** Starts a campaign when the election timer expires, if this replica may lead. */
export function handleElectionTimeout(r: RaftState): void {
  // A candidate whose vote is not durable has sent no request yet. Another campaign would wait for
  // the same disk, and its higher term would depose any leader that the others elect meanwhile.
  if (r.role === 'candidate' && r.durableSeq < r.voteSeq) resetElectionDeadline(r)
  else if (mayCampaign(r)) campaign(r, false)
  // Priorities: in plain Raft only a non-voter gets here, and it keeps waiting.
  else waitForLeader(r)
}

/**
 * Whether this replica campaigns when its timer expires. In plain Raft every voter does, as with
 * the default `priority` of 1.
 *
 * A priority-0 voter campaigns only as a fallback, or as the target of a transfer. That target
 * campaigns a second time, because only the requests of a second campaign are relayed.
 */
function mayCampaign(r: RaftState): boolean {
  return promotable(r) && (r.options.priority > 0 || r.isFallback || r.transferring)
}

/**
 * Campaigns, after a pre-vote unless that is switched off or the leader itself requested the
 * campaign. The caller has checked that this replica is {@link promotable}.
 */
function campaign(r: RaftState, transfer: boolean): void {
  assert(r.role !== 'leader', 'a leader does not campaign')
  if (!r.isVoter) r.mark('raft/election/leaving-campaigns')
  prepareRelay(r, transfer) // Relayed votes: not in plain Raft.
  const alone = r.isVoter && membersOf(r.membership).length === 1
  if (r.options.preVote && !transfer && !alone) becomePreCandidate(r)
  else becomeCandidate(r, transfer)
}

/**
 * Pre-vote (Ongaro, section 9.6): asks whether a quorum would vote for this replica in the next
 * term, without entering that term. A replica that cannot win then cannot disrupt the group.
 *
 * Example: A leads term 4, and C is cut off while its timer expires five times. Without pre-vote, C
 * returns in term 9, and its first response deposes A. With pre-vote, C asks five times about term
 * 5, reaches no quorum and stays in term 4. It follows A again at the next heartbeat.
 */
function becomePreCandidate(r: RaftState): void {
  r.role = 'pre-candidate'
  r.leader = undefined
  r.votes.clear()
  r.transferring = false
  resetElectionDeadline(r)
  r.event('become-pre-candidate', {})
  // A pre-vote promises nothing, so it need not be durable.
  r.votes.set(r.id, true)
  requestVotes(r, true, r.term + 1)
  tally(r)
}

/** Enters the next term, votes for itself and requests the other votes. */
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
  // Relayed votes: `relay` is false in plain Raft.
  const message = { ...voteRequest(r, pre, term), transfer: r.transferring, relay: r.relaying }
  for (const id of votersOf(r)) {
    if (id === r.id) continue
    // Voters judge the log that the request describes. If the request left before the log and the
    // term were durable, this replica could crash, campaign in the same term with a shorter log,
    // and win with votes that were meant for the longer log.
    if (pre) r.out.send(id, message)
    else r.out.sendAfterPersist(id, message)
  }
}

/** Counts the candidate's vote for itself once storage has confirmed it. */
export function ownVoteDurable(r: RaftState): void {
  if (r.role !== 'candidate' || r.durableSeq < r.voteSeq || r.votes.has(r.id)) return
  r.votes.set(r.id, true)
  tally(r)
}

/** Ends the pre-vote or the election as soon as the responses decide it. */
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

/** Initializes the leader's state, and appends the first entry of the term. */
function becomeLeader(r: RaftState): void {
  assert(r.role === 'candidate' && r.vote === r.id, 'a leader won its term')
  r.role = 'leader'
  r.leader = r.id
  r.electionDeadline = Number.POSITIVE_INFINITY
  r.votes.clear()
  r.fetch = undefined
  r.leaderSince = r.now
  r.leaseUntil = Number.NEGATIVE_INFINITY
  startExtensions(r) // Not in plain Raft.
  abandonTransfer(r)
  // Each peer gets a new record, with `next` just past this log and `match` at 0.
  r.peers = []
  r.progress.clear()
  trackMembers(r)
  // Committing this no-op commits all earlier entries; see `maybeCommit`. Until then the leader
  // does not know the commit index, so it holds reads and refuses membership changes.
  appendNoop(r)
  r.termStart = r.log.lastIndex
  // These entries announce the leader until the first round.
  broadcastAppend(r)
  startHeartbeats(r)
  // Reads that this replica had sent to the previous leader are now its own.
  barriers.addForwarded(r)
  transferToRelay(r) // Relayed votes: not in plain Raft.
  r.event('become-leader', { index: r.log.lastIndex })
}

/**
 * Handles a vote or pre-vote request of this or a later term. The request is granted if:
 *
 * 1. no live leader needs protection ({@link protectsLeader});
 * 2. this replica has voted for this candidate in that term, or has neither voted nor seen a leader;
 * 3. the candidate's log is up to date ({@link acceptsLog}).
 *
 * A replica that has lost its state (`hasLostState`, never in plain Raft) cannot check rules 2
 * and 3, and grants nothing.
 */
export function handleVote(r: RaftState, from: NodeId, m: VoteRequest): void {
  const { candidate } = m
  if (protectsLeader(r, m)) {
    r.mark('raft/election/shielded')
    notifyRemovedCandidate(r, m) // Removed members: not in plain Raft.
    if (m.pre) {
      noteLeaderless(r, from, candidate) // Automatic transfer: not in plain Raft.
      rejectVote(r, from, m)
    }
    return
  }
  // Removed members: not in plain Raft.
  if (!m.pre && !r.options.preVote && isRemovedCandidate(r, m)) {
    r.mark('raft/election/outsider-ignored')
    becomeFallback(r)
    return
  }
  if (!m.pre && m.term > r.term) becomeFollower(r, m.term, undefined)
  // Rule 2. A pre-vote asks about a term that this replica may not have entered, or voted in.
  const free = r.vote === candidate || (r.vote === undefined && r.leader === undefined)
  const may = m.pre ? m.term > r.term || (m.term === r.term && free) : m.term === r.term && free
  if (may && !r.hasLostState && acceptsLog(r, m)) {
    grantVote(r, from, m)
  } else {
    if (may && r.hasLostState) reportStateLoss(r, m) // Lost state: not in plain Raft.
    rejectVote(r, from, m)
  }
}

/**
 * Whether to refuse a candidate, without adopting its term, because a leader may be alive (Ongaro,
 * sections 4.2.3 and 6.4.1). This is the follower's half of check quorum, and leases depend on it.
 *
 * Example: A leads term 4, all logs are equal, and only the link between A and C fails. B's vote
 * would elect C in term 5, while A is healthy and still serves reads by its lease. But B has heard
 * from A within the last election timeout, so B refuses.
 *
 * A follower does not protect a leader from that leader's own campaign. A restarted replica has
 * forgotten its last contact, so it refuses every candidate for one election timeout. The target of
 * a transfer is exempt from all of this, because the leader has given up its lease.
 */
function protectsLeader(r: RaftState, m: VoteRequest): boolean {
  if (m.transfer || m.term < r.term) return false
  if (r.now < r.noVotesUntil) return true
  if (!r.options.checkQuorum) return false
  if (r.role === 'leader') return true
  if (agreesGone(r, m.candidate)) return false // Fast failover: never in plain Raft.
  return r.heardFrom !== m.candidate && r.now < r.heardAt + r.options.electionTimeoutMs
}

/**
 * The election restriction (Raft, section 5.4.1): a voter refuses a candidate whose log is less up
 * to date than its own. Entries flow only from leader to follower, so a new leader must already
 * have every committed entry. Each election quorum includes a voter that has them.
 *
 *     index  1 2 3 4
 *     A      1 1 2      led term 2, committed entry 3, and crashed
 *     B      1 1 2
 *     C      1 1 1 1    led term 1; entries 3 and 4 never left C
 *
 * C has the longest log, but as leader it would overwrite the committed entry 3. So last terms are
 * compared first, and length only breaks a tie: B refuses C, and C votes for B.
 */
function acceptsLog(r: RaftState, m: VoteRequest): boolean {
  if (staysLastLeader(r, m)) return false // Two-voter groups: never in plain Raft.
  const { log } = r
  if (!upToDate(m.lastIndex, m.lastTerm, log.lastIndex, log.lastEpoch)) {
    // Priorities: plain Raft only refuses.
    becomeFallback(r)
    return false
  }
  return coversLostEntries(r, m) // Damaged logs: true in plain Raft.
}

function grantVote(r: RaftState, to: NodeId, m: VoteRequest): void {
  const { candidate } = m
  if (m.relay) relayVoteRequest(r, m) // Relayed votes: not in plain Raft.
  const reply = voteReply(r, m, m.term, true)
  if (m.pre) {
    yieldToEarlyCandidate(r, m) // Fast failover: not in plain Raft.
    r.out.send(to, reply)
    return
  }
  if (r.role !== 'follower') becomeFollower(r, r.term, undefined)
  r.vote = candidate
  r.ledLast = false // Two-voter groups: not in plain Raft.
  r.out.hardStateChanged = true
  noteFailedElection(r) // Priorities: not in plain Raft.
  resetElectionDeadline(r)
  r.event('grant-vote', { to: candidate })
  r.out.sendAfterPersist(to, reply)
}

function voteReply(r: RaftState, m: VoteRequest, term: Epoch, granted: boolean): VoteReply {
  const { pre, candidate } = m
  return { type: 'voteReply', term, pre, granted, candidate, voter: r.id }
}

/** Refuses a vote and returns its own term, which may be newer than the candidate's. */
export function rejectVote(r: RaftState, to: NodeId, m: VoteRequest): void {
  r.out.sendAfterPersist(to, voteReply(r, m, r.term, false))
}

/** Counts a response. Each voter counts once, even if its message is duplicated. */
export function handleVoteReply(r: RaftState, from: NodeId, m: VoteReply): void {
  const asked = m.pre
    ? r.role === 'pre-candidate' && (!m.granted || m.term === r.term + 1)
    : r.role === 'candidate' && m.term === r.term
  if (!asked) {
    r.mark('raft/election/late-vote')
    return
  }
  if (!isVoter(r.membership, m.voter)) return
  noteRelayedVote(r, from, m) // Relayed votes: not in plain Raft, where `m.voter` is `from`.
  if (!r.votes.has(m.voter)) r.votes.set(m.voter, m.granted)
  tally(r)
}

/** Campaigns at once, as the target of a leadership transfer. */
export function handleTimeoutNow(r: RaftState): void {
  if (!promotable(r)) {
    r.mark('raft/transfer/not-promotable')
    return
  }
  campaign(r, true)
}

// --- Only for extensions: not in plain Raft ---

/** Records a new leader's election for two-voter groups, hibernation, transfers and failover. */
function startExtensions(r: RaftState): void {
  r.ledLast = true
  r.busyAt = r.now
  delayAutomaticTransfer(r)
  // Without check quorum, a leader that is cut off never steps down, and followers protect none.
  r.demand = r.reportsGonePeers && r.options.checkQuorum ? noLeaseDemand() : undefined
  noteElected(r, r.transferring)
}

/** Campaigns before the election timeout, because a quorum has found the leader gone. */
export function campaignEarly(r: RaftState): void {
  if (!takeEarlyCampaign(r)) return
  r.event('campaign-early', {})
  campaign(r, false)
}

/** Counts a report of lost state as a vote if the two-voter rule allows it: {@link needsNoVote}. */
export function handleStateLoss(r: RaftState, from: NodeId, m: HeartbeatReply): void {
  if (!needsNoVote(r, from, m)) return
  r.mark('raft/election/needs-no-vote')
  r.votes.set(from, true)
  tally(r)
}
