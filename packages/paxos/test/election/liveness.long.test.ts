// Seeded changes of members and leaders that faults interrupt. After each round all hosts run, and the group has to
// recover by its own timers. A failure names its seed: PAXOS_SEED repeats one, PAXOS_LIVENESS_SEEDS runs more of them.
import type { CallId, MembershipTarget, NodeId, Random } from '@quorate/core'
import { createRandom, encodeUtf8, membersOf } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosOptions } from '../../src/index.ts'
import type { PaxosState } from '../../src/state/state.ts'
import { mixed } from '../simulation/chaos.ts'
import type { Group } from '../support/group.ts'
import { statusOf } from '../support/group.ts'

const ROUNDS = 6

const HOSTS: readonly NodeId[] = ['a', 'b', 'c', 'd', 'e']

/** The number of founders, and the quorums. */
const SHAPES: readonly (readonly [number, PaxosOptions['quorums']?])[] = [
  [1],
  [2],
  [3],
  [3],
  [4],
  [5],
  [3, { prepare: 3, accept: 2 }],
  [4, { prepare: 3, accept: 2 }],
  [4, { prepare: 2, accept: 3 }],
  [5, { prepare: 4, accept: 2 }],
  [5, { prepare: 2, accept: 4 }],
  [5, { prepare: 3, accept: 4 }],
  [3, { prepare: 1, accept: 3 }],
  [2, { prepare: 2, accept: 1 }],
  [2, { prepare: 1, accept: 2 }],
]

/** The priorities of which each host gets one. */
const PRIORITIES: readonly (readonly number[])[] = [[1], [1], [0], [0, 1, 2]]

/** The run of one seed. */
class Run {
  readonly #random: Random
  readonly #group: Group
  /** The setup, the changes and the faults so far. */
  readonly #events: string[] = []
  readonly #quorums: PaxosOptions['quorums']
  /** The voters of each membership that may have been in force in this round. */
  #voters: (readonly NodeId[])[] = []
  /** The host that has lost its disk, or an entry, in this round. */
  #lost: NodeId | undefined
  #isDamaged = false
  #commands = 0

  constructor(seed: number) {
    this.#random = createRandom(seed)
    const [founders, quorums] = this.#pick(SHAPES)
    this.#quorums = quorums
    const members = { voters: HOSTS.slice(0, founders) }
    const options = {
      quorums,
      heartbeatIntervalMs: 300,
      hibernateAfterMs: this.#pick([0, 300, 300]),
      quorumReads: this.#oneIn(3),
    }
    const range = this.#pick(PRIORITIES)
    const own = Object.fromEntries(HOSTS.map((id) => [id, { priority: this.#pick(range) }]))
    this.#group = new CoreCluster({
      consensus: mixed(options, own),
      members,
      seed,
      limits: this.#oneIn(2) ? { messageBytesMax: 4 } : undefined,
      // A lost disk takes one copy of each entry with it.
      promises: {
        commitQuorum: (voters) => Math.max(1, (quorums?.accept ?? (voters >> 1) + 1) - 1),
      },
    })
    for (const id of HOSTS.slice(founders)) this.#group.join(id)
    this.#events.push(JSON.stringify({ members, options, own }))
  }

  /** Plays all rounds; throws where the group breaks a promise or does not recover. */
  play(): void {
    const group = this.#group
    group.recover()
    for (let round = 0; round < ROUNDS; round++) {
      this.#voters = [statusOf(group, group.leader() as NodeId).membership.voters]
      this.#lost = undefined
      this.#isDamaged = false
      for (let left = this.#random.below(4); left >= 0; left--) this.#disturb()
      const hasFewLinks = this.#oneIn(2)
      if (hasFewLinks) this.#runWithFewLinks()
      else if (this.#oneIn(2)) this.#runWithout(this.#pick([group.leader() ?? 'a', ...HOSTS]))
      // Calls and new connections, as in `recover`, would hide a missing timer.
      this.#settle()
      if (this.#oneIn(2)) group.recover()
      this.#settle()
      this.#events.push('recovered')
    }
  }

  /** What has happened, and the state of each replica. */
  describe(): string {
    const replicas = HOSTS.filter((id) => this.#group.replica(id).up).map((id) => {
      const { role, promised, decided, log, lostStateUpTo, wakeAt, membership } = this.#state(id)
      const state = JSON.stringify({ lostStateUpTo, wakeAt, membership })
      return `${id}: ${role} in ballot ${promised}, decided ${decided} of ${log.lastIndex}, ${state}`
    })
    return [...this.#events, ...replicas].join('\n')
  }

  /** Stops a host, if the others have to recover without it, and starts it again afterwards. */
  #runWithout(down: NodeId): void {
    const group = this.#group
    const hasQuorums = (voters: readonly NodeId[]): boolean => {
      const { prepare = (voters.length >> 1) + 1, accept = prepare } = this.#quorums ?? {}
      const others = voters.filter((id) => id !== down && id !== this.#lost)
      return others.length >= Math.max(prepare, accept)
    }
    if (!this.#voters.every(hasQuorums)) return
    this.#events.push(`${down} is down`)
    group.crash(down)
    for (const id of HOSTS) if (id !== down) group.step(id, { type: 'peerUnreachable', peer: down })
    this.#settle()
    this.#restart(down, 'host')
  }

  /** Cuts links, but none of one voter: that is enough for writes and reads, also if its host drains. */
  #runWithFewLinks(): void {
    const group = this.#group
    const hubs = HOSTS.filter(
      (id) => id !== this.#lost && this.#voters.every((ids) => ids.includes(id)),
    )
    if (hubs.length === 0) return
    const hub = this.#pick(hubs)
    const isDraining = this.#oneIn(3)
    group.replica(hub).running.avoidLeading?.(isDraining)
    if (isDraining) this.#events.push(`${hub} drains`)
    const links = HOSTS.flatMap((a) => HOSTS.filter((b) => a < b).map((b) => [a, b] as const))
    const cut = links.filter((link) => !link.includes(hub) && !this.#oneIn(4))
    this.#events.push(`cut: ${cut.map((link) => link.join('-')).join()}`)
    const report = (type: 'peerReachable' | 'peerUnreachable'): void => {
      for (const [a, b] of cut) {
        group.step(a, { type, peer: b })
        group.step(b, { type, peer: a })
      }
    }
    group.partition(...links.filter((link) => !cut.includes(link)))
    report('peerUnreachable')
    const write = (id: NodeId): CallId => group.propose(id, encodeUtf8(`x${this.#commands++}`))
    this.#repeatUntilDone('write', hub, write)
    this.#repeatUntilDone('read', hub, (id) => group.read(id, 'quorum'))
    this.#runUntil(() => false, this.#random.below(15_000))
    this.#repeatUntilDone('later write', hub, write)
    group.heal()
    report('peerReachable')
  }

  /** Repeats a call at every leader, and at the voter that reaches all, until one succeeds. */
  #repeatUntilDone(what: string, hub: NodeId, call: (id: NodeId) => CallId): void {
    for (let ms = 0; ms <= 60_000; ms += 1_500) {
      const calls = HOSTS.filter((id) => id === hub || this.#state(id).role === 'leader').map(call)
      const isDone = (): boolean => calls.some((id) => this.#group.calls.get(id).state === 'done')
      this.#runUntil(isDone, 1_500)
      if (isDone()) return
    }
    throw new Error(`no ${what} succeeds although ${hub} reaches all`)
  }

  #settle(): void {
    this.#runUntil(() => this.#lack() === undefined, 60_000)
    const lack = this.#lack()
    if (lack !== undefined) throw new Error(`without calls, ${lack}`)
  }

  /** What the group lacks to tolerate the next fault. */
  #lack(): string | undefined {
    const leader = this.#group.leader()
    if (leader === undefined) return 'there is no leader'
    const { membership, log, change } = this.#state(leader)
    if (change !== undefined) return 'a change does not end'
    for (const id of membersOf(membership)) {
      if (!this.#group.replica(id).up) continue
      const { decided, isVoter, hasLostState } = this.#state(id)
      if (decided !== log.lastIndex) return `${id} has decided ${decided} of ${log.lastIndex}`
      if (isVoter && hasLostState) return `${id} is not readmitted`
    }
    return undefined
  }

  /** Makes a call at the leader, and mostly interrupts it. */
  #disturb(): void {
    const group = this.#group
    if (this.#oneIn(3)) this.#runUntil(() => false, 1_500)
    const leader = group.leader()
    if (leader === undefined) return this.#runUntil(() => group.leader() !== undefined, 3_000)
    if (this.#oneIn(6)) group.transfer(leader, this.#pick(HOSTS))
    else if (this.#oneIn(5)) this.#propose()
    else if (this.#oneIn(3)) this.#loseDisk()
    else this.#changeMembers(leader)
    if (this.#oneIn(3)) {
      group.stabilize()
      return
    }
    const slow = this.#pick([leader, ...HOSTS])
    const unreachable = this.#pick([...HOSTS, undefined, undefined])
    const hasCalls = this.#oneIn(2)
    for (let left = this.#random.below(20); left > 0; left--) {
      this.#step(slow, unreachable)
      if (hasCalls && this.#oneIn(2)) this.#call()
    }
    if (this.#oneIn(2)) return
    for (const id of HOSTS) if (this.#oneIn(id === leader ? 2 : 6)) this.#restart(id, 'host')
    if (this.#oneIn(6)) this.#loseDisk()
    if (this.#oneIn(3)) for (const flight of group.matching()) group.drop(flight)
  }

  /** Replaces or damages at most one disk in a round, if the group tolerates that. */
  #loseDisk(): void {
    const lost = this.#pick(HOSTS)
    if (this.#lost !== undefined || !this.#voters.every((ids) => this.#tolerates(ids, lost))) return
    this.#lost = lost
    const { entries } = this.#group.replica(lost).durable
    if (entries.length > 0 && this.#voters.every((ids) => ids.length > 2) && this.#oneIn(2)) {
      const { index } = this.#pick(entries)
      this.#isDamaged = true
      this.#events.push(`${lost} cannot read entry ${index}`)
      this.#group.damage(lost, index)
      return this.#restart(lost, 'host')
    }
    this.#events.push(`${lost} loses its disk`)
    this.#group.loseDisk(lost)
    this.#restart(lost, this.#pick(['host', 'replica'] as const))
  }

  /** Whether both quorums remain without a host, or the other one of two voters knows all. */
  #tolerates(voters: readonly NodeId[], lost: NodeId | undefined): boolean {
    if (lost === undefined || !voters.includes(lost)) return true
    const { prepare = 1, accept = 1 } = this.#quorums ?? {}
    return voters.length > Math.max(prepare, accept) || (voters.length === 2 && accept === 2)
  }

  #runUntil(isDone: () => boolean, withinMs: number): void {
    for (let ms = 0; ms < withinMs && !isDone(); ms += 150) {
      this.#group.advance(150)
      this.#group.stabilize()
    }
  }

  #changeMembers(leader: NodeId): void {
    const before = statusOf(this.#group, leader).membership
    const toggled = this.#oneIn(3) ? leader : this.#pick(HOSTS)
    const voters = this.#oneIn(4)
      ? HOSTS.filter(() => this.#oneIn(2))
      : HOSTS.filter((id) => before.voters.includes(id) !== (id === toggled))
    const learners = HOSTS.filter((id) => !voters.includes(id) && this.#oneIn(4))
    if (!this.#tolerates(voters, this.#lost) || (this.#isDamaged && voters.length < 3)) return
    const target: MembershipTarget = { voters, learners }
    if (this.#group.rejection(this.#group.changeMembership(leader, target)) !== undefined) return
    this.#voters.push(voters)
    this.#events.push(`${leader} changes to ${JSON.stringify(target)}`)
  }

  /** Completes most writes, and delivers most messages; others are delayed or lost. */
  #step(slow: NodeId, unreachable: NodeId | undefined): void {
    const group = this.#group
    for (const id of HOSTS) if (id !== slow || this.#oneIn(4)) group.persist(id)
    for (const flight of group.matching()) {
      if (flight.to === unreachable || this.#oneIn(10)) group.drop(flight)
      else if (!this.#oneIn(5)) group.deliver(flight)
    }
    const id = this.#pick(HOSTS)
    if (group.replica(id).wish !== undefined) group.fetchSnapshot(id)
    else if (group.replica(id).appliedIndex > 0 && this.#oneIn(6)) {
      group.snapshot(id, this.#random.below(3))
    }
    if (this.#oneIn(5)) group.advance(this.#random.fraction() * 1_500)
  }

  #call(): void {
    if (this.#oneIn(2)) this.#propose()
    else this.#group.read(this.#pick(HOSTS), this.#pick(['quorum', 'lease'] as const))
  }

  /** Restarts a host, or only its replica, which the other hosts do not notice. */
  #restart(id: NodeId, what: 'host' | 'replica'): void {
    const group = this.#group
    const peers = HOSTS.filter((peer) => peer !== id)
    if (group.replica(id).up) group.crash(id)
    const noticing = what === 'host' ? [...peers] : []
    for (const peer of noticing) group.step(peer, { type: 'peerUnreachable', peer: id })
    if (this.#oneIn(2)) for (const flight of group.matching({ from: id })) group.drop(flight)
    group.restart(id)
    while (peers.length > 0) {
      const peer = peers.splice(this.#random.below(peers.length), 1)[0] as NodeId
      group.step(id, { type: 'peerReachable', peer })
      if (noticing.includes(peer)) group.step(peer, { type: 'peerReachable', peer: id })
    }
    this.#events.push(`${id} restarts`)
  }

  #propose(): void {
    const leader = this.#group.leader()
    if (leader !== undefined) this.#group.propose(leader, encodeUtf8(`x${this.#commands++}`))
  }

  #state(id: NodeId): PaxosState {
    return (this.#group.replica(id).running as unknown as { r: PaxosState }).r
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0
  }
}

const count = Number(process.env['PAXOS_LIVENESS_SEEDS'] ?? 18)
const only = process.env['PAXOS_SEED']
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)
const seeds =
  only === undefined ? Array.from({ length: count }, (_, at) => firstSeed + at) : [Number(only)]

test('a group recovers from interrupted membership changes once all hosts are running', () => {
  expect(seeds.length).toBeGreaterThan(0)
  for (const seed of seeds) {
    const run = new Run(seed)
    try {
      run.play()
    } catch (error) {
      throw new Error(`PAXOS_SEED=${seed}: ${String(error)}\n${run.describe()}`, { cause: error })
    }
  }
})
