// Map and reduce next to the data: one task for each shard runs on a host with a replica of it, and only the
// combined results cross the network.
import type { ShardId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { KvEntry, ShardStatus } from '@quorate/kv'
import type { Member } from '../support/cluster.ts'
import { service } from '../support/service.ts'

const TASK_TIMEOUT_MS = 60_000

type Pairs<V> = Iterable<readonly [string, V]>

export interface Job<V> {
  readonly name: string
  /** Emits JSON values. It may run more than once for an entry. */
  map(entry: KvEntry): Pairs<V>
  /** Must be associative and commutative, since it is also the combiner. */
  reduce(a: V, b: V): V
}

/** Call it on every host. The result runs the job over all keys with a prefix. */
export function mapReduce<V>(
  { host, kv }: Member,
  job: Job<V>,
): (prefix: string) => Promise<Map<string, V>> {
  function combine(into: Map<string, V>, pairs: Pairs<V>): void {
    for (const [key, value] of pairs)
      into.set(key, into.has(key) ? job.reduce(into.get(key) as V, value) : value)
  }

  const runOn = service(
    host,
    `job-${job.name}`,
    TASK_TIMEOUT_MS,
    async (task: { shard: ShardId; prefix: string }) => {
      const combined = new Map<string, V>()
      // A follower read asks the leader only for its commit index, and takes the data from this host.
      for await (const entry of kv.scan({ ...task, consistency: 'follower' }))
        combine(combined, job.map(entry))
      return [...combined]
    },
  )

  /** Tries one replica after the other. A failed task contributes nothing, so no entry counts twice. */
  async function runTask({ shard, owners }: ShardStatus, prefix: string): Promise<Pairs<V>> {
    const first = shard % owners.length
    const candidates = [...owners.slice(first), ...owners.slice(0, first)]
    let cause: unknown
    for (const id of candidates.filter((owner) => host.reachable(owner))) {
      try {
        return await runOn(id, { shard, prefix })
      } catch (error) {
        cause = error
      }
    }
    throw new QuorateError(
      'UNAVAILABLE',
      `job ${job.name} failed on every replica of shard ${shard}`,
      { cause },
    )
  }

  return async (prefix) => {
    const result = new Map<string, V>()
    const { shards } = await kv.status()
    await Promise.all(shards.map(async (shard) => combine(result, await runTask(shard, prefix))))
    return result
  }
}
