// Taps the metrics that the console charts. Latencies get finer buckets than the Prometheus histograms have.
import type { MetricLabels, Metrics } from '@quorate/core'

const BUCKETS_PER_DOUBLING = 4
/** From one microsecond to about two minutes. */
const BUCKETS = 108

/** Counters since the host started, and current gauges. */
export interface Activity {
  reads: number
  writes: number
  errors: number
  /** The number of requests in each latency bucket. */
  readonly latencies: number[]
  dataBytes?: number
  diskFreeBytes?: number
  diskBytes?: number
}

const GAUGES = new Map<string, 'dataBytes' | 'diskFreeBytes' | 'diskBytes'>([
  ['quorate_store_bytes', 'dataBytes'],
  ['kv_data_bytes', 'dataBytes'],
  ['quorate_storage_free_bytes', 'diskFreeBytes'],
  ['quorate_storage_capacity_bytes', 'diskBytes'],
])

/** Returns metrics that report to `inner` and keep `activity` up to date. */
export function tapActivity(inner: Metrics): { metrics: Metrics; activity: Activity } {
  const latencies = Array.from({ length: BUCKETS }, () => 0)
  const activity: Activity = { reads: 0, writes: 0, errors: 0, latencies }
  const metrics: Metrics = {
    counter(name, help, labels) {
      const [counter, field] = [inner.counter(name, help, labels), countedAs(name, labels)]
      if (field === undefined) return counter
      return {
        add(by = 1) {
          counter.add(by)
          activity[field] += by
        },
      }
    },
    gauge(name, ...rest) {
      const [gauge, field] = [inner.gauge(name, ...rest), GAUGES.get(name)]
      if (field === undefined) return gauge
      // The data is the sum of several series.
      let own = 0
      return {
        set(value) {
          gauge.set(value)
          activity[field] = value + (field === 'dataBytes' ? (activity[field] ?? 0) - own : 0)
          own = value
        },
      }
    },
    histogram(name, help, labels) {
      const histogram = inner.histogram(name, help, labels)
      const isOfKeys = name === 'kv_request_seconds'
      if (!isOfKeys && name !== 'quorate_store_request_seconds') return histogram
      const isRead = labels?.['kind'] === 'read'
      return {
        record(seconds) {
          histogram.record(seconds)
          if (isRead) activity.reads++
          else if (isOfKeys) activity.writes++
          const exact = BUCKETS_PER_DOUBLING * Math.log2(Math.max(1, seconds * 1e6))
          const bucket = Math.min(BUCKETS - 1, Math.round(exact))
          latencies[bucket] = (latencies[bucket] ?? 0) + 1
        },
      }
    },
  }
  return { metrics, activity }
}

function countedAs(name: string, labels?: MetricLabels): 'reads' | 'writes' | 'errors' | undefined {
  if (name === 'quorate_store_calls_total') return labels?.['kind'] === 'query' ? 'reads' : 'writes'
  const isError =
    name === 'kv_request_errors_total' || name === 'quorate_store_request_errors_total'
  return isError ? 'errors' : undefined
}

/** A quantile of bucketed latencies, within 10 %; `null` without requests. */
export function quantileMs(latencies: readonly number[], quantile: number): number | null {
  let left = quantile * latencies.reduce((sum, count) => sum + count, 0)
  if (left === 0) return null
  const bucket = latencies.findIndex((count) => (left -= count) <= 0)
  return Number((2 ** (bucket / BUCKETS_PER_DOUBLING) / 1_000).toPrecision(3))
}
