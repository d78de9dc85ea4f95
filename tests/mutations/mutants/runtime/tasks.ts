// Breaks the rules by which the outcome of a task is applied exactly once, and failed work is kept.
import type { Mutant } from '../../src/mutant.ts'

const source = 'packages/runtime/src/program'
const file = 'packages/runtime/test/program/tasks.test.ts'
const isolation = 'packages/cluster/test/store/task-isolation.long.test.ts'
const operator = 'packages/quorate/test/cli/failures.long.test.ts'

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
    id: 'tasks-retry-handled',
    file: `${source}/store/tasks/task-request.ts`,
    find: 'timer === undefined ? keptWork(current) : undefined',
    replace: 'keptWork(current)',
    breaks: 'A task whose failed command has run gets no second outcome.',
    killedBy: [{ file: operator, name: 'applies it once' }],
  },
  {
    id: 'tasks-stale-request',
    file: `${source}/store/timers/resolve-failure.ts`,
    find: 'failed?.at !== at',
    replace: 'failed === undefined',
    breaks: 'A repeated request leaves a later failure alone.',
    killedBy: [{ file, name: 'retried once' }],
  },
  {
    id: 'tasks-old-hosts',
    file: `${source}/store/tasks/task-request.ts`,
    find: 'runner.keepsWork && {',
    replace: '{',
    breaks: 'Work is kept only once all hosts support it.',
    killedBy: [{ file, name: 'retried once' }],
  },
  {
    id: 'tasks-deleted-key',
    file: `${source}/store/records/record-writes.ts`,
    find: 'kept.length > 0',
    replace: 'false',
    breaks: 'A failed task outlives its key.',
    killedBy: [{ file: isolation, name: 'deleted keys' }],
  },
  {
    id: 'tasks-unbounded',
    file: `${source}/store/timers/failure-expiry.ts`,
    find: ' && bytes <= bytesMax',
    replace: '',
    breaks: 'Failures do not fill the quota.',
    killedBy: [{ file: isolation, name: 'deleted keys' }],
  },
  {
    id: 'tasks-no-suspects',
    file: `${source}/store/tasks/suspects.ts`,
    find: 'interruptionsOf(task) >= SUSPECT_FROM',
    replace: 'false',
    breaks: 'A task that crashes its host fails no other task.',
    killedBy: [{ file: isolation, name: 'fails alone' }],
  },
  {
    id: 'tasks-overdraft-unpaid',
    file: `${source}/store/timers/timer-firing.ts`,
    find: ' - (timer.overdraft?.bytes ?? 0)',
    replace: '',
    breaks: 'An outcome cannot keep a result that was stored beyond the quota.',
    killedBy: [{ file: isolation, name: 'far beyond' }],
  },
  {
    id: 'tasks-overdraft-endless',
    file: `${source}/store/tasks/task-index.ts`,
    find: 'isOverdrawn ? undefined : ',
    replace: '',
    breaks: 'Tasks wait while their results wait for space.',
    killedBy: [{ file: isolation, name: 'far beyond' }],
  },
  {
    id: 'tasks-no-headroom',
    file: `${source}/batches/command-runner.ts`,
    find: "extra, kind === 'timer')",
    replace: 'extra)',
    breaks: 'An outcome can start the task that frees space.',
    killedBy: [{ file: isolation, name: 'fanOut' }],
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
