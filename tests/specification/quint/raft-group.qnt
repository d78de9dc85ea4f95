// A group of Raft: the events that can happen, the invariants, and how simulations choose events.
module raftGroup {
  import common.* from "./common"
  import raft.* from "./raft"

  type Event =
    | Idle
    | Timeout
    | Tick
    | Receive(Message)
    | Propose(int)
    | Change(Members)
    | Flush
    | Replicate({ dst: Id, prev: int, last: int })
    | SendSnapshot(Id)
    | SendTimeoutNow
    | Refill
    | Restart
    | LoseDisk

  var replicas: Id -> Replica
  var network: List[Message]
  /// The last event and its replica, for the replay.
  var latest: { id: Id, event: Event, count: int }
  /// For the invariants: the committed log, the term in which each entry was committed, and all leaders.
  var history: { log: List[Entry], terms: List[int], leaders: Set[(int, Id)] }

  /// While a leader's write is pending, it only sends entries or crashes.
  pure def isEnabled(r: Replica, event: Event): bool = {
    pure val isStable = r.stable == r.lastIndex()
    match event {
      | Timeout => r.mayCampaign()
      | Tick => isStable and r.role == "leader"
      | Receive(_) => isStable
      | Propose(_) => isStable and r.takesEntries()
      | Change(target) => isStable and r.mayChange(target)
      | Flush => not(isStable)
      | Replicate(a) => r.peers.keys().contains(a.dst) and r.maySend()
      | SendSnapshot(dst) => isStable and r.peers.keys().contains(dst) and r.commit > 0
      | SendTimeoutNow => isStable and r.peersWhere(p => p.matched == r.lastIndex()).contains(r.transferee)
      | Refill => r.role != "leader" and not(r.refilling)
      | _ => true
    }
  }

  pure def after(r: Replica, event: Event): Replica = match event {
    | Idle => r
    | Timeout => campaign({ ...r, overdue: true }, false).settle()
    | Tick => r.beat().settle()
    | Receive(m) => r.receive(m).settle()
    | Propose(value) => r.appendOwn(Command(value))
    | Change(target) => r.change(target)
    | Flush => r.settle()
    | Replicate(a) => r.replicate(a.dst, a.prev, a.last)
    | SendSnapshot(dst) => r.offerSnapshot(dst)
    | SendTimeoutNow => r.send(r.transferee, TimeoutNow)
    | Refill => r.beginRefill()
    | Restart => r.restart().settle()
    | LoseDisk => r.loseDisk()
  }

  /// A refused append only tells a leader what to send next, which is free here.
  pure def travels(m: Message): bool = match m.body { | AppendReply(a) => a.ok | _ => true }

  action found(initial: Members, preVote: bool): bool = all {
    replicas' = IDS.mapBy(i => fresh(i, if (initial.everyone().contains(i)) initial else UNKNOWN, preVote)),
    network' = [],
    latest' = { id: 1, event: Idle, count: 0 },
    history' = { log: [], terms: [], leaders: Set() },
  }

  /// With `duplicate`, a received message stays in the network.
  action perform(id: Id, event: Event, duplicate: bool): bool = {
    val r = after({ ...replicas.get(id), out: [] }, event)
    val added = r.log.take(r.commit).drop(history.log.length())
    all {
      replicas.get(id).isEnabled(event),
      replicas' = replicas.set(id, r),
      network' = network.select(m => duplicate or Receive(m) != event).post(r.out.select(travels)),
      latest' = { id: id, event: event, count: latest.count + 1 },
      history' = {
        log: history.log.concat(added),
        terms: added.foldl(history.terms, (terms, _) => terms.append(r.term)),
        leaders: history.leaders.union(if (r.role == "leader") Set((r.term, id)) else Set()),
      },
    }
  }

  // Invariants. A step changes one replica, so it is enough to examine that one.

  val actor = replicas.get(latest.id)

  val electionSafety = history.leaders.map(l => l._1).size() == history.leaders.size()

  val stateMachineSafety =
    actor.commit <= actor.lastIndex() and actor.log.take(actor.commit).isPrefixOf(history.log)

  val leaderCompleteness = actor.role == "leader" implies
    history.log.take(history.terms.select(t => t < actor.term).length()).isPrefixOf(actor.log)

  val logMatching = IDS.forall(i => {
    val other = replicas.get(i).log
    val shared = range(0, min(other.length(), actor.lastIndex()))
      .foldl(0, (n, k) => if (other[k].term == actor.log[k].term) k + 1 else n)
    other.take(shared).isPrefixOf(actor.log)
  })

  val amnesiacsAbstain = actor.amnesiac implies (actor.vote == NONE and actor.role == "follower")

  val votersKnowMembers = actor.amnesiac or actor.members() != UNKNOWN

  // Simulation. Uniform choices would hardly ever commit, so events are weighted.

  action init = {
    nondet initial = Set(
      group(Set(1, 2), Set()), group(Set(1, 2), Set(3)),
      group(Set(1, 2, 3), Set()), group(Set(1, 2, 3), Set(4)), group(IDS, Set())
    ).oneOf()
    nondet preVote = Bool.oneOf()
    found(initial, preVote)
  }

  def atAny(events: Replica => Set[Event]): Set[(Id, Event)] =
    IDS.map(i => events(replicas.get(i)).filter(e => replicas.get(i).isEnabled(e)).map(e => (i, e))).flatten()

  pure def targets(r: Replica): Set[Event] =
    if (r.role != "leader") Set()
    else IDS.powerset().map(ids => Set(
      Change(group(ids, r.members().learners.exclude(ids))), Change(group(r.members().voters, ids))
    )).flatten()

  pure def anyAppends(r: Replica): Set[Event] =
    tuples(r.peers.keys(), max(0, r.lastIndex() - 3).to(r.lastIndex()))
      .map(t => Set(
        Replicate({ dst: t._1, prev: t._2, last: t._2 + 1 }), Replicate({ dst: t._1, prev: 0, last: t._2 })
      )).flatten()

  def progress(r: Replica): Set[Event] =
    r.peersWhere(p => p.matched < r.lastIndex())
      .filter(i => isLinked(latest.count, r.id, i))
      .map(i => Replicate({ dst: i, prev: r.peers.get(i).matched, last: r.lastIndex() }))
      .union(Set(Flush, SendTimeoutNow))
      .union(if (r.peersWhere(p => p.blank != 0 and p.matched > 0) == Set()) Set() else Set(Tick))
      .union(r.peers.keys().filter(i => replicas.get(i).refilling and replicas.get(i).applied < r.commit)
        .map(i => SendSnapshot(i)))

  def choices(roll: int, delivers: bool): Set[(Id, Event)] = {
    val arrivals = network.select(m => isLinked(latest.count, m.src, m.dst)).toSet()
      .map(m => (m.dst, if (replicas.get(m.dst).isEnabled(Flush)) Flush else Receive(m)))
    val leaders = IDS.filter(i => replicas.get(i).role == "leader")
    // More losses are safe too, but end most groups.
    val mayLose = leaders.exists(l =>
      replicas.get(l).members().allVoters().forall(i => not(replicas.get(i).amnesiac)))
    if (delivers and arrivals != Set()) arrivals
    else if (roll <= 2) leaders.map(i => (i, Restart))
    else if (roll <= 4) atAny(_ => Set(Restart))
    else if (roll <= 10 or leaders == Set()) atAny(_ => Set(Timeout))
    else if (roll <= 13) if (mayLose) IDS.exclude(leaders).map(i => (i, LoseDisk)) else Set()
    else if (roll <= 15) if (mayLose) atAny(_ => Set(Refill)) else Set()
    else if (roll <= 18) atAny(r => IDS.map(i => SendSnapshot(i)))
    else if (roll <= 25) atAny(targets)
    else if (roll <= 34) atAny(_ => Set(Propose(latest.count)))
    else if (roll <= 44) atAny(anyAppends)
    else if (roll <= 50) atAny(_ => Set(Tick))
    else atAny(progress)
  }

  action step = {
    nondet roll = 1.to(100).oneOf()
    nondet fate = 1.to(20).oneOf()
    val options = choices(roll, fate <= 17)
    nondet chosen = oneOf(if (options == Set()) Set((1, Idle)) else options)
    perform(chosen._1, chosen._2, fate == 1)
  }
}
