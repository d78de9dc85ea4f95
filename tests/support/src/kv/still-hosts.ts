// Real hosts and stores on a manual clock.
import { raft } from '../../../../packages/raft/src/index.ts'
import { hashRing } from '../../../../packages/ring/src/index.ts'
import { ManualHosts } from '../cluster/manual-hosts.ts'
import { createKv } from '../../../../packages/kv/src/index.ts'
import type { HostedKv, KvOptions } from '../../../../packages/kv/src/index.ts'

/** Manual hosts that run key-value stores. */
export class StillHosts extends ManualHosts {
  /** Starts a store of one shard on all hosts, unless the options have another partitioner. */
  async store(id: string, options: Partial<KvOptions> = {}): Promise<HostedKv> {
    const partitioner = hashRing({ members: this.ids, shards: 1, replicas: this.ids.length || 1 })
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25 })
    return this.run(createKv({ host: await this.host(id), consensus, partitioner, ...options }))
  }
}
