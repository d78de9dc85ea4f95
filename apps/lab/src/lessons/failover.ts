// Failover and self-healing: a host fails, is replaced, and returns.
import type { Lesson, Play } from './lesson.ts'
import {
  SHARDS,
  REPLICAS,
  areLed,
  isBalanced,
  isRepaired,
  held,
  movedSince,
  busiest,
  seconds,
} from './placement.ts'
import { wait } from './plays.ts'
import { openStore } from './lesson.ts'

/** Kills a host that holds the first shard. */
const loseReplica: Play = {
  commands: ({ shards }) => [{ kind: 'kill', host: shards[0]?.leader ?? 'a' }],
  isOver: () => true,
}

export const failoverLesson: Lesson = {
  name: 'failover',
  title: 'Failover and self-healing',
  open: openStore({ hosts: 5, shards: SHARDS, replicas: REPLICAS, managed: true }, 'calm', 2_000),
  speed: 4,
  view: 'shards',
  next: { page: 'scaling', text: 'See how a store grows and shrinks' },
  problem: [
    'Machines fail, and not only during office hours. With three copies of each shard the data survives one failure, but clients still need a host that answers, and the next failure will come.',
    'So a store reacts twice. Failover takes seconds: the remaining copies elect a leader. Self-healing takes longer: the lost copies are made again on other hosts.',
  ],
  steps: [
    {
      title: 'A host fails',
      before: [
        'Five hosts hold twelve shards. The host that leads the most shards is killed, without warning.',
      ],
      question: 'Which keys cannot be written for a moment?',
      answers: [
        { text: 'All of them.', isRight: false },
        { text: 'Those of every shard that it held.', isRight: false },
        { text: 'Those of the shards that it led.', isRight: true },
      ],
      commands: (state) => [{ kind: 'kill', host: busiest(state) }],
      isOver: areLed,
      after: (state, start) => [
        `Host ${busiest(start)} led ${start.hosts.find(({ id }) => id === busiest(start))?.leads} shards of ${SHARDS}. The two hosts that were left of each elected a new leader within ${seconds(state, start)} seconds. The other shards had nothing to wait for.`,
        'A client whose leader does not answer asks the next host of the shard, so programs notice a delay and no error.',
      ],
      code: {
        file: 'packages/cluster/src/rpc/routed-call.ts',
        text: `    if (!anyReplica && route.leader !== undefined) return route.leader
    return route.members[this.#cursor % Math.max(1, route.members.length)]`,
        meaning:
          'A request goes to the leader, if the client knows one. Otherwise it goes to one host of the shard after the other, until one of them leads or names the leader.',
      },
    },
    {
      title: 'It does not come back',
      before: [
        'Every shard of the lost host has two copies left. If one more host failed, some shards would have no majority.',
      ],
      question: 'When should the store make new copies elsewhere?',
      answers: [
        { text: 'At once.', isRight: false },
        { text: 'After a while, by itself.', isRight: true },
        { text: 'When an operator says so.', isRight: false },
      ],
      commands: () => [],
      isOver: isRepaired,
      after: (state, start) => [
        `After ${seconds(state, start)} seconds every shard has three copies again, on the hosts that are left. The store waited 20 seconds here before it gave the host up; by default it waits five minutes, because most hosts that vanish only restart, and copying costs time and bandwidth.`,
        'A repair needs a majority of the shard and of the shard map, so a host that is cut off cannot replace the others.',
      ],
      code: {
        file: 'packages/cluster/src/plan/planner.ts',
        text: `  return lost.length > 0 && lost.length * 2 >= voters.length`,
        meaning: 'A shard that has lost half of its voters cannot be repaired until they return.',
      },
    },
    {
      title: 'It comes back after all',
      before: ['The lost host is started again. Its disk still has the old copies.'],
      question: 'What happens to them?',
      answers: [
        { text: 'They count again, and the shards have four copies.', isRight: false },
        {
          text: 'They are removed, and the host gets a share like a new one.',
          isRight: true,
        },
        { text: 'They replace the newer copies.', isRight: false },
      ],
      commands: ({ hosts }) =>
        hosts
          .filter(({ state }) => state === 'down')
          .map(({ id }) => ({ kind: 'restart', host: id })),
      isOver: isBalanced,
      after: (state, start) => {
        const back = start.hosts.find((host) => host.state === 'down')?.id ?? '?'
        return [
          `Host ${back} had missed every write since its end. It asked the map, learned that its replicas had been replaced, and removed them. Then it was given ${held(state, back)} replicas.`,
          'Leadership was spread as well. A leader hands it over directly, so no client has to wait for an election timeout.',
        ]
      },
      code: {
        file: 'packages/cluster/src/plan/planner.ts',
        text: `      const difference = of(from) + leaving - of(to)
      if (to === from || !wanted || difference <= gain) continue`,
        meaning:
          '`of` is how many shards a host leads. Leadership goes to the host where it makes the greatest difference, and stays where it makes none.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 1,
      question: 'What if it only restarts?',
      plays: [
        {
          commands: ({ hosts }) =>
            hosts.flatMap(({ id, state }) =>
              state === 'down' ? [{ kind: 'restart', host: id }] : [],
            ),
          isOver: (state, start) => isBalanced(state) && movedSince(state, start).length === 0,
        },
      ],
      answer:
        'No replica moves. The host catches up from the leaders, and gets its share of leadership back.',
    },
    {
      afterStep: 1,
      question: 'What if a second host fails before the repair?',
      plays: [{ ...loseReplica, isOver: (state) => !areLed(state) }, wait(4_000)],
      answer:
        'The shards that were on both hosts have one copy left, and show a question mark. They are not repaired from it, since it may lack confirmed writes: they wait until a host returns.',
    },
  ],
  ending: {
    before:
      'Keep failover, but never replace a lost host. One host fails, and half a minute later a second one.',
    plays: [loseReplica, wait(28_000), loseReplica, wait(6_000)],
    check: (state) =>
      areLed(state)
        ? undefined
        : `availability: ${state.shards.filter(({ leader }) => leader === undefined).length} of ${SHARDS} shards have no leader`,
    violation: ({ shards }) =>
      `The majority is lost in ${shards.filter(({ leader }) => leader === undefined).length} of ${shards.length} shards, so their keys are unavailable.`,
    after:
      'The first failure looked harmless, but left shards with two copies. The second one took their majority, although three healthy hosts had room for them.',
  },
  papers: [
    {
      title: 'Consensus: Bridging Theory and Practice',
      source:
        'Diego Ongaro, dissertation, Stanford University, 2014; membership changes are in chapter 4',
      url: 'https://github.com/ongardie/dissertation',
    },
  ],
}
