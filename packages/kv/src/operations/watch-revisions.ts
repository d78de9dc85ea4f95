// The revisions at which watches start. Watches that are created in the same turn share one request per shard.
import { abortError, isQuorateError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { decodeWatchPage } from '../protocol/watch-page.ts'
import type { Router } from '../routing/router.ts'

/** The requests that have not been sent yet. A later watch must not join a sent one, or it could report earlier writes. */
const unsentOf = new WeakMap<Router, Map<ShardId, Promise<number>>>()
const turnOf = new WeakMap<Router, number>()

/** The current revision of each of `shards`. `onRevision` is called as each arrives. */
export async function startRevisions(
  router: Router,
  shards: readonly ShardId[],
  prefix: Uint8Array,
  options: CallOptions & { readonly signal: AbortSignal },
  onRevision: (shard: ShardId) => void,
): Promise<readonly (readonly [ShardId, number])[]> {
  const { signal } = options
  const unsent = unsentOf.get(router) ?? new Map<ShardId, Promise<number>>()
  unsentOf.set(router, unsent)
  const request = async (shard: ShardId): Promise<number> =>
    decodeWatchPage(await router.watch(shard, undefined, prefix, options)).revision
  const share = async (shard: ShardId): Promise<number> => {
    for (let shared = unsent.get(shard); shared !== undefined; shared = unsent.get(shard)) {
      try {
        return await shared
      } catch (error) {
        // These errors concern only the watch that made the request.
        if (!isQuorateError(error, 'ABORTED') && !isQuorateError(error, 'UNAUTHORIZED')) throw error
        if (signal.aborted) throw error
      }
    }
    const own = Promise.resolve().then(() => {
      unsent.delete(shard)
      return request(shard)
    })
    unsent.set(shard, own)
    return own
  }
  // One request of its own checks the watch's permission. Its shard rotates, to spread the load.
  const turn = turnOf.get(router) ?? 0
  turnOf.set(router, turn + 1)
  const revisions = shards.map(async (shard, at) => {
    const revision = await (at === turn % shards.length ? request(shard) : share(shard))
    onRevision(shard)
    return [shard, revision] as const
  })
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortError(signal, 'the watch'))
    onAbort(signal, abort)
    Promise.all(revisions)
      .finally(() => offAbort(signal, abort))
      .then(resolve, reject)
  })
}
