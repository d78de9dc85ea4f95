// Repeats calls whose keys have moved to another range meanwhile: the first attempt had no effect,
// and the next one uses the new range, within the caller's time limit.
import { DEFAULT_TIMEOUT_MS, KeysInTransitError, KeysMovedError } from '@quorate/cluster/internal'
import { QuorateError, abortError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { Router } from './router.ts'

const WAIT_MIN_MS = 1
const WAIT_MAX_MS = 20
/** Most attempts without a wait. */
const TURNS_MAX = 4

/**
 * The shard of a key.
 *
 * @throws KeysInTransitError while the key is on its way from one to another
 */
export function shardOf(router: Router, key: Uint8Array): ShardId {
  const shard = router.shardOf(key)
  if (shard === undefined) throw new KeysInTransitError()
  return shard
}

/** Some of the keys, each by its place in `keys`, by shard; throws {@link KeysInTransitError} likewise. */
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

/** Waits for work on some members; resolves with those of which nothing was done since they moved. */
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
 * @throws QuorateError `TIMEOUT` where they are on their way for too long, `CLOSED`, and what the call throws
 */
export function following<T, Options extends CallOptions>(
  router: Router,
  options: Options,
  what: string,
  attempt: (left: Options) => Promise<T>,
): Promise<T> {
  if (!router.ranged) return attempted(attempt, options)
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
  const deadline = router.clock.now() + timeoutMs
  // Keys rarely move, so the first attempt does without the loop.
  return attempted(attempt, timeoutMs >= 1 ? options : { ...options, timeoutMs: 1 }).catch(
    (error: unknown) => retryMoved(router, options, what, attempt, { error, deadline }),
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

async function retryMoved<T, Options extends CallOptions>(
  router: Router,
  options: Options,
  what: string,
  attempt: (left: Options) => Promise<T>,
  { error, deadline }: { readonly error: unknown; readonly deadline: number },
): Promise<T> {
  const { clock } = router
  let wait = WAIT_MIN_MS
  for (let turn = 0; error instanceof KeysMovedError; turn++) {
    // The error for moved keys includes their new place.
    if (error instanceof KeysInTransitError || turn >= TURNS_MAX) {
      if (options.signal?.aborted === true) throw abortError(options.signal, what)
      if (router.closed.aborted) throw new QuorateError('CLOSED', 'the store is closed')
      if (clock.now() + wait >= deadline) {
        const message = `${what} was not done within ${options.timeoutMs ?? DEFAULT_TIMEOUT_MS} ms: its keys are being moved`
        throw new QuorateError('TIMEOUT', message)
      }
      await relearnWithin(router, deadline - clock.now() - wait, options.signal)
      const delay = wait
      wait = Math.min(WAIT_MAX_MS, wait * 2)
      await new Promise<void>((resolve) => void clock.setTimer(delay, resolve))
    }
    try {
      return await attempt({ ...options, timeoutMs: Math.max(1, deadline - clock.now()) })
    } catch (next) {
      error = next
    }
  }
  throw error
}

/** Waits for the map no longer than the caller does: the host that is asked may not answer. */
function relearnWithin(router: Router, ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel()
      if (signal !== undefined) offAbort(signal, end)
      resolve()
    }
    const timer = router.clock.setTimer(ms, end)
    if (signal !== undefined) onAbort(signal, end)
    router.relearn().then(end, end)
  })
}
