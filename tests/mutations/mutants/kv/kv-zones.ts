// Moves that put the replicas of a shard, or of the map, into fewer zones than they can have.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/kv/test/placement/moves/zones.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-zones-successor-in-any-zone',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'spread(this.#options.zones, staying,',
    replace: 'spread(undefined, staying,',
    breaks: 'A repair or a drain keeps a shard in its zones.',
    killedBy: [{ file, name: 'a drain keeps' }],
  },
  {
    id: 'kv-zones-balance-joins-zones',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'this.#keepsZones(held, from, target)',
    replace: 'this.#keepsZones(held, from, from)',
    breaks: 'Balancing takes no zone from a shard.',
    killedBy: [{ file: 'packages/cluster/test/plan/zones.test.ts', name: 'balancing never' }],
  },
  {
    id: 'kv-zones-stay-shared',
    file: 'packages/cluster/src/plan/planner.ts',
    find: 'zones === undefined || zones.size === 0',
    replace: 'zones === undefined || zones.size >= 0',
    breaks: 'A replica leaves a shared zone once another has a host.',
    killedBy: [{ file: 'packages/cluster/test/plan/zones.test.ts', name: 'balancing never' }],
  },
  {
    id: 'kv-zones-map-in-any-zone',
    file: 'packages/cluster/src/plan/map-planner.ts',
    find: 'spread(zones, staying, able, 1)',
    replace: 'spread(undefined, staying, able, 1)',
    breaks: 'The successor of a host of the map keeps the map in its zones.',
    killedBy: [{ file, name: 'a drain keeps' }],
  },
  {
    id: 'kv-zones-cordoned-host-loses-replica',
    file: 'packages/cluster/src/plan/planner.ts',
    find: "        if (this.#placement.hosts[from] === 'cordoned') continue\n",
    replace: '',
    breaks: 'A cordoned host keeps a replica that shares a zone.',
    killedBy: [{ file: 'packages/cluster/test/plan/zones.test.ts', name: 'a cordoned host keeps' }],
  },
]
