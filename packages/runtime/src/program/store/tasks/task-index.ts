// In-memory indexes of a shard's tasks and timers. They find where a task is stored, and which
// tasks and timers are due.
import { TimerQueue } from '../timers/timers.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { Overdraft, StoredTimers, TimersMember } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'
import { FailureIndex } from '../timers/failure-index.ts'
import { isSuspect, restartDelayMs } from './suspects.ts'

/**
 * The overdraft limit for each task name. A task's result is stored even if the quota is full, and
 * the bytes of such a result are called an overdraft. While the total overdraft of a name is at or
 * above this limit, no task with that name starts.
 */
const OVERDRAFT_BYTES_MAX = 131_072

/**
 * The queue that a task waits in. A suspect is a task that may have crashed a host. Suspects have
 * their own queue, because a host starts them one at a time; see `suspects.ts`.
 */
export type Lane = 'normal' | 'suspect'

/** The tasks of a shard, by idempotency key. */
export class TaskIndex {
  readonly #entries = new Map<string, TimerId & { readonly stored: StoredTask }>()
  /**
   * Each task name has its own queues. Tasks that this host cannot run therefore do not block tasks
   * with other names.
   */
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

  /** The earliest due time among the tasks with this name, or `Infinity` if none can start. */
  nextAt(name: string, lane: Lane = 'normal'): number {
    return this.#startable(name, lane)?.nextAt ?? Infinity
  }

  /** Returns the idempotency keys of up to `countMax` due tasks with this name, earliest first. */
  due(name: string, nowMs: number, countMax: number, lane: Lane = 'normal'): readonly string[] {
    return (this.#startable(name, lane)?.due(nowMs, countMax) ?? []).map(({ id }) => id)
  }

  get(idempotencyKey: string): TimerId | undefined {
    return this.#entries.get(idempotencyKey)
  }

  /**
   * Returns a deep copy of a stored task. If the task belongs to a record, the copy's `key` is the
   * key of that record. The task's function may safely modify the arguments in the copy.
   */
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

/**
 * The timer queue of a shard, together with the indexes of its tasks and failures. The replicated
 * state keeps timers and tasks together in `timers` objects. `enter` adds an entry of such an
 * object to the right index, and `leave` removes the entry again.
 */
export class TimersAndTasks extends TimerQueue {
  readonly tasks: TaskIndex = new TaskIndex()
  readonly failures: FailureIndex = new FailureIndex()
  /** The number of timers that are on disk and have not been loaded into the queue. */
  unloaded = 0
  /** None of the timers that are only on disk is due before this time. */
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

  /**
   * The next time at which a timer must be fired or loaded from disk, or `Infinity` if there is no
   * such time.
   */
  get wakeAt(): number {
    return Math.min(this.nextAt, this.unloadedAt)
  }

  /**
   * Returns the due timers in order. A timer is withheld while an earlier timer may still be on
   * disk.
   */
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
