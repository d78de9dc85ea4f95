// One limited wait for the changes of a prefix in one shard.
import { abortError, offAbort, onAbort } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { decodeWatchPage } from '../protocol/watch-page.ts'
import type { WatchPage } from '../protocol/watch-page.ts'
import type { Router } from '../routing/router.ts'
import type { SubscriptionEnd } from '../watch/subscription.ts'

const POLL_MS = 10_000

/** The changes to wait for. */
export interface ChangesWanted {
  readonly shard: ShardId
  readonly after: number
  readonly prefix: Uint8Array
  readonly waitMs: number
  readonly signal: AbortSignal
}

/** The next page; `undefined` after `waitMs`. Where a poll replaces the subscription, an empty page may come earlier. */
export async function nextChanges(
  router: Router,
  wanted: ChangesWanted,
): Promise<WatchPage | undefined> {
  const { shard, after, prefix, signal } = wanted
  const end = await subscribeOnce(router, wanted)
  if (end === undefined) return undefined
  if (end.type === 'error') throw end.error
  if (end.type === 'page') return decodeWatchPage(end.page)
  return decodeWatchPage(await router.watch(shard, after, prefix, { signal, timeoutMs: POLL_MS }))
}

function subscribeOnce(
  router: Router,
  { shard, after, prefix, waitMs, signal }: ChangesWanted,
): Promise<SubscriptionEnd | undefined> {
  return new Promise((resolve) => {
    // An engine has no streams, so its pages are always fetched.
    if (router.subscribe === undefined) return resolve({ type: 'fetch' })
    if (signal.aborted) throw abortError(signal, 'the wait for a lock')
    const finish = (end?: SubscriptionEnd): void => {
      subscription.cancel()
      timer.cancel()
      offAbort(signal, abort)
      resolve(end)
    }
    const abort = (): void =>
      finish({ type: 'error', error: abortError(signal, 'the wait for a lock') })
    const subscription = router.subscribe(shard, after, {
      filter: { prefix },
      onEnd: (_, end) => finish(end),
    })
    const timer = router.clock.setTimer(waitMs, () => finish())
    onAbort(signal, abort)
  })
}
