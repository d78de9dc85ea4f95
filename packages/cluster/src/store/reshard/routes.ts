// How the callers of a store with `perKey` learn of a reshard, and repeat a request that a sealed shard has refused.
import { QuorateError, abortError } from '@quorate/core'
import type { CallOptions, Clock } from '@quorate/core'
import { isMovedError, within } from '@quorate/runtime/internal'
import type { Layouts } from '../../routing/layouts.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'

/** The routes of a host or of a remote client. A store's original shards are numbered from 0 here. */
export interface KeyRoutes {
  readonly clock: Clock
  /** The current routes, as a new object after each change; `undefined` while no reshard is known. */
  layouts(): Layouts | undefined
  /** Asks for newer routes. Resolves once there are some, or after about a second. Rejects only if they will never come. */
  relearn(): Promise<void>
}

/** Calls `attempt` again with newer routes, as long as a sealed shard refuses it. */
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
