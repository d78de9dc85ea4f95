// Orders calls after the watches that the same store or client has created before them. A watch needs a round trip
// to learn its start revision. It would miss a write that overtook that request, and also another client's write that
// followed a read which had overtaken the request.
import { DEFAULT_TIMEOUT_MS } from '@quorate/cluster/internal'
import { QuorateError, abortError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { checkSignal, compareBytes } from '@quorate/core/internal'
import type { ReadOptions } from '../kv.ts'
import type { ByteRange } from '../machine/range-transfer-command.ts'
import type { Router } from '../routing/router.ts'
import type { Positions } from './watch-token.ts'
import type { Watched } from './watching.ts'

/** The starting watches of one router, and the calls that wait for them, oldest first. */
interface Starts {
  readonly watches: Set<StartingWatch>
  readonly calls: Set<() => void>
}

const startsOf = new WeakMap<Router, Starts>()

/** A watch that does not know all of its start revisions yet. */
export class StartingWatch {
  readonly #router: Router
  readonly #watched: Watched
  readonly #starts: Starts
  /** The start revisions, by shard. */
  readonly #revisions: number[] = []

  constructor(router: Router, watched: Watched) {
    this.#router = router
    this.#watched = watched
    this.#starts = startsOf.get(router) ?? { watches: new Set(), calls: new Set() }
    startsOf.set(router, this.#starts)
    this.#starts.watches.add(this)
  }

  /** Whether the watch could miss a write of `key` that is sent now. */
  couldMiss(key: Uint8Array): boolean {
    const { prefix, exact } = this.#watched
    if (!this.#starts.watches.has(this)) return false
    if (exact === true && key.length !== prefix.length) return false
    if (prefix.some((byte, at) => key[at] !== byte)) return false
    return this.#revisions[this.#router.shardOf(key) ?? -1] === undefined
  }

  /** Whether the watch could miss a write in a range. An empty `end` is no bound. */
  couldMissIn({ start, end }: ByteRange): boolean {
    const { prefix, exact } = this.#watched
    if (!this.#starts.watches.has(this)) return false
    if (end.length > 0 && compareBytes(end, prefix) <= 0) return false
    return compareBytes(exact === true ? start : start.subarray(0, prefix.length), prefix) <= 0
  }

  /** Releases the calls to a shard whose start revision is final. */
  startedIn(shard: ShardId, revision: number): void {
    this.#revisions[shard] = revision
    if (this.#starts.calls.size > 0) for (const retry of this.#starts.calls) retry()
  }

  /** The start revisions that are final. */
  positions(): Positions {
    const positions: Positions = new Map()
    this.#revisions.forEach((revision, shard) => positions.set(shard, revision))
    return positions
  }

  /** Releases all calls: the watch has started or failed. */
  end(): void {
    this.#starts.watches.delete(this)
    for (const retry of this.#starts.calls) retry()
  }
}

/**
 * Calls `call`, with the remaining time, once no earlier watch can miss a write of `keys`. A read that may be stale
 * does not wait, because a watch cannot continue from such a read anyway.
 *
 * @throws QuorateError `TIMEOUT` or `ABORTED` if the call ends first; nothing was written then
 */
export function afterWatchStarts<T, Options extends CallOptions & Pick<ReadOptions, 'consistency'>>(
  router: Router,
  keys: readonly Uint8Array[] | ByteRange,
  options: Options,
  call: (left: Options) => Promise<T>,
): Promise<T> {
  const starts = startsOf.get(router)
  if (starts === undefined || starts.watches.size === 0) return call(options)
  if (options.consistency === 'local' || typeof options.consistency === 'object')
    return call(options)
  const couldMiss = (watch: StartingWatch): boolean =>
    'start' in keys ? watch.couldMissIn(keys) : keys.some((key) => watch.couldMiss(key))
  const earlier = [...starts.watches].filter(couldMiss)
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  if (earlier.length === 0 || signal?.aborted === true) return call(options)
  const { clock } = router
  const deadline = clock.now() + timeoutMs
  const send = async (): Promise<T> =>
    call({ ...options, timeoutMs: Math.max(1, deadline - clock.now()) })
  return new Promise((resolve) => {
    checkSignal(signal)
    const finish = (outcome: Promise<T>): void => {
      timer.cancel()
      starts.calls.delete(retry)
      if (signal !== undefined) offAbort(signal, abort)
      resolve(outcome)
    }
    // Synchronous, so that a later write to the same key cannot overtake this one.
    const retry = (): void => {
      while (earlier.length > 0 && !couldMiss(earlier.at(-1) as StartingWatch)) earlier.pop()
      if (earlier.length === 0) finish(send())
    }
    const abort = (): void => finish(Promise.reject(abortError(signal as AbortSignal, 'the call')))
    // A start ends by itself within the default timeout, so the cap only keeps the delay finite.
    const timer = clock.setTimer(Math.min(timeoutMs, 2 ** 31 - 1), () => {
      const message = `the call was not sent within ${timeoutMs} ms: a watch of its keys is still waiting for a shard leader`
      finish(Promise.reject(new QuorateError('TIMEOUT', message)))
    })
    starts.calls.add(retry)
    if (signal !== undefined) onAbort(signal, abort)
  })
}
