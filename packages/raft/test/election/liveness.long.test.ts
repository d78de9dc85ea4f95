// Seeded changes of members and leaders that faults interrupt. After each round all hosts run, and the group has to
// recover. A failure names its seed: RAFT_SEED repeats one, RAFT_LIVENESS_SEEDS runs more of them.
import type { ConsensusStatus, MembershipTarget, NodeId, Random } from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftOptions } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import type { RaftMessage } from '../../src/wire/messages.ts'

const ROUNDS = 6

const HOSTS: readonly NodeId[] = ['a', 'b', 'c', 'v', 'w']

/** The hosts that usually join as witnesses. */
const SMALL_HOSTS: ReadonlySet<NodeId> = new Set(['v', 'w'])

const FOUNDERS: readonly MembershipTarget[] = [
  { voters: ['a', 'w'], witnesses: ['w'] },
  { voters: ['a', 'b', 'w'], witnesses: ['w'] },
  { voters: ['a', 'v', 'w'], witnesses: ['v', 'w'] },
  { voters: ['a', 'b', 'v', 'w'], witnesses: ['v', 'w'] },
  { voters: ['a', 'b'] },
  { voters: ['a', 'b', 'c'] },
]

const OPTIONS: readonly RaftOptions[] = [
  {},
  { hibernateAfterMs: 300 },
  { preVote: false, checkQuorum: false },
  { commitZones: 2 },
  { commitZones: 2, zones: { a: 'east', b: 'east', v: 'east', c: 'west', w: 'west' } },
]

/** The priorities of which each host gets one. */
const PRIORITIES: readonly (readonly number[])[] = [[1], [1], [0], [0, 1, 2]]

/** The run of one seed. */
class Run {
  readonly #random: Random
  readonly #group: CoreCluster<RaftMessage>
  /** The setup, the changes and the faults so far. */
  readonly #events: string[] = []
  /** The host that has lost its disk in this round. */
  #lost: NodeId | undefined
  /** The hosts that any target has named as witnesses. */
  readonly #witnesses: Set<NodeId>
  #commands = 0

  constructor(seed: number) {
    this.#random = createRandom(seed)
    const members = this.#pick(FOUNDERS)
    const options = { ...this.#pick(OPTIONS), heartbeatIntervalMs: 300 }
    this.#witnesses = new Set(members.witnesses)
    const range = this.#pick(PRIORITIES)
    const priorities = Object.fromEntries(HOSTS.map((id) => [id, this.#pick(range)]))
    this.#group = new CoreCluster({
      consensus: {
        ...raft(options),
        create: (init) => raft({ ...options, priority: priorities[init.id] }).create(init),
      },
      members,
      seed,
      limits: this.#oneIn(2) ? { messageBytesMax: 4 } : undefined,
      // A lost disk takes one copy of each entry with it.
      promises: { commitQuorum: (voters) => Math.max(1, Math.floor(voters / 2)) },
    })
    for (const id of HOSTS) if (!members.voters.includes(id)) this.#group.join(id)
    this.#events.push(JSON.stringify({ members, options, priorities }))
  }

  /** Plays all rounds; throws where the group breaks a promise or does not recover. */
  play(): void {
    this.#group.recover()
    for (let round = 0; round < ROUNDS; round++) {
      if (this.#oneIn(4)) this.#loseDisk()
      for (let left = this.#random.below(4); left >= 0; left--) this.#disturb()
      this.#group.recover()
      if (this.#lost !== undefined) this.#awaitReadmission()
      this.#events.push('recovered')
    }
  }

  /** What has happened, and the state of each replica. */
  describe(): string {
    const replicas = HOSTS.filter((id) => this.#group.replica(id).up).map((id) => {
      const { role, epoch, lastIndex, commitIndex, membership } = this.#status(id)
      return `${id}: ${role} in term ${epoch}, committed ${commitIndex} of ${lastIndex}, ${JSON.stringify(membership)}`
    })
    return [...this.#events, ...replicas].join('\n')
  }

  /** Replaces one disk of a group that has recovered, if it tolerates that. */
  #loseDisk(): void {
    const { membership } = this.#status(this.#group.leader() as NodeId)
    const lost = this.#pick(membership.voters)
    if (!this.#tolerates(membership, lost)) return
    // A former witness would replay its time without commands, which the model takes for a wrong state.
    if (this.#witnesses.has(lost) && !membership.witnesses.includes(lost)) return
    this.#lost = lost
    this.#group.loseDisk(lost)
    this.#group.restart(lost)
    this.#events.push(`${lost} loses its disk`)
  }

  /** Whether a majority and a voter that keeps state remain without a host. */
  #tolerates({ voters, witnesses = [] }: MembershipTarget, lost: NodeId | undefined): boolean {
    const others = voters.filter((id) => id !== lost)
    if (others.every((id) => witnesses.includes(id))) return false
    if (lost === undefined || !voters.includes(lost)) return true
    return others.length >= 2
  }

  /** Makes a call at the leader, and mostly interrupts it. */
  #disturb(): void {
    const group = this.#group
    const leader = group.leader()
    if (leader === undefined) return this.#runUntil(() => group.leader() !== undefined)
    if (this.#oneIn(6)) group.transfer(leader, this.#pick(HOSTS))
    else if (this.#oneIn(5)) this.#propose()
    else this.#changeMembers(leader)
    if (this.#oneIn(3)) {
      group.stabilize()
      return
    }
    const slow = this.#pick([leader, ...HOSTS])
    const unreachable = this.#pick([...HOSTS, undefined, undefined])
    for (let left = this.#random.below(12); left > 0; left--) this.#step(slow, unreachable)
    for (const id of HOSTS) if (this.#oneIn(id === leader ? 2 : 6)) this.#restart(id)
  }

  /** A replica has the log again before it counts. */
  #awaitReadmission(): void {
    this.#runUntil(() => false)
    this.#group.recover()
    this.#lost = undefined
  }

  /** Runs without faults, for at most three election timeouts. */
  #runUntil(isDone: () => boolean): void {
    for (let ms = 0; ms < 3_000 && !isDone(); ms += 150) {
      this.#group.advance(150)
      this.#group.stabilize()
    }
  }

  #changeMembers(leader: NodeId): void {
    const before = this.#status(leader).membership
    const toggled = this.#oneIn(3) ? leader : this.#pick(HOSTS)
    const voters = this.#oneIn(4)
      ? HOSTS.filter(() => this.#oneIn(2))
      : HOSTS.filter((id) => before.voters.includes(id) !== (id === toggled))
    const witnesses = voters.filter((id) =>
      before.voters.includes(id)
        ? before.witnesses.includes(id)
        : this.#oneIn(5) !== SMALL_HOSTS.has(id),
    )
    const learners = HOSTS.filter(
      (id) => !voters.includes(id) && !before.witnesses.includes(id) && this.#oneIn(4),
    )
    if (!this.#tolerates({ voters, witnesses }, this.#lost)) return
    for (const id of witnesses) this.#witnesses.add(id)
    this.#group.changeMembership(leader, { voters, witnesses, learners })
    this.#events.push(`${leader} changes to ${JSON.stringify({ voters, witnesses, learners })}`)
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
    if (this.#oneIn(6)) this.#propose()
    if (this.#oneIn(20)) group.advance(this.#random.below(1_500))
  }

  #restart(id: NodeId): void {
    const group = this.#group
    group.crash(id)
    group.restart(id)
    if (this.#oneIn(2)) for (const flight of group.matching({ from: id })) group.drop(flight)
    this.#events.push(`${id} restarts`)
  }

  #propose(): void {
    const leader = this.#group.leader()
    if (leader !== undefined) this.#group.propose(leader, encodeUtf8(`x${this.#commands++}`))
  }

  #status(id: NodeId): ConsensusStatus {
    return this.#group.replica(id).running.status()
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0
  }
}

const count = Number(process.env['RAFT_LIVENESS_SEEDS'] ?? 100)
const only = process.env['RAFT_SEED']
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
      throw new Error(`RAFT_SEED=${seed}: ${String(error)}\n${run.describe()}`, { cause: error })
    }
  }
})

test('without pre-vote, a voter of priority 0 stays leader while an outdated member keeps campaigning', () => {
  const group = new CoreCluster({
    consensus: {
      ...raft(),
      create: (init) => raft({ preVote: false, priority: init.id === 'w' ? 0 : 1 }).create(init),
    },
    members: { voters: ['a', 'b', 'c'] },
  })
  group.join('w')
  group.partition(['b', 'c', 'w'])
  group.campaign('b')
  group.stabilize()
  group.changeMembership('b', { voters: ['w'], learners: ['a', 'b', 'c'] })
  // Meanwhile `a` takes itself for a voter, and campaigns again and again.
  for (let ms = 0; ms < 10_000; ms += 100) {
    group.advance(100)
    group.stabilize()
  }
  expect(group.leader()).toBe('w')
  group.recover(10_000)
})
