// Records which replicas belong to stores, as opposed to those that an application has created itself.
import type { Replica } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Host, ReplicaOptions } from '@quorate/runtime'

interface StoreReplicas {
  /** A host lists a replica before `createReplica` resolves. */
  readonly opening: Set<ReplicaOptions>
  readonly opened: WeakSet<Replica>
}

/** The replicas of all stores in this process. */
export function storeReplicas(): StoreReplicas {
  return sharedState<StoreReplicas>('cluster/store-replicas', () => ({
    opening: new Set(),
    opened: new WeakSet(),
  }))
}

/** Stores must create their replicas with this function. Backups take any other replica for an application's. */
export function createStoreReplica(host: Host, options: ReplicaOptions): Promise<Replica> {
  const { opening, opened } = storeReplicas()
  const created = host.createReplica(options)
  const settled = (): void => void opening.delete(options)
  opening.add(options)
  created.then((replica) => opened.add(replica)).then(settled, settled)
  return created
}
