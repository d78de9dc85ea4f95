// A read-through cache for all processes of a service. A miss takes a lease on the key: other callers wait for its
// holder, and an invalidation revokes it, so that a slow load cannot store an outdated value.
import { setTimeout } from 'node:timers/promises'
import type { KvView } from '@quorate/kv'
import { jsonCodec } from '@quorate/kv'

const POLL_MS = 20

type Slot<T> = { readonly state: 'loading' } | { readonly state: 'ready'; readonly value: T }

export interface CacheOptions<T> {
  readonly prefix: string
  /** How long a value is kept. */
  readonly ttlMs: number
  /** How long others wait for a load; a slower one is not cached. */
  readonly leaseMs: number
  /** Reads a JSON value from the origin. */
  load(key: string): Promise<T>
}

export interface Cache<T> {
  get(key: string): Promise<T>
  /** Call it after changing the origin. No `get` that begins afterwards returns the earlier value. */
  invalidate(key: string): Promise<void>
}

export function cache<T>(kv: KvView, { prefix, ttlMs, leaseMs, load }: CacheOptions<T>): Cache<T> {
  const slots = kv.at(prefix, jsonCodec<Slot<T>>())

  async function fill(key: string, version: number): Promise<T> {
    try {
      const value = await load(key)
      await slots.compareAndSet(key, { version }, { state: 'ready', value }, { ttlMs })
      return value
    } catch (error) {
      // Lets the next caller try at once. If this fails too, the lease expires.
      await slots.compareAndSet(key, { version }, undefined).catch(() => {})
      throw error
    }
  }

  return {
    async get(key) {
      for (;;) {
        const slot = (await slots.get(key))?.value
        if (slot?.state === 'ready') return slot.value
        if (slot === undefined) {
          const lease = await slots.compareAndSet(
            key,
            { absent: true },
            { state: 'loading' },
            { ttlMs: leaseMs },
          )
          if (lease.swapped) return fill(key, lease.version)
        }
        await setTimeout(POLL_MS)
      }
    },
    async invalidate(key) {
      await slots.delete(key)
    },
  }
}
