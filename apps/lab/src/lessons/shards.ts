// Sharding and routing: how a key finds its shard and host, and what the hash is for.
import type { Lesson, Play } from './lesson.ts'
import {
  SHARDS,
  REPLICAS,
  KEY,
  shardOfKey,
  areLed,
  outsider,
  holders,
  fullest,
} from './placement.ts'
import { wait, hasEvent, isWritten } from './plays.ts'
import { openStore } from './lesson.ts'

const USERS = Array.from({ length: 12 }, (_, at) => `user-${at}`)

const writeUsers: Play = {
  commands: () => USERS.map((key) => ({ kind: 'put', key, value: '1' })),
  isOver: (state) => USERS.every((key) => isWritten(state, key)),
}

const scanUsers: Play = {
  commands: () => [{ kind: 'scan', prefix: 'user-' }],
  isOver: ({ search }) => search?.keys.length === USERS.length,
}

export const shardsLesson: Lesson = {
  name: 'shards',
  title: 'Sharding and routing',
  open: openStore({ hosts: 4, shards: SHARDS, replicas: REPLICAS, managed: true }, 'calm', 2_000),
  speed: 4,
  view: 'shards',
  next: { page: 'failover', text: 'See what happens when a host fails' },
  problem: [
    'Five hosts with a copy of everything survive the loss of two. But the store can hold no more than one host can, and one leader orders every write. More hosts make it safer, not larger.',
    'So the keys are divided into shards. Each shard has three copies, on three of the hosts, and a leader of its own. Now more hosts hold more. What remains is to know where a key is, and to move as little as possible when hosts come and go.',
  ],
  steps: [
    {
      title: 'Where is a key?',
      before: [
        `Four hosts hold ${SHARDS} shards. On the ring, the outer band of a shard has its number and the letter of its leader, and the inner ones have the colours of its other two hosts. A client writes the key “${KEY}”.`,
      ],
      question: 'How does the client know which host to ask?',
      answers: [
        { text: 'It asks all of them.', isRight: false },
        { text: 'It computes the shard, and has a map from shards to hosts.', isRight: true },
        { text: 'It asks a host that has a list of all keys.', isRight: false },
      ],
      commands: () => [{ kind: 'put', key: KEY, value: 'red' }],
      isOver: (state) =>
        areLed(state) && state.happenings.some(({ text }) => text.startsWith(`"${KEY}" is `)),
      after: (state) => {
        const { shard, leader } = state.shards[shardOfKey()] ?? {}
        return [
          `The hash of “${KEY}” is a place on the ring, and the ring is cut into ${SHARDS} equal arcs. This place is on the arc of shard ${shard}, which is led by host ${leader}.`,
          'The map has a line for each shard and none for a key, so it is small enough for every client. Each answer carries the version of the map, so a client notices when it has to fetch a newer one.',
        ]
      },
      code: {
        file: 'packages/ring/src/table/table-parts.ts',
        text: `    shardOf: (key, shards) => Math.floor(((of(key) >>> 0) * shards) / 4_294_967_296),`,
        meaning:
          'The call `of(key)` returns the hash, a number below 2^32, which is 4,294,967,296. The formula says on which of the equal arcs it lies.',
      },
    },
    {
      title: 'A host without the key',
      before: [
        'One of the four hosts has no replica of this shard. A program on that host reads “apple”.',
      ],
      question: 'What does it get?',
      answers: [
        { text: 'No value: the key is not there.', isRight: false },
        { text: '“red”, from the leader of the shard.', isRight: true },
      ],
      commands: (state) => [
        { kind: 'get', host: outsider(state), key: KEY, reads: 'linearizable' },
      ],
      isOver: (state) => hasEvent(state, `"${KEY}": "red"`),
      after: (state) => [
        `Host ${outsider(state)} has the same map as a client, and sent the read to the leader. A program can use any host for any key.`,
      ],
      code: {
        file: 'packages/cluster/src/rpc/routed-call.ts',
        text: `        route.leader = error.leader === target ? undefined : error.leader`,
        meaning:
          'If the host that was asked no longer leads, its refusal names the leader, and the route is corrected.',
      },
    },
    {
      title: 'Many writes at once',
      before: ['A client writes the twelve keys “user-0” to “user-11” at the same time.'],
      question: 'Which host puts these writes in order?',
      answers: [
        { text: 'The leader of the whole store.', isRight: false },
        { text: 'None: each shard orders only its own.', isRight: true },
      ],
      ...writeUsers,
      after: () => [
        'Each write went directly to the leader of its shard. Shards do not wait for each other, which is why more hosts can take more writes. The price is that a transaction stays within one shard.',
      ],
      code: {
        file: 'packages/cluster/src/rpc/routed-call.ts',
        text: `    if (!anyReplica && route.leader !== undefined) return route.leader`,
        meaning: 'Each shard has its own `route`, with its own leader.',
      },
    },
    {
      title: 'Keys with a common prefix',
      before: ['A client lists all keys that begin with “user-”.'],
      question: 'How many shards does it ask?',
      answers: [
        { text: 'One: similar keys are close together.', isRight: false },
        { text: 'All of them.', isRight: true },
      ],
      ...scanUsers,
      after: (state) => [
        `No shard has more than ${fullest(state)} of the twelve keys. That spreads the load, but a scan has to ask every shard and merge the results. The partitioner “key ranges” in the lab makes the opposite choice.`,
      ],
      code: {
        file: 'packages/ring/src/table/table-parts.ts',
        text: `    shardOf: (key, shards) => Math.floor(((of(key) >>> 0) * shards) / 4_294_967_296),`,
        meaning:
          'Keys that differ in one character have unrelated hashes, so a prefix says nothing about the shard.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 1,
      question: 'What if two hosts of this shard fail?',
      plays: [
        {
          commands: (state) =>
            holders(state)
              .slice(0, 2)
              .map((host) => ({ kind: 'kill', host })),
          isOver: ({ shards }) => shards[shardOfKey()]?.leader === undefined,
        },
        wait(4_000),
      ],
      answer:
        'The shards that were on both hosts have no majority, and show a question mark. All other shards still have a leader.',
    },
  ],
  ending: {
    before:
      'Choose the shard by the first letter of a key instead of its hash. Then the twelve users are written.',
    plays: [writeUsers, scanUsers],
    check: (state) =>
      fullest(state) <= USERS.length / 2
        ? undefined
        : `balance: ${fullest(state)} of ${USERS.length} keys are in one shard`,
    violation: (state) => `One shard holds ${fullest(state)} of the 12 keys.`,
    after:
      'Real keys share prefixes. One leader takes every write while eleven shards are idle, and more hosts would not help. This is a hot spot.',
  },
  papers: [
    {
      title: 'Dynamo: Amazon’s Highly Available Key-value Store',
      source:
        'Giuseppe DeCandia and others, SOSP 2007; section 6.2 compares ways to divide a ring, of which the third, equal parts, is the one used here',
      url: 'https://www.allthingsdistributed.com/files/amazon-dynamo-sosp2007.pdf',
    },
  ],
}
