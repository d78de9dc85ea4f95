// A whole group under a test's hands: what is under way between some of its members is delivered, while
// the messages and disks of the others stand still.
import type { ConsensusStatus, NodeId, Tracer } from '@quorate/core'
import type { CoreCluster } from '@quorate/sim'
import type { PaxosMessage } from '../../src/index.ts'

export type Group = CoreCluster<PaxosMessage>

/** What a scenario may be run with. */
export interface ScenarioContext {
  readonly tracer: Tracer
}

/** Something that happens to a group. */
export type Scenario = (context: ScenarioContext) => void

/** What a group's members say among each other. */
export interface Passing {
  /** The kinds of messages that stay under way. */
  readonly held?: readonly PaxosMessage['type'][]
  /** Whose disks answer; by default all that speak. */
  readonly disks?: readonly NodeId[]
}

/** Delivers what is under way among some, oldest first, until there is no more. */
export function pass(
  group: Group,
  among: readonly NodeId[],
  { held = [], disks = among }: Passing = {},
): void {
  for (;;) {
    for (const id of disks) group.persist(id)
    const flight = group
      .matching({ where: ({ type }) => !held.includes(type) })
      .find(({ from, to }) => among.includes(from) && among.includes(to))
    if (flight === undefined) return
    group.deliver(flight)
  }
}

/** Lets time pass for all, while some answer at once. */
export function live(group: Group, ms: number, among: readonly NodeId[] = group.ids): void {
  for (let passed = 0; passed < ms; passed += 10) {
    group.advance(10)
    group.stabilize(among)
  }
}

/** Loses all that is under way. */
export function loseAll(group: Group): void {
  for (const flight of group.matching()) group.drop(flight)
}

export function statusOf(group: Group, id: NodeId): ConsensusStatus {
  return group.replica(id).running.status()
}
