// Runs the tasks of a store in an application's tests. Each attempt to run a task updates the
// stored task in the same way as on a real host. Unlike a host, this class does not poll for due
// tasks. It also does not renew leases. A lease reserves a running task for one host until the
// lease expires.
import { QuorateError, defaultLimits } from '@quorate/core'
import type { ShardId, Unsubscribe } from '@quorate/core'
import { AttemptRefusals } from '../../calls/retried-refusals.ts'
import { taskAddress } from '../callers/task-receipts.ts'
import type { TimerId } from '../timers/timers.ts'
import { outcomeOfError, outcomeOfResult } from './task-outcome.ts'
import type { StoredTask } from './stored-task.ts'
import type { TaskOutcome } from './task-outcome.ts'
import type { TaskRequest, TaskStep } from './task-steps.ts'
import type { LocalContext, LocalProgram } from '../local-program.ts'
import { callTask, taskTimeoutError } from './task-attempt.ts'
import type { TaskSettings, UseStore } from './task-attempt.ts'
import { TaskSlots } from './task-slots.ts'

type TestContext = Pick<LocalContext, 'clock' | 'onFailure'>

interface LocalStore {
  readonly spec: { readonly name: string; readonly tasks?: TaskSettings }
  readonly shards: ReadonlyMap<ShardId, LocalProgram>
  programOf(shard: ShardId): LocalProgram
  onChange(listener: () => void): Unsubscribe
}

const { commandBytesMax } = defaultLimits

/** An attempt that has started, and whose outcome is not yet stored. */
export interface Attempt {
  readonly signal: AbortSignal
  readonly ended: Promise<void>
}

export class LocalTasks {
  readonly running: Set<Attempt> = new Set()
  readonly #store: LocalStore
  readonly #context: TestContext
  readonly #use: UseStore
  readonly #slots = new TaskSlots(() => this.#store.spec.tasks)

  constructor(store: LocalStore, context: TestContext, use: UseStore) {
    this.#store = store
    this.#context = context
    this.#use = use
  }

  /**
   * The earliest time at which an attempt can start. It is `Infinity` if there are no tasks, or if
   * the concurrency limits keep all tasks from starting.
   */
  get nextAt(): number {
    const hasSlot = (name: string): boolean => this.#slots.free(name) > 0
    const indexes = [...this.#store.shards.values()].map(({ machine }) => machine.tasks)
    return Math.min(
      ...indexes.flatMap((index) =>
        index
          .names()
          .filter(hasSlot)
          .map((name) => index.nextAt(name)),
      ),
    )
  }

  startDue(): void {
    for (const [shard, { machine }] of this.#store.shards)
      for (const name of machine.tasks.names())
        for (const key of machine.tasks.due(
          name,
          this.#context.clock.now(),
          this.#slots.free(name),
        ))
          this.#start(shard, machine.tasks.copyOf(key))
  }

  #start(shard: ShardId, stored: StoredTask): void {
    const { name, task } = stored
    const { at, started, timeoutMs } = task
    if (!Object.hasOwn(this.#store.spec.tasks?.functions ?? {}, name)) {
      const message = `the task "${name}" of store "${this.#store.spec.name}" has no function: pass it in the option tasks of testStore, or to withTasks`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    // The `start` step takes a lease that is measured from the given time. Pass the attempt's
    // deadline as that time, so that the lease outlasts the attempt and needs no renewals.
    this.#send(shard, stored, { step: 'start', at, started }, this.#context.clock.now() + timeoutMs)
    const abort = new AbortController()
    const free = this.#slots.take(name)
    const ended = this.#attempt(shard, stored, abort)
      .catch(this.#context.onFailure)
      .finally(() => {
        free()
        this.running.delete(attempt)
      })
    const attempt: Attempt = { signal: abort.signal, ended }
    this.running.add(attempt)
  }

  async #attempt(shard: ShardId, stored: StoredTask, abort: AbortController): Promise<void> {
    const { clock, onFailure } = this.#context
    const { idempotencyKey, timeoutMs, failed } = stored.task
    const isStored = (): boolean =>
      this.#store.programOf(shard).machine.tasks.get(idempotencyKey) !== undefined
    const timer = clock.setTimer(timeoutMs, () => abort.abort(taskTimeoutError(stored)))
    const unwatch = this.#store.onChange(() => {
      if (!isStored()) abort.abort(new QuorateError('ABORTED', 'the task was cancelled'))
    })
    let outcome: TaskOutcome
    let thrown: unknown
    const place = this.#store.programOf(shard).machine.tasks.get(idempotencyKey) as TimerId
    const address = taskAddress(this.#store.spec.name, shard, place, idempotencyKey)
    const refusals = new AttemptRefusals(address, stored.task.refusal)
    try {
      outcome = outcomeOfResult(
        stored,
        await this.#call(stored, abort.signal, refusals),
        commandBytesMax,
      )
    } catch (error) {
      outcome = outcomeOfError((thrown = error), commandBytesMax, refusals.latest)
    }
    timer.cancel()
    unwatch()
    if (!isStored()) return
    this.#send(shard, stored, outcome)
    // If an assertion fails inside the task's function, report the error immediately. Otherwise the
    // error would only cause a retry of the task, and the test could pass.
    if ((thrown as Error | undefined)?.name === 'AssertionError') onFailure(thrown)
    else if (outcome.step === 'fail' && failed === undefined && !isStored())
      onFailure(thrown ?? new TypeError(outcome.error.message))
  }

  /**
   * Calls the task's function. Rejects when `signal` aborts, even if the function ignores the
   * signal.
   */
  #call(stored: StoredTask, signal: AbortSignal, refusals: AttemptRefusals): Promise<unknown> {
    return new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      Promise.resolve(callTask(this.#store.spec.tasks, stored, signal, this.#use, refusals)).then(
        resolve,
        reject,
      )
    })
  }

  #send(shard: ShardId, { task }: StoredTask, step: TaskStep, nowMs?: number): void {
    const { idempotencyKey, started } = task
    const request: TaskRequest = { type: 'task', idempotencyKey, lease: `${started}`, ...step }
    this.#store.programOf(shard).run(JSON.stringify(request), nowMs)
  }
}
