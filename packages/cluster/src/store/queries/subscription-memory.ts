// The two limits on subscriptions: a fixed size for each store, and a part of the heap for all stores of a host together.
import { QuorateError, fairPool } from '@quorate/core'
import type { Clock, FairPool, PoolShare } from '@quorate/core'
import { memoryLimits, spareBytes } from '@quorate/core/internal'

const STORE_LENGTH_MAX = 67_108_864

const heaps = new WeakMap<object, FairPool>()

/** The pools that the subscriptions to one store are charged to. */
export interface SubscriptionMemory {
  /** In characters. */
  readonly store: FairPool
  /** In bytes. */
  readonly heap: FairPool
}

/** Creates the pool of one store, and pairs it with the heap pool that all stores of the host share. */
export function subscriptionMemory(host: { readonly clock: Clock }): SubscriptionMemory {
  const heap = heaps.get(host) ?? fairPool(Math.floor(spareBytes(memoryLimits()) / 4), host.clock)
  heaps.set(host, heap)
  return { store: fairPool(STORE_LENGTH_MAX, host.clock), heap }
}

/** The error of a subscription that was refused or evicted. */
export function memoryError({ store, heap }: SubscriptionMemory): QuorateError {
  const message = `the subscriptions on this host exceed ${store.capacity} bytes for this store, or ${heap.capacity} for all stores: use fewer subscriptions or smaller results`
  return new QuorateError('LIMIT_EXCEEDED', message)
}

/** The share of both pools that one distinct query holds. */
export class SubscriptionShare {
  readonly user: string
  readonly #store: PoolShare
  readonly #heap: PoolShare

  constructor({ store, heap }: SubscriptionMemory, user: string | undefined, evict: () => void) {
    this.user = user ?? ''
    this.#store = store.open(user, evict)
    this.#heap = heap.open(user, evict)
  }

  /** Adds characters and their bytes, which may be negative. Returns `false` if they do not fit. */
  add(length: number, bytes: number = length): boolean {
    if (!addTo(this.#store, length)) return false
    if (addTo(this.#heap, bytes)) return true
    addTo(this.#store, -length)
    return false
  }

  close(): void {
    this.#store.close()
    this.#heap.close()
  }
}

function addTo(share: PoolShare, amount: number): boolean {
  if (amount > 0) return share.request(amount)
  share.set(share.amount + amount)
  return true
}
