// What the page calls the choices of a store.
import type { ChoiceSetting, LabSettings } from '../engine/settings.ts'

/** The name of each value of each choice. */
export const NAMES: { readonly [S in ChoiceSetting]: Readonly<Record<LabSettings[S], string>> } = {
  consensus: { raft: 'Raft', paxos: 'Multi-Paxos', synod: 'Single-decree Paxos' },
  storage: { memory: 'memory', disk: 'disk' },
  partitioner: { hash: 'hash ring', ranges: 'key ranges' },
  reads: { linearizable: 'linearizable', local: 'local' },
}

/** The name of a store, which differs from that of any store that it is compared with. */
export function nameOf({ consensus, storage, partitioner, reads }: LabSettings): string {
  const parts = [NAMES.consensus[consensus], NAMES.storage[storage], NAMES.partitioner[partitioner]]
  return [...parts, ...(reads === 'local' ? ['local reads'] : [])].join(' · ')
}
