// Groups of cores under faults that overlap: results that arrive late, a log that is damaged again before it is
// repaired, and a lost disk beside it. The model checks every guarantee after every step.
import type { ConsensusFactory, NodeId, Random, SnapshotPosition } from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect } from 'vitest'
import { pick, stepAtRandom, tinyLimits, upIn } from './random-steps.ts'

export type Group = CoreCluster<unknown>

/** Lets time pass with a network and disks that answer at once. */
export function live(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    group.stabilize()
  }
}

/** Lets time pass in small steps until a condition holds, and stops right at the event that makes it hold. */
export function liveUntil(group: Group, isDone: () => boolean): void {
  for (let steps = 0; steps < 10_000 && !isDone(); steps++) {
    const up = upIn(group)
    const writer = up.find((id) => group.replica(id).pending.length > 0)
    const wishing = up.find((id) => group.replica(id).wish !== undefined)
    const [flight] = group.messages
    if (writer !== undefined) group.persist(writer, 1)
    else if (wishing !== undefined) group.fetchSnapshot(wishing)
    else if (flight === undefined) group.advance(50)
    else group.deliver(flight)
  }
  expect(isDone()).toBe(true)
}

/** Commits a command. */
export function put(group: Group, text: string): void {
  const call = group.propose(group.leader() as NodeId, encodeUtf8(text))
  live(group, 200)
  expect(group.calls.get(call).state).toBe('done')
}

/** Waits until a write succeeds and every replica has applied it. */
export function expectService(group: Group): void {
  for (let tries = 0; tries < 60; tries++) {
    live(group, 500)
    const leader = group.leader()
    if (leader === undefined) continue
    const call = group.propose(leader, encodeUtf8(`last ${group.now}`))
    live(group, 500)
    const isEverywhere = group.ids.every(
      (id) => group.replica(id).appliedIndex === group.history.length,
    )
    if (group.calls.get(call).state === 'done' && isEverywhere) return
  }
  expect.fail('the group does not recover')
}

/** One random run. */
export class CompoundRun {
  readonly #random: Random
  readonly #group: Group
  readonly #slowDisks = new Set<NodeId>()
  /** The positions of snapshots that are being written. */
  readonly #snapshots = new Map<NodeId, SnapshotPosition>()
  #commands = 0

  constructor(consensus: ConsensusFactory, voters: readonly NodeId[], seed: number) {
    this.#random = createRandom(seed)
    this.#group = new CoreCluster({ consensus, members: { voters }, seed, limits: tinyLimits })
  }

  /** Faults in random order, and then none: the group has to serve again. */
  run(faults: number): void {
    const group = this.#group
    live(group, 2_000)
    for (let left = faults; left > 0; left--) {
      this.#fault(this.#pick(group.ids))
      this.#flow()
    }
    group.heal()
    for (const id of group.ids) {
      if (group.replica(id).up) group.delay(id, {})
      else group.restart(id)
    }
    expectService(group)
  }

  #fault(id: NodeId): void {
    const [group, random] = [this.#group, this.#random]
    if (!group.replica(id).up) return group.restart(id)
    const leader = group.leader() ?? id
    const write = (): unknown => group.propose(leader, encodeUtf8(`${this.#commands++}`))
    const delay = (): void =>
      group.delay(id, { reads: random.below(2) === 0, applies: random.below(2) === 0 })
    this.#pick([
      write,
      write,
      write,
      delay,
      delay,
      () => group.read(id, this.#pick(['quorum', 'lease', { maxStalenessMs: 500 }] as const)),
      () => group.transfer(leader, id),
      () => group.refill(id),
      () => this.#crash(id),
      () =>
        group.partition(
          [id],
          group.ids.filter((other) => other !== id),
        ),
      () => group.heal(),
      () => this.#slowDisks.delete(id) || this.#slowDisks.add(id),
      () => this.#snapshot(id),
      () => this.#snapshot(id),
      () => this.#damage(),
      () => this.#endDamage(),
      // Three voters do not outlive two faulty disks.
      () => group.ids.length > 3 && this.#loseDisk(),
    ])()
  }

  /** Begins a snapshot, or finishes the one that was begun earlier. */
  #snapshot(id: NodeId): void {
    const position = this.#snapshots.get(id)
    this.#snapshots.delete(id)
    if (position === undefined) {
      this.#snapshots.set(id, this.#group.replica(id).running.appliedPosition())
    } else if (position.index > 0) this.#group.snapshot(id, this.#random.below(3), position)
  }

  #crash(id: NodeId): void {
    this.#snapshots.delete(id)
    if (this.#group.replica(id).up) this.#group.crash(id)
  }

  #damage(): void {
    const { entries } = this.#group.replica('a').durable
    if (entries.length === 0) return
    this.#crash('a')
    this.#group.damage('a', this.#pick(entries).index)
    this.#group.restart('a')
  }

  /** What could not be read at one start is read at the next. */
  #endDamage(): void {
    const replica = this.#group.replica('a')
    if (replica.faulty.length === 0) return
    this.#crash('a')
    replica.faulty = []
    this.#group.restart('a')
  }

  #loseDisk(): void {
    this.#crash('b')
    this.#group.loseDisk('b')
    this.#group.restart('b')
  }

  /** A few steps without time, or up to two election timeouts. */
  #flow(): void {
    const [group, random] = [this.#group, this.#random]
    const beats = this.#pick([0, 0, 1, 3, 20])
    for (let steps = random.below(10); steps > 0; steps--) this.#step()
    for (let beat = 0; beat < beats; beat++) {
      group.advance(100)
      for (let steps = 0; steps < 200 && this.#step();) steps++
    }
  }

  #step(): boolean {
    return stepAtRandom(this.#group, this.#random, { writes: this.#slowDisks })
  }

  #pick<T>(from: readonly T[]): T {
    return pick(this.#random, from)
  }
}
