// Runs the tasks of one store on a host. One run of a task is called an attempt. Each attempt takes
// a slot, and the store's concurrency limits determine the number of slots. An attempt also holds a
// lease, which is stored in the shard and keeps other hosts from starting the same task.
//
// A task that waits for a slot is only an entry in an in-memory index. A backlog of tasks therefore
// causes no log writes, and does not delay timers or commands.
import type { AbortOptions, CallOptions, Random, ShardId, Unsubscribe } from '@quorate/core'
import { BackgroundJob } from '../../replica/background.ts'
import { MOVED } from '../../calls/messages.ts'
import { TASK_LEASE_MS } from './task-steps.ts'
import { requestBatcher } from '../../calls/request-batcher.ts'
import { within } from '../../../time/waiting.ts'
import { ReceiptReview, taskAddress } from '../callers/task-receipts.ts'
import type { AskStore } from '../callers/task-receipts.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import type { TaskRequest, TaskStep } from './task-steps.ts'
import { ShardTasks } from './shard-tasks.ts'
import type { LocalShard, ShardTasksContext } from './shard-tasks.ts'
import { TaskAttempt, callTask } from './task-attempt.ts'
import type { AttemptContext, TaskSettings, UseStore } from './task-attempt.ts'
import { TaskLog } from './task-log.ts'
import { TaskSlots } from './task-slots.ts'
import { isSuspect, suspectTurnOf } from './suspects.ts'
import type { SuspectTurn } from './suspects.ts'
import { includingProvisional } from '../../../replica/leadership-listener.ts'

const RENEW_EVERY_MS = TASK_LEASE_MS / 4
const REQUEST_MS = TASK_LEASE_MS / 2
/** How long running tasks may continue when their host shuts down. */
const DRAIN_MS = 3_000
/** How long `close` waits for the attempts to store their outcomes or release their leases. */
const CLOSE_MS = 1_000

interface RunnerContext extends Pick<ShardTasksContext, 'host' | 'timeMs'> {
  readonly spec: { readonly name: string; readonly tasks?: TaskSettings }
  readonly random: Random
  readonly use: UseStore
  readonly askStore: AskStore
  /** Sends a group of requests to the leader of a shard, and resolves with their responses. */
  submit(
    shard: ShardId,
    requests: readonly string[],
    options: CallOptions,
  ): Promise<readonly string[]>
  /** Sends a request to the new shard of `key`, after a reshard has moved that key. */
  follow(key: string, request: string, options: CallOptions): Promise<string>
  /**
   * Called before an attempt starts, with the names of the commands that will receive the task's
   * result (`done`) or its error (`failed`).
   */
  onStart(outcomeCommands: readonly (string | undefined)[]): void
  /** Called when an attempt has returned, thrown or timed out. */
  onRun(hasFailed: boolean): void
}

/** A replica on this host, and the attempts that this host has started for its tasks. */
interface Source {
  readonly shard: ShardId
  readonly tasks: ShardTasks
  readonly send: ReturnType<typeof requestBatcher>
  isSealed(): boolean
  /** Maps each attempt to the idempotency key of its task. */
  readonly attempts: Map<TaskAttempt, string>
  /**
   * How many attempts are waiting for their lease. Their tasks still appear as due in
   * `tasks.index`, and could be started twice. No more tasks are therefore started from this
   * replica until the count is 0.
   */
  starting: number
}

export class TaskRunner {
  readonly #context: RunnerContext
  readonly #log: TaskLog
  readonly #random: Random
  /**
   * The replicas that have tasks, in round-robin order. The first replica gets the next free slots,
   * and then moves to the end of the set.
   */
  readonly #sources = new Set<Source>()
  readonly #attempts = new Map<TaskAttempt, Promise<void>>()
  readonly #closed = new AbortController()
  readonly #starter: BackgroundJob
  readonly #renewer: BackgroundJob
  readonly #slots = new TaskSlots(() => this.#context.spec.tasks)
  readonly #turn: SuspectTurn
  readonly #wake = (): void => this.#starter.update()
  #renewAtMs = 0
  #draining: Promise<unknown> | undefined

  constructor(context: RunnerContext) {
    const { host } = context
    const { clock } = host
    this.#context = context
    this.#turn = suspectTurnOf(clock)
    this.#turn.listeners.add(this.#wake)
    this.#log = new TaskLog(host, context.spec.name)
    this.#random = context.random.fork(`leases/${clock.wallNow()}`)
    this.#starter = new BackgroundJob(clock, {
      dueInMs: () => Math.min(...this.#readySources().map(({ tasks }) => tasks.dueInMs())),
      run: async () => {
        for (const source of this.#readySources()) this.#fillSlots(source)
        return 0
      },
    })
    // Renew all leases at the same moment, so that the renewals of a shard share one log entry.
    this.#renewer = new BackgroundJob(clock, {
      dueInMs: () => (this.#attempts.size === 0 ? Infinity : this.#renewAtMs - clock.now()),
      run: async () => {
        for (const attempt of this.#attempts.keys()) attempt.renew().catch(() => {})
        return RENEW_EVERY_MS
      },
    })
  }

  /**
   * Keeps starting a replica's due tasks, and reviewing the receipts that tasks have left in it,
   * until the returned function is called. Attempts that are running at that time continue.
   */
  watch(local: LocalShard): Unsubscribe {
    const { host, timeMs, spec, submit, askStore } = this.#context
    const tasks = new ShardTasks(
      {
        host,
        timeMs,
        names: Object.keys(spec.tasks?.functions ?? {}),
        freeSlots: (name, lane) =>
          Math.min(
            this.#slots.free(name),
            lane === 'suspect' ? Number(this.#turn.isFree) : Infinity,
          ),
        wake: this.#wake,
        onMissing: (name) => this.#log.missing(name),
      },
      local,
    )
    const send = requestBatcher(
      (requests, options) => submit(local.shard, requests, options),
      host.limits.commandBytesMax,
    )
    const isSealed = (): boolean => local.program.machine.handover !== undefined
    const { shard, program, replica } = local
    const source: Source = { shard, tasks, send, isSealed, attempts: new Map(), starting: 0 }
    const isLeader = (): boolean => program.isLeader && replica.status === 'open'
    const review = new BackgroundJob(
      host.clock,
      new ReceiptReview({ machine: program.machine, isLeader, timeMs, askStore, send }),
    )
    const update = (): void => {
      this.#update(source)
      review.update()
    }
    const subscriptions = [
      local.program.onChange(update),
      local.replica.on('leadership', includingProvisional(update)),
    ]
    update()
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe()
      tasks.survey.close()
      review.close()
      this.#sources.delete(source)
    }
  }

  /**
   * Stops starting tasks, and waits up to `DRAIN_MS` for the running attempts to end. Returns
   * `undefined` if no attempt is running.
   */
  drain(options?: AbortOptions): Promise<unknown> | undefined {
    this.#starter.close()
    if (this.#attempts.size === 0) return undefined
    const ended = Promise.all(this.#attempts.values())
    return (this.#draining ??= within(this.#context.host.clock, ended, DRAIN_MS, options))
  }

  /**
   * Aborts the running attempts, and releases their leases so that other hosts can start the tasks.
   */
  async close(options?: AbortOptions): Promise<void> {
    const { clock } = this.#context.host
    this.#starter.close()
    this.#renewer.close()
    this.#turn.listeners.delete(this.#wake)
    for (const attempt of this.#attempts.keys()) attempt.release()
    await within(clock, Promise.all(this.#attempts.values()), CLOSE_MS, options)
    this.#closed.abort()
  }

  #readySources(): readonly Source[] {
    return [...this.#sources].filter(({ starting }) => starting === 0)
  }

  #update(source: Source): void {
    const { index, survey } = source.tasks
    // Cancel the attempts whose tasks have been deleted. Skip this if the shard is sealed, which
    // means that a reshard has stopped it from serving. The index of a sealed shard is empty, but
    // its tasks and their leases continue in the new shards.
    for (const [attempt, key] of source.isSealed() ? [] : source.attempts)
      if (index.get(key) === undefined) attempt.cancel()
    if (index.size === 0) return void this.#sources.delete(source)
    this.#sources.add(source)
    survey.update()
    if (source.tasks.dueInMs() < Infinity) this.#starter.update()
  }

  #fillSlots(source: Source): void {
    const { tasks } = source
    const running = this.#attempts.size
    for (const key of tasks.due()) {
      const stored = tasks.index.copyOf(key)
      this.#context.onStart([stored.task.done, stored.task.failed])
      const attempt = new TaskAttempt(this.#attemptContext(source, stored), stored)
      const ended = this.#run(source, attempt, this.#slots.take(stored.name))
      source.attempts.set(attempt, key)
      this.#attempts.set(attempt, ended)
      if (isSuspect(stored.task)) this.#turn.take(stored.task, ended)
    }
    if (this.#attempts.size === running) return
    if (running === 0) this.#renewAtMs = this.#context.host.clock.now() + RENEW_EVERY_MS
    this.#sources.delete(source)
    this.#sources.add(source)
    this.#renewer.update()
  }

  async #run(source: Source, attempt: TaskAttempt, freeSlot: () => void): Promise<void> {
    source.starting++
    const hasLease = await attempt.start()
    if (!hasLease) source.tasks.pause()
    if (--source.starting === 0) this.#starter.update()
    if (hasLease) await attempt.run()
    source.attempts.delete(attempt)
    this.#attempts.delete(attempt)
    freeSlot()
    this.#starter.update()
  }

  #attemptContext(source: Source, stored: StoredTask): AttemptContext {
    const { host, spec, use, follow, onRun } = this.#context
    const { idempotencyKey } = stored.task
    const place = source.tasks.index.get(idempotencyKey) as TimerId
    const lease = `${this.#random.uint32()}`
    const closed = this.#closed.signal
    return {
      clock: host.clock,
      requestBytesMax: host.limits.commandBytesMax,
      address: taskAddress(spec.name, source.shard, place, idempotencyKey),
      closed,
      send: async (step: TaskStep) => {
        const request: TaskRequest = { type: 'task', idempotencyKey, lease, ...step }
        const [text, options] = [JSON.stringify(request), { timeoutMs: REQUEST_MS, signal: closed }]
        let response = await source.send(text, options).catch(() => '{}')
        if (response === MOVED)
          response = await follow(stored.key ?? '', text, options).catch(() => '{}')
        return (JSON.parse(response) as { readonly value?: boolean }).value
      },
      call: (signal, refusals) => callTask(spec.tasks, stored, signal, use, refusals),
      onOutcome: (outcome, thrown) => {
        onRun(outcome.step === 'fail')
        this.#log.outcome(stored, outcome, thrown)
      },
    }
  }
}
