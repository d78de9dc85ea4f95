// Breaks the rules by which the outcome of a task is applied exactly once.
import type { Mutant } from '../../src/mutant.ts'

const source = 'packages/runtime/src/program'
const file = 'packages/runtime/test/program/tasks.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'tasks-ended-in-batch',
    file: `${source}/store/tasks/task-request.ts`,
    find: ' || current.task.idempotencyKey !== request.idempotencyKey',
    replace: '',
    breaks: 'An outcome does not end a later task with the same id.',
    killedBy: [{ file, name: 'replaced' }],
  },
  {
    id: 'tasks-second-start',
    file: `${source}/store/tasks/task-steps.ts`,
    find: ' || request.at !== task.at || request.started !== task.started',
    replace: '',
    breaks: 'Only one of two hosts gets the lease.',
    killedBy: [{ file, name: 'lease' }],
  },
  {
    id: 'tasks-due-as-timer',
    file: `${source}/store/command-context.ts`,
    find: 'neverDue(task)',
    replace: '{ at: now(), ...task }',
    breaks: 'A task is never due as a timer.',
    killedBy: [{ file, name: 'never due' }],
  },
  {
    id: 'tasks-result-quota',
    file: `${source}/store/tasks/task-request.ts`,
    find: "request.step === 'succeed'",
    replace: 'false',
    breaks: 'A result must fit the quota.',
    killedBy: [{ file, name: 'quota' }],
  },
  {
    id: 'tasks-deleted-outcome',
    file: `${source}/store/records/record.ts`,
    find: ' || (isTimer(timer) && timer.isOutcome === true)',
    replace: '',
    breaks: 'An outcome outlives its key.',
    killedBy: [{ file, name: 'deleted' }],
  },
  {
    id: 'tasks-key-after-restore',
    file: `${source}/batches/command-runner.ts`,
    find: 'derivedIdentities(parent)',
    replace: 'this.#randomIdentities',
    breaks: 'A task that starts again after a restore keeps its idempotency key.',
    killedBy: [{ file: 'packages/runtime/test/program/task-keys.test.ts', name: 'chain' }],
  },
  {
    id: 'tasks-two-outcomes',
    file: `${source}/store/tasks/task-request.ts`,
    find: 'else timers[id] = timer',
    replace: 'else Object.assign(timers, { [id]: timer, again: structuredClone(timer) })',
    breaks: 'An outcome runs one command.',
    killedBy: [
      {
        file: 'tests/integration/test/stores/tasks.long.test.ts',
        name: 'raft.*simulated',
        env: { TASK_SEEDS: '1' },
      },
    ],
  },
]
