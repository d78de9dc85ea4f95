// What a host does that starts while the shard map has no majority.
import type { Mutant } from '../../src/mutant.ts'

const served = 'packages/kv/test/placement/reconcile/without-map.test.ts'
const follower = 'packages/kv/test/placement/reconcile/reconciler.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-without-map-stored-replicas-wait',
    file: 'packages/cluster/src/reconcile/map-follower.ts',
    find: '          this.#listener.unavailable(this.#others())\n',
    replace: '',
    breaks: 'A host opens its stored replicas while the map has no majority.',
    killedBy: [{ file: served, name: 'does not hold the map' }],
  },
  {
    id: 'kv-without-map-routes-not-asked',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: 'this.#merge(shards, reshards)',
    replace: "if (host === '') this.#merge(shards, reshards)",
    breaks: 'A host without a map finds the shards of other hosts.',
    killedBy: [{ file: served, name: 'through every host' }],
  },
  {
    id: 'kv-without-map-hosts-of-options',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: ', ...this.#hosts])',
    replace: '])',
    breaks: 'A host without a map counts the hosts that have joined.',
    killedBy: [{ file: served, name: 'through every host' }],
  },
  {
    id: 'kv-without-map-repaired-disk-opened',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: 'store.host.mayLackGroups === true ? [] : ',
    replace: '',
    breaks: 'A host that may have lost the record of users opens no replica without the map.',
    killedBy: [{ file: served, name: 'opens nothing' }],
  },
  {
    id: 'kv-without-map-range-of-options',
    file: 'packages/kv/src/embedded/shard-replicas.ts',
    find: 'init.appliedIndex !== 0',
    replace: 'init.appliedIndex >= 0',
    breaks: 'A range that was split off never begins with keys that the options name.',
    killedBy: [{ file: served, name: 'without a snapshot' }],
  },
  {
    id: 'kv-without-map-users-recorded-late',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: '    if (!isStored) await this.#hooks.beforeCreate?.()\n',
    replace: '',
    breaks: 'A host that has a replica has recorded that the store has users.',
    killedBy: [{ file: follower, name: 'persists the users marker before creating a replica' }],
  },
  {
    id: 'kv-without-map-checks-put-off',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'this.#firstPromisedMs ??= ',
    replace: 'this.#firstPromisedMs = ',
    breaks: 'A host without the map checks its clients 30 seconds after its first promise.',
    killedBy: [{ file: 'packages/kv/test/access/hosts.test.ts', name: 'asked again' }],
  },
  {
    id: 'kv-without-map-unconfirmed-removal',
    file: 'packages/cluster/src/reconcile/store-replicas.ts',
    find: '    if (!this.follower.isConfirmed) return this.stateOf(shard)\n',
    replace: '',
    breaks:
      'Replicas that are newer than the map of a host do not each wait for a quorum in every poll.',
    killedBy: [
      {
        file: 'packages/cluster/test/reconcile/reconciler.test.ts',
        name: 'does not attempt a drop based on an unconfirmed local map',
      },
    ],
  },
  {
    id: 'kv-without-map-merged-range-of-options',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: 'shards: current',
    replace: 'shards',
    breaks: 'A host without the map finds the keys of a first shard that was merged and removed.',
    killedBy: [
      { file: 'packages/kv/test/placement/ranges/emptied-shards.test.ts', name: 'without the map' },
    ],
  },
  {
    id: 'kv-without-map-merged-range-of-old-map',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: 'if (other === shard || ',
    replace: 'if (other === shard || route.epoch > 1 || ',
    breaks: 'Hosts without the map find the keys of a merged shard that an old map still names.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/ranges/emptied-shards.test.ts',
        name: 'missed the merge',
      },
    ],
  },
  {
    id: 'kv-without-map-checks-late',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: '=== Number.NEGATIVE_INFINITY) access.turnOn()',
    replace: '=== Number.POSITIVE_INFINITY) access.turnOn()',
    breaks:
      'A host without the map checks its clients as soon as it has reached a host with users.',
    killedBy: [
      {
        file: 'packages/kv/test/placement/reconcile/reconciler.test.ts',
        name: 'enables authentication at the request of a peer',
      },
    ],
  },
  {
    id: 'kv-without-map-late-for-good',
    file: 'packages/kv/src/placement/reconcile/fallback-routes.ts',
    find: 'this.#late.delete(host)',
    replace: 'this.#late.has(host)',
    breaks: 'A host without the map waits longer only for hosts whose routes are still late.',
    killedBy: [
      { file: 'packages/kv/test/placement/reconcile/late-routes.test.ts', name: 'in time again' },
    ],
  },
]
