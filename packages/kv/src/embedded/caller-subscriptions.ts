// The subscriptions that a host makes for one of its users. They travel on the host's own streams, so the user's
// permissions and fair share are enforced here.
import { fairPool } from '@quorate/core/internal'
import type { FairPool, QuorateError, ShardId, Timer, Unsubscribe } from '@quorate/core'
import type { Access, KvCaller } from '../access/access.ts'
import { demandOfWatch } from '../access/demands.ts'
import type { ClusterRouter } from '../routing/router.ts'
import { CLIENT_BYTES_MAX, subscriptionBytes, tooManyWatches } from '../watch/subscription.ts'
import type { Subscriber, Subscription, SubscriptionEnd } from '../watch/subscription.ts'

/** Credentials expire, and a host loses contact with the cluster, without a change of users. */
const SIGN_IN_CHECK_MS = 5_000
/** The rest is reserved for the host's own watches and locks. */
const USERS_BYTES_MAX = 0.75 * CLIENT_BYTES_MAX

const poolOf = new WeakMap<Access, FairPool>()

/** Checks the subscriptions of one caller. */
export class CallerSubscriptions {
  readonly #router: ClusterRouter
  readonly #access: Access
  readonly #caller: KvCaller | undefined
  readonly #active = new Map<Subscription, Subscriber>()
  #timer: Timer | undefined
  #stopListening: Unsubscribe | undefined

  constructor(router: ClusterRouter, access: Access, caller: KvCaller | undefined) {
    this.#router = router
    this.#access = access
    this.#caller = caller
  }

  subscribe(shard: ShardId, after: number, subscriber: Subscriber): Subscription {
    const { filter, onProgress } = subscriber
    const refusal = this.#refusal(subscriber)
    if (refusal !== undefined) throw refusal
    const inner = this.#router.subscribe(shard, after, {
      filter,
      onProgress,
      onEnd: (_, end) => {
        const error = end.type === 'page' ? this.#refusal(subscriber) : undefined
        this.#end(checked, error === undefined ? end : { type: 'error', error })
      },
    })
    const pool = poolOf.get(this.#access) ?? fairPool(USERS_BYTES_MAX, this.#router.clock)
    poolOf.set(this.#access, pool)
    const share = pool.open(this.#caller?.user, () =>
      this.#end(checked, { type: 'error', error: tooManyWatches('this user') }),
    )
    const checked: Subscription = {
      shard,
      get position() {
        return inner.position
      },
      cancel: () => {
        inner.cancel()
        share.close()
        if (this.#active.delete(checked) && this.#active.size === 0) this.#stopChecking()
      },
    }
    if (!share.request(subscriptionBytes(filter.prefix))) {
      inner.cancel()
      throw tooManyWatches('this user')
    }
    if (this.#active.size === 0) this.#startChecking()
    this.#active.set(checked, subscriber)
    return checked
  }

  #refusal({ filter }: Subscriber): QuorateError | undefined {
    return this.#access.isOn
      ? this.#access.check(this.#caller, demandOfWatch(filter.prefix))
      : this.#access.localReadRefusal()
  }

  #end(subscription: Subscription, end: SubscriptionEnd): void {
    const subscriber = this.#active.get(subscription)
    subscription.cancel()
    subscriber?.onEnd(subscription, end)
  }

  #startChecking(): void {
    // New users are confirmed only after they have been installed.
    this.#stopListening = this.#access.onChange(() => this.#checkIn(0, true))
    this.#checkIn(SIGN_IN_CHECK_MS, false)
  }

  #stopChecking(): void {
    this.#stopListening?.()
    this.#timer?.cancel()
  }

  #checkIn(delayMs: number, haveUsersChanged: boolean): void {
    this.#timer?.cancel()
    this.#timer = this.#router.clock.setTimer(delayMs, () => {
      this.#checkIn(SIGN_IN_CHECK_MS, false)
      for (const [subscription, subscriber] of this.#active) {
        const error = this.#refusal(subscriber)
        if (error !== undefined) this.#end(subscription, { type: 'error', error })
        // With unchanged permissions, one check covers all subscriptions.
        else if (!haveUsersChanged) return
      }
    })
  }
}
