// Turns subscriptions to one or more shards into an async iterator. It keeps only the latest response of each shard.
import { QuorateError, checkSignal, checkTimeout, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, ShardId, Unsubscribe } from '@quorate/core'
import { valueOf } from '@quorate/runtime/internal'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'

/** Gets the results of a query on one shard. No method may throw. */
export interface Subscriber {
  /** The current response, as JSON. It can equal the previous one. */
  onResponse(response: string): void
  /** The subscription has ended. */
  onError(error: Error): void
  /** This host has not reached the shard for a while, and keeps trying. */
  onStall?(): void
}

interface Watched {
  readonly clock: Clock
  readonly shards: readonly ShardId[]
  /** Whether each result is an array with a value for each shard. */
  readonly isAll: boolean
  /** Aborted when the client closes. */
  readonly closed: AbortSignal
  subscribe(shard: ShardId, subscriber: Subscriber): Unsubscribe
}

/** Subscribes at the first `next`. `timeoutMs` limits the wait for the first result. */
export function watchResults(
  watched: Watched,
  options: CallOptions,
): AsyncIterableIterator<unknown> {
  checkTimeout(options.timeoutMs)
  checkSignal(options.signal)
  const watch = new Watch(watched)
  const results = watch.results(options)
  return {
    next: () => results.next(),
    return() {
      // A generator would first wait for its pending `next`.
      watch.end()
      return results.return()
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}

class Watch {
  readonly #watched: Watched
  readonly #latest = new Map<ShardId, string>()
  readonly #cleanups: Unsubscribe[] = []
  #wake: (() => void) | undefined
  #error: Error | undefined
  #hasEnded = false

  constructor(watched: Watched) {
    this.#watched = watched
  }

  async *results(options: CallOptions): AsyncGenerator<unknown, void> {
    const { shards, isAll } = this.#watched
    let yielded: readonly string[] = []
    const isNew = (shard: ShardId, at: number): boolean => this.#latest.get(shard) !== yielded[at]
    try {
      this.#start(options)
      while (!this.#hasEnded) {
        if (this.#latest.size === shards.length && shards.some(isNew)) {
          yielded = shards.map((shard) => this.#latest.get(shard) as string)
          const values = yielded.map((response) => valueOf(JSON.parse(response) as object))
          yield isAll ? values : values[0]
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

  #start({ signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions): void {
    const { clock, shards, closed, subscribe } = this.#watched
    for (const each of signal === undefined ? [closed] : [closed, signal]) {
      if (each.aborted) return this.end()
      onAbort(each, this.end)
      this.#cleanups.push(() => offAbort(each, this.end))
    }
    const onError = (error: Error): void => {
      if (!this.#hasEnded) this.#error = error
      this.end()
    }
    const expire = (): void => {
      const message = `the subscription had no result within ${timeoutMs} ms; check that a majority of the hosts is running and reachable`
      onError(new QuorateError('TIMEOUT', message))
    }
    const timer = timeoutMs === Infinity ? undefined : clock.setTimer(timeoutMs, expire)
    this.#cleanups.push(() => timer?.cancel())
    for (const shard of shards) {
      const onResponse = (response: string): void => {
        if (this.#latest.set(shard, response).size < shards.length) return
        timer?.cancel()
        this.#wake?.()
      }
      this.#cleanups.push(subscribe(shard, { onResponse, onError }))
    }
  }
}
