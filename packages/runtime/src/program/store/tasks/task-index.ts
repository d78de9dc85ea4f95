// What a replica derives from its stored tasks: where each is, and which are due.
import { TimerQueue } from '../timers/timers.ts'
import { isTask, isTimer } from '../timers/stored-timers.ts'
import type { StoredTimers, TimersMember } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { StoredTask } from './stored-task.ts'

/** The tasks of a shard, by idempotency key. */
export class TaskIndex {
  readonly #entries = new Map<string, TimerId & { readonly stored: StoredTask }>()
  /** A queue per name, so that tasks which a host does not implement are not in the way of the others. */
  readonly #queues = new Map<string, TimerQueue>()

  get size(): number {
    return this.#entries.size
  }

  names(): string[] {
    return [...this.#queues.keys()]
  }

  countOf(name: string): number {
    return this.#queues.get(name)?.size ?? 0
  }

  /** When the first task of a name is due; `Infinity` without one. */
  nextAt(name: string): number {
    return this.#queues.get(name)?.nextAt ?? Infinity
  }

  /** The idempotency keys of the first due tasks of a name. */
  due(name: string, nowMs: number, countMax: number): readonly string[] {
    return (this.#queues.get(name)?.due(nowMs, countMax) ?? []).map(({ id }) => id)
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
    const queue = this.#queues.get(name) ?? new TimerQueue()
    queue.add(task, task.idempotencyKey)
    this.#queues.set(name, queue)
    this.#entries.set(task.idempotencyKey, { id, key, stored })
  }

  remove({ name, task }: StoredTask): void {
    this.#entries.delete(task.idempotencyKey)
    this.#queues.get(name)?.remove(task)
    if (this.countOf(name) === 0) this.#queues.delete(name)
  }
}

/** The timer queue of a shard. It passes the tasks among the stored timers to their own index. */
export class TimersAndTasks extends TimerQueue {
  readonly tasks: TaskIndex = new TaskIndex()

  constructor(timers: StoredTimers) {
    super()
    for (const id in timers) this.enter(timers[id], id)
  }

  enter(timer: TimersMember | undefined, id: string, key?: string): void {
    if (isTask(timer)) this.tasks.add(timer, id, key)
    else if (isTimer(timer)) this.add(timer, id, key)
  }

  leave(timer: TimersMember | undefined): void {
    if (isTask(timer)) this.tasks.remove(timer)
    else if (isTimer(timer)) this.remove(timer)
  }
}
