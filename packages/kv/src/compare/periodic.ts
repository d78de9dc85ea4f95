// Compares the replicas of the key shards that this host leads from time to time, and restores those that differ.
import { areEqual, scheduleComparisons } from '@quorate/cluster/internal'
import type { Unsubscribe } from '@quorate/core'
import type { Store } from '../replica/store.ts'
import { compareReplicas } from './comparison.ts'

/** Compares every `everyMs` milliseconds, until the returned function is called. */
export function comparePeriodically(store: Store, everyMs: number): Unsubscribe {
  return scheduleComparisons(store, everyMs, {
    locals: () => store.served(),
    revisionOf: ({ machine }) => machine.revision,
    async compare(served, timeoutMs) {
      const found = await compareReplicas(store, served, true, timeoutMs)
      return areEqual(found) ? found.revision : undefined
    },
  })
}
