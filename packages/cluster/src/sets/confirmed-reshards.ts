// The reshards that a host knows to be committed.
import type { Cluster } from '../api/cluster.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { LocalSets } from './local-sets.ts'

/** Those of the keys and of all stores; `undefined` until a quorum has confirmed this host's copy of the map. */
export function confirmedReshards(cluster: Cluster | undefined): readonly Reshard[] | undefined {
  const { localSets } = (cluster ?? {}) as { readonly localSets?: LocalSets }
  return localSets?.isConfirmed === true ? (localSets.placement.reshards ?? []) : undefined
}
