// Watching: a long poll for each shard, from a revision on, so that a watch survives any change of
// leader or host and resumes where it was without repeating or leaving out a change.
import { QuorateError, offAbort, onAbort } from '@quorate/core'
import { boundBytes, keyBytes } from '../key.ts'
import type { KvEvent } from '../kv.ts'
import type { KvWatchOptions } from '../kv-store.ts'
import type { Router } from '../routing/router.ts'
import { KeysMovedError, KeysInTransitError } from '../routing/routed-call.ts'
import type { Route } from '../routing/routes.ts'
import type { ValueFormat } from './entry.ts'
import { following, shardOf } from '../routing/following.ts'
import { decodeWatchPage } from '../protocol/watch-page.ts'
import { positionsOf, tokenOf } from './watch-token.ts'
import type { Positions } from './watch-token.ts'
import { Watching } from './watching.ts'
import type { Watched } from './watching.ts'

/** The changes of all shards, as they come. */
export async function* watchShards<Out>(
  router: Router,
  options: KvWatchOptions,
  format: ValueFormat<never, Out>,
): AsyncGenerator<KvEvent<Out>> {
  const watched = watchedOf(router, options)
  const stop = new AbortController()
  const { signal } = stop
  const end = (): void => stop.abort(options.signal?.reason)
  if (options.signal?.aborted === true) return
  // Not by `AbortSignal.any`, which may stay with a signal that outlives many watches.
  if (options.signal !== undefined) onAbort(options.signal, end)
  try {
    const positions =
      options.after === undefined
        ? await startPositions(router, watched.prefix, signal)
        : positionsOf(router, options.after)
    options.onStart?.(tokenOf(router, positions))
    yield* new Watching(router, positions, watched, signal).events(format)
  } catch (error) {
    // The end of a watch by its signal is not an error.
    if (signal.aborted) return
    throw error
  } finally {
    if (options.signal !== undefined) offAbort(options.signal, end)
    stop.abort()
  }
}

function watchedOf(router: Router, { prefix, key, previous }: KvWatchOptions): Watched {
  const before = previous === true
  if (key === undefined) return { prefix: boundBytes(prefix ?? '', 'a prefix'), before }
  if (prefix !== undefined) {
    throw new QuorateError('INVALID_ARGUMENT', 'a watch has a key or a prefix, not both')
  }
  const bytes = keyBytes(key)
  // A key can go from one range to another, but stays in its hash slot.
  const only = router.ranged ? undefined : shardOf(router, bytes)
  return { prefix: bytes, exact: true, before, only }
}

/** The current revision of each shard. */
async function startPositions(
  router: Router,
  prefix: Uint8Array,
  signal: AbortSignal,
): Promise<Positions> {
  const { ranged, routes } = router
  return following(router, { signal }, 'beginning a watch', async (options) => {
    // Keys in a transfer are in no known range, and their new shard reports their changes.
    if (ranged && !isWhole(routes.sorted)) throw new KeysInTransitError()
    const shards = (ranged ? routes.sorted : routes.all).map(({ shard, epoch }) => ({
      shard,
      epoch,
    }))
    const positions = await Promise.all(
      shards.map(async ({ shard }) => {
        const page = decodeWatchPage(await router.watch(shard, undefined, prefix, options))
        return [shard, page.revision] as const
      }),
    )
    // Together they are complete only if all requests used the same map.
    const { sorted } = routes
    const same = sorted.every(({ shard, epoch }, at) => {
      const asked = shards[at]
      return asked?.shard === shard && asked.epoch === epoch
    })
    if (ranged && (!same || sorted.length !== shards.length)) throw new KeysMovedError()
    return new Map(positions)
  })
}

/** Whether ranges in order leave no key out. */
function isWhole(sorted: readonly Route[]): boolean {
  let next: string | undefined = ''
  for (const { range } of sorted) {
    if (range === undefined || range.start !== next) return false
    next = range.end
  }
  return next === undefined
}
