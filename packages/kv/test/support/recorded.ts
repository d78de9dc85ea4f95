// The records that a host keeps about its own data.
import type { TestCluster } from './cluster.ts'
import { eventually } from './eventually.ts'

/** Waits until a host has recorded that it has had all of its shards: `whole`, and `w2` where there are two of them. */
export async function recorded(cluster: TestCluster, id: string, record: string): Promise<void> {
  const stored = (): readonly string[] => cluster.hosts.get(id)?.host.stored?.() ?? []
  await eventually(() => stored().some((group) => group.startsWith(`kv-${record}-`)))
}
