// One replica of Raft: its state, and what each event does to it. Log indexes begin at 1.
module raft {
  import common.* from "./common"

  /// `outgoing` is empty outside joint consensus.
  type Members = { version: int, voters: Set[Id], outgoing: Set[Id], learners: Set[Id] }
  type Content = Noop | Command(int) | Membership(Members)
  type Entry = { term: int, content: Content }

  type Request =
    { candidate: Id, pre: bool, relay: bool, transfer: bool, lastIndex: int, lastTerm: int }
  type Reply = { candidate: Id, voter: Id, pre: bool, granted: bool }
  type Entries = { seq: int, prevIndex: int, prevTerm: int, entries: List[Entry], commit: int }
  type Snapshot = { seq: int, log: List[Entry], initial: Members }
  /// `blank` is the incarnation of a sender that lost its disk, and otherwise 0.
  type Ack = { seq: int, ok: bool, index: int, blank: int }
  /// `vouch` is the incarnation that is readmitted, or 0.
  type Beat = { round: int, commit: int, vouch: int }
  type Body =
    | Vote(Request)
    | VoteReply(Reply)
    | Append(Entries)
    | Offer(Snapshot)
    | AppendReply(Ack)
    | Heartbeat(Beat)
    | HeartbeatReply({ round: int, blank: int })
    | TimeoutNow
  type Message = { src: Id, dst: Id, term: int, body: Body }

  /// A leader's record of another member.
  type Peer = {
    matched: int,
    answered: bool,
    blank: int,
    // Answers to appends up to `staleSeq`, and to rounds up to `staleRound`, may predate the loss.
    staleSeq: int,
    staleRound: int,
    // The first membership entry after the loss was noticed, or 0.
    readmitIndex: int,
  }

  type Replica = {
    id: Id, preVote: bool, incarnation: int,
    // Durable. The log is durable up to `stable`; up to `base` it exists only as a snapshot.
    term: int, vote: Id, amnesiac: bool, initial: Members,
    log: List[Entry], stable: int, base: int, snapshot: int, storedCommit: int,
    // Volatile. `verified`: how far the log is known to match that of this term's leader.
    role: str, leader: Id, commit: int, applied: int, verified: int, refilling: bool, ledLast: bool,
    // Whether this step writes the hard state, and whether the next append will.
    dirty: bool, overdue: bool,
    // A candidate's.
    granted: Set[Id], refused: Set[Id], relaying: bool, relayedBy: Id,
    // A leader's.
    peers: Id -> Peer, termStart: int, seq: int, round: int, transferee: Id,
    // The messages of the last step.
    out: List[Message],
  }

  pure def group(voters: Set[Id], learners: Set[Id]): Members =
    { version: 1, voters: voters, outgoing: Set(), learners: learners }
  pure val UNKNOWN = group(Set(), Set())

  /// A replica on an empty disk. Unless it founds the group, it may have voted before.
  pure def fresh(id: Id, initial: Members, preVote: bool): Replica = {
    id: id, preVote: preVote, incarnation: 1,
    term: 0, vote: NONE, amnesiac: initial == UNKNOWN, initial: initial,
    log: [], stable: 0, base: 0, snapshot: 0, storedCommit: 0,
    role: "follower", leader: NONE, commit: 0, applied: 0, verified: 0,
    refilling: false, ledLast: false, dirty: false, overdue: false,
    granted: Set(), refused: Set(), relaying: false, relayedBy: NONE,
    peers: Map(), termStart: 0, seq: 0, round: 0, transferee: NONE, out: [],
  }

  // Logs and memberships. A membership is in force as soon as it is in the log.

  pure def termAt(log: List[Entry], index: int): int =
    if (index == 0) 0 else if (index > log.length()) -1 else log[index - 1].term
  pure def lastIndex(r: Replica): int = r.log.length()
  pure def lastTerm(r: Replica): int = r.log.termAt(r.lastIndex())
  pure def membersAt(r: Replica, index: int): Members =
    r.log.take(index).foldl(r.initial, (before, e) =>
      match e.content { | Membership(c) => c | _ => before })
  pure def members(r: Replica): Members = r.membersAt(r.lastIndex())
  pure def membersIndex(r: Replica): int =
    range(r.base, r.lastIndex()).foldl(r.base, (before, i) =>
      match r.log[i].content { | Membership(_) => i + 1 | _ => before })
  pure def allVoters(c: Members): Set[Id] = c.voters.union(c.outgoing)
  pure def everyone(c: Members): Set[Id] = c.allVoters().union(c.learners)
  pure def isQuorum(ids: Set[Id], c: Members): bool =
    ids.isMajority(c.voters) and ids.isMajority(c.outgoing)
  pure def isVoter(r: Replica): bool = r.members().allVoters().contains(r.id)

  /// No membership from the committed one on elects a leader without this replica.
  pure def isIndispensable(r: Replica): bool =
    r.commit.to(r.lastIndex()).forall(i => not(IDS.exclude(Set(r.id)).isQuorum(r.membersAt(i))))
  pure def isOneOfTwo(r: Replica): bool = r.members().everyone().size() <= 2 and r.isIndispensable()

  pure def sendIn(r: Replica, term: int, dst: Id, body: Body): Replica =
    { ...r, out: r.out.append({ src: r.id, dst: dst, term: term, body: body }) }
  pure def send(r: Replica, dst: Id, body: Body): Replica = r.sendIn(r.term, dst, body)
  pure def blank(r: Replica): int = if (r.amnesiac) r.incarnation else 0

  pure def stepDown(r: Replica): Replica = { ...r, role: "follower", leader: NONE, peers: Map() }
  pure def enterTerm(r: Replica, term: int): Replica =
    if (term <= r.term) r else { ...r.stepDown(), term: term, vote: NONE, verified: 0, dirty: true }

  // The leader

  pure def appendOwn(r: Replica, content: Content): Replica =
    { ...r, log: r.log.append({ term: r.term, content: content }) }

  pure def trackPeers(r: Replica): Replica = {
    ...r,
    peers: r.members().everyone().exclude(Set(r.id)).mapBy(i =>
      if (r.peers.keys().contains(i)) r.peers.get(i)
      else { matched: 0, answered: false, blank: 0, staleSeq: r.seq, staleRound: 0, readmitIndex: 0 })
  }
  pure def withPeer(r: Replica, id: Id, p: Peer): Replica = { ...r, peers: r.peers.set(id, p) }
  pure def peersWhere(r: Replica, holds: Peer => bool): Set[Id] =
    r.peers.keys().filter(i => holds(r.peers.get(i)))
  pure def awaitsEntry(p: Peer): bool = p.blank != 0 and p.readmitIndex == 0

  pure def appendMembers(r: Replica, c: Members): Replica =
    r.peersWhere(awaitsEntry)
      .fold(r, (s, i) => s.withPeer(i, { ...r.peers.get(i), readmitIndex: r.lastIndex() + 1 }))
      .appendOwn(Membership(c))
      .trackPeers()

  /// A peer that lost its disk counts only for a leader that cannot have been replaced.
  pure def counts(r: Replica, p: Peer): bool =
    p.blank == 0 or (if (r.commit >= r.termStart) r.isIndispensable() else r.isOneOfTwo())

  /// A heartbeat readmits a peer that holds its membership entry, once that is committed.
  pure def sendHeartbeats(r: Replica): Replica =
    r.peers.keys().sorted().foldl(r, (s, i) => {
      pure val p = r.peers.get(i)
      pure val commit = min(p.matched, r.commit)
      pure val vouch = if (p.readmitIndex > 0 and commit >= p.readmitIndex) p.blank else 0
      s.send(i, Heartbeat({ round: r.round, commit: commit, vouch: vouch }))
    })

  pure def afterCommit(r: Replica): Replica =
    if (r.membersIndex() > r.commit) r
    else {
      pure val c = r.members()
      pure val s = { ...r, dirty: r.dirty or (c.voters.size() <= 2 and r.storedCommit < r.membersIndex()) }
      if (c.outgoing != Set()) s.appendMembers({ ...c, version: c.version + 1, outgoing: Set() })
      else if (r.isVoter()) s
      else s.sendHeartbeats().stepDown()
    }

  /// Commits the last entry of this term that a quorum has stored.
  pure def maybeCommit(r: Replica): Replica = {
    pure val c = r.members()
    pure val index = range(r.commit + 1, r.lastIndex() + 1).foldl(0, (best, i) => {
      pure val own = if (r.stable >= i) Set(r.id) else Set()
      pure val holders = r.peersWhere(p => p.matched >= i and r.counts(p)).union(own)
      if (r.log.termAt(i) == r.term and holders.isQuorum(c)) i else best
    })
    if (r.role != "leader" or index == 0) r else afterCommit({ ...r, commit: index })
  }

  pure def takesEntries(r: Replica): bool = r.role == "leader" and r.transferee == NONE

  /// A round of heartbeats, after an entry that repeats the members if a peer needs one.
  pure def beat(r: Replica): Replica = {
    pure val restates = and {
      r.peersWhere(awaitsEntry) != Set(),
      r.takesEntries(),
      r.commit >= max(r.termStart, r.membersIndex()),
      r.peersWhere(p => p.blank == 0 or (p.matched > 0 and r.counts(p)))
        .union(Set(r.id)).isQuorum(r.members()),
    }
    pure val s = if (restates) r.appendMembers(r.members()) else r
    sendHeartbeats({ ...s, round: r.round + 1 })
  }

  /// One change at a time, after a commit in this term; new voters are learners that have caught up.
  pure def mayChange(r: Replica, target: Members): bool = {
    pure val c = r.members()
    and {
      r.takesEntries() and r.commit >= r.termStart,
      c == r.membersAt(r.commit) and c.outgoing == Set(),
      target != group(c.voters, c.learners) and target.voters != Set(),
      target.learners.intersect(target.voters.union(c.voters)) == Set(),
      target.voters.exclude(c.voters)
        .subseteq(r.peersWhere(p => p.blank == 0 and p.matched >= max(1, r.membersIndex()))),
      target.voters == c.voters
        or r.peersWhere(p => p.answered and p.blank == 0).union(Set(r.id)).isQuorum(target),
    }
  }

  /// A change of more than one voter goes through joint consensus.
  pure def change(r: Replica, target: Members): Replica = {
    pure val before = r.members().voters
    pure val changed = before.union(target.voters).exclude(before.intersect(target.voters))
    r.appendMembers(
      { ...target, version: r.members().version + 1, outgoing: if (changed.size() > 1) before else Set() })
  }

  /// Entries leave before they are durable, unless they make another replica the only voter.
  pure def maySend(r: Replica): bool =
    r.stable == r.lastIndex() or r.isVoter() or r.members().voters.size() > 1

  pure def replicate(r: Replica, dst: Id, prev: int, last: int): Replica =
    send({ ...r, seq: r.seq + 1 }, dst, Append({
      seq: r.seq + 1, prevIndex: prev, prevTerm: r.log.termAt(prev),
      entries: r.log.take(last).drop(prev), commit: r.commit,
    }))

  pure def offerSnapshot(r: Replica, dst: Id): Replica =
    send({ ...r, seq: r.seq + 1, snapshot: r.commit }, dst,
      Offer({ seq: r.seq + 1, log: r.log.take(r.commit), initial: r.membersAt(r.commit) }))

  /// A new incarnation voids all acknowledgements. Only the answer to a later round ends the loss.
  pure def noteAnswer(r: Replica, src: Id, incarnation: int, round: int): Replica = {
    pure val p = { ...r.peers.get(src), answered: true }
    if (incarnation != 0 and incarnation != p.blank)
      r.withPeer(src,
        { ...p, blank: incarnation, matched: 0, staleSeq: r.seq, staleRound: r.round, readmitIndex: 0 })
    else if (incarnation == 0 and p.blank != 0 and round > p.staleRound)
      r.withPeer(src, { ...p, blank: 0 }).maybeCommit()
    else r.withPeer(src, p)
  }

  pure def onAck(r: Replica, src: Id, a: Ack): Replica = {
    pure val s = r.noteAnswer(src, a.blank, 0)
    pure val p = s.peers.get(src)
    if (a.seq <= p.staleSeq or a.index <= p.matched) s
    else s.withPeer(src, { ...p, matched: a.index }).maybeCommit()
  }

  // Elections

  /// A replica whose removal is not committed may have the only log that can win.
  pure def mayCampaign(r: Replica): bool = and {
    r.role != "leader" and not(r.amnesiac) and not(r.refilling),
    r.isVoter() or r.membersAt(r.commit).allVoters().contains(r.id),
  }

  /// A leader that needed a relay transfers its leadership to it.
  pure def becomeLeader(r: Replica): Replica = trackPeers({
    ...r.appendOwn(Noop),
    role: "leader", leader: r.id, ledLast: true, termStart: r.lastIndex() + 1, round: 0,
    transferee: if (r.members().voters.contains(r.relayedBy)) r.relayedBy else NONE,
  })

  pure def askVoters(r: Replica, term: int, q: Request): Replica =
    r.members().allVoters().exclude(Set(r.id, q.candidate)).sorted()
      .foldl(r, (s, i) => s.sendIn(term, i, Vote(q)))

  pure def requestVotes(r: Replica, pre: bool, transfer: bool): Replica =
    askVoters({ ...r, leader: NONE, granted: Set(r.id), refused: Set() }, if (pre) r.term + 1 else r.term, {
      candidate: r.id, pre: pre, relay: r.relaying, transfer: transfer,
      lastIndex: r.lastIndex(), lastTerm: r.lastTerm(),
    })

  pure def becomeCandidate(r: Replica, transfer: bool): Replica = {
    pure val s = requestVotes({ ...r, role: "candidate", term: r.term + 1, vote: r.id, dirty: true }, false, transfer)
    if (s.granted.isQuorum(s.members())) s.becomeLeader() else s
  }

  pure def tally(r: Replica): Replica =
    if (r.granted.isQuorum(r.members()))
      if (r.role == "candidate") r.becomeLeader() else r.becomeCandidate(false)
    else if (IDS.exclude(r.refused).isQuorum(r.members())) r
    else r.stepDown()

  /// After a campaign without a result, the next one asks voters to relay its requests.
  pure def campaign(r: Replica, transfer: bool): Replica = {
    pure val s = { ...r, relaying: r.role != "follower", relayedBy: NONE }
    if (r.preVote and not(transfer) and (not(r.isVoter()) or r.members().everyone().size() > 1))
      requestVotes({ ...s, role: "pre-candidate" }, true, false).tally()
    else s.becomeCandidate(transfer)
  }

  pure def onVote(before: Replica, src: Id, term: int, q: Request): Replica = {
    pure val r = if (q.pre) before else before.enterTerm(term)
    pure val isFree = term > r.term
      or (term == r.term and (r.vote == q.candidate or (r.vote == NONE and r.leader == NONE)))
    pure val isUpToDate = q.lastTerm > r.lastTerm()
      or (q.lastTerm == r.lastTerm() and q.lastIndex >= r.lastIndex())
    pure val refusal = { candidate: q.candidate, voter: r.id, pre: q.pre, granted: false }
    if (isFree and r.amnesiac)
      r.sendIn(if (q.pre) term - 1 else term, q.candidate, HeartbeatReply({ round: 0, blank: r.blank() }))
        .send(src, VoteReply(refusal))
    else if (isFree and isUpToDate) {
      pure val voted =
        if (q.pre) r else { ...r, role: "follower", vote: q.candidate, ledLast: false, dirty: true }
      pure val relayed = if (q.relay) voted.askVoters(term, { ...q, relay: false }) else voted
      relayed.sendIn(term, src, VoteReply({ ...refusal, granted: true }))
    } else r.send(src, VoteReply(refusal))
  }

  /// A vote counts for its voter, by any route, and once.
  pure def countVote(r: Replica, src: Id, term: int, a: Reply): Replica = {
    pure val isAsked = and {
      r.role == (if (a.pre) "pre-candidate" else "candidate"),
      term == (if (a.pre and a.granted) r.term + 1 else r.term),
      r.members().allVoters().contains(a.voter),
    }
    pure val s = if (a.granted and src != a.voter) { ...r, relayedBy: src } else r
    if (not(isAsked)) r
    else if (r.granted.union(r.refused).contains(a.voter)) s
    else if (a.granted) tally({ ...s, granted: r.granted.union(Set(a.voter)) })
    else tally({ ...s, refused: r.refused.union(Set(a.voter)) })
  }

  pure def onVoteReply(r: Replica, src: Id, term: int, a: Reply): Replica =
    if (a.candidate == r.id) countVote(if (a.pre and a.granted) r else r.enterTerm(term), src, term, a)
    else if (r.members().everyone().contains(a.candidate)) r.sendIn(term, a.candidate, VoteReply(a))
    else r

  /// The last leader of two needs no vote from the other one if that has lost its disk.
  pure def onLoss(r: Replica, src: Id): Replica =
    if (Set("pre-candidate", "candidate").contains(r.role) and r.ledLast and r.isOneOfTwo())
      tally({ ...r, granted: r.granted.union(Set(src)) })
    else r

  // The follower

  /// A candidate that lost gives its vote to the winner; see `restart`.
  pure def follow(r: Replica, leader: Id): Replica = {
    pure val s = { ...r, role: "follower", leader: leader, ledLast: false }
    if (r.vote == r.id) { ...s, vote: leader, dirty: true } else s
  }

  pure def acknowledge(r: Replica, seq: int, ok: bool, index: int): Replica =
    r.send(r.leader, AppendReply({ seq: seq, ok: ok, index: index, blank: r.blank() }))

  pure def onAppend(r: Replica, a: Entries): Replica = {
    pure val last = a.prevIndex + a.entries.length()
    if (a.prevIndex < r.commit and last <= r.commit) r.acknowledge(a.seq, true, r.commit)
    else if (a.prevIndex >= r.commit and r.log.termAt(a.prevIndex) != a.prevTerm)
      r.acknowledge(a.seq, false, a.prevIndex)
    else {
      pure val kept = max(a.prevIndex, r.commit)
      pure val log = r.log.merge(r.log.take(kept).concat(a.entries.drop(kept - a.prevIndex)))
      pure val commit = max(r.commit, min(a.commit, last))
      acknowledge({
        ...r, log: log, commit: commit, verified: max(r.verified, last),
        dirty: r.dirty or (r.overdue and log != r.log and commit != r.storedCommit),
      }, a.seq, true, last)
    }
  }

  /// A refill replaces the applied state and keeps the rest of the log, which others count on.
  pure def onOffer(r: Replica, o: Snapshot): Replica = {
    pure val index = o.log.length()
    pure val s = { ...r, commit: max(r.commit, index) }
    pure val complete = o.log.isPrefixOf(r.log)
    // A log that needs no snapshot is acknowledged at once, also if a refill fetches the snapshot.
    pure val answered = if (complete) s.acknowledge(o.seq, true, s.commit) else s
    if (complete and not(r.refilling and index > r.applied)) answered
    else acknowledge({
      ...answered, log: r.log.merge(o.log), base: index, snapshot: index, refilling: false, dirty: true,
      initial: if (complete) r.initial else o.initial,
    }, o.seq, true, index)
  }

  /// A readmitted voter may have voted in this term before its loss, so it does not vote in it again.
  pure def onHeartbeat(r: Replica, h: Beat): Replica = {
    pure val s =
      if (r.amnesiac and h.vouch == r.incarnation)
        { ...r, amnesiac: false, vote: if (r.vote == NONE) r.leader else r.vote, dirty: true }
      else r
    pure val commit = max(r.commit, min(h.commit, if (s.amnesiac) r.verified else r.lastIndex()))
    // The answer leaves before the readmission is durable, and does not report it.
    send({ ...s, commit: commit }, r.leader, HeartbeatReply({ round: h.round, blank: r.blank() }))
  }

  pure def beginRefill(r: Replica): Replica = { ...r, role: "follower", refilling: true }

  // Messages, the disk and faults

  pure def receive(before: Replica, m: Message): Replica = {
    pure val r = before.enterTerm(m.term)
    pure val isStale = m.term < before.term
    pure val rebuffed = r.send(m.src, HeartbeatReply({ round: 0, blank: r.blank() }))
    pure val led = r.follow(m.src)
    match m.body {
      | Vote(q) => before.onVote(m.src, m.term, q)
      | VoteReply(a) => before.onVoteReply(m.src, m.term, a)
      | Append(a) => if (isStale) rebuffed else led.onAppend(a)
      | Offer(o) => if (isStale) rebuffed else led.onOffer(o)
      | Heartbeat(h) => if (isStale) rebuffed else led.onHeartbeat(h)
      | TimeoutNow => if (isStale) r else if (led.mayCampaign()) led.campaign(true) else led
      | AppendReply(a) => if (not(isStale) and r.peers.keys().contains(m.src)) r.onAck(m.src, a) else r
      | HeartbeatReply(h) => if (isStale) r else {
          pure val s = if (h.blank == 0) r else r.onLoss(m.src)
          if (s.peers.keys().contains(m.src)) s.noteAnswer(m.src, h.blank, h.round) else s
        }
    }
  }

  /// One write. The commit index is stored only together with the rest of the hard state.
  pure def write(r: Replica): Replica =
    if (not(r.dirty) and r.stable == r.lastIndex()) r
    else {
      // A leader that is the only voter commits its membership by this write.
      pure val own = if (r.role == "leader" and r.members().allVoters() == Set(r.id)) r.membersIndex() else 0
      pure val s =
        if (r.dirty or r.storedCommit < own) { ...r, dirty: false, overdue: false, storedCommit: max(r.commit, own) }
        else r
      maybeCommit({ ...s, stable: r.lastIndex() })
    }

  /// Completes a write and those that it causes, and applies what is committed once the members are known.
  pure def settle(r: Replica): Replica = {
    pure val s = range(0, 3).foldl(r, (t, _) => t.write())
    if (s.refilling or s.members() == UNKNOWN) s else { ...s, applied: s.commit }
  }

  pure def loseDisk(r: Replica): Replica =
    { ...fresh(r.id, UNKNOWN, r.preVote), incarnation: r.incarnation + 1 }

  /// Only a leader has entries of the term in which its vote is for itself.
  pure def restart(r: Replica): Replica = {
    ...r.loseDisk(),
    term: r.term, vote: r.vote, amnesiac: r.amnesiac, initial: r.initial,
    log: r.log.take(r.stable), stable: r.stable, base: max(r.base, r.snapshot), snapshot: r.snapshot,
    storedCommit: r.storedCommit, commit: max(r.storedCommit, r.snapshot), overdue: true,
    ledLast: r.vote == r.id and r.log.termAt(r.stable) == r.term,
  }
}
