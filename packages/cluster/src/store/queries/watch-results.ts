// Turns subscriptions to one or more shards into an async iterator. The iterator keeps only the
// latest response of each shard.
import { QuorateError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, ShardId, Unsubscribe } from '@quorate/core'
import { checkSignal, checkTimeout } from '@quorate/core/internal'
import { isErrorResponse, parsedValueOf, withEarlyReturn } from '@quorate/runtime/internal'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'

/** Receives the results of a subscribed query on one shard. Its methods must not throw. */
export interface Subscriber {
  /** Called with the query's current response, as JSON. The response may be unchanged. */
  onResponse(response: string): void
  /** Called when an error ends the subscription. */
  onError(error: Error): void
  /**
   * Called when this host has been unable to reach the shard for a while. The host keeps trying.
   */
  onStall?(): void
}

/** Describes the shards that one iterator subscribes to, and how it builds its results. */
export interface Watched<Result> {
  readonly clock: Clock
  readonly replayNotice?: ((shard: ShardId) => string | undefined) | undefined
  readonly shards: readonly ShardId[]
  /** Aborted when the client closes. */
  readonly closed?: AbortSignal
  /**
   * Called with a response that has become outdated while the iterator's consumer is still
   * processing it. A response becomes outdated when a newer one arrives or the subscription fails.
   * It stays in memory, but no longer counts against the subscription's memory limit. Use this
   * callback to account for that memory.
   */
  readonly onOutdated?: ((response: string) => void) | undefined
  /** Combines the latest responses of all shards into the value that the iterator yields. */
  read(responses: readonly string[]): Result
  subscribe(shard: ShardId, subscriber: Subscriber): Unsubscribe
}

/**
 * Returns the value in a response as unparsed JSON, or `undefined` if the response has no value. If
 * the response is an error, throws that error.
 */
export function valueJsonOf(response: string): string | undefined {
  if (isErrorResponse(response)) parsedValueOf(response)
  return response.slice('{"value":'.length, -1) || undefined
}

/**
 * Returns an iterator over the results. It subscribes only when `next` is first called. `timeoutMs`
 * limits the wait for the first result.
 */
export function watchResults<Result>(
  watched: Watched<Result>,
  options: CallOptions,
): AsyncIterableIterator<Result> {
  checkTimeout(options.timeoutMs)
  checkSignal(options.signal)
  const watch = new Watch(watched)
  return withEarlyReturn(watch.results(options), watch.end)
}

class Watch<Result> {
  readonly #watched: Watched<Result>
  readonly #latest = new Map<ShardId, string>()
  readonly #cleanups: Unsubscribe[] = []
  /** The shards whose latest response the iterator's consumer is still processing. */
  #inUse = new Set<ShardId>()
  #wake: (() => void) | undefined
  #error: Error | undefined
  #hasEnded = false

  constructor(watched: Watched<Result>) {
    this.#watched = watched
  }

  async *results(options: CallOptions): AsyncGenerator<Result, void> {
    const { shards, read } = this.#watched
    let yielded: readonly string[] = []
    const isNew = (shard: ShardId, at: number): boolean => this.#latest.get(shard) !== yielded[at]
    try {
      this.#start(options)
      while (!this.#hasEnded) {
        if (this.#latest.size === shards.length && shards.some(isNew)) {
          yielded = shards.map((shard) => this.#latest.get(shard) as string)
          this.#inUse = new Set(shards)
          yield read(yielded)
          this.#inUse.clear()
        } else await new Promise<void>((resolve) => (this.#wake = resolve))
      }
      if (this.#error !== undefined) throw this.#error
    } finally {
      this.end()
    }
  }

  readonly end = (): void => {
    this.#hasEnded = true
    for (const cleanup of this.#cleanups.splice(0)) cleanup()
    this.#wake?.()
  }

  #outdate(shard: ShardId): void {
    if (this.#inUse.delete(shard)) this.#watched.onOutdated?.(this.#latest.get(shard) as string)
  }

  #start({ signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions): void {
    const { clock, shards, closed, subscribe } = this.#watched
    for (const each of [closed, signal]) {
      if (each === undefined) continue
      if (each.aborted) return this.end()
      onAbort(each, this.end)
      this.#cleanups.push(() => offAbort(each, this.end))
    }
    const onError = (error: Error): void => {
      if (!this.#hasEnded) this.#error = error
      for (const shard of shards) this.#outdate(shard)
      this.end()
    }
    const expire = (): void => {
      const advice =
        shards.map((shard) => this.#watched.replayNotice?.(shard)).find(Boolean) ??
        'check that a majority of the hosts is running and reachable, and has finished starting'
      const message = `the subscription had no result within ${timeoutMs} ms; ${advice}`
      onError(new QuorateError('TIMEOUT', message))
    }
    const timer = timeoutMs === Infinity ? undefined : clock.setTimer(timeoutMs, expire)
    this.#cleanups.push(() => timer?.cancel())
    for (const shard of shards) {
      const onResponse = (response: string): void => {
        if (response !== this.#latest.get(shard)) this.#outdate(shard)
        if (this.#latest.set(shard, response).size < shards.length) return
        timer?.cancel()
        this.#wake?.()
      }
      this.#cleanups.push(subscribe(shard, { onResponse, onError }))
    }
  }
}
