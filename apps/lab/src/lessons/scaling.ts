// Load balancing and scaling: a host joins, the placement comes to rest, and a host is drained.
import type { Lesson } from './lesson.ts'
import { SHARDS, REPLICAS, areLed, isBalanced, held, movedSince, allMovedTo } from './placement.ts'
import { wait } from './plays.ts'
import { openStore } from './lesson.ts'

export const scalingLesson: Lesson = {
  name: 'scaling',
  title: 'Load balancing and scaling',
  open: openStore({ hosts: 4, shards: SHARDS, replicas: REPLICAS, managed: true }, 'calm', 2_000),
  speed: 4,
  view: 'shards',
  next: { page: 'transactions', text: 'See how a transaction commits across shards' },
  problem: [
    'Your service grows, and you add a machine. An empty machine helps only once it has taken over data and requests from the others, and the service cannot stop for that.',
    'The store balances two things: replicas, which take space, and leaders, which take requests. Each move costs bandwidth, so it also has to know when to stop.',
  ],
  steps: [
    {
      title: 'The store grows',
      before: [
        `The hosts hold ${SHARDS * REPLICAS} replicas, nine each. Now a fifth host joins.`,
        'A simpler store would take the hash of a key modulo the number of hosts. It would have to move four keys of five, because nearly every remainder changes when 4 becomes 5.',
      ],
      question: `How many of the ${SHARDS * REPLICAS} replicas move here?`,
      answers: [
        { text: 'About seven: the share of the new host.', isRight: true },
        { text: 'Nearly all.', isRight: false },
        { text: 'None: only new keys go to the new host.', isRight: false },
      ],
      commands: () => [{ kind: 'add' }],
      isOver: isBalanced,
      after: (state, start) => {
        const added = state.hosts.at(-1)?.id ?? '?'
        const all = allMovedTo(added, state, start) ? 'all' : 'most'
        return [
          `${movedSince(state, start).length} replicas moved, ${all} of them to host ${added}. Keys keep their shards; only shards change their hosts.`,
          'A shard is served while it moves: the new host first learns everything, and is counted in majorities only then.',
        ]
      },
      code: {
        file: 'packages/cluster/src/plan/planner.ts',
        text: `      if (loads.loadOf(from) - loads.loadOf(target) < 2) break`,
        meaning:
          'A replica moves from one host to another only if the first has at least two more. Otherwise the move would gain nothing.',
      },
    },
    {
      title: 'When is it balanced?',
      before: [
        '36 replicas cannot be divided evenly among five hosts. One host has eight, and the others have seven.',
      ],
      question: 'What does the store do about that?',
      answers: [
        { text: 'It passes the extra replica around.', isRight: false },
        { text: 'Nothing.', isRight: true },
      ],
      ...wait(3_000),
      after: (state, start) => [
        `${movedSince(state, start).length} replicas moved in three seconds. A move would only change which host has eight.`,
      ],
      code: {
        file: 'packages/cluster/src/plan/planner.ts',
        text: `      if (step === undefined) return`,
        meaning:
          '`step` is the next move that improves the balance. If there is none, the plan is complete.',
      },
    },
    {
      title: 'The store shrinks',
      before: ['Host a is to be retired. Instead of switching it off, the operator drains it.'],
      question: 'How many copies does a shard have while it leaves a?',
      answers: [
        { text: 'At least three, all the time.', isRight: true },
        { text: 'Two, until the new one is ready.', isRight: false },
      ],
      commands: () => [{ kind: 'drain', host: 'a' }],
      isOver: (state) => held(state, 'a') === 0 && areLed(state),
      after: (_state, start) => [
        `The ${held(start, 'a')} replicas of a have moved. Each new replica caught up as a learner before it replaced the old one, so the store could have survived a failure at any moment.`,
      ],
      code: {
        file: 'packages/cluster/src/plan/planner.ts',
        text: `      const target = this.#successor(shard, held.voters, others)`,
        meaning:
          'Each replica goes to the host with the fewest replicas that does not hold this shard yet.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 1,
      question: 'What if a sixth host joins?',
      plays: [
        {
          commands: () => [{ kind: 'add' }],
          isOver: (state) => held(state, 'f') === 6 && areLed(state),
        },
      ],
      answer:
        'It gets six replicas. The number of shards is the limit: 36 replicas can occupy at most 36 hosts.',
    },
  ],
  ending: {
    before:
      'Move a replica whenever one host has more than another, even by one. Then a fifth host joins.',
    plays: [
      { commands: () => [{ kind: 'add' }], isOver: (state) => held(state, 'e') >= 7 },
      wait(4_000),
      {
        commands: () => [],
        isOver: (state, start) =>
          movedSince(state, start).length > 0 || wait(4_000).isOver(state, start),
      },
    ],
    check: (state, start) =>
      movedSince(state, start).length === 0
        ? undefined
        : 'stability: replicas still move after the new host has its share',
    violation: () => 'Replicas keep moving although the new host has its share.',
    after:
      'Each move creates the imbalance that causes the next one. The store copies data forever, and is never better balanced for it.',
  },
  papers: [
    {
      title: 'Dynamo: Amazon’s Highly Available Key-value Store',
      source:
        'Giuseppe DeCandia and others, SOSP 2007; section 6.2 compares ways to divide a ring, of which the third, equal parts, is the one used here',
      url: 'https://www.allthingsdistributed.com/files/amazon-dynamo-sosp2007.pdf',
    },
    {
      title: 'Consensus: Bridging Theory and Practice',
      source:
        'Diego Ongaro, dissertation, Stanford University, 2014; membership changes are in chapter 4',
      url: 'https://github.com/ongardie/dissertation',
    },
  ],
}
