// What a host process is started with, and the parts that the user can choose.
export const ALGORITHMS = ['raft', 'paxos'] as const
/** The bounds of a reshard. One machine runs three replicas of each shard. */
export const SHARDS = { min: 2, max: 32 }
export type StorageName = 'fs' | 'memory' | 'sqlite'

export interface Choice {
  consensus: (typeof ALGORITHMS)[number]
  storage: StorageName
}

export interface Setup {
  id: string
  /** The hosts that created the cluster. The list is the same on every host, and never changes. */
  members: string[]
  storage: StorageName
  /** The directory of the storage. */
  path: string
  /** The port for other hosts, or 0 for a free one. */
  listen: number
  /** The addresses of other hosts, by ID. */
  peers: Record<string, string>
  /** The shared secret that authenticates hosts. */
  secret: string
}
