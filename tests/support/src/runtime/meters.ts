// Metrics that a test can look into: every series by its name and labels.
import type { Metrics } from '../../../../packages/core/src/index.ts'
import { createMeters } from '../../../../packages/runtime/src/metrics/metrics.ts'
import type { Meters } from '../../../../packages/runtime/src/metrics/metrics.ts'

/** Meters that are never read. */
export function silentMeters(): Meters {
  return createMeters(recordedMetrics(), 'test')
}

/** Metrics and what was recorded: counters and gauges as numbers, histograms as their values. */
export interface RecordedMetrics extends Metrics {
  /** The value of a counter or gauge, by name and label values; 0 where there is none. */
  value(name: string, ...labels: readonly string[]): number
  /** The values of a histogram. */
  values(name: string, ...labels: readonly string[]): readonly number[]
}

export function recordedMetrics(): RecordedMetrics {
  const numbers = new Map<string, number>()
  const lists = new Map<string, number[]>()
  const keyOf = (name: string, labels: Readonly<Record<string, string>> = {}): string =>
    [
      name,
      ...Object.entries(labels).flatMap(([key, value]) => (key === 'host' ? [] : [value])),
    ].join()
  return {
    counter(name, _help, labels) {
      const key = keyOf(name, labels)
      return { add: (by = 1) => void numbers.set(key, (numbers.get(key) ?? 0) + by) }
    },
    gauge: (name, _help, labels) => ({ set: (to) => void numbers.set(keyOf(name, labels), to) }),
    histogram(name, _help, labels) {
      const key = keyOf(name, labels)
      if (!lists.has(key)) lists.set(key, [])
      return { record: (value) => void lists.get(key)?.push(value) }
    },
    value: (name, ...labels) => numbers.get([name, ...labels].join()) ?? 0,
    values: (name, ...labels) => lists.get([name, ...labels].join()) ?? [],
  }
}
