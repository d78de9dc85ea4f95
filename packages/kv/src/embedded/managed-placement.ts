// Starts the cluster layer for a managed store, with the store's shard map and hooks.
import { HostMark, initialMapHosts, managedPlacement } from '@quorate/cluster/internal'
import type { ManagedPlacement, PlacementParts } from '@quorate/cluster/internal'
import type { ManagedOptions } from '../placement/managed-options.ts'
import { initialShardMap } from '../placement/map/initial-map.ts'
import { shardMapMachine } from '../placement/map/shard-map-machine.ts'
import { rebalancerHooks } from '../placement/rebalancer-hooks.ts'
import { reconcilerHooks } from '../placement/reconcile/reconciler-hooks.ts'
import { hostsOf } from '../replica/initial-placement.ts'
import type { Store } from '../replica/store.ts'
import type { ShardReplicas } from './shard-replicas.ts'

type Own = 'store' | 'options' | 'shards' | 'initial' | 'mapMachine' | 'reconcilerHooks'

/** Starts the managed placement of a store on this host. */
export async function startManagedPlacement(
  store: Store,
  shards: ShardReplicas,
  options: ManagedOptions,
  parts: Omit<PlacementParts, Own>,
): Promise<ManagedPlacement> {
  const { partitioner } = store
  const { identity } = parts
  const usersMark = new HostMark(store, identity.consensus, 'users')
  await keepUsersOnDisk(store, usersMark.exists)
  return managedPlacement({
    ...parts,
    store,
    shards,
    options,
    initial: initialShardMap(partitioner, initialMapHosts(options, hostsOf(partitioner))),
    mapMachine: shardMapMachine,
    reconcilerHooks: (tools) =>
      reconcilerHooks({ store, usersMark, identity, reopenReplica: shards.reopenReplica }, tools),
    rebalancerHooks: (tools) => rebalancerHooks(store, options, tools),
  })
}

async function keepUsersOnDisk(store: Store, hadUsers: boolean): Promise<void> {
  const { access, storedUsers } = store
  const stored = await storedUsers.load(
    ({ users }) => users?.every(([, { tokens }]) => Array.isArray(tokens)) === true,
  )
  // A crash may have left the record behind when the users were removed.
  if (stored !== undefined && hadUsers) access.recall(stored)
  const save = (): void => storedUsers.save(access.stored)
  store.onClose(access.onChange(save))
  save()
}
