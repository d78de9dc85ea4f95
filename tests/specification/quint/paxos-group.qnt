// A group of Multi-Paxos: the events that can happen, the invariants, and how simulations choose events.
module paxosGroup {
  import common.* from "./common"
  import paxos.* from "./paxos"

  type Event =
    | Idle
    | Timeout
    | Tick
    | Receive(Message)
    | Propose(int)
    | Change(Set[Id])
    | Flush
    | Replicate({ dst: Id, prev: int })
    | Donate(Id)
    | SendSnapshot(Id)
    | Refill
    | Restart
    | LoseDisk

  var replicas: Id -> Replica
  var network: List[Message]
  /// The last event and its replica, for the replay.
  var latest: { id: Id, event: Event, count: int }
  /// For the invariants: the decided log, the configuration and ballot in which each entry was decided,
  /// and the last configuration in which each replica voted, on this disk and on lost ones.
  var history: { log: List[Entry], ballots: List[(int, int)], voted: Id -> int, forgotten: Id -> int }

  /// While a leader's write is pending, it only sends entries or crashes.
  pure def isEnabled(r: Replica, event: Event): bool = {
    pure val isStable = r.stable == r.lastIndex()
    match event {
      | Timeout => r.role != "leader" and r.mayLead()
      | Tick => isStable and r.role == "leader"
      | Receive(_) => isStable
      | Propose(_) => isStable and r.role == "leader" and not(r.isSealed())
      | Change(target) => isStable and r.mayChange() and target != Set() and target != r.config.voters
      | Flush => not(isStable)
      | Replicate(a) => r.peersWhere(p => p.promised).contains(a.dst)
      | Donate(dst) => isStable and dst != r.id and r.config != UNKNOWN and r.snapshot == 0
      | SendSnapshot(dst) => isStable and dst != r.id and r.decided > 0 and not(r.refilling)
      | Refill => r.role != "leader" and not(r.refilling)
      | _ => true
    }
  }

  pure def after(r: Replica, event: Event): Replica = match event {
    | Idle => r
    | Timeout => r.prepare().settle()
    | Tick => r.startRound().sealWhenReady().settle()
    | Receive(m) => r.receive(m).settle()
    | Propose(value) => r.appendOwn(Command(value))
    | Change(target) => r.change(target)
    | Flush => r.settle()
    | Replicate(a) => r.replicate(a.dst, a.prev)
    | Donate(dst) => r.send(dst, Pulled(r.donation()))
    | SendSnapshot(dst) => send({ ...r, snapshot: r.decided }, dst, Offer(r.donation()))
    | Refill => r.beginRefill()
    | Restart => r.restart().settle()
    | LoseDisk => r.loseDisk()
  }

  action found(voters: Set[Id]): bool = all {
    replicas' = IDS.mapBy(i => fresh(i, if (voters.contains(i)) { version: 1, voters: voters } else UNKNOWN)),
    network' = [],
    latest' = { id: 1, event: Idle, count: 0 },
    history' = { log: [], ballots: [], voted: IDS.mapBy(_ => 0), forgotten: IDS.mapBy(_ => 0) },
  }

  /// With `duplicate`, a received message stays in the network.
  action perform(id: Id, event: Event, duplicate: bool): bool = {
    val before = replicas.get(id)
    val r = after({ ...before, out: [] }, event)
    val added = r.log.take(r.decided).drop(history.log.length())
    val ballot = (before.config.version, if (r.config == before.config) r.promised else before.promised)
    val votes = r.isVoter() and not(r.isAmnesiac())
      and (r.accepted > 0 or r.out.select(m => m.body == Promise(r.standing())) != [])
    all {
      before.isEnabled(event),
      replicas' = replicas.set(id, r),
      network' = network.select(m => duplicate or Receive(m) != event).post(r.out),
      latest' = { id: id, event: event, count: latest.count + 1 },
      history' = {
        log: history.log.concat(added),
        ballots: added.foldl(history.ballots, (list, _) => list.append(ballot)),
        voted: if (votes) history.voted.set(id, r.config.version) else history.voted,
        forgotten: if (event == LoseDisk) history.forgotten.set(id, history.voted.get(id)) else history.forgotten,
      },
    }
  }

  // Invariants. A step changes one replica, so it is enough to examine that one.

  val actor = replicas.get(latest.id)

  val agreement = actor.decided <= actor.lastIndex() and actor.log.take(actor.decided).isPrefixOf(history.log)

  val leaderCompleteness = actor.role == "leader" implies {
    val version = actor.config.version
    val earlier = history.ballots.select(b => b._1 < version or (b._1 == version and b._2 < actor.promised))
    history.log.take(earlier.length()).isPrefixOf(actor.log)
  }

  val acceptsOnlyPromised = max(actor.accepted, actor.log.ballotAt(actor.lastIndex())) <= actor.promised

  val stopSignIsLast =
    actor.config.configAfter(actor.log.take(max(0, actor.lastIndex() - 1)).drop(actor.decided)) == actor.config

  val lostVotesAreCovered = actor.amnesiacUpTo >= history.forgotten.get(actor.id)

  // Simulation. Uniform choices would hardly ever decide, so events are weighted.

  action init = {
    nondet voters = Set(Set(1, 2), Set(1, 2, 3), Set(1, 3, 4), IDS).oneOf()
    found(voters)
  }

  def atAny(events: Replica => Set[Event]): Set[(Id, Event)] =
    IDS.map(i => events(replicas.get(i)).filter(e => replicas.get(i).isEnabled(e)).map(e => (i, e))).flatten()

  def catchUp(r: Replica): Set[Event] =
    r.others().union(r.target).filter(i => replicas.get(i).config.version < r.config.version)
      .map(i => if (r.snapshot == 0) Donate(i) else SendSnapshot(i))

  def progress(r: Replica): Set[Event] =
    r.peersWhere(p => p.matched < r.lastIndex())
      .filter(i => isLinked(latest.count, r.id, i))
      .map(i => Replicate({ dst: i, prev: r.peers.get(i).matched }))
      .union(Set(Flush)).union(catchUp(r))

  def choices(roll: int, delivers: bool): Set[(Id, Event)] = {
    val arrivals = network.select(m => isLinked(latest.count, m.src, m.dst)).toSet()
      .map(m => (m.dst, if (replicas.get(m.dst).isEnabled(Flush)) Flush else Receive(m)))
    val leaders = IDS.filter(i => replicas.get(i).role == "leader")
    // More losses end most groups.
    val mayLose = leaders.exists(l => replicas.get(l).others().forall(i => not(replicas.get(i).isAmnesiac())))
    if (delivers and arrivals != Set()) arrivals
    else if (roll <= 4) atAny(_ => Set(Restart))
    else if (roll <= 8) atAny(_ => IDS.map(i => Donate(i)))
    else if (roll <= 12) atAny(_ => IDS.filter(i => replicas.get(i).refilling).map(i => SendSnapshot(i)))
    else if (roll <= 19 or (leaders == Set() and roll <= 60)) atAny(_ => Set(Timeout))
    else if (roll <= 21) if (mayLose) IDS.exclude(leaders).map(i => (i, LoseDisk)) else Set()
    else if (roll <= 23) atAny(_ => Set(Refill))
    else if (roll <= 27) atAny(_ => IDS.powerset().map(ids => Change(ids)))
    else if (roll <= 42) atAny(_ => Set(Propose(latest.count)))
    else if (roll <= 50)
      atAny(r => tuples(r.peers.keys(), 0.to(r.lastIndex())).map(t => Replicate({ dst: t._1, prev: t._2 })))
    else if (roll <= 64) atAny(_ => Set(Tick))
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
