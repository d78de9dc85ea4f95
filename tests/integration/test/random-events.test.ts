// Both algorithms in what the simulator's sweeps leave out: groups of one and two voters, and disks that stall for good.
// EVENTS_SEED repeats one run; EVENTS_SEEDS sets how many are run from it on.
import type { ConsensusFactory, NodeId, Random } from '@quorate/core'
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

/** Disks stall for good, fewer than half of any membership: the others have to go on committing. */
function stallMinority(run: RandomEvents, voters: number): void {
  const { group, random, stalled } = run
  for (let events = random.below(20); events > 0; events--) run.event()
  while (stalled.size < (voters - 1) / 2) {
    stalled.add(run.pick([group.leader() ?? 'a', run.pick(group.ids)]))
    for (let events = random.below(5); events > 0; events--) run.event()
  }
  group.heal()
  for (const id of group.ids) run.start(id)
  // A leader has to know that a write is complete, which one with a stalled disk never does.
  const isServing = (before: number): boolean => {
    const leader = group.leader()
    return leader !== undefined && !stalled.has(leader) && group.history.length > before + 20
  }
  const [before, untilMs] = [group.history.length, group.now + 60_000]
  while (!isServing(before) && group.now < untilMs) {
    run.write()
    run.live(200)
  }
  expect(isServing(before), `stalled: ${[...stalled].join()}`).toBe(true)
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

  test('goes on while a minority of its disks has stalled for good', () => {
    for (const seed of seeds) {
      const voters = seed % 3 === 0 ? 5 : 3
      const run = new RandomEvents({ consensus, sizes: [voters], seed })
      expect(
        () => stallMinority(run, voters),
        `EVENTS_SEED=${seed}, seeds ${seeds[0]} to ${seed}`,
      ).not.toThrow()
    }
  })
})
