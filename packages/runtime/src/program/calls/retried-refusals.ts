// Lets a task repeat a call whose stored refusal has made its previous attempt fail.
//
// A refusal has changed nothing, so running the command again repeats no effect. Any other stored refusal stands: a task
// that has caught it may have acted on it, for example by reserving other stock.
import type { Response } from './messages.ts'

const FAILED_WITH = Symbol.for('@quorate/failed-with')
/** Stored errors are cut, and a task may add its own words before the refusal. */
const COMPARED_LENGTH = 100

/** Returns a client whose calls with an idempotency key carry the error of the task's previous attempt. */
export function withPreviousError(client: unknown, error: string | undefined): unknown {
  if (error === undefined || typeof client !== 'object' || client === null) return client
  return new Proxy(client, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      if (name !== 'key' && name !== 'shard') return member.bind(target) as unknown
      return (where: unknown, options?: { readonly idempotencyKey?: unknown }): unknown => {
        const isKeyed = options?.idempotencyKey !== undefined
        return member.call(target, where, isKeyed ? { ...options, [FAILED_WITH]: error } : options)
      }
    },
  })
}

/** The error that {@link withPreviousError} has added to the options of a call. */
export function failedWithOf(options: object): string | undefined {
  return (options as { readonly [FAILED_WITH]?: string })[FAILED_WITH]
}

/** Whether a stored response is the refusal with which the previous attempt has failed. */
export function hasCausedFailure(response: string, failedWith: string | undefined): boolean {
  if (failedWith === undefined) return false
  const { error } = JSON.parse(response) as Response
  if (error === undefined) return false
  return failedWith.includes(error.message.slice(0, COMPARED_LENGTH) || `${error.name}: `)
}
