// Finds the data that a host cannot get back from its peers: a set may have fewer replicas than its cluster.
import type { Cluster } from '../api/cluster.ts'
import type { LocalSets } from './local-sets.ts'

/** The names of the sets with a shard whose only voter is this host; `undefined` until a quorum has confirmed the map. */
export function soleReplicas(cluster: Cluster): readonly string[] | undefined {
  const { localSets } = cluster as { readonly localSets?: LocalSets }
  if (localSets?.isConfirmed !== true) return undefined
  return (localSets.placement.sets ?? [])
    .filter(({ shards }) =>
      shards.some(({ voters }) => voters.length === 1 && voters[0] === cluster.host.id),
    )
    .map(({ name }) => name)
}
