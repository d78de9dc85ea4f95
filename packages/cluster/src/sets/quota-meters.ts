// The series of the quota alerts. A key-value store reports them for its keys and custom stores, and a cluster without keys
// for its custom stores.
import type { Metrics } from '@quorate/core'

/** The quota metrics of one store or cluster on a host. */
export interface QuotaMeters {
  /** @param quotaBytes - `Infinity` without a quota */
  set(usedBytes: number, quotaBytes: number): void
  countRefusal(): void
}

/** Registers the series. */
export function quotaMeters(metrics: Metrics, store: string): QuotaMeters {
  const used = metrics.gauge('kv_quota_used_bytes', 'bytes that count against the quota', { store })
  const quota = metrics.gauge('kv_quota_bytes', 'the quota of this host; 0 if it has none', {
    store,
  })
  const refusals = metrics.counter('kv_quota_refusals_total', 'writes refused for a quota', {
    store,
  })
  return {
    set(usedBytes, quotaBytes) {
      used.set(usedBytes)
      quota.set(quotaBytes === Infinity ? 0 : quotaBytes)
    },
    countRefusal: () => refusals.add(1),
  }
}
