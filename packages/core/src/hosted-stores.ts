// Lists the stores that run on a host, so that its shutdown finds them and a task can call them.
import type { Closeable } from './lifecycle.ts'
import { sharedState } from './shared.ts'

type Store = Pick<Closeable, 'close'>

/**
 * Returns the custom stores, topics and blob stores of a host by a name such as `store orders`, in
 * the order of their start. A closed store stays listed until a store of its name replaces it.
 */
export function hostedStores(host: object): ReadonlyMap<string, Store> {
  return listOf(host)
}

/** Adds a store to {@link hostedStores}. */
export function addHostedStore(host: object, name: string, store: Store): void {
  const stores = listOf(host)
  stores.delete(name)
  stores.set(name, store)
}

function listOf(host: object): Map<string, Store> {
  const all = sharedState('core/hosted-stores', () => new WeakMap<object, Map<string, Store>>())
  const stores = all.get(host) ?? new Map<string, Store>()
  all.set(host, stores)
  return stores
}
