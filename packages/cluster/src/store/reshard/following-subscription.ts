// Keeps a subscription to one key working during a reshard, which moves the keys to new shards. The
// subscription switches to the key's new shard, and the subscriber does not notice.
import type { ShardId, Unsubscribe } from '@quorate/core'
import { MOVED } from '@quorate/runtime/internal'
import type { Layouts } from '../../routing/layouts.ts'
import type { Subscriber } from '../queries/watch-results.ts'
import type { KeyRoutes } from './routes.ts'

/**
 * How many times this host polls for the key's new shard before it calls the subscriber's
 * `onStall`. A remote client then tries another host. Each poll takes up to about a second.
 */
const STALLED_AFTER_POLLS = 3

/**
 * Subscribes on the key's current shard, and subscribes again on the new shard whenever the old
 * shard responds with `MOVED`. The new shard starts with the old shard's final state, so the
 * subscriber never gets an older result after a newer result.
 */
export function subscribeFollowing(
  routes: KeyRoutes,
  shardOf: (layouts: Layouts | undefined) => ShardId,
  subscribe: (shard: ShardId, subscriber: Subscriber) => Unsubscribe,
  subscriber: Subscriber,
): Unsubscribe {
  let isActive = true
  let unsubscribe: Unsubscribe
  const start = (): void => {
    const layouts = routes.layouts()
    const onResponse = (response: string): void => {
      if (response !== MOVED) return subscriber.onResponse(response)
      unsubscribe()
      restart(layouts).catch((error: Error) => isActive && subscriber.onError(error))
    }
    unsubscribe = subscribe(shardOf(layouts), { ...subscriber, onResponse })
  }
  const restart = async (refused: Layouts | undefined): Promise<void> => {
    for (let polls = 1; routes.layouts() === refused; polls++) {
      if (polls > STALLED_AFTER_POLLS) subscriber.onStall?.()
      if (!isActive) return
      await routes.relearn()
    }
    if (isActive) start()
  }
  start()
  return () => {
    isActive = false
    unsubscribe()
  }
}
