// The reshards that a host knows to be committed.
import type { HostStorage } from '@quorate/core'
import type { Cluster } from '../api/cluster.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { StoredFact, readFact } from '../hosts/stored-fact.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { LocalSets } from './local-sets.ts'

/** Those of the keys and of all stores; `undefined` until a quorum has confirmed this host's copy of the map. */
export function confirmedReshards(cluster: Cluster | undefined): readonly Reshard[] | undefined {
  const { localSets } = (cluster ?? {}) as { readonly localSets?: LocalSets }
  return localSets?.isConfirmed === true ? (localSets.placement.reshards ?? []) : undefined
}

/**
 * Keeps the confirmed reshards on this host's disk, for a recovery from a shard map that has missed them.
 *
 * @returns a function that stops recording
 */
export function recordReshards({ host, name }: PlacedStore, sets: LocalSets): () => Promise<void> {
  const fact = new StoredFact<readonly Reshard[]>(host, name, 'reshards')
  let isLoaded = false
  function save(): void {
    if (isLoaded && sets.isConfirmed) fact.save(sets.placement.reshards)
  }
  const loaded = fact.load(Array.isArray).then(() => {
    isLoaded = true
    save()
  })
  const unsubscribe = sets.events.on('change', save)
  return async () => {
    unsubscribe()
    await loaded
    await fact.close()
  }
}

/** What {@link recordReshards} has stored on a stopped host. */
export function recordedReshards(
  storage: HostStorage,
  name: string,
): Promise<readonly Reshard[] | undefined> {
  return readFact(storage, name, 'reshards')
}
