// Marks a swap in the console's history, so that the charts of both clusters can be compared.
import type { History } from '../../server/console/view.ts'
import type { Parts } from './demo-view.ts'
import { differingNames } from './part-names.ts'

/** The history of the previous cluster, ending with a mark and an event. */
export function withSwap({ points, events }: History, from: Parts, to: Parts): History {
  const swap = differingNames(to, from) || 'a copy'
  const text = `Swapped ${differingNames(from, to) || 'the cluster'} for ${swap}`
  const atMs = Math.max(Date.now(), (points.at(-1)?.atMs ?? 0) + 1)
  const rates = { reads: 0, writes: 0, errors: 0, p50Ms: null, p99Ms: null }
  return {
    points: [...points, { atMs, swap, ...rates, memoryBytes: 0, dataBytes: 0, diskBytes: null }],
    events: [...events, { atMs, level: 'info', text }],
  }
}
