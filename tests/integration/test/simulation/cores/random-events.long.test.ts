// Both algorithms in what the simulator's sweeps leave out: groups of one and two voters, and disks that stall for good.
// EVENTS_SEED repeats one run; EVENTS_SEEDS sets how many are run from it on.
import type { CallId, ConsensusFactory, NodeId, Random } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { describe, expect, test } from 'vitest'
import { RandomEvents } from './random-events.ts'
import { seedsOf } from './random-steps.ts'

const seeds = seedsOf('EVENTS', 40)
const isDrawn = (random: Random): boolean => random.below(2) === 0
const drawnPause = (random: Random): number => (isDrawn(random) ? 0 : 1_500)

/** Disks stall and go on between the events; in the end all work, and the group has to serve again. */
function changeSmallGroup(run: RandomEvents): void {
  for (let events = 0; events < 100; events++) {
    const id = run.pick([run.group.leader() ?? 'a', ...run.group.ids])
    if (run.random.below(4) === 0) run.stalled.add(id)
    else run.stalled.delete(id)
    run.event()
  }
  run.group.recover()
}

/** The follower of two loses its disk, and the leader what it has not stored: the leader knows enough to go on. */
function loseFollowerOfTwo(run: RandomEvents): void {
  const { group, random, stalled } = run
  // No random events before: a change may leave a learner, and then this loss is not survived (ADR 34).
  group.recover()
  const leader = group.leader() as NodeId
  const follower = leader === 'a' ? 'b' : 'a'
  for (let writes = random.below(4); writes > 0; writes--) run.write()
  run.live(run.pick([0, 20]))
  stalled.add(leader)
  run.write()
  if (isDrawn(random)) group.changeMembership(leader, { voters: [follower] })
  run.live(run.pick([0, 20, 200]))
  group.loseDisk(follower)
  group.crash(leader)
  for (const id of [leader, follower]) run.start(id)
  group.recover()
}

/**
 * Disks stall for good, fewer than half of any membership: the group has to go on completing calls. docs/internals/leadership.md promises that, since
 * the other disks answer at once, and there is no witness, no priority of 0 and no refill.
 */
function stallMinority(run: RandomEvents, voters: number, stall: (id: NodeId) => unknown): void {
  const { group, random } = run
  const faulty = new Set<NodeId>()
  for (let events = random.below(20); events > 0; events--) run.event()
  while (faulty.size < (voters - 1) / 2) {
    const id = run.pick([group.leader() ?? 'a', run.pick(group.ids)])
    faulty.add(id)
    stall(id)
    for (let events = random.below(5); events > 0; events--) run.event()
  }
  group.heal()
  for (const id of group.ids) run.start(id)
  const calls: CallId[] = []
  // A leader has to know that a write is complete, which one with stalled writes never does. One that needs no read may stay.
  const isServing = (): boolean => {
    const leader = group.leader()
    const done = calls.filter((call) => group.calls.get(call).state === 'done')
    return leader !== undefined && !run.stalled.has(leader) && done.length > 20
  }
  const untilMs = group.now + 60_000
  while (!isServing() && group.now < untilMs) {
    const call = run.write()
    if (call !== undefined) calls.push(call)
    run.live(200)
  }
  expect(isServing(), `stalled: ${[...faulty].join()}`).toBe(true)
}

/** Stalls the reads of a disk, and sometimes its writes too. Random events alone seldom leave a leader that needs a read. */
function stallReads(run: RandomEvents, id: NodeId): void {
  const { group, random } = run
  run.stallReads(id)
  if (isDrawn(random)) {
    // After a restart its entries are only on its disk.
    run.crash(id)
    run.start(id)
    run.live(200)
    group.transfer(group.leader() ?? id, id)
  } else {
    // A backlog may leave the memory of the leader before its peers have it.
    group.partition(group.ids.filter((other) => other !== id))
    for (let writes = random.below(20); writes > 0; writes--) run.write()
    run.live(20)
    group.heal()
  }
  run.live(200)
  if (random.below(4) === 0) run.stalled.add(id)
}

describe.each<[string, (random: Random) => ConsensusFactory]>([
  ['raft', (random) => raft({ preVote: isDrawn(random), hibernateAfterMs: drawnPause(random) })],
  [
    'paxos',
    (random) => paxos({ quorumReads: isDrawn(random), hibernateAfterMs: drawnPause(random) }),
  ],
])('%s', { timeout: 3_600_000 }, (_name, consensus) => {
  test('keeps its promises while it changes between one, two and three voters', () => {
    for (const seed of seeds) {
      const run = new RandomEvents({ consensus, sizes: [1, 2, 2, 3], seed })
      expect(
        () => changeSmallGroup(run),
        `EVENTS_SEED=${seed}, seeds ${seeds[0]} to ${seed}`,
      ).not.toThrow()
    }
  })

  test('goes on after the follower of two has lost its disk', () => {
    for (const seed of seeds) {
      const run = new RandomEvents({ consensus, sizes: [2], seed })
      expect(
        () => loseFollowerOfTwo(run),
        `EVENTS_SEED=${seed}, seeds ${seeds[0]} to ${seed}`,
      ).not.toThrow()
    }
  })

  test.each<[string, (run: RandomEvents, id: NodeId) => unknown]>([
    ['a minority of its disks has', (run, id) => run.stalled.add(id)],
    ['the reads of a minority have', stallReads],
  ])('goes on while %s stalled for good', (_what, stall) => {
    for (const seed of seeds) {
      const voters = seed % 3 === 0 ? 5 : 3
      const run = new RandomEvents({ consensus, sizes: [voters], seed })
      expect(
        () => stallMinority(run, voters, (id) => stall(run, id)),
        `EVENTS_SEED=${seed}, seeds ${seeds[0]} to ${seed}`,
      ).not.toThrow()
    }
  })
})
