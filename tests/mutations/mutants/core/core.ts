// Bugs in what Raft and Paxos share. Its own tests have to find them, and those of an algorithm where
// they come so far.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/core/src/algorithm'
const test = 'packages/core/test'
const raft = 'packages/raft/test'
const paxos = 'packages/paxos/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'core-cut-keeps-the-membership',
    file: `${src}/config-history.ts`,
    find: 'this.#last.index >= from) this.#configs.pop()',
    replace: 'this.#last.index > from) this.#configs.pop()',
    breaks: 'An entry that is cut off takes the membership that it brought with it.',
    killedBy: [
      `${test}/config-history.test.ts`,
      { file: `${raft}/transcripts.test.ts`, name: 'undone\\.txt' },
    ],
  },
  {
    id: 'core-compaction-keeps-the-latest-members',
    file: `${src}/config-history.ts`,
    find: 'membership: this.at(index).membership }',
    replace: 'membership: this.last }',
    breaks:
      'Where a log begins after compaction, the members are those of its entries up to there.',
    killedBy: [`${test}/config-history.test.ts`],
  },
  {
    id: 'core-recovers-cut-memberships',
    file: `${src}/config-history.ts`,
    find: 'if (entry.index > index && entry.index <= lastIndex) history',
    replace: 'if (entry.index > index) history',
    breaks: 'A membership past the end of a log that was recovered is not in force.',
    killedBy: [`${test}/config-history.test.ts`],
  },
  {
    id: 'core-read-released-a-round-early',
    file: `${src}/pending-reads.ts`,
    find: 'if (read.round < 0 || read.round > round) break',
    replace: 'if (read.round < 0 || read.round > round + 1) break',
    breaks: 'A read is confirmed by a round that began after it.',
    killedBy: [
      `${test}/pending-reads.test.ts`,
      { file: `${raft}/transcripts.test.ts`, name: 'read-index-term\\.txt' },
      `${paxos}/transcripts.test.ts`,
    ],
  },
  {
    id: 'core-read-joins-round-under-way',
    file: `${src}/pending-reads.ts`,
    find: '      read.round = round\n',
    replace: '      read.round = Math.max(0, round - 1)\n',
    breaks: 'A read is confirmed by a round that began after it.',
    killedBy: [
      `${test}/pending-reads.test.ts`,
      { file: `${raft}/transcripts.test.ts`, name: 'read-index\\.txt' },
      `${paxos}/transcripts.test.ts`,
    ],
  },
  {
    id: 'core-applied-before-durable',
    file: `${src}/deliver.ts`,
    find: 'const last = Math.min(committed, r.log.stableIndex)',
    replace: 'const last = committed',
    breaks: 'What is applied is in the own log durably.',
    killedBy: [
      `${test}/deliver.test.ts`,
      {
        file: `${raft}/edges/edges.test.ts`,
        name: 'a follower does not apply entries from a log read if it has',
      },
      `${paxos}/transcripts.test.ts`,
    ],
  },
  {
    id: 'core-handed-out-twice',
    file: `${src}/deliver.ts`,
    find: 'const first = r.applying + 1\n',
    replace: 'const first = r.applied + 1\n',
    breaks: 'Entries are handed out once, whatever is still being applied.',
    killedBy: [
      `${test}/deliver.test.ts`,
      {
        file: `${raft}/edges/edges.test.ts`,
        name: 'a leader rejects a membership change until the previous one',
      },
      `${paxos}/edges/edges.test.ts`,
    ],
  },
  {
    id: 'core-applies-a-read-of-before',
    file: `${src}/deliver.ts`,
    find: 'if (entries === undefined || entries[0]?.index !== r.applying + 1) return false',
    replace: 'if (entries === undefined) return false',
    breaks: 'Entries that were read back are not applied after a snapshot has replaced them.',
    killedBy: [`${test}/deliver.test.ts`],
  },
  {
    id: 'core-empty-commands-wait',
    file: `${src}/proposals.ts`,
    find: 'return bytes === 0 || waitingBytes === 0',
    replace: 'return waitingBytes === 0',
    breaks: 'What has no bytes is always let in.',
    killedBy: [
      `${test}/proposals.test.ts`,
      {
        file: `${raft}/scenarios/scenarios.test.ts`,
        name: 'a leader rejects proposals beyond its limits, but exempts',
      },
    ],
  },
  {
    id: 'core-large-command-taken',
    file: `${src}/proposals.ts`,
    find: 'if (size > limits.commandBytesMax) {',
    replace: 'if (size > limits.commandBytesMax + bytes) {',
    breaks: 'Each command of a batch keeps the limit by itself.',
    killedBy: [`${test}/proposals.test.ts`],
  },
  {
    id: 'core-all-waiting-reads-looked-at',
    file: `${src}/read-barriers.ts`,
    find: 'if (oldest === undefined || r.now < oldest.deadline) return',
    replace: 'if (oldest === undefined) return',
    breaks: 'What a step costs does not grow with the reads that wait at a leader.',
    killedBy: [
      {
        file: `${raft}/edges/edges.test.ts`,
        name: 'the work per step does not grow with the number of pending',
      },
      { file: `${paxos}/edges/edges.test.ts`, name: 'the work of a leader per step' },
    ],
  },
  {
    id: 'core-all-forwarded-reads-looked-at',
    file: `${src}/forwarded-reads.ts`,
    find: 'if (r.now < forwardedWakeAt(r)) return',
    replace: 'if (r.reads.forwarded.size === 0) return',
    breaks: 'What a step costs does not grow with the reads that wait for an answer of the leader.',
    killedBy: [
      {
        file: `${raft}/edges/edges.test.ts`,
        name: 'the work per step does not grow with the number of pending',
      },
    ],
  },
  {
    id: 'core-lease-renewed-for-less',
    file: `${src}/lease.ts`,
    find: 'if (until > r.leaseUntil) r.leaseUntil = until',
    replace: 'r.leaseUntil = until',
    breaks: 'A lease never gets shorter by the answer to an earlier round.',
    killedBy: [`${test}/idle-leader.test.ts`],
  },
  {
    id: 'core-heartbeats-off-the-grid',
    file: `${src}/rounds.ts`,
    find: '(Math.floor(r.now / interval) + 1) * interval',
    replace: 'r.now + interval',
    breaks: 'The heartbeats of all groups of a host are due at the same times.',
    killedBy: [`${test}/idle-leader.test.ts`],
  },
  {
    id: 'core-compaction-backdates-the-members',
    file: `${src}/config-history.ts`,
    find: 'if (index < this.firstIndex) return',
    replace: '',
    breaks: 'A witness gets the commands from before it became one, for which a read may wait.',
    killedBy: [`${test}/config-history.test.ts`, `${raft}/membership/witness-compaction.test.ts`],
  },
]
