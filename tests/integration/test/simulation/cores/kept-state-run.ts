// One random run of cores whose state machines keep their state on disk. Each seed has its own mix of faults, and most of
// them strike one replica right after it has taken a turn: the known faults needed several within a single repair.
import type {
  ConsensusFactory,
  Membership,
  MembershipTarget,
  NodeId,
  Random,
  SnapshotPosition,
} from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Delays, LogImage } from '@quorate/sim'
import { CoreCluster, InvariantViolation } from '@quorate/sim'

export type Algorithm = 'raft' | 'paxos'

type Fault = (id: NodeId) => unknown

/** By name: the weights of which an episode takes one, and the fault. */
type Faults = Record<string, [weights: number[], Fault]>

const HOSTS = ['a', 'b', 'c', 'd', 'e']
const EPISODES = 3
const RECOVERY_MS = 30_000

/** One command in a message, and none in memory: a repair takes many writes. */
const tight = {
  messageBytesMax: 1,
  inflightMessagesMax: 2,
  applyBytesMax: 4,
  logWindowBytesMax: 128,
}

export class KeptRun {
  readonly group: CoreCluster<unknown>
  /** Called with each fault. */
  log: (...what: unknown[]) => void = () => {}
  readonly #random: Random
  readonly #hasWitnesses: boolean
  readonly #slowDisks = new Set<NodeId>()
  /** The messages to these replicas stay in flight. */
  readonly #slowLinks = new Set<NodeId>()
  /** The positions of full snapshots that are being written. */
  readonly #snapshots = new Map<NodeId, SnapshotPosition>()
  readonly #sizes: readonly number[]
  /** The replica at which most faults are aimed. */
  #victim: NodeId = 'a'
  /** The replicas whose disks have failed since the group last recovered. */
  readonly #harmed = new Set<NodeId>()
  /** Whether this episode leaves the members as they are. */
  #isStatic = false
  #hasLostDisk = false
  #commands = 0

  constructor(algorithm: Algorithm, seed: number) {
    this.#random = createRandom(seed)
    this.#hasWitnesses = algorithm === 'raft' && this.#oneIn(3)
    this.#sizes = this.#pick([[3], [3], [3, 3, 4, 5], [5], [1, 2, 2, 3]])
    this.group = new CoreCluster({
      consensus: this.#consensus(algorithm),
      members: this.#target([]),
      limits: this.#oneIn(4) ? undefined : tight,
      stateOnDisk: true,
      seed,
    })
    for (const id of HOSTS) if (!this.group.ids.includes(id)) this.group.join(id)
  }

  /** Episodes of faults, after each of which the group has to recover; `false` if one went beyond what it can outlive. */
  run(): boolean {
    this.group.recover()
    for (let episode = 0; episode < EPISODES; episode++) {
      this.#episode()
      if (!this.#recover()) return false
    }
    return true
  }

  #episode(): void {
    const { voters, witnesses } = this.#members()
    const other = this.#pick(HOSTS)
    this.#victim = this.#pick([...voters, ...witnesses.flatMap((id) => [id, id, id, id]), other])
    this.#harmed.clear()
    this.#hasLostDisk = false
    this.#isStatic = !this.#hasWitnesses && !this.#oneIn(3)
    const [faults, strikes] = [this.#mix(this.#faults()), this.#mix(this.#strikes())]
    this.group.checkpoint(this.#victim)
    let isTurn = false
    for (let left = 10 + this.#random.below(50); left > 0; left--) {
      const [name, fault] = this.#pick(isTurn ? strikes : faults)
      const id = isTurn || this.#oneIn(2) ? this.#victim : this.#pick(HOSTS)
      this.log(name, id, `victim ${this.#victim}`)
      if (this.group.replica(id).up) fault(id)
      else this.#start(id)
      isTurn = this.#flow()
      if (this.#mustServe()) this.group.recover(RECOVERY_MS, HOSTS)
    }
  }

  /** Whether a majority is up, none of which can lack anything that it has stored: a leader has repaired its disk. */
  #mustServe(): boolean {
    const leader = this.group.leader()
    if (!this.#isStatic || leader !== this.#victim) return false
    if ([...this.#harmed].some((id) => id !== leader)) return false
    const { voters } = this.#members()
    const up = voters.filter((id) => this.group.replica(id).up).length
    return up < voters.length && 2 * up > voters.length && this.#oneIn(2)
  }

  #consensus(algorithm: Algorithm): ConsensusFactory {
    const both = {
      hibernateAfterMs: this.#pick([0, 0, 300]),
      promoteLagEntries: this.#pick([2, 1_024]),
    }
    if (algorithm === 'paxos') return paxos({ ...both, quorumReads: this.#oneIn(3) })
    return raft({ ...both, preVote: !this.#oneIn(4), checkQuorum: !this.#oneIn(4) })
  }

  /** A witness stays one as long as it votes. */
  #target(present: readonly NodeId[]): MembershipTarget {
    const rest = [...HOSTS]
    const voters = Array.from({ length: this.#pick(this.#sizes) }, () =>
      rest.splice(this.#random.below(rest.length), 1),
    ).flat()
    const learners = rest.filter(() => this.#oneIn(3))
    const witnesses = present.filter((id) => voters.length > 2 && voters.includes(id))
    if (this.#hasWitnesses && voters.length > 2 && witnesses.length === 0 && this.#oneIn(2)) {
      witnesses.push(this.#pick(voters))
    }
    return { voters, learners, witnesses }
  }

  #members(): Membership {
    return this.group.history.memberships.at(-1)?.membership as Membership
  }

  /** Each fault as often as it should be chosen in one episode. Some are left out, so that others meet more often. */
  #mix(faults: Faults): [string, Fault][] {
    return Object.entries(faults).flatMap(([name, [weights, fault]]) =>
      Array.from({ length: this.#pick(weights) }, (): [string, Fault] => [name, fault]),
    )
  }

  /** What may happen at any time. */
  #faults(): Faults {
    const group = this.group
    const modes = ['quorum', 'lease', { maxStalenessMs: 500 }] as const
    const delays = (): Delays => ({ reads: this.#oneIn(2), applies: this.#oneIn(2) })
    return {
      write: [[4, 8], (id) => this.#write(this.#leaderOr(id))],
      read: [[0, 2], (id) => group.read(id, this.#pick(modes))],
      change: [this.#isStatic ? [0] : [2, 5], (id) => this.#change(this.#leaderOr(id))],
      transfer: [[0, 2], (id) => group.transfer(this.#leaderOr(id), id)],
      refill: [[0, 0, 1], (id) => group.refill(id)],
      restart: [[0, 2], (id) => this.#restart(id)],
      crash: [[0, 1], (id) => this.#crash(this.#oneIn(2) ? this.#leaderOr(id) : id)],
      blackout: [[0, 2], () => this.#blackout()],
      partition: [[0, 1, 2], () => this.#partition()],
      detour: [[0, 2], () => this.#detour()],
      heal: [[1, 2], () => this.#heal()],
      slowDisk: [[0, 0, 1], (id) => this.#slowDisks.delete(id) || this.#slowDisks.add(id)],
      slowLink: [[0, 0, 1], (id) => this.#slowLinks.delete(id) || this.#slowLinks.add(id)],
      delay: [[0, 0, 2], (id) => group.delay(id, delays())],
      checkpoint: [[0, 2, 4], (id) => this.#checkpoint(id)],
      snapshot: [[0, 0, 2], (id) => this.#snapshot(id)],
      damage: [[0, 2, 4], (id) => this.#damage(this.#mayFail(id))],
      loseDisk: [[0, 0, 0, 1], (id) => this.#loseDisk(this.#mayFail(id))],
    }
  }

  /** What happens right after the victim has taken a turn. */
  #strikes(): Faults {
    return {
      write: [[1], (id) => this.#write(this.#leaderOr(id))],
      restart: [[0, 1], (id) => this.#restart(id)],
      damage: [[0, 2, 4], (id) => this.#damage(id)],
      endDamage: [[0, 0, 3], (id) => this.#endDamage(id)],
      snapshot: [[0, 3], (id) => this.#snapshot(id)],
      crashLeader: [[0, 3], (id) => this.#crash(this.#leaderOr(id))],
    }
  }

  #leaderOr(id: NodeId): NodeId {
    return this.group.leader() ?? id
  }

  /** Five voters outlive two faulty disks, and others one. */
  #mayFail(id: NodeId): NodeId {
    const faulty = new Set([this.#victim, id, ...this.#harmed])
    const isFive = this.#isStatic && this.#members().voters.length === 5
    return isFive && faulty.size <= 2 ? id : this.#victim
  }

  /** All replicas stop, and some stay down. Only the state of the victim shows what was committed last. */
  #blackout(): void {
    const up = this.#up()
    for (const id of up) this.#crash(id)
    for (const id of up) if (id !== this.#victim) this.group.rewind(id)
    const down = this.#pick(this.#members().voters)
    for (const id of up) if (id !== down) this.#start(id)
    if (this.#oneIn(2)) this.#damage(this.#victim)
  }

  /** The victim reaches all but one, which is asked to lead. */
  #detour(): void {
    const { group } = this
    const far = this.#pick(this.#members().voters)
    const leader = group.leader()
    group.partition(
      HOSTS.filter((id) => id !== far),
      HOSTS.filter((id) => id !== this.#victim),
    )
    if (leader !== undefined) group.transfer(leader, far)
  }

  #write(id: NodeId): void {
    for (let left = this.#pick([1, 1, 2, 4]); left > 0; left--) {
      this.group.propose(id, encodeUtf8(`${this.#commands++}`))
    }
  }

  #change(id: NodeId): void {
    const target = this.#target(this.group.replica(id).running.status().membership.witnesses)
    this.log(target)
    this.group.changeMembership(id, target)
  }

  #partition(): void {
    const sides = this.#oneIn(2) ? 1 : 2
    // Two sides that may overlap: some replicas then reach both.
    const first = HOSTS.filter(() => !this.#oneIn(3))
    const second = HOSTS.filter((id) => !first.includes(id) || (sides === 2 && this.#oneIn(3)))
    this.log(first, second)
    this.group.partition(first, second)
  }

  #heal(): void {
    this.group.heal()
    this.#slowDisks.clear()
    this.#slowLinks.clear()
  }

  #checkpoint(id: NodeId): void {
    const keep = this.#pick([0, 0, 2])
    if (this.group.checkpoint(id, keep) === 'flushed' && this.#oneIn(2))
      this.group.checkpoint(id, keep)
  }

  /** Begins a full snapshot, and finishes it at once or the next time. */
  #snapshot(id: NodeId): void {
    const begun = this.#snapshots.get(id)
    const position = begun ?? this.group.replica(id).running.appliedPosition()
    this.#snapshots.delete(id)
    if (begun === undefined && this.#oneIn(3)) this.#snapshots.set(id, position)
    else if (position.index > 0) this.group.snapshot(id, this.#pick([0, 0, 2]), position)
  }

  #crash(id: NodeId): void {
    const { group } = this
    this.#snapshots.delete(id)
    if (this.#oneIn(4)) group.rewind(id, this.#random.below(group.replica(id).appliedIndex + 1))
    else group.crash(id)
    if (this.#oneIn(2)) for (const flight of group.matching({ to: id })) group.drop(flight)
    if (this.#oneIn(2)) for (const flight of group.matching({ from: id })) group.drop(flight)
  }

  #start(id: NodeId): void {
    const { group } = this
    group.restart(id)
    // The next step of a checkpoint is then a flush.
    group.checkpoint(id)
    for (const peer of this.#up()) {
      if (peer === id) continue
      group.step(peer, { type: 'peerReachable', peer: id })
      group.step(id, { type: 'peerReachable', peer })
    }
  }

  #restart(id: NodeId): void {
    this.#crash(id)
    this.#start(id)
  }

  #damage(id: NodeId): void {
    const { group } = this
    const replica = group.replica(id)
    const { entries } = replica.durable
    if (entries.length === 0) return
    const { index } = this.#pick(entries.slice(-this.#pick([1, 3, 8, entries.length])))
    this.log(id, index)
    if (replica.up && this.#oneIn(2)) group.checkpoint(id)
    this.#harm(id, () => group.damage(id, index))
    if (this.#oneIn(3)) group.heal()
    // The repair may then need a snapshot.
    const leader = group.leader()
    if (leader !== undefined && this.#oneIn(4)) this.#snapshot(leader)
  }

  /** What could not be read at one start is read at the next. */
  #endDamage(id: NodeId): void {
    const replica = this.group.replica(id)
    if (replica.faulty.length > 0) this.#harm(id, () => (replica.faulty = []))
  }

  #loseDisk(id: NodeId): void {
    this.#hasLostDisk = true
    this.#harm(id, () => this.group.loseDisk(id))
  }

  #harm(id: NodeId, harm: () => unknown): void {
    this.#harmed.add(id)
    this.#crash(id)
    harm()
    this.#start(id)
  }

  /** A few steps or some heartbeats; `true` if they end early, since the victim has taken a turn. */
  #flow(): boolean {
    const { group } = this
    if (this.#oneIn(5)) {
      for (let steps = this.#random.below(12); steps > 0; steps--) this.#step()
      return false
    }
    let phase = this.#phase()
    for (let beats = this.#pick([1, 3, 10, 30]); beats > 0; beats--) {
      for (let steps = 0; steps < 300 && this.#step(); steps++) {
        const before = phase
        phase = this.#phase()
        if (phase !== before && this.#oneIn(phase.startsWith('ahead') ? 1 : 4)) return true
      }
      group.advance(100)
    }
    return false
  }

  /** What changes when the victim takes a turn. It is `ahead` where only its state shows that entries are committed. */
  #phase(): string {
    const { core, appliedIndex, durable } = this.group.replica(this.#victim)
    if (core === undefined) return 'down'
    const { commitIndex, lastIndex, epoch, membership } = core.status()
    if (appliedIndex > lastIndex) return `repairing ${durable.entries.length}`
    if (appliedIndex > commitIndex) return 'ahead'
    const applied = this.group.history.membershipAt(appliedIndex)?.version
    return `${epoch} ${membership.version} ${applied}`
  }

  #step(): boolean {
    const { group } = this
    const up = this.#up()
    const writers = up.filter(
      (id) => !this.#slowDisks.has(id) && group.replica(id).pending.length > 0,
    )
    const flights = group.messages.filter(({ to }) => !this.#slowLinks.has(to))
    if (writers.length > 0 && (flights.length === 0 || this.#oneIn(2))) {
      group.persist(this.#pick(writers), 1)
    } else if (flights.length > 0) {
      group.deliver(this.#pick(this.#oneIn(8) ? flights : flights.slice(0, 1)))
    } else {
      // Snapshots take their time.
      const asked = up.find((id) => group.replica(id).asked)
      const wishing = up.find((id) => group.replica(id).wish !== undefined)
      if (asked !== undefined && this.#oneIn(2)) group.snapshot(asked)
      else if (wishing !== undefined && this.#oneIn(2)) group.fetchSnapshot(wishing)
      else return false
    }
    return true
  }

  /** Ends the faults; `false` if the group is beyond what it has to outlive. */
  #recover(): boolean {
    const { group } = this
    this.log('recover')
    this.#heal()
    try {
      group.recover(RECOVERY_MS)
    } catch (error) {
      const isStuck = error instanceof InvariantViolation && error.invariant === 'recovery'
      if (isStuck && this.#harmed.size > 0 && (this.#isPair() || this.#isOnlyAtWitness()))
        return false
      throw error
    }
    // A lost disk is readmitted meanwhile, so that the next one may fail. Paxos does so once in ten election timeouts.
    for (let beats = this.#hasLostDisk ? 120 : 10; beats > 0; beats--) {
      group.advance(100)
      group.stabilize()
    }
    return true
  }

  /** Whether the victim is needed for a quorum of members that some replica has: two voters need not outlive a faulty disk. */
  #isPair(): boolean {
    const known = HOSTS.map((id) => this.group.replica(id).running.status().membership)
    return [this.#members(), ...known]
      .flatMap(({ voters, outgoing }) => [voters, outgoing])
      .some((half) => half.length <= 2 && half.includes(this.#victim))
  }

  /** Whether the commands of the latest log were only on the faulty disk: a witness has that log, and never leads. */
  #isOnlyAtWitness(): boolean {
    const { group } = this
    if (group.leader() !== undefined) return false
    return HOSTS.some((id) => {
      const { voters, outgoing, witnesses } = group.replica(id).running.status().membership
      if (!witnesses.includes(id) || id === this.#victim) return false
      const { durable } = group.replica(id)
      return [...voters, ...outgoing]
        .filter((other) => other !== this.#victim && !witnesses.includes(other))
        .every((other) => isAhead(durable, group.replica(other).durable))
    })
  }

  #up(): NodeId[] {
    return HOSTS.filter((id) => this.group.replica(id).up)
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T
  }
}

function isAhead(a: LogImage, b: LogImage): boolean {
  const epochs = (a.entries.at(-1)?.epoch ?? a.baseEpoch) - (b.entries.at(-1)?.epoch ?? b.baseEpoch)
  return epochs === 0
    ? a.firstIndex + a.entries.length > b.firstIndex + b.entries.length
    : epochs > 0
}
