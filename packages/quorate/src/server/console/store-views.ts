// The custom stores in the console's view. Their rates come from the statuses that earlier views have read.
import type { KvStatus } from '@quorate/kv'
import { stateVersions, storeRates, storesOf } from '../../membership/stores.ts'
import type { StoreView } from './view.ts'

/** A shorter interval gives erratic rates, and a longer one outdated rates. */
const INTERVAL_MS = { min: 1_000, max: 60_000 }

/** Returns a function that must get the statuses in their order. */
export function storeViews(): (status: KvStatus, nowMs: number) => readonly StoreView[] {
  /** The newest first. */
  let samples: readonly { readonly status: KvStatus; readonly atMs: number }[] = []
  return (status, nowMs) => {
    const recent = samples.filter(({ atMs }) => nowMs - atMs <= INTERVAL_MS.max)
    const base = recent.find(({ atMs }) => nowMs - atMs >= INTERVAL_MS.min)
    if (base === recent[0]) samples = [{ status, atMs: nowMs }, ...recent.slice(0, 1)]
    return storesOf(status).map((set) => {
      const { name, bytes, unavailable, underReplicated, store } = set
      const rates = base && storeRates(set, base.status, (nowMs - base.atMs) / 1_000)
      const stateVersion = stateVersions(store)
      return { ...store, name, bytes, stateVersion, unavailable, underReplicated, rates }
    })
  }
}
