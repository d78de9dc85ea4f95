// Runs a function in the retry loop, for work that is more than one request to one shard.
import { offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, Random } from '@quorate/core'
import { okReply } from '../protocol/reply.ts'
import type { Reply, ReplyError } from '../protocol/reply.ts'
import type { RequestSpec } from './call-spec.ts'
import { RoutedCalls } from './routed-calls.ts'

const SETTLED = okReply(0, new Uint8Array(0))

interface Operation<T> extends Pick<
  RequestSpec<T, never>,
  'what' | 'write' | 'isFinal' | 'abortError' | 'backoffMaxMs' | 'nestedSinceMs'
> {
  readonly clock: Clock
  readonly random?: Random
  /** Aborted when the client closes. */
  readonly closed: AbortSignal
  /** Makes one attempt, given the remaining time. It must not throw synchronously. */
  attempt(timeoutMs: number): Promise<T>
  /** Translates an error for the retry loop. With `undefined`, the caller gets it unchanged. */
  failureOf(error: unknown): ReplyError | undefined
  /** Updates the routes after `CROSS_SHARD`. */
  relearn?(done: () => void): void
}

/** Attempts an operation until it succeeds, fails permanently, or reaches its deadline. */
export function retryOperation<T>(operation: Operation<T>, options: CallOptions): Promise<T> {
  const { clock, random, closed, relearn } = operation
  let outcome: Promise<T>
  const send = (_: string, timeoutMs: number, respond: (reply: Reply) => void): void => {
    outcome = operation.attempt(timeoutMs)
    outcome.then(
      () => respond(SETTLED),
      (thrown: unknown) => {
        const error = operation.failureOf(thrown)
        respond(error === undefined ? SETTLED : { ok: false, mapVersion: 0, error })
      },
    )
  }
  const exchange = { send, nearest: () => undefined }
  const calls = new RoutedCalls({
    clock,
    random,
    exchange,
    relearn: relearn && ((_, done) => relearn(done)),
  })
  const close = (): void => calls.close()
  if (closed.aborted) close()
  else onAbort(closed, close)
  const spec: RequestSpec<undefined, number> = {
    route: { shard: 0, epoch: 0, leader: '', members: [''] },
    anyReplica: true,
    polls: true,
    attemptMs: Infinity,
    request: (timeoutMs) => timeoutMs,
    read: () => ({ value: undefined }),
    // Last, because V8 is slow to add fields after a spread.
    ...operation,
  }
  return calls
    .run(spec, options)
    .then(() => outcome)
    .finally(() => offAbort(closed, close))
}
