// A subscription to one key that continues in the key's new shard, so that no subscriber notices a reshard.
import type { ShardId, Unsubscribe } from '@quorate/core'
import { MOVED } from '@quorate/runtime/internal'
import type { Layouts } from '../../routing/layouts.ts'
import type { Subscriber } from '../queries/watch-results.ts'
import type { KeyRoutes } from './routes.ts'

/** After this many polls of about a second each without a new shard, a remote client should try another host. */
const STALLED_AFTER_POLLS = 3

/** A new shard starts with the last state of the old one, so results never go back in time. */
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
