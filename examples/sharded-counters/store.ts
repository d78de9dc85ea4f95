// A custom sharded store of counters.
import { defineStore, hostStore } from '@quorate/cluster'
import type { Cluster } from '@quorate/cluster'

const counters = defineStore({
  name: 'counters',
  shards: 5,
  initial: {} as Record<string, number>,
  commands: { add: (state, key: string, by: number) => (state[key] = (state[key] ?? 0) + by) },
  queries: { get: (state, key: string) => state[key] ?? 0 },
})

export const openCounters = (cluster: Cluster | undefined) => hostStore(cluster, counters)
