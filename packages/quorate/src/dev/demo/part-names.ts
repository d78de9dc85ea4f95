// The parts that the demo can swap, with the names that its buttons, charts and events show.
import type { Parts } from './demo-view.ts'

/** The display names of each part's choices. */
export const PART_NAMES: Readonly<Record<keyof Parts, Readonly<Record<string, string>>>> = {
  consensus: { raft: 'Raft', paxos: 'Paxos' },
  storage: { fs: 'Disk', memory: 'Memory', sqlite: 'SQLite' },
  partitioner: { hash: 'Hash ring', ranges: 'Ranges' },
}

/** The names of those of `parts` that differ from `others`; empty if none does. */
export function differingNames(parts: Parts, others: Parts): string {
  return (Object.keys(PART_NAMES) as (keyof Parts)[])
    .filter((part) => parts[part] !== others[part])
    .map((part) => PART_NAMES[part][parts[part]])
    .join(', ')
}
