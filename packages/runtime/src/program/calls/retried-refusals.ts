// Lets the next attempt of a task repeat the one command whose refusal has ended this attempt.
//
// A refusal has changed nothing, so running the command again repeats no effect. But a task that has handled a refusal
// may have acted on it, for example with a refund, and must get the same response at every attempt. A refusal therefore
// counts only if the task fails at once: before it calls a store again, and before it could have awaited any I/O.
import { isQuorateError } from '@quorate/core'
import { keyOf } from '../limits/time-limits.ts'

const REPEATS_REFUSAL = Symbol.for('@quorate/repeats-refusal')
/** Enough for a rejection to pass through any ordinary depth of async functions. No I/O completes between microtasks. */
const PROPAGATION_MICROTASKS = 256

type Calls = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>
type Select = (where: unknown, options?: { readonly idempotencyKey?: unknown }) => Calls

/** Follows the calls that one attempt makes through `this.use`. */
export class AttemptRefusals {
  /** Identifies the call that has just been refused. */
  latest: string | undefined
  readonly #repeated: string | undefined

  /** @param repeated - the call whose refusal has ended the previous attempt */
  constructor(repeated: string | undefined) {
    this.#repeated = repeated
  }

  /** Returns a client of the store `name` that reports to this attempt. */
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
      const isRepeated = id !== undefined && id === this.#repeated
      const marked = { ...options, [REPEATS_REFUSAL]: true }
      const calls = Object.entries(select(where, isRepeated ? marked : options))
      return Object.fromEntries(calls.map(([name, call]) => [name, this.#watched(call, id)]))
    }
  }

  #watched(call: Calls[string], id: string | undefined): Calls[string] {
    return async (...args) => {
      this.latest = undefined
      try {
        return await call(...args)
      } catch (error) {
        // A timeout or limit error is never stored as a response, so it does not count as a refusal.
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

/** Whether a call with these options runs again if its stored response is a refusal. */
export function repeatsRefusal(options: object): boolean {
  return REPEATS_REFUSAL in options
}
