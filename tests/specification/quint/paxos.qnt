// One replica of Multi-Paxos: its state, and what each event does to it. Log indexes begin at 1.
module paxos {
  import common.* from "./common"

  type Config = { version: int, voters: Set[Id] }
  type Content = Command(int) | StopSign(Config)
  type Entry = { ballot: int, content: Content }

  /// What an acceptor reports with its promise. `blank`: it lost its disk and does not count.
  type Standing = { accepted: int, log: List[Entry], decided: int, blank: bool }
  type Entries = { prev: int, prevBallot: int, entries: List[Entry], syncTo: int, decided: int }
  type Ack = { index: int, gap: bool, blank: bool }
  type BeatReply = { round: int, decided: int, blank: bool, briefed: bool }
  /// A decided log, and the configuration in which it begins.
  type Donation = { log: List[Entry], initial: Config }
  type Body =
    | Prepare({ accepted: int, length: int, decided: int })
    | Promise(Standing)
    | Nack
    | Accept(Entries)
    | Accepted(Ack)
    | Decide(int)
    | Heartbeat({ round: int, decided: int })
    | HeartbeatReply(BeatReply)
    | Read(int)
    | ReadReply({ token: int, index: int })
    | Pulled(Donation)
    | Offer(Donation)
  type Message = { src: Id, dst: Id, config: int, ballot: int, body: Body }

  /// A leader's record of another voter.
  type Peer = { promised: bool, answered: bool, matched: int, round: int, blank: bool, briefed: bool }
  /// A read that waits for its index, and then for a round that begins after that; both -1 before.
  type Barrier = { src: Id, token: int, index: int, round: int }

  type Replica = {
    id: Id, incarnation: int,
    // Durable, the log up to `stable`. It may have lost votes in configurations up to `amnesiacUpTo`.
    promised: int, accepted: int, amnesiacUpTo: int, initial: Config,
    log: List[Entry], stable: int, snapshot: int, storedDecided: int,
    // Volatile. `dirty`: this step writes the hard state.
    role: str, leader: Id, config: Config, seen: int, decided: int, applied: int,
    refilling: bool, dirty: bool,
    // The leader that it has asked for a briefing in this configuration, and the answer, or -1.
    briefer: Id, briefingIndex: int,
    // A proposer's.
    promises: List[(Id, Standing)],
    // A leader's. It adopted a log of length `syncIndex` that was accepted in the ballot `adopted`.
    peers: Id -> Peer, adopted: int, syncIndex: int, round: int, confirmed: int,
    barriers: List[Barrier], target: Set[Id], joiners: Set[Id],
    // The messages of the last step.
    out: List[Message],
  }

  pure val UNKNOWN: Config = { version: 0, voters: Set() }
  /// Larger than every version.
  pure val UNBRIEFED = 1000000

  /// A replica on an empty disk. Unless it founds the group, it may have voted in any configuration.
  pure def fresh(id: Id, initial: Config): Replica = {
    id: id, incarnation: 1,
    promised: 0, accepted: 0, amnesiacUpTo: if (initial == UNKNOWN) UNBRIEFED else 0, initial: initial,
    log: [], stable: 0, snapshot: 0, storedDecided: 0,
    role: "follower", leader: NONE, config: initial, seen: 0, decided: 0, applied: 0,
    refilling: false, dirty: false, briefer: NONE, briefingIndex: -1, promises: [],
    peers: Map(), adopted: 0, syncIndex: 0, round: 0, confirmed: 0,
    barriers: [], target: Set(), joiners: Set(), out: [],
  }

  pure def lastIndex(r: Replica): int = r.log.length()
  pure def ballotAt(log: List[Entry], index: int): int =
    if (index == 0) 0 else if (index > log.length()) -1 else log[index - 1].ballot
  pure def configAfter(initial: Config, log: List[Entry]): Config =
    log.foldl(initial, (before, e) => match e.content { | StopSign(c) => c | _ => before })
  /// Nothing may follow a stop-sign until it is decided.
  pure def isSealed(r: Replica): bool = r.config.configAfter(r.log.drop(r.decided)) != r.config
  pure def isAmnesiac(r: Replica): bool = r.config.version <= r.amnesiacUpTo
  pure def isVoter(r: Replica): bool = r.config.voters.contains(r.id)
  pure def others(r: Replica): Set[Id] = r.config.voters.exclude(Set(r.id))
  pure def mayLead(r: Replica): bool = r.isVoter() and not(r.isAmnesiac()) and not(r.refilling)
  /// A voter that lost its disk counts only as one of two: the proposer was in every quorum.
  pure def counts(r: Replica, blank: bool): bool = not(blank) or r.config.voters.size() == 2

  pure def send(r: Replica, dst: Id, body: Body): Replica = {
    ...r,
    out: r.out.append({ src: r.id, dst: dst, config: r.config.version, ballot: r.promised, body: body }),
  }
  pure def sendAll(r: Replica, ids: Set[Id], body: Body): Replica =
    ids.sorted().foldl(r, (s, i) => s.send(i, body))

  pure def stepDown(r: Replica): Replica = {
    ...r, role: "follower", leader: NONE, promises: [],
    peers: Map(), barriers: [], target: Set(), joiners: Set(),
  }
  pure def promise(r: Replica, ballot: int): Replica =
    if (ballot <= r.promised) r else { ...r.stepDown(), promised: ballot, dirty: true }
  pure def preempt(r: Replica, ballot: int): Replica =
    { ...(if (r.role == "follower") r else r.stepDown()), seen: max(r.seen, ballot) }

  pure def standing(r: Replica): Standing =
    { accepted: r.accepted, log: r.log, decided: r.decided, blank: r.isAmnesiac() }
  pure def request(r: Replica): Body =
    Prepare({ accepted: r.accepted, length: r.lastIndex(), decided: r.decided })

  /// Phase 1a. A ballot is 4096 * round + 32 * priority + the rank of its owner among the voters.
  pure def prepare(r: Replica): Replica = {
    pure val rank = r.config.voters.filter(i => i < r.id).size()
    pure val ballot = (max(r.promised, r.seen) / 4096 + 1) * 4096 + 32 + rank
    sendAll({ ...r.promise(ballot), role: "preparing" }, r.others(), r.request())
  }

  /// A decided stop-sign begins the next configuration: promises stay, and nothing is accepted there yet.
  pure def decideUpTo(r: Replica, index: int): Replica = {
    pure val s = { ...r, decided: max(r.decided, min(index, r.lastIndex())) }
    pure val config = r.initial.configAfter(r.log.take(s.decided))
    pure val begun = { ...s.stepDown(), config: config, accepted: 0, briefer: NONE, briefingIndex: -1, dirty: true }
    if (config == r.config) s
    else if (r.role == "leader" and begun.mayLead()) begun.prepare()
    else begun
  }

  // The leader

  pure def withPeer(r: Replica, id: Id, p: Peer): Replica = { ...r, peers: r.peers.set(id, p) }
  pure def peersWhere(r: Replica, holds: Peer => bool): Set[Id] =
    r.peers.keys().filter(i => holds(r.peers.get(i)))
  pure def appendOwn(r: Replica, content: Content): Replica =
    { ...r, log: r.log.append({ ballot: r.promised, content: content }) }
  pure def mapBarriers(r: Replica, f: Barrier => Barrier): Replica =
    { ...r, barriers: r.barriers.foldl([], (list, b) => list.append(f(b))) }
  pure def awaitsRound(b: Barrier): bool = b.index >= 0 and b.round < 0

  /// A round is confirmed once the voters that have not answered it are too few to promise another ballot.
  /// Its reads are answered then.
  pure def confirm(r: Replica): Replica = {
    pure val confirmed = range(r.confirmed + 1, r.round + 1).foldl(r.confirmed, (best, round) =>
      if (r.peersWhere(p => p.round < round or not(r.counts(p.blank))).isMajority(r.config.voters)) best
      else round)
    pure def isDone(b: Barrier): bool = b.round >= 0 and b.round <= confirmed
    r.barriers.select(isDone).foldl(
      { ...r, confirmed: confirmed, barriers: r.barriers.select(b => not(isDone(b))) },
      (s, b) => s.send(b.src, ReadReply({ token: b.token, index: b.index })))
  }

  pure def startRound(r: Replica): Replica =
    mapBarriers({ ...r, round: r.round + 1 }, b => if (b.awaitsRound()) { ...b, round: r.round + 1 } else b)
      .sendAll(
        r.others().union(if (r.isSealed()) Set() else r.target.exclude(Set(r.id))),
        Heartbeat({ round: r.round + 1, decided: r.decided }))
      .confirm()

  /// Reads get their index once the adopted log is decided. At most two rounds are in flight for them.
  pure def serveReads(r: Replica): Replica =
    if (r.barriers == [] or r.decided < r.syncIndex) r
    else {
      pure val s = r.mapBarriers(b => if (b.index < 0) { ...b, index: r.decided } else b)
      if (r.others() == Set()) s.mapBarriers(b => { ...b, round: 0 }).confirm()
      else if (s.barriers.select(awaitsRound) != [] and r.round - r.confirmed < 2) s.startRound()
      else s
    }

  /// Decides what a majority has accepted in this ballot.
  pure def maybeDecide(r: Replica): Replica = {
    pure val index = range(r.decided + 1, r.lastIndex() + 1).foldl(0, (best, i) => {
      pure val own = if (r.stable >= i) Set(r.id) else Set()
      pure val holders = r.peersWhere(p => p.matched >= i and r.counts(p.blank)).union(own)
      if (holders.isMajority(r.config.voters)) i else best
    })
    if (r.role != "leader" or index == 0) r
    else {
      pure val s = sendAll({ ...r, decided: index }, r.peersWhere(p => p.matched >= index), Decide(index))
      // An adopted stop-sign may have been decided long ago: reads that waited for it belong to the next configuration.
      pure val ends = r.config.configAfter(r.log.slice(r.decided, index)) != r.config
      decideUpTo(if (ends) s else s.serveReads(), index)
    }
  }

  /// Phase 2a: the log from any index to its end.
  pure def replicate(r: Replica, dst: Id, prev: int): Replica = r.send(dst, Accept({
    prev: prev, prevBallot: r.log.ballotAt(prev), entries: r.log.drop(prev),
    syncTo: r.syncIndex, decided: r.decided,
  }))

  /// The stop-sign waits until all new voters are briefed and a majority of the target can vote.
  pure def sealWhenReady(r: Replica): Replica =
    if (and {
      r.target != Set() and not(r.isSealed()),
      r.target.exclude(r.config.voters).subseteq(r.joiners),
      r.peersWhere(p => p.answered and (p.briefed or not(p.blank)))
        .union(r.joiners).union(Set(r.id)).isMajority(r.target),
    }) r.appendOwn(StopSign({ version: r.config.version + 1, voters: r.target }))
    else r

  pure def mayChange(r: Replica): bool = r.role == "leader" and r.target == Set() and not(r.isSealed())

  pure def change(r: Replica, target: Set[Id]): Replica = {
    pure val s = sealWhenReady({ ...r, target: target })
    if (s.isSealed()) s else s.startRound()
  }

  /// A promise that shows less than its sender has acknowledged voids the acknowledgements.
  pure def notePromise(r: Replica, src: Id, s: Standing): Replica = {
    pure val p = r.peers.get(src)
    pure val shared =
      if (s.accepted == r.promised) s.log.length()
      else max(s.decided, if (s.accepted == r.adopted) min(s.log.length(), r.syncIndex) else 0)
    r.withPeer(src, {
      ...p, promised: true, answered: true, blank: p.blank or s.blank,
      matched: if (shared < p.matched) 0 else p.matched,
    })
  }

  pure def onAccepted(r: Replica, src: Id, a: Ack): Replica = {
    pure val p = { ...r.peers.get(src), answered: true, blank: r.peers.get(src).blank or a.blank }
    if (p.promised and a.index > p.matched) r.withPeer(src, { ...p, matched: a.index }).maybeDecide()
    else r.withPeer(src, p)
  }

  /// A briefed voter that lost its disk is readmitted by a configuration with the same voters.
  pure def onBeatReply(r: Replica, src: Id, ballot: int, h: BeatReply): Replica =
    if (not(r.others().contains(src)))
      if (h.briefed and r.target.contains(src)) sealWhenReady({ ...r, joiners: r.joiners.union(Set(src)) })
      else r
    else if (ballot > r.promised) r.preempt(ballot)
    else if (ballot < r.promised) r.send(src, r.request())
    else {
      pure val known = r.peers.get(src)
      pure val p = {
        ...known, answered: true, blank: known.blank or h.blank,
        // An answer from before the loss of its disk says nothing about its briefing since.
        briefed: if (known.blank and not(h.blank)) known.briefed else h.briefed,
        round: max(known.round, h.round),
      }
      pure val s = r.withPeer(src, p)
      pure val readmits = p.blank and p.briefed and r.mayChange() and r.decided >= r.syncIndex
      pure val t = confirm(if (readmits) s.change(r.config.voters) else s).serveReads()
      sealWhenReady(if (p.promised) t else t.send(src, t.request()))
    }

  // The proposer

  /// Adopts the log with the largest accepted ballot, the longest of those, and accepts it in its own.
  pure def lead(r: Replica): Replica = {
    pure val whole = r.promises.select(p => not(p._2.blank))
    pure val best = whole.foldl(whole.head(), (b, p) =>
      if (p._2.accepted > b._2.accepted
        or (p._2.accepted == b._2.accepted and p._2.log.length() > b._2.log.length())) p else b)
    pure val log = if (best._1 == r.id) r.log else best._2.log
    pure val decided = whole.foldl(r.decided, (d, p) => max(d, p._2.decided))
    pure val leading = {
      ...r, role: "leader", leader: r.id, promises: [], dirty: true, log: log, decided: decided,
      accepted: r.promised, adopted: best._2.accepted, syncIndex: log.length(), round: 0, confirmed: 0,
      peers: r.others().mapBy(_ =>
        { promised: false, answered: false, matched: 0, round: 0, blank: false, briefed: false }),
    }
    r.promises.drop(1).foldl(leading, (s, p) => s.notePromise(p._1, p._2)).startRound()
  }

  pure def countPromise(r: Replica, src: Id, reported: Standing): Replica = {
    pure val s = { ...r, promises: r.promises.select(p => p._1 != src).append((src, reported)) }
    pure val counted = s.promises.select(p => r.counts(p._2.blank)).toSet().map(p => p._1)
    if (counted.isMajority(r.config.voters)) s.lead() else s
  }

  // The acceptor

  /// Phase 1b, which is also the answer to a leader whose ballot is not the promised one.
  pure def onPrepare(r: Replica, m: Message): Replica =
    if (m.ballot < r.promised) r.send(m.src, Nack)
    else r.promise(m.ballot).send(m.src, Promise(r.standing()))

  pure def acknowledge(r: Replica, gap: bool): Replica =
    r.send(r.leader, Accepted({ index: r.lastIndex(), gap: gap, blank: r.isAmnesiac() }))
  pure def report(r: Replica): Replica =
    if (r.accepted == r.promised) r.acknowledge(false) else r.send(r.leader, Promise(r.standing()))

  /// A new log is written together with the hard state.
  pure def withLog(r: Replica, log: List[Entry]): Replica =
    { ...r, log: log, dirty: r.dirty or log != r.log }

  /// Phase 2b. The first acceptance in a ballot replaces what earlier ballots left undecided.
  pure def onAccept(r: Replica, a: Entries): Replica = {
    pure val isInStep = r.accepted == r.promised
    pure val kept =
      if (isInStep or r.log.ballotAt(r.lastIndex()) == r.promised) r.log else r.log.take(r.decided)
    if (r.log.ballotAt(a.prev) == a.prevBallot)
      withLog({ ...r, accepted: r.promised, dirty: not(isInStep) }, kept.merge(r.log.take(a.prev).concat(a.entries)))
        .decideUpTo(a.decided).acknowledge(false)
    else if (isInStep and not(r.isAmnesiac())) r.acknowledge(true)
    else r.send(r.leader, Promise(r.standing()))
  }

  pure def onDecide(r: Replica, index: int): Replica =
    if (r.accepted == r.promised) r.decideUpTo(index) else r

  pure def beatReply(r: Replica, round: int): Body = HeartbeatReply({
    round: round, decided: r.decided, blank: r.isAmnesiac(), briefed: r.amnesiacUpTo != UNBRIEFED,
  })

  /// A replica on an empty disk asks for a briefing: a read, which proves the configuration current.
  pure def answerHeartbeat(r: Replica, src: Id, round: int): Replica = {
    pure val s =
      if (r.amnesiacUpTo != UNBRIEFED or r.briefingIndex >= 0) r
      else send({ ...r, briefer: src }, src, Read(r.incarnation))
    s.send(src, r.beatReply(round))
  }

  /// With the read's index decided and no stop-sign before it, no later configuration has a lost vote.
  pure def settleBriefing(r: Replica): Replica =
    if (r.briefingIndex < 0 or r.decided < r.briefingIndex) r
    else {
      pure val s = { ...r, amnesiacUpTo: r.config.version, briefer: NONE, briefingIndex: -1, dirty: true }
      s.send(r.briefer, s.beatReply(0))
    }

  // The learner

  pure def donation(r: Replica): Donation = { log: r.log.take(r.decided), initial: r.initial }

  pure def takesDonation(r: Replica, m: Message): bool =
    m.config > r.config.version or (m.config == r.config.version and r.role != "leader")

  /// Decided entries come with their donor's promise, in which they may have been decided.
  pure def learn(r: Replica, ballot: int, d: Donation): Replica =
    promise({ ...r, initial: d.initial }, ballot).withLog(r.log.merge(d.log)).decideUpTo(d.log.length())

  pure def leaveIfEnded(r: Replica, d: Donation): Replica =
    if (r.role != "follower" and d.initial.configAfter(d.log).version > r.config.version) r.stepDown() else r

  pure def onPulled(r: Replica, ballot: int, d: Donation): Replica =
    if (d.log.length() > r.decided) r.leaveIfEnded(d).learn(ballot, d)
    else decideUpTo({ ...r, initial: d.initial }, 0)

  /// A refill replaces the applied state and keeps the rest of the log, which others count on.
  pure def onOffer(r: Replica, m: Message, d: Donation): Replica =
    if (d.log.length() <= r.applied) if (r.leader == m.src) r.report() else r
    else {
      pure val s = { ...r.leaveIfEnded(d).learn(m.ballot, d), snapshot: d.log.length(), refilling: false, dirty: true }
      if (s.leader == NONE) s else s.report()
    }

  pure def beginRefill(r: Replica): Replica = { ...r.preempt(0), refilling: true }

  // Messages, the disk and faults

  pure def handle(r: Replica, m: Message): Replica = {
    pure val isCurrent = m.ballot == r.promised
    pure val leads = r.role == "leader"
    pure val led = { ...r, leader: m.src }
    match m.body {
      | Prepare(_) => r.onPrepare(m)
      | Promise(s) =>
          if (not(isCurrent) or r.role == "follower") r
          else if (leads) r.notePromise(m.src, s) else r.countPromise(m.src, s)
      | Nack => if (m.ballot > r.promised) r.preempt(m.ballot) else r
      | Accept(a) => if (isCurrent) led.onAccept(a) else r.onPrepare(m)
      | Accepted(a) => if (isCurrent and leads) r.onAccepted(m.src, a) else r
      | Decide(index) => if (isCurrent) led.onDecide(index) else r.onPrepare(m)
      | Heartbeat(h) =>
          if (not(r.isVoter())) r.answerHeartbeat(m.src, h.round)
          else if (not(isCurrent)) r.onPrepare(m)
          else {
            pure val s = led.onDecide(h.decided)
            if (s.config == r.config) s.answerHeartbeat(m.src, h.round) else s
          }
      | HeartbeatReply(h) => if (leads) r.onBeatReply(m.src, m.ballot, h) else r
      | Read(token) =>
          if (leads and r.others().union(r.target).contains(m.src))
            serveReads({ ...r, barriers: r.barriers.append({ src: m.src, token: token, index: -1, round: -1 }) })
          else r
      | ReadReply(a) =>
          if (r.briefer != NONE and a.token == r.incarnation) { ...r, briefingIndex: a.index } else r
      | _ => r
    }
  }

  /// Only decided entries cross the boundary of a configuration.
  pure def receive(r: Replica, m: Message): Replica = settleBriefing(match m.body {
    | Pulled(d) => if (r.takesDonation(m)) r.onPulled(m.ballot, d) else r
    | Offer(d) => if (r.takesDonation(m)) r.onOffer(m, d) else r
    | _ => if (m.config == r.config.version) r.handle(m) else r
  })

  /// One write. A replica's own promise and acceptances count once they are durable.
  pure def write(r: Replica): Replica =
    if (not(r.dirty) and r.stable == r.lastIndex()) r
    else {
      pure val stored = if (r.dirty) r.decided else r.storedDecided
      pure val s = { ...r, dirty: false, stable: r.lastIndex(), storedDecided: stored }
      if (s.role == "preparing" and s.promises == []) s.countPromise(s.id, s.standing()) else s.maybeDecide()
    }

  /// Completes a write and those that it causes, and applies what is decided.
  pure def settle(r: Replica): Replica = {
    pure val s = range(0, 4).foldl(r, (t, _) => t.write())
    if (s.refilling) s else { ...s, applied: s.decided }
  }

  pure def loseDisk(r: Replica): Replica = { ...fresh(r.id, UNKNOWN), incarnation: r.incarnation + 1 }

  pure def restart(r: Replica): Replica = {
    ...r.loseDisk(),
    promised: r.promised, accepted: r.accepted, amnesiacUpTo: r.amnesiacUpTo,
    initial: r.initial, config: r.config, log: r.log.take(r.stable), stable: r.stable,
    snapshot: r.snapshot, storedDecided: r.storedDecided, decided: max(r.storedDecided, r.snapshot),
  }
}
