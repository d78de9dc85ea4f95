// A cluster without stores on a manual clock, for tests of the shard map group.
import type { Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { ManualHosts } from '@quorate/test-support/cluster/manual-hosts'
import type { ClusterAdmin } from '../../src/api/admin.ts'
import type { Cluster } from '../../src/api/cluster.ts'
import { createCluster } from '../../src/compose/create-cluster.ts'
import type { PlacementOptions } from '../../src/compose/managed.ts'

/** Manual hosts that are all initial members of one cluster. */
export class ManualCluster extends ManualHosts {
  /** Starts all hosts, and returns the admin client of host `via`. */
  async start(via: string, options: PlacementOptions): Promise<ClusterAdmin> {
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25 })
    const open = async (id: string): Promise<Cluster> =>
      this.run(
        createCluster({ host: await this.host(id), consensus, members: this.ids, ...options }),
      )
    const { admin } = await open(via)
    for (const id of this.ids) if (id !== via) await open(id)
    await this.run(admin.placement())
    return admin
  }

  /** The shard map replica of a host. */
  map(id: string): Replica {
    return this.hosts.get(id)?.replica('cluster-map') as Replica
  }
}
