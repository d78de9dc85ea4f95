// Removes the guards of stores with `perKey`, one at a time.
import type { Mutant } from '../../src/mutant.ts'

const source = 'packages/runtime/src/program'
const unit = 'packages/runtime/test/program/records.test.ts'
const batches = 'packages/runtime/test/program/batch.test.ts'
const hosts = 'packages/cluster/test/store/records.test.ts'
const trial = 'packages/cluster/test/store/migration-trial.long.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'records-wrong-shard',
    file: `${source}/state/placement.ts`,
    find: 'shard === placement.shard',
    replace: 'true',
    breaks: 'A key has a record in one shard only.',
    killedBy: [{ file: unit, name: 'refuse a key' }],
  },
  {
    id: 'records-long-key',
    file: `${source}/state/placement.ts`,
    find: 'KEY_BYTES_MAX / 3',
    replace: 'KEY_BYTES_MAX',
    breaks: 'The limit of a key counts bytes.',
    killedBy: [{ file: unit, name: 'refuse a key' }],
  },
  {
    id: 'records-read-creates',
    file: `${source}/store/records/record-commands.ts`,
    find: '!exists && !hasChanged',
    replace: 'false',
    breaks: 'A key exists only once it is changed.',
    killedBy: [{ file: unit, name: 'exists from' }],
  },
  {
    id: 'records-removed-field-returns',
    file: `${source}/store/records/record-commands.ts`,
    find: 'else if (hasChanged) recordWrites.noteRemovedFields(runner, key)',
    replace: '',
    breaks: 'A field that a command has removed stays away.',
    killedBy: [{ file: unit, name: 'new fields' }],
  },
  {
    id: 'records-failed-timers-spin',
    file: `${source}/store/records/record-index.ts`,
    find: 'failure === undefined ||',
    replace: 'true ||',
    breaks: 'The timers of a failed record wait.',
    killedBy: [{ file: unit, name: 'cannot migrate' }],
  },
  {
    id: 'records-blind-delete',
    file: `${source}/store/records/record-commands.ts`,
    find: 'hasLooked || ',
    replace: '',
    breaks: 'A command that needs the state cannot delete a failed record.',
    killedBy: [{ file: unit, name: 'cannot migrate' }],
  },
  {
    id: 'records-timer-order',
    file: `${source}/store/timers/timer-firing.ts`,
    find: 'runner.deferredKeys.add(due.key)',
    replace: '',
    breaks: 'A migration keeps the order of timers.',
    killedBy: [{ file: unit, name: 'fire in order' }],
  },
  {
    id: 'records-full-host-fails',
    file: `${source}/batches/command-runner.ts`,
    find: 'if (this.refusals > refusals) return false',
    replace: '',
    breaks: 'A migration waits for space.',
    killedBy: [{ file: unit, name: 'a full host' }],
  },
  {
    id: 'records-other-form',
    file: `${source}/state/machine.ts`,
    find: 'option === this.program.form',
    replace: 'true',
    breaks: 'Records are never taken for one state.',
    killedBy: [{ file: unit, name: 'stops at entries' }],
  },
  {
    id: 'records-sweep-first',
    file: `${source}/batches/executor.ts`,
    find: "round.running?.[0].type === 'migrate'",
    replace: 'false',
    breaks: 'Commands pass the background migration.',
    killedBy: [{ file: batches, name: 'background migration' }],
  },
  {
    id: 'records-restore-unseen',
    file: `${source}/store/records/record-sweep.ts`,
    find: ' && pass.records.deref() === records',
    replace: '',
    breaks: 'Restored records migrate.',
    killedBy: [{ file: hosts, name: 'after a restore' }],
  },
  {
    id: 'records-endless-again',
    file: `${source}/store/records/record-migration.ts`,
    find: 'failure?.stoppedCode !== undefined &&',
    replace: 'failure?.stoppedCode === "" &&',
    breaks: 'A stopped migration does not block its shard again.',
    killedBy: [{ file: hosts, name: 'endless' }],
  },
  {
    id: 'records-no-trial',
    file: `${source}/store/migrations/store-trial.ts`,
    find: 'failed <= (program.migrationFailuresMax ?? 0)',
    replace: 'failed <= (program.migrationFailuresMax ?? 1)',
    breaks: 'A migration that fails for too many records stops the deployment.',
    killedBy: [{ file: trial, name: 'stop the first' }],
  },
  {
    id: 'records-trial-ready',
    file: `${source}/store/migrations/migrator.ts`,
    find: 'this.heldAt === undefined',
    replace: 'true',
    breaks: 'A host is not ready before its trial has passed.',
    killedBy: [{ file: trial, name: 'stop the first' }],
  },
  {
    id: 'records-trial-unused-shard',
    file: `${source}/replica/program-replica.ts`,
    find: 'approvedVersion(this.#context, survey)',
    replace: 'this.machine.program.version',
    breaks: 'An unused shard does not start with a version whose trial has failed.',
    killedBy: [{ file: trial, name: 'stop the first' }],
  },
  {
    id: 'records-trial-majority',
    file: `${source}/replica/peers.ts`,
    find: 'heldAt ?? version',
    replace: 'version',
    breaks: 'Only hosts whose trial has passed make a majority.',
    killedBy: [{ file: trial, name: 'no majority' }],
  },
]
