// Lets the callers of a store with `perKey` follow a reshard, which moves the keys to new shards. A
// reshard seals each old shard, and a sealed shard refuses all requests. A refused caller fetches
// newer routes (the mapping of keys to shards), and retries on the new shard.
import { QuorateError, abortError } from '@quorate/core'
import type { CallOptions, Clock } from '@quorate/core'
import { isMovedError, within } from '@quorate/runtime/internal'
import type { Layouts } from '../../routing/layouts.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'

/**
 * The routes of one store, as a host or a remote client knows them. The routes use two kinds of
 * shard numbers. The store's original shards are numbered from 0. Shards created by a reshard have
 * numbers that are unique in the whole cluster.
 */
export interface KeyRoutes {
  readonly clock: Clock
  /**
   * Returns the current routes, or `undefined` while no reshard is known. Each change produces a
   * new object, so callers can detect a change with `===`.
   */
  layouts(): Layouts | undefined
  /**
   * Fetches newer routes. Resolves when they arrive, or after about a second without them. Rejects
   * only on a permanent failure, for example because the client is closed.
   */
  relearn(): Promise<void>
}

/**
 * Calls `attempt` with the current routes. Each time a sealed shard refuses the attempt, waits for
 * newer routes and retries, until the timeout expires.
 */
export async function followingMoves<T>(
  routes: KeyRoutes,
  options: CallOptions,
  attempt: (layouts: Layouts | undefined, left: CallOptions) => Promise<T>,
): Promise<T> {
  const { clock } = routes
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  const untilMs = clock.now() + timeoutMs
  for (let left = options; ; left = { ...options, timeoutMs: leftMs(clock, untilMs) }) {
    const layouts = routes.layouts()
    try {
      return await attempt(layouts, left)
    } catch (error) {
      if (!isMovedError(error)) throw error
    }
    while (routes.layouts() === layouts) {
      const end = await within(clock, routes.relearn(), leftMs(clock, untilMs), options)
      if (end === 'aborted') throw abortError(signal as AbortSignal, 'the call')
      if (end === 'late') throw stillMoving(timeoutMs)
    }
  }
}

export function leftMs(clock: Clock, untilMs: number): number {
  return Math.max(1, Math.ceil(Math.min(untilMs - clock.now(), 2 ** 31 - 1)))
}

export function stillMoving(timeoutMs: number): QuorateError {
  const message = `the call did not run within ${timeoutMs} ms, because a reshard is moving its key; check that a majority of the hosts is running and connected`
  return new QuorateError('TIMEOUT', message)
}
