// The revisions at which watches start. Watches that are created in the same turn share one request per shard.
import { abortError, isQuorateError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { inMicrotask } from '@quorate/core/internal'
import { decodeWatchPage } from '../protocol/watch-page.ts'
import type { Router } from '../routing/router.ts'

/** A watch that waits for its revisions. It has no promise per shard, since thousands may start at once. */
interface Start {
  readonly prefix: Uint8Array
  readonly options: CallOptions
  arrived(shard: ShardId, revision: number): void
  fail(error: unknown): void
}

/** The requests that have not been sent yet. A later watch must not join a sent one, or it could report earlier writes. */
const unsentOf = new WeakMap<Router, Map<ShardId, Start[]>>()
const turnOf = new WeakMap<Router, number>()

/** The current revision of each of `shards`, in their order. `onRevision` is called as each arrives. */
export function startRevisions(
  router: Router,
  shards: readonly ShardId[],
  prefix: Uint8Array,
  options: CallOptions,
  onRevision?: (shard: ShardId, revision: number) => void,
): Promise<Map<ShardId, number>> {
  const { signal } = options
  // One request of its own checks the watch's permission. Its shard rotates, to spread the load.
  const turn = turnOf.get(router) ?? 0
  turnOf.set(router, turn + 1)
  return new Promise((resolve, reject) => {
    const revisions = new Map<ShardId, number>()
    let left = shards.length
    if (left === 0) return resolve(revisions)
    const abort = (): void => reject(abortError(signal as AbortSignal, 'the watch'))
    const start: Start = {
      prefix,
      options,
      arrived(shard, revision) {
        revisions.set(shard, revision)
        onRevision?.(shard, revision)
        if (--left > 0) return
        if (signal !== undefined) offAbort(signal, abort)
        resolve(revisions)
      },
      fail(error) {
        if (signal !== undefined) offAbort(signal, abort)
        reject(error)
      },
    }
    if (signal !== undefined) onAbort(signal, abort)
    shards.forEach((shard, at) => {
      revisions.set(shard, 0) // Fixes the order.
      if (at === turn % shards.length) request(router, shard, [start])
      else share(router, shard, start)
    })
  })
}

/** Joins the unsent request for `shard`, or prepares one. */
function share(router: Router, shard: ShardId, start: Start): void {
  const unsent = unsentOf.get(router) ?? new Map<ShardId, Start[]>()
  const shared = unsent.get(shard)
  if (shared !== undefined) return void shared.push(start)
  const starts = [start]
  unsentOf.set(router, unsent.set(shard, starts))
  inMicrotask(() => {
    unsent.delete(shard)
    request(router, shard, starts)
  })
}

/** Requests the revision for all `starts`, with the prefix and the signal of the first. */
function request(router: Router, shard: ShardId, starts: readonly Start[]): void {
  const first = starts[0] as Start
  const read = async (): Promise<number> =>
    decodeWatchPage(await router.watch(shard, undefined, first.prefix, first.options)).revision
  read().then(
    (revision) => {
      for (const start of starts) start.arrived(shard, revision)
    },
    (error: unknown) => {
      // These errors concern only the watch that made the request.
      const isOwn = isQuorateError(error, 'ABORTED') || isQuorateError(error, 'UNAUTHORIZED')
      for (const start of starts)
        if (!isOwn || start === first || start.options.signal?.aborted) start.fail(error)
        else share(router, shard, start)
    },
  )
}
