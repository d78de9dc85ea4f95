// The preferred voter needs a slow snapshot transfer before it can lead. A voter that needs no snapshot must be elected
// in the meantime.
import type { NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect } from 'vitest'
import type { PaxosMessage, PaxosOptions } from '../../src/index.ts'
import { mixed } from '../simulation/chaos.ts'
import type { Group, Passing, Scenario, ScenarioContext } from '../support/group.ts'
import { live, loseAll, pass } from '../support/group.ts'

/** A group whose leader a has gone, and of which c, which the others prefer, lacks what they have compacted. */
function withoutLeader(
  { tracer }: ScenarioContext,
  voters: readonly NodeId[],
  own: Readonly<Record<NodeId, PaxosOptions>> = {},
): Group {
  const consensus = mixed(
    { hibernateAfterMs: 0 },
    { a: { priority: 9 }, c: { priority: 5 }, ...own },
  )
  const group: Group = new CoreCluster<PaxosMessage>({
    consensus,
    members: { voters },
    tracer: () => tracer,
  })
  const others = voters.filter((id) => id !== 'c')
  group.campaign('a')
  group.stabilize()
  group.partition(others, ['c'])
  for (let n = 0; n < 5; n++) {
    group.propose('a', encodeUtf8('x'))
    group.stabilize()
  }
  for (const id of others) group.snapshot(id)
  live(group, 200)
  group.heal()
  // c is offered the snapshot.
  wait(group, 200, voters)
  expect(group.replica('c').wish).toBeDefined()
  group.crash('a')
  return group
}

/** Lets time pass while no snapshot comes; ends early where `until` holds. */
function wait(
  group: Group,
  ms: number,
  among: readonly NodeId[],
  until: () => boolean = () => false,
  passing?: Passing,
): void {
  for (let passed = 0; passed < ms && !until(); passed += 10) {
    group.advance(10)
    pass(group, among, passing)
  }
}

const isCandidate = (group: Group) => (): boolean =>
  group.replica('c').running.status().role === 'candidate'

export const snapshotScenarios: Readonly<Record<string, Scenario>> = {
  'an election bypasses a preferred voter awaiting a snapshot, even if an up-to-date voter has priority 0'(
    context,
  ) {
    const group = withoutLeader(context, ['a', 'b', 'c', 'd', 'e'], { b: { priority: 0 } })
    wait(group, 5_000, ['b', 'c', 'd', 'e'])
    expect(['d', 'e']).toContain(group.leader())
  },

  'an election bypasses a preferred voter awaiting a snapshot, even if the only up-to-date voter has priority 0'(
    context,
  ) {
    const group = withoutLeader(context, ['a', 'b', 'c'], { b: { priority: 0 } })
    wait(group, 12_000, ['b', 'c'])
    expect(group.leader()).toBe('b')
  },

  'an election bypasses a preferred voter awaiting a snapshot, even if the only up-to-date voter is draining'(
    context,
  ) {
    const group = withoutLeader(context, ['a', 'b', 'c'])
    group.replica('b').running.avoidLeading?.(true)
    // After the first campaign of c. After six of them b would no longer wait for others.
    wait(group, 5_000, ['b', 'c'])
    expect(group.leader()).toBe('b')
  },

  'an election bypasses a preferred voter awaiting a snapshot, even if the up-to-date voter just stopped draining'(
    context,
  ) {
    const group = withoutLeader(context, ['a', 'b', 'c'])
    const b = group.replica('b').running
    b.avoidLeading?.(true)
    wait(group, 5_000, ['b', 'c'], isCandidate(group))
    b.avoidLeading?.(false)
    wait(group, 5_000, ['b', 'c'])
    expect(group.leader()).toBe('b')
  },

  'an election bypasses a preferred voter awaiting a snapshot, even if the voter whose log is adopted fails'(
    context,
  ) {
    const group = withoutLeader(context, ['a', 'b', 'c', 'd', 'e'])
    wait(group, 5_000, ['b', 'c', 'd', 'e'], isCandidate(group), { held: ['pull'] })
    const [pull] = group.matching({ from: 'c', where: ({ type }) => type === 'pull' })
    const failed = pull?.to as NodeId
    expect(['b', 'd', 'e']).toContain(failed)
    loseAll(group)
    group.crash(failed)
    const rest = ['b', 'c', 'd', 'e'].filter((id) => id !== failed)
    wait(group, 10_000, rest)
    expect(rest).toContain(group.leader())
  },
}
