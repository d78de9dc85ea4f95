// Decides whether the next attempt of a task gets a command's saved error, or runs the command
// again.
//
// A task can call a store's command with an idempotency key. If the command refuses the call by
// throwing, the store saves that error and normally returns it to every later call with that key.
// Running the command again would be safe for the store, because a refused command has changed
// nothing. However, a task may have caught the error and acted on it, for example by refunding a
// payment. Such a task must get the same error in every attempt.
//
// The command therefore runs again only if the task had no time to act on the error. This means
// that the task failed immediately: before it called a store again or could have awaited any I/O.
import { isQuorateError } from '@quorate/core'
import { keyOf } from '../limits/time-limits.ts'
import type { CallRequest } from './messages.ts'

const FROM_TASK = Symbol.for('@quorate/from-task')
/**
 * A task fails "immediately" if it fails within this many microtasks of the refusal. That is enough
 * for a rejection to pass through any ordinary depth of async functions, and no I/O completes
 * between microtasks.
 */
const PROPAGATION_MICROTASKS = 256

type TaskFields = Pick<CallRequest, 'repeatsRefusal' | 'task'>
type Calls = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>
type Select = (where: unknown, options?: { readonly idempotencyKey?: unknown }) => Calls

/** Tracks the refusals of the calls that one attempt of a task makes through `this.use`. */
export class AttemptRefusals {
  /**
   * Identifies the call that was just refused. It is cleared at the task's next call, or when
   * `PROPAGATION_MICROTASKS` microtasks have passed.
   */
  latest: string | undefined
  readonly #repeated: string | undefined
  readonly #task: string

  /**
   * @param task - the task's address, which its calls with an idempotency key carry
   * @param repeated - identifies the call whose refusal made the previous attempt fail
   */
  constructor(task: string, repeated: string | undefined) {
    this.#task = task
    this.#repeated = repeated
  }

  /**
   * Wraps a client of the store `name`, in order to track the client's calls and their refusals.
   */
  wrap(client: unknown, name: unknown): unknown {
    if (typeof client !== 'object' || client === null) return client
    return new Proxy(client, {
      get: (target, property) => {
        const member: unknown = Reflect.get(target, property)
        if (typeof member !== 'function') return member
        const bound = member.bind(target) as Select
        return property === 'key' || property === 'shard' ? this.#selector(bound, name) : bound
      },
    })
  }

  #selector(select: Select, store: unknown): Select {
    return (where, options) => {
      const idempotencyKey = options?.idempotencyKey
      const id =
        typeof idempotencyKey === 'string'
          ? keyOf(JSON.stringify([store, String(where), idempotencyKey]))
          : undefined
      const fields = { task: this.#task, repeatsRefusal: id === this.#repeated || undefined }
      const marked = { ...options, [FROM_TASK]: fields satisfies TaskFields }
      const calls = Object.entries(select(where, id === undefined ? options : marked))
      return Object.fromEntries(calls.map(([name, call]) => [name, this.#watched(call, id)]))
    }
  }

  #watched(call: Calls[string], id: string | undefined): Calls[string] {
    return async (...args) => {
      this.latest = undefined
      try {
        return await call(...args)
      } catch (error) {
        // Quorate's own errors, such as timeouts, are never stored under an idempotency key, so
        // they do not count as refusals.
        if (!isQuorateError(error)) this.latest = id
        this.#expire(id, PROPAGATION_MICROTASKS)
        throw error
      }
    }
  }

  #expire(id: string | undefined, microtasks: number): void {
    if (id === undefined || this.latest !== id) return
    if (microtasks === 0) this.latest = undefined
    else queueMicrotask(() => this.#expire(id, microtasks - 1))
  }
}

/** Returns the fields that a task adds to a call with these options. */
export function taskFieldsOf(options: object): TaskFields | undefined {
  return (options as { readonly [FROM_TASK]?: TaskFields })[FROM_TASK]
}
