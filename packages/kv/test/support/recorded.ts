// The record that a host keeps about its own data.
import type { HostIdentity } from '@quorate/cluster/internal'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'

/** Waits until a host has durably recorded that it has all of its shards: `whole`, or `w2` after a split into two. */
export async function recorded(
  cluster: TestCluster,
  id: string,
  record: 'whole' | 'w2',
): Promise<void> {
  const identity = cluster.kv(id).identity as HostIdentity
  await eventually(() => (identity.published.heldShards ?? -1) >= (record === 'w2' ? 2 : 0))
}
