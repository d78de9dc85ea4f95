// Runs the tasks of one store on a host, up to its concurrency.
//
// A task that waits for a slot is only an entry of an index. A backlog therefore writes nothing to the log, and takes no turn
// from timers or commands.
import type { AbortOptions, CallOptions, Random, ShardId, Unsubscribe } from '@quorate/core'
import { BackgroundJob } from '../../replica/background.ts'
import { EXPIRED } from '../../calls/messages.ts'
import { TASK_LEASE_MS } from './task-steps.ts'
import { requestBatcher } from '../../calls/request-batcher.ts'
import { within } from '../../../time/waiting.ts'
import type { StoredTask } from './stored-task.ts'
import type { TaskRequest, TaskStep } from './task-steps.ts'
import { ShardTasks } from './shard-tasks.ts'
import type { LocalShard, ShardTasksContext } from './shard-tasks.ts'
import { TaskAttempt, callTask } from './task-attempt.ts'
import type { AttemptContext, TaskSettings, UseStore } from './task-attempt.ts'
import { TaskLog } from './task-log.ts'

const RENEW_EVERY_MS = TASK_LEASE_MS / 4
const REQUEST_MS = TASK_LEASE_MS / 2
/** How long `close` waits for outcomes and released leases to be stored. */
const CLOSE_MS = 1_000

interface RunnerContext extends Pick<ShardTasksContext, 'host' | 'timeMs'> {
  readonly spec: { readonly name: string; readonly tasks?: TaskSettings }
  readonly random: Random
  readonly use: UseStore
  /** Sends a message of `requestBatcher` to the leader of a shard. */
  submit(shard: ShardId, requests: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /** An attempt has returned, thrown or timed out. */
  onRun(hasFailed: boolean): void
}

/** A local replica, and the attempts that this host has started from it. */
interface Source {
  readonly tasks: ShardTasks
  readonly send: ReturnType<typeof requestBatcher>
  /** With their idempotency keys. */
  readonly attempts: Map<TaskAttempt, string>
  /** How many attempts wait for their lease. Their tasks still look due, so no more are taken meanwhile. */
  starting: number
}

export class TaskRunner {
  readonly #context: RunnerContext
  readonly #log: TaskLog
  readonly #random: Random
  /** The sources that have tasks. The first gets the next free slots, and then goes to the end. */
  readonly #sources = new Set<Source>()
  readonly #slots = new Map<TaskAttempt, Promise<void>>()
  readonly #closed = new AbortController()
  readonly #starter: BackgroundJob
  readonly #renewer: BackgroundJob
  #renewAtMs = 0

  constructor(context: RunnerContext) {
    const { host } = context
    const { clock } = host
    this.#context = context
    this.#log = new TaskLog(host, context.spec.name)
    this.#random = context.random.fork(`leases/${clock.wallNow()}`)
    this.#starter = new BackgroundJob(clock, {
      dueInMs: () => Math.min(...this.#readySources().map(({ tasks }) => tasks.dueInMs())),
      run: async () => {
        for (const source of this.#readySources()) this.#fillSlots(source)
        return 0
      },
    })
    // All leases are renewed at the same moment, so that those of a shard share one log entry.
    this.#renewer = new BackgroundJob(clock, {
      dueInMs: () => (this.#slots.size === 0 ? Infinity : this.#renewAtMs - clock.now()),
      run: async () => {
        for (const attempt of this.#slots.keys()) attempt.renew().catch(() => {})
        return RENEW_EVERY_MS
      },
    })
  }

  /** Starts the tasks of a replica until the returned function is called. Running attempts continue after that. */
  watch(local: LocalShard): Unsubscribe {
    const { host, timeMs, spec, submit } = this.#context
    const tasks = new ShardTasks(
      {
        host,
        timeMs,
        names: Object.keys(spec.tasks?.functions ?? {}),
        wake: () => this.#starter.update(),
        onMissing: (name) => this.#log.missing(name),
      },
      local,
    )
    const send = requestBatcher(
      (requests, _, options) => submit(local.shard, requests, options),
      host.limits.commandBytesMax,
    )
    const source: Source = { tasks, send, attempts: new Map(), starting: 0 }
    const update = (): void => this.#update(source)
    const subscriptions = [local.program.onChange(update), local.replica.on('leadership', update)]
    update()
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe()
      tasks.survey.close()
      this.#sources.delete(source)
    }
  }

  /** Aborts the running attempts, and hands their tasks to other hosts. */
  async close(options?: AbortOptions): Promise<void> {
    const { clock } = this.#context.host
    this.#starter.close()
    this.#renewer.close()
    for (const attempt of this.#slots.keys()) attempt.release()
    await within(clock, Promise.all(this.#slots.values()), CLOSE_MS, options)
    this.#closed.abort()
  }

  get #freeSlots(): number {
    return (this.#context.spec.tasks?.concurrency ?? 0) - this.#slots.size
  }

  #readySources(): readonly Source[] {
    return this.#freeSlots === 0 ? [] : [...this.#sources].filter(({ starting }) => starting === 0)
  }

  #update(source: Source): void {
    const { index, survey } = source.tasks
    for (const [attempt, key] of source.attempts) if (index.get(key) === undefined) attempt.cancel()
    if (index.size === 0) return void this.#sources.delete(source)
    this.#sources.add(source)
    survey.update()
    if (source.tasks.dueInMs() < Infinity) this.#starter.update()
  }

  #fillSlots(source: Source): void {
    const { tasks } = source
    if (this.#freeSlots === 0) return
    const due = tasks.due(this.#freeSlots).slice(0, this.#freeSlots)
    if (due.length === 0) return
    if (this.#slots.size === 0) this.#renewAtMs = this.#context.host.clock.now() + RENEW_EVERY_MS
    for (const key of due) {
      const stored = tasks.index.copyOf(key)
      const attempt = new TaskAttempt(this.#attemptContext(source, stored), stored)
      source.attempts.set(attempt, key)
      this.#slots.set(attempt, this.#run(source, attempt))
    }
    this.#sources.delete(source)
    this.#sources.add(source)
    this.#renewer.update()
  }

  async #run(source: Source, attempt: TaskAttempt): Promise<void> {
    source.starting++
    const hasLease = await attempt.start()
    if (!hasLease) source.tasks.pause()
    if (--source.starting === 0) this.#starter.update()
    if (hasLease) await attempt.run()
    source.attempts.delete(attempt)
    this.#slots.delete(attempt)
    this.#starter.update()
  }

  #attemptContext(source: Source, stored: StoredTask): AttemptContext {
    const { host, spec, use, onRun } = this.#context
    const { idempotencyKey } = stored.task
    const lease = `${this.#random.uint32()}`
    const closed = this.#closed.signal
    return {
      clock: host.clock,
      requestBytesMax: host.limits.commandBytesMax,
      closed,
      send: async (step: TaskStep) => {
        const request: TaskRequest = { type: 'task', idempotencyKey, lease, ...step }
        const response = await source
          .send(JSON.stringify(request), { timeoutMs: REQUEST_MS, signal: closed })
          .catch(() => '{}')
        if (response === EXPIRED) this.#log.oldLeader(stored.name)
        return (JSON.parse(response) as { readonly value?: boolean }).value
      },
      call: (signal) => callTask(spec.tasks, stored, signal, use),
      onOutcome: (outcome, thrown) => {
        onRun(outcome.step === 'fail')
        this.#log.outcome(stored, outcome, thrown)
      },
    }
  }
}
