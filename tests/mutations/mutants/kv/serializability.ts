// Bugs in transactions that the bank, write-skew and list-append workloads must find in the simulator.
import type { Killer, Mutant } from '../../src/mutant.ts'

const src = 'packages/kv/src'
const killedBy: readonly Killer[] = [
  {
    file: 'tests/integration/test/simulation/transactions/serializability.test.ts',
    name: 'on raft',
    env: { TXN_SEEDS: '60' },
  },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'serializability-read-only-ignores-history',
    file: `${src}/machine/read-check.ts`,
    find: "verdict = 'changed'",
    replace: "verdict = 'unchanged'",
    breaks: 'A read-only transaction returns reads of different moments.',
    killedBy,
  },
  {
    id: 'serializability-backup-ignores-writes',
    file: `${src}/backup/cut.ts`,
    find: '(b.written ?? 0) > a.revision',
    replace: 'false',
    breaks: 'A backup has a write without an earlier one.',
    killedBy: ['packages/kv/test/backup/one-moment.test.ts'],
  },
  {
    id: 'serializability-no-validation',
    file: `${src}/machine/transaction-phases.ts`,
    find: ' && shard.keys.satisfies(part.comparisons)',
    replace: '',
    breaks: 'A transaction commits although a key that it read has changed.',
    killedBy,
  },
  {
    id: 'serializability-no-range-validation',
    file: `${src}/machine/transaction-phases.ts`,
    find: 'shard.rangesUntilMs > 0 && ',
    replace: '',
    breaks: 'A transaction commits although a range that it scanned has changed.',
    killedBy,
  },
  {
    id: 'serializability-no-recovery',
    file: `${src}/replica/transaction-recovery.ts`,
    find: 'this.#start(part, () => this.#recover(shard, id, part))',
    replace: 'void id',
    breaks: 'The keys of a killed caller stay locked.',
    killedBy,
  },
  {
    id: 'serializability-recovery-ignores-decision',
    file: `${src}/replica/transaction-recovery.ts`,
    find: "{ type: 'recover', id, outcome }",
    replace: "{ type: 'recover', id, outcome: 'abort' }",
    breaks: 'Recovery drops a part of a committed transaction.',
    killedBy,
  },
]
