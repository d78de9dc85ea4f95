// The registry that a host serves at `/metrics`.
import type { Metrics } from '@quorate/core'
import type { PrometheusMetrics } from '@quorate/runtime'
import { prometheusMetrics } from '@quorate/runtime'
import type { Activity } from './activity.ts'
import { tapActivity } from './activity.ts'

/** The measurements of a host process. */
export interface HostMetrics {
  /** What the host reports to. */
  readonly metrics: Metrics
  /** The figures that the console charts. */
  readonly activity: Activity
  /** What Prometheus gets. */
  readonly served: PrometheusMetrics
}

/** Makes the measurements of a host. */
export function hostMetrics(): HostMetrics {
  const all: PrometheusMetrics = prometheusMetrics()
  return { ...tapActivity(all), served: all }
}

/** Reports every measurement to several collectors. */
export function fanOutMetrics(...all: readonly Metrics[]): Metrics {
  return {
    counter(...args) {
      const counters = all.map((metrics) => metrics.counter(...args))
      return { add: (by) => counters.forEach((counter) => counter.add(by)) }
    },
    gauge(...args) {
      const gauges = all.map((metrics) => metrics.gauge(...args))
      return { set: (value) => gauges.forEach((gauge) => gauge.set(value)) }
    },
    histogram(...args) {
      const histograms = all.map((metrics) => metrics.histogram(...args))
      return { record: (value) => histograms.forEach((histogram) => histogram.record(value)) }
    },
  }
}
