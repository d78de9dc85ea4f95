// Finds the shards of keys, and hands a call whose keys have moved to another shard back to the retry loop.
import {
  KeysInTransitError,
  KeysMovedError,
  replyError,
  retryOperation,
} from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { Router } from './router.ts'

const BACKOFF_MAX_MS = 20
/** Most retries without fetching the map. */
const MOVES_MAX = 4

/**
 * The shard of a key.
 *
 * @throws KeysInTransitError while the key is being transferred between shards
 */
export function shardOf(router: Router, key: Uint8Array): ShardId {
  const shard = router.shardOf(key)
  if (shard === undefined) throw new KeysInTransitError()
  return shard
}

/** Groups indexes into `keys` by shard; throws {@link KeysInTransitError} likewise. */
export function byShard(
  router: Router,
  members: readonly number[],
  keys: readonly Uint8Array[],
): Map<ShardId, number[]> {
  const groups = new Map<ShardId, number[]>()
  for (const member of members) {
    const shard = shardOf(router, keys[member] as Uint8Array)
    const group = groups.get(shard)
    if (group === undefined) groups.set(shard, [member])
    else group.push(member)
  }
  return groups
}

/** Waits for work on some members; resolves with those to retry because they have moved. */
export async function unlessMoved(
  work: Promise<void>,
  members: readonly number[],
): Promise<readonly number[]> {
  try {
    await work
    return []
  } catch (error) {
    if (error instanceof KeysMovedError) return members
    throw error
  }
}

/**
 * Attempts a call until its keys stay where they were found.
 *
 * @throws QuorateError `TIMEOUT` if their transfer takes too long, `CLOSED`, and what the call throws
 */
export function retryIfKeysMoved<T, Options extends CallOptions>(
  router: Router,
  options: Options,
  what: string,
  attempt: (left: Options) => Promise<T>,
): Promise<T> {
  const nestedSinceMs = router.clock.now()
  // Keys rarely move, so the first attempt does without the loop.
  const first =
    !router.ranged || (options.timeoutMs ?? 1) >= 1 ? options : { ...options, timeoutMs: 1 }
  return attempted(attempt, first).catch((firstError: unknown) => {
    if (!(firstError instanceof KeysMovedError)) throw firstError
    return retryMoved(router, options, what, attempt, nestedSinceMs)
  })
}

/** The attempts of {@link retryIfKeysMoved} after the first, for a call that began at `nestedSinceMs`. */
export function retryMoved<T, Options extends CallOptions>(
  router: Router,
  options: Options,
  what: string,
  attempt: (left: Options) => Promise<T>,
  nestedSinceMs: number,
): Promise<T> {
  let moves = 0
  return retryOperation(
    {
      clock: router.clock,
      closed: router.closed,
      what,
      write: false,
      nestedSinceMs,
      backoffMaxMs: BACKOFF_MAX_MS,
      attempt: (leftMs) => attempted(attempt, { ...options, timeoutMs: Math.max(1, leftMs) }),
      relearn: (resume) => void router.relearn().then(resume, resume),
      failureOf(error) {
        if (!(error instanceof KeysMovedError)) return undefined
        const needsMap = error instanceof KeysInTransitError || ++moves >= MOVES_MAX
        return replyError(
          new QuorateError(needsMap ? 'CROSS_SHARD' : 'UNAVAILABLE', 'its keys are being moved'),
        )
      },
    },
    options,
  )
}

function attempted<T, Options>(
  attempt: (left: Options) => Promise<T>,
  options: Options,
): Promise<T> {
  try {
    return attempt(options)
  } catch (error) {
    return Promise.reject(error as Error)
  }
}
