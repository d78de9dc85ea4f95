// Reads what `top` needs from the metrics of a host, which are text in the format of Prometheus.

/** A histogram: how many values were at most as large as each bound, with their sum. */
export interface Distribution {
  /** Counts by upper bound, rising; the last bound is infinite. */
  readonly buckets: readonly (readonly [bound: number, count: number])[]
  readonly sum: number
}

const LINE = /^([a-z_][a-z0-9_]*)(?:\{(.*)\})? (\S+)$/

/** The sum of a metric over the series that have a label, such as `kind="read"`. */
export function valueOf(text: string, name: string, label = ''): number {
  let sum = 0
  for (const [labels, value] of seriesOf(text, name)) if (labels.includes(label)) sum += value
  return sum
}

/** A histogram over the series that have a label. */
export function distributionOf(text: string, name: string, label = ''): Distribution {
  const counts = new Map<number, number>()
  for (const [labels, count] of seriesOf(text, `${name}_bucket`)) {
    const [, end = ''] = /(?:^|,)le="([^"]*)"/.exec(labels) ?? []
    const bound = end === '+Inf' ? Number.POSITIVE_INFINITY : Number(end)
    if (labels.includes(label)) counts.set(bound, (counts.get(bound) ?? 0) + count)
  }
  const buckets = [...counts].toSorted(([a], [b]) => a - b)
  return { buckets, sum: valueOf(text, `${name}_sum`, label) }
}

/** What has come to a histogram since it was read before; all of it where its host has started anew. */
export function since(now: Distribution, before: Distribution | undefined): Distribution {
  const counted = before?.buckets.at(-1)?.[1] ?? 0
  if (before === undefined || counted > (now.buckets.at(-1)?.[1] ?? 0)) return now
  const earlier = new Map(before.buckets)
  const buckets = now.buckets.map(([end, count]) => [end, count - (earlier.get(end) ?? 0)] as const)
  return { buckets, sum: now.sum - before.sum }
}

/** The bound that a part of all values does not exceed; `undefined` without values. */
export function quantile({ buckets }: Distribution, part: number): number | undefined {
  const count = buckets.at(-1)?.[1] ?? 0
  return count === 0 ? undefined : buckets.find(([, below]) => below >= part * count)?.[0]
}

function* seriesOf(
  text: string,
  name: string,
): Generator<readonly [labels: string, value: number]> {
  for (const line of text.split('\n')) {
    if (!line.startsWith(name)) continue
    const [, found, labels = '', value] = LINE.exec(line) ?? []
    if (found === name) yield [labels, Number(value)]
  }
}
