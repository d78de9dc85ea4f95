// Enforces two memory limits on the query subscriptions of a host. The subscriptions of each store
// have a fixed limit. The subscriptions of all stores together may use only a fraction of the
// host's heap. Each limit is tracked by a pool, which counts the memory in use.
import { QuorateError } from '@quorate/core'
import type { Clock, FairPool, PoolShare } from '@quorate/core'
import { fairPool, memoryLimits, spareBytes } from '@quorate/core/internal'

const STORE_LENGTH_MAX = 67_108_864

const heaps = new WeakMap<object, FairPool>()

/** The two memory pools that a store's subscriptions count against. */
export interface SubscriptionMemory {
  /** The store's own pool, measured in characters. */
  readonly store: FairPool
  /** The pool that all stores of the host share, measured in bytes. */
  readonly heap: FairPool
}

/**
 * Creates the pool of one store, and pairs it with the heap pool that all stores of the host share.
 */
export function subscriptionMemory(host: { readonly clock: Clock }): SubscriptionMemory {
  const heap = heaps.get(host) ?? fairPool(Math.floor(spareBytes(memoryLimits()) / 4), host.clock)
  heaps.set(host, heap)
  return { store: fairPool(STORE_LENGTH_MAX, host.clock), heap }
}

/** Returns the error for a subscription that was refused or evicted because a pool is full. */
export function memoryError({ store, heap }: SubscriptionMemory): QuorateError {
  const message = `the subscriptions on this host exceed ${store.capacity} bytes for this store, or ${heap.capacity} for all stores: use fewer subscriptions or smaller results`
  return new QuorateError('LIMIT_EXCEEDED', message)
}

/**
 * Tracks how much of both pools one subscribed query uses. Identical subscriptions share one
 * instance of this class.
 */
export class SubscriptionShare {
  readonly user: string
  readonly #store: PoolShare
  readonly #heap: PoolShare

  constructor({ store, heap }: SubscriptionMemory, user: string | undefined, evict: () => void) {
    this.user = user ?? ''
    this.#store = store.open(user, evict)
    this.#heap = heap.open(user, evict)
  }

  /**
   * Charges `length` characters to the store's pool and `bytes` to the heap pool. Negative amounts
   * release memory. If either pool lacks the space, this method charges nothing and returns
   * `false`.
   */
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
