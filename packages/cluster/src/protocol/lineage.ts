// What identifies a cluster to its clients and in its backups, and which clusters it continues.

/** Bounds the IDs in a backup, however many restores precede it. */
export const CLUSTER_IDS_MAX = 256

/** A cluster, as a host names it to a client. */
export interface Lineage {
  /** The IDs of the disks that bootstrapped the cluster; empty while unknown. The lists of its hosts overlap. */
  readonly ids: readonly string[]
  /** The IDs of the clusters that it was restored from, also indirectly. */
  readonly restoredFrom?: readonly string[] | undefined
  /** Whether the host's data outlives its process. Release 0.8.0 omits it. */
  readonly isDurable?: boolean | undefined
}

/** The lineage of a host that has not named its cluster. */
export const NO_LINEAGE: Lineage = { ids: [] }

/** The IDs of the clusters whose clients may follow a restore of this cluster's backup. */
export function clusterIdsOf({ ids, restoredFrom = [] }: Lineage): readonly string[] {
  return [...ids, ...restoredFrom].slice(0, CLUSTER_IDS_MAX)
}

/** Whether two lists have an ID in common. */
export function sharesId(a: readonly string[], b: readonly string[] = []): boolean {
  return a.some((id) => b.includes(id))
}
