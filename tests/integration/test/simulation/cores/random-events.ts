// A group of cores whose members change at random, between crashes, partitions and disks that stall. The model checks
// every guarantee after every step.
import type { CallId, ConsensusFactory, NodeId, Random } from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import type { Group } from './compound-faults.ts'
import { pick, stepAtRandom, tinyLimits, upIn } from './random-steps.ts'

/** The last few entries stay in memory. */
const smallLimits = { ...tinyLimits, logWindowBytesMax: 256 }
const TICK_MS = 20

/** What a run is drawn from. */
export interface RandomEventsOptions {
  readonly consensus: (random: Random) => ConsensusFactory
  /** How many voters a membership can have. */
  readonly sizes: readonly number[]
  readonly seed: number
}

/** One random run. */
export class RandomEvents {
  readonly group: Group
  readonly random: Random
  /** The replicas whose disks complete no write and no snapshot. */
  readonly stalled: Set<NodeId> = new Set()
  readonly #unreadable = new Set<NodeId>()
  readonly #sizes: readonly number[]
  #commands = 0

  constructor({ consensus, sizes, seed }: RandomEventsOptions) {
    this.random = createRandom(seed)
    this.#sizes = sizes
    const hosts = ['a', 'b', 'c', 'd', 'e', 'f'].slice(0, Math.max(...sizes) + 1)
    const voters = hosts.slice(0, this.pick(sizes))
    const limits = this.pick([smallLimits, undefined])
    this.group = new CoreCluster({
      consensus: consensus(this.random),
      members: { voters },
      seed,
      limits,
    })
    for (const id of hosts.slice(voters.length)) this.group.join(id)
    this.live(3_000)
  }

  /** One event at a random replica, and then a few steps or up to two election timeouts. */
  event(): void {
    this.#event(this.pick(this.group.ids))
    for (let steps = this.random.below(8); steps > 0; steps--) this.#step()
    this.live(this.pick([0, 0, 20, 200, 2_000]))
  }

  /** Proposes a command at the leader, if there is one. */
  write(): CallId | undefined {
    const leader = this.group.leader()
    if (leader === undefined) return undefined
    return this.group.propose(leader, encodeUtf8(`${this.#commands++}`))
  }

  /** The disk of a replica completes no read of entries from now on, also after a restart. Its snapshots can be read. */
  stallReads(id: NodeId): void {
    this.#unreadable.add(id)
    if (this.group.replica(id).up) this.group.delay(id, { reads: true })
  }

  /** Lets time pass; all that can happen without more time does. */
  live(ms: number): void {
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      this.group.advance(TICK_MS)
      for (let steps = 0; steps < 200 && this.#step();) steps++
    }
  }

  /** Stops a replica, and reports the closed connections as a transport does: that wakes its hibernating followers. */
  crash(id: NodeId): void {
    this.group.crash(id)
    for (const other of upIn(this.group))
      this.group.step(other, { type: 'peerUnreachable', peer: id })
  }

  /** Starts a replica that is down, and reports the new connections as a transport does. */
  start(id: NodeId): void {
    if (this.group.replica(id).up) return
    this.group.restart(id)
    if (this.#unreadable.has(id)) this.stallReads(id)
    for (const peer of upIn(this.group).filter((other) => other !== id)) {
      this.group.step(peer, { type: 'peerReachable', peer: id })
      this.group.step(id, { type: 'peerReachable', peer })
    }
  }

  pick<T>(from: readonly T[]): T {
    return pick(this.random, from)
  }

  #event(id: NodeId): void {
    const group = this.group
    if (!group.replica(id).up) return this.start(id)
    const leader = group.leader() ?? id
    const write = (): unknown => this.write()
    const change = (): unknown => group.changeMembership(leader, { voters: this.#drawVoters() })
    this.pick([
      write,
      write,
      write,
      change,
      change,
      () => group.read(id, this.pick(['quorum', 'lease'] as const)),
      () => group.transfer(leader, id),
      () => this.#crash(this.pick([id, leader])),
      () => this.#snapshot(id),
      () => group.partition(group.ids.filter((other) => other !== id)),
      () => group.heal(),
      () => group.heal(),
    ])()
  }

  #drawVoters(): NodeId[] {
    const [voters, size] = [[...this.group.ids], this.pick(this.#sizes)]
    while (voters.length > size) voters.splice(this.random.below(voters.length), 1)
    return voters
  }

  #crash(id: NodeId): void {
    this.crash(id)
    if (this.random.below(2) === 0) this.start(id)
  }

  #snapshot(id: NodeId): void {
    const { appliedIndex, finished } = this.group.replica(id)
    if (this.stalled.has(id) || finished.some(({ index }) => index >= appliedIndex)) return
    if (appliedIndex > 0) this.group.snapshot(id, this.random.below(3))
  }

  #step(): boolean {
    return stepAtRandom(this.group, this.random, { writes: this.stalled, snapshots: this.stalled })
  }
}
