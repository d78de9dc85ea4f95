// What a replica derives from its stored tasks: where each is, and which are due.
import { TimerQueue } from '../timers/timers.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { Overdraft, StoredTimers, TimersMember } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import { FailureIndex } from '../timers/failure-index.ts'
import { isSuspect, restartDelayMs } from './suspects.ts'

/** No task of a given name starts while the stored results of that name exceed the quota by this much. */
const OVERDRAFT_BYTES_MAX = 131_072

/** Suspects (see `suspects.ts`) have a queue of their own, because they start one at a time. */
export type Lane = 'normal' | 'suspect'

/** The tasks of a shard, by idempotency key. */
export class TaskIndex {
  readonly #entries = new Map<string, TimerId & { readonly stored: StoredTask }>()
  /** A queue per name, so that tasks which a host does not implement are not in the way of the others. */
  readonly #queues = new Map<string, Record<Lane, TimerQueue>>()
  readonly #overdrafts = new Map<string, number>()

  get size(): number {
    return this.#entries.size
  }

  names(): string[] {
    return [...this.#queues.keys()]
  }

  countOf(name: string): number {
    const queues = this.#queues.get(name)
    return queues === undefined ? 0 : queues.normal.size + queues.suspect.size
  }

  /** When the first task of a name is due; `Infinity` without one. */
  nextAt(name: string, lane: Lane = 'normal'): number {
    return this.#startable(name, lane)?.nextAt ?? Infinity
  }

  /** The idempotency keys of the first due tasks of a name. */
  due(name: string, nowMs: number, countMax: number, lane: Lane = 'normal'): readonly string[] {
    return (this.#startable(name, lane)?.due(nowMs, countMax) ?? []).map(({ id }) => id)
  }

  get(idempotencyKey: string): TimerId | undefined {
    return this.#entries.get(idempotencyKey)
  }

  /** A copy of a stored task with its key, whose arguments a function may change. */
  copyOf(idempotencyKey: string): StoredTask {
    const { stored, key = stored?.key } = this.#entries.get(idempotencyKey) ?? {}
    return JSON.parse(JSON.stringify({ ...stored, key })) as StoredTask
  }

  add(stored: StoredTask, id: string, key: string | undefined): void {
    const { name, task } = stored
    const queues = this.#queues.get(name) ?? { normal: new TimerQueue(), suspect: new TimerQueue() }
    const queue = isSuspect(task) ? queues.suspect : queues.normal
    queue.add(task, task.idempotencyKey, undefined, restartDelayMs(task))
    this.#queues.set(name, queues)
    this.#entries.set(task.idempotencyKey, { id, key, stored })
  }

  remove({ name, task }: StoredTask): void {
    this.#entries.delete(task.idempotencyKey)
    this.#queues.get(name)?.normal.remove(task)
    this.#queues.get(name)?.suspect.remove(task)
    if (this.countOf(name) === 0) this.#queues.delete(name)
  }

  countOverdraft({ task, bytes }: Overdraft, sign: 1 | -1): void {
    this.#overdrafts.set(task, (this.#overdrafts.get(task) ?? 0) + sign * bytes)
  }

  #startable(name: string, lane: Lane): TimerQueue | undefined {
    const isOverdrawn = (this.#overdrafts.get(name) ?? 0) >= OVERDRAFT_BYTES_MAX
    return isOverdrawn ? undefined : this.#queues.get(name)?.[lane]
  }
}

/** The timer queue of a shard. It passes the tasks among the stored timers to their own index. */
export class TimersAndTasks extends TimerQueue {
  readonly tasks: TaskIndex = new TaskIndex()
  readonly failures: FailureIndex = new FailureIndex()
  /** The number of timers that are only on disk, and the time before which none of them is due. */
  unloaded = 0
  unloadedAt: number = Infinity

  constructor(timers: StoredTimers) {
    super()
    for (const id in timers) this.enter(timers[id], id)
    this.failures.update(undefined, timers)
  }

  /** The number of timers, including those on disk. */
  get total(): number {
    return this.size + this.unloaded
  }

  /** When a timer must be fired or loaded; `Infinity` without any. */
  get wakeAt(): number {
    return Math.min(this.nextAt, this.unloadedAt)
  }

  /** A queued timer is not due until all earlier timers have been loaded from disk. */
  override due(nowMs: number, countMax: number): readonly TimerId[] {
    return super.due(Math.min(nowMs, this.unloadedAt), countMax)
  }

  enter(timer: TimersMember | undefined, id: string, key?: string): void {
    if (isTask(timer)) this.tasks.add(timer, id, key)
    else if (isTimer(timer)) {
      this.add(timer, id, key)
      if (timer.overdraft) this.tasks.countOverdraft(timer.overdraft, 1)
    }
  }

  leave(timer: TimersMember | undefined): void {
    if (isTask(timer)) this.tasks.remove(timer)
    else if (isTimer(timer) && this.remove(timer) && timer.overdraft)
      this.tasks.countOverdraft(timer.overdraft, -1)
  }
}
