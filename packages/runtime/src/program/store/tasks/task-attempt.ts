// One attempt to run a task. The attempt first acquires the task's lease. While the lease lasts,
// other hosts cannot start the task. The attempt then runs the task's function and reports the
// outcome.
//
// The attempt's requests, such as acquiring or renewing the lease, are called steps. They go to the
// shard's current leader, so the attempt survives leader elections and moves of the shard.
import { QuorateError } from '@quorate/core'
import type { Clock, Timer } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { TASK_LEASE_MS } from './task-steps.ts'
import { outcomeOfError, outcomeOfResult } from './task-outcome.ts'
import { within } from '../../../time/waiting.ts'
import { AttemptRefusals } from '../../calls/retried-refusals.ts'
import type { StoredTask } from './stored-task.ts'
import type { TaskOutcome } from './task-outcome.ts'
import type { TaskStep } from './task-steps.ts'

const RETRY_MS = 250
/**
 * How long to wait for an aborted function to return. After this time, the function stops counting
 * toward the limit on concurrent tasks. Otherwise, functions that never return would eventually
 * block all other tasks.
 */
const ABORT_GRACE_MS = 10_000

/** This host's implementations of a store's tasks, and how many tasks may run at once. */
export interface TaskSettings {
  readonly functions: Readonly<Record<string, (this: never, ...args: never[]) => unknown>>
  readonly concurrency: number | undefined
  readonly concurrencyByName: ReadonlyMap<string, number>
}

/** The type of `this.use` in a task. That function returns this host's client of a store. */
export type UseStore = (definition: never) => unknown

/** The services that the host provides to an attempt. */
export interface AttemptContext {
  readonly clock: Clock
  readonly requestBytesMax: number
  /** Where the task is stored; see `taskAddress`. */
  readonly address: string
  /** A signal that aborts when the host is shutting down and has stopped waiting for attempts. */
  readonly closed: AbortSignal
  /**
   * Sends a step to the shard's leader. Resolves with whether the leader accepted the step, or with
   * `undefined` if that is unknown.
   */
  send(step: TaskStep): Promise<boolean | undefined>
  call(signal: AbortSignal, refusals: AttemptRefusals): unknown
  onOutcome(outcome: TaskOutcome, thrown: unknown): void
}

export class TaskAttempt {
  readonly #context: AttemptContext
  readonly #stored: StoredTask
  readonly #abort = new AbortController()
  /**
   * Resolves when the attempt ends, with the last step to send: the outcome, or the release of the
   * lease. It resolves with `undefined` if the task was cancelled or the lease was lost.
   */
  readonly #ending: Promise<TaskStep | undefined>
  #end: ((step: TaskStep | undefined) => void) | undefined
  /**
   * The timer that detects the expiry of the lease. The lease is renewed only while this timer is
   * set.
   */
  #expiry: Timer | undefined
  #leaseUntilMs = 0

  /** @param stored - a copy of the task as it was stored before this attempt started */
  constructor(context: AttemptContext, stored: StoredTask) {
    this.#context = context
    this.#stored = stored
    this.#ending = new Promise((resolve) => (this.#end = resolve))
  }

  /**
   * Requests the lease, and resolves with whether it was granted. If it was, the caller must call
   * `run`.
   */
  async start(): Promise<boolean> {
    const { at, started } = this.#stored.task
    const step = { step: 'start', at, started } as const
    // Retry once if the result is unknown. The lease may have been granted, and giving up would
    // then delay the task until that lease expires.
    return (await this.#lease(step)) ?? (await this.#lease(step)) ?? false
  }

  /**
   * Runs the function and reports its outcome. Resolves when the attempt no longer counts toward
   * the limit on concurrent tasks.
   */
  async run(): Promise<void> {
    const { clock, closed, send } = this.#context
    const timeout = clock.setTimer(this.#stored.task.timeoutMs, () => this.#timeOut())
    this.#watchLease()
    const running = this.#end === undefined ? Promise.resolve() : this.#call()
    const last = await this.#ending
    timeout.cancel()
    if (last !== undefined)
      while (!closed.aborted && (await send(last)) === undefined)
        await sleep(clock, RETRY_MS, closed)
    this.#expiry?.cancel()
    this.#expiry = undefined
    await within(clock, running, ABORT_GRACE_MS, { signal: closed })
  }

  async renew(): Promise<void> {
    if (this.#expiry !== undefined && (await this.#lease({ step: 'renew' })) === false)
      this.#finish(undefined, new QuorateError('ABORTED', 'the task was cancelled or taken over'))
  }

  /** Aborts the attempt because its task is no longer stored. */
  cancel(): void {
    if (this.#end !== undefined)
      this.#finish(undefined, new QuorateError('ABORTED', 'the task was cancelled or has ended'))
  }

  /** Aborts the attempt and releases its lease, so that another host can start the task at once. */
  release(): void {
    this.#finish({ step: 'release' }, new QuorateError('CLOSED', "the task's host is closing"))
  }

  /**
   * Acquires or renews the lease. This host measures the lease's duration from just before it sends
   * the request, and the leader measures it from the later moment when it handles the request. This
   * host therefore considers the lease expired before another host can acquire the lease.
   */
  async #lease(step: TaskStep): Promise<boolean | undefined> {
    const untilMs = this.#context.clock.now() + TASK_LEASE_MS
    const isHeld = await this.#context.send(step)
    if (isHeld === true) this.#leaseUntilMs = Math.max(this.#leaseUntilMs, untilMs)
    return isHeld
  }

  #watchLease(): void {
    const { clock } = this.#context
    const leftMs = this.#leaseUntilMs - clock.now()
    if (leftMs > 0) this.#expiry = clock.setTimer(Math.ceil(leftMs), () => this.#watchLease())
    else this.#finish(undefined, new QuorateError('UNAVAILABLE', "the task's lease has expired"))
  }

  async #call(): Promise<void> {
    const { address, call, requestBytesMax } = this.#context
    const refusals = new AttemptRefusals(address, this.#stored.task.refusal)
    try {
      const result: unknown = await call(this.#abort.signal, refusals)
      this.#report(outcomeOfResult(this.#stored, result, requestBytesMax))
    } catch (thrown) {
      this.#report(outcomeOfError(thrown, requestBytesMax, refusals.latest), thrown)
    }
  }

  #timeOut(): void {
    const error = taskTimeoutError(this.#stored)
    this.#report(outcomeOfError(error, this.#context.requestBytesMax))
    this.#abort.abort(error)
  }

  #report(outcome: TaskOutcome, thrown?: unknown): void {
    if (this.#end === undefined) return
    this.#finish(outcome)
    this.#context.onOutcome(outcome, thrown)
  }

  #finish(last: TaskStep | undefined, abortReason?: QuorateError): void {
    if (this.#end === undefined) return
    this.#end(last)
    this.#end = undefined
    if (abortReason !== undefined) this.#abort.abort(abortReason)
  }
}

/** Calls the function of a task. The function's `this` is a `TaskContext` of `@quorate/cluster`. */
export function callTask(
  settings: TaskSettings | undefined,
  { name, args, key, user, task }: StoredTask,
  signal: AbortSignal,
  clientOf: UseStore,
  refusals: AttemptRefusals,
): unknown {
  const { idempotencyKey, started } = task
  const use: UseStore = (definition: { readonly name?: unknown }) =>
    refusals.wrap(clientOf(definition as never), definition.name)
  const self = { idempotencyKey, signal, attempt: started + 1, key, user, use }
  return settings?.functions[name]?.apply(self as never, Array.from(args) as never[])
}

export function taskTimeoutError({ name, task }: StoredTask): QuorateError {
  const message = `the task "${name}" did not finish within ${task.timeoutMs} ms; if it needs longer, raise its timeoutMs`
  return new QuorateError('TIMEOUT', message)
}
