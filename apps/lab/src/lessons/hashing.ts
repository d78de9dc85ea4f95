// Consistent hashing: a ring, a host that joins, virtual nodes, and a host that leaves.
import type { Lesson, Play } from './lesson.ts'
import type { HashingState, RingChange } from '../engine/hashing.ts'

function change(
  to: RingChange,
  isOver: (state: HashingState) => boolean = () => true,
): Play<HashingState, RingChange> {
  return { commands: () => [to], isOver }
}

const FOUR = { members: ['a', 'b', 'c', 'd'] }

export const hashingLesson: Lesson<HashingState, RingChange> = {
  name: 'hashing',
  title: 'Consistent hashing',
  open: (engines) => Promise.resolve(engines.createHashing()),
  speed: 1,
  view: 'tokens',
  next: { page: 'shards', text: 'See how a replicated store divides its keys' },
  problem: [
    'Your data no longer fits on one machine, so you spread it over several. Every client has to find the machine of a key, without a list of all keys.',
    'The obvious formula is the hash of the key modulo the number of machines. It works until that number changes: then most keys belong elsewhere, and all their data has to move. Consistent hashing moves only the keys that have to.',
  ],
  steps: [
    {
      title: 'Keys and hosts share a ring',
      before: [
        'A hash turns any text into a number below 2^32. Bend these numbers into a circle. Each key has a position on it, and so does each host: its token. A key belongs to the next token clockwise.',
        'There are three hosts and 1,000 keys. The dots show 120 of the keys.',
      ],
      question: 'Does each host get a third of the keys?',
      answers: [
        { text: 'Yes: a hash spreads everything evenly.', isRight: false },
        { text: 'No: three random tokens leave arcs of different lengths.', isRight: true },
      ],
      ...change({}),
      after: (state) => [
        `The hosts have ${Object.values(state.counts).join(', ')} keys. A hash spreads many keys evenly, but three tokens are not many. Step 3 fixes this.`,
      ],
      code: {
        file: 'packages/ring/src/ring/points.ts',
        text: `  while (all[at]! < hash) at++`,
        meaning:
          '`all` holds the tokens in ascending order. The search stops at the first one at or after the hash of the key.',
      },
    },
    {
      title: 'A host joins',
      before: [
        'Host d puts its token on the ring. Keys that change their host are drawn further inside.',
      ],
      question: 'Which keys move?',
      answers: [
        { text: 'Those between the previous token and that of d.', isRight: true },
        { text: 'Three keys of four, between all hosts.', isRight: false },
      ],
      ...change(FOUR, ({ moved, counts }) => moved === counts.d),
      after: (state) => [
        `${state.moved} keys moved, all of them to d. For every other key, the next token is the same as before.`,
      ],
      code: {
        file: 'packages/ring/src/ring/hash-ring.ts',
        text: `    return this.#ids[ownerAt(this.#owners, hash | 0)]`,
        meaning:
          'The owner depends on the tokens near the hash. The number of hosts is not in the formula.',
      },
    },
    {
      title: 'Virtual nodes',
      before: [
        'The ring is built again with 64 tokens for each host. They are called virtual nodes.',
      ],
      question: 'What happens to the shares?',
      answers: [
        { text: 'They become exactly equal.', isRight: false },
        { text: 'They become similar.', isRight: true },
        { text: 'Nothing: the tokens are still random.', isRight: false },
      ],
      ...change({ virtualNodes: 64 }),
      after: (state) => [
        `The hosts have ${Object.values(state.counts).join(', ')} keys. Long and short arcs average out: four times as many tokens halve the typical deviation.`,
      ],
      code: {
        file: 'packages/ring/src/ring/tokens.ts',
        text: `    for (let i = 0; i < count; i++) tokens[i] = hash.hash(\`\${i}:\${member.id}\`)`,
        meaning:
          'Each token is the hash of its number and the name of its host, so every client computes the same ring.',
      },
    },
    {
      title: 'A host leaves',
      before: ['Host b leaves, and its 64 tokens are removed.'],
      question: 'Which hosts get its keys?',
      answers: [
        { text: 'One neighbour gets all of them.', isRight: false },
        { text: 'All other hosts get some.', isRight: true },
      ],
      ...change({ members: ['a', 'c', 'd'] }, ({ needless }) => needless === 0),
      after: (state) => [
        `The ${state.moved} keys of b moved, and no others. Each of its arcs went to the next token, so no single host takes the whole load.`,
      ],
      code: {
        file: 'packages/ring/src/key-diff.ts',
        text: `    if (same.has(from) && same.has(to)) needless++`,
        meaning:
          'This is the check: a key that moves between two unchanged hosts has moved needlessly. On a ring, none does.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 3,
      question: 'What if d is three times as large?',
      plays: [
        change(
          { members: ['a', 'b', 'c', { id: 'd', weight: 3 }] },
          ({ counts }) => Number(counts.d) > 400,
        ),
      ],
      answer: 'With weight 3, it gets three times as many tokens, and about half of all keys.',
    },
  ],
  ending: {
    before:
      'Replace the search on the ring by the hash modulo the number of hosts. Then a fourth host joins three others.',
    plays: [change({ virtualNodes: 64 }), change(FOUR)],
    check: ({ moved, needless }) =>
      needless === 0
        ? undefined
        : `minimal movement: ${moved} of 1,000 keys moved, ${needless} of them needlessly`,
    violation: ({ moved, needless }) =>
      `${moved} of 1,000 keys moved, ${needless} of them needlessly.`,
    after:
      'Keys no longer match the arcs, and about three quarters of them moved, where one quarter was enough. In a cache, each of these is a miss.',
  },
  papers: [
    {
      title: 'Consistent Hashing and Random Trees',
      source:
        'David Karger and others, STOC 1997: keys and hosts share one ring, so that few keys move when hosts change',
      url: 'https://dl.acm.org/doi/10.1145/258533.258660',
    },
    {
      title: 'Dynamo: Amazon’s Highly Available Key-value Store',
      source: 'Giuseppe DeCandia and others, SOSP 2007; section 6.2 compares ways to divide a ring',
      url: 'https://www.allthingsdistributed.com/files/amazon-dynamo-sosp2007.pdf',
    },
  ],
}
