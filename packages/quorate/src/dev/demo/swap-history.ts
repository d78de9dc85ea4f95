// Marks a swap in the console's history, so that the charts before and after it can be compared.
import type { History } from '../../server/console/view.ts'
import type { SwapResult } from './demo-view.ts'
import { differingNames } from './part-names.ts'

/** The history until a swap, ending with a mark and an event. Only a swap with an outage interrupts the charts. */
export function withSwap(
  { points, events }: History,
  { from, to, isRolling }: Pick<SwapResult, 'from' | 'to' | 'isRolling'>,
): History {
  const swap = differingNames(to, from) || 'a copy'
  const text = `Swapped ${differingNames(from, to) || 'the cluster'} for ${swap}`
  const last = points.at(-1)
  const atMs = Math.max(Date.now(), (last?.atMs ?? 0) + 1)
  const rates = { reads: 0, writes: 0, errors: 0, p50Ms: null, p99Ms: null }
  const gap = { atMs, isGap: true, ...rates, memoryBytes: 0, dataBytes: 0, diskBytes: null }
  return {
    points: isRolling && last ? points.with(-1, { ...last, swap }) : [...points, { ...gap, swap }],
    events: [...events, { atMs, level: 'info', text }],
  }
}
