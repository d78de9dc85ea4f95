// Tells from the shard map whether topics of release 0.1.0 may still depend on their original hosts.
// tests/integration/test/upgrade/topics.long.test.ts opens such data.
import type { ShardMap } from '@quorate/kv'

/** Whether the shard map has taken over all topics. */
export function areTopicsMigrated({ kinds = [] }: Pick<ShardMap, 'kinds'>): boolean {
  const settings = kinds.find(({ name }) => name === 'topics')?.settings
  return (settings as { readonly catalog?: string } | undefined)?.catalog === 'migrated'
}
