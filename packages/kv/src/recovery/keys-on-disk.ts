// Describes the keys that a stopped host has in a database, so that a recovery can check the database against the log.
import { HostMark } from '@quorate/cluster/internal'
import type { StoreOnDisk } from '@quorate/cluster/internal'
import type { OfflineGroups } from '@quorate/runtime'
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import { readRootHeader } from '../stored-formats/page-format.ts'
import type { OfflineKv } from './offline-kv.ts'

/**
 * Returns `undefined` if the host keeps the keys of the store `name` in memory.
 *
 * @internal
 */
export function keysOnDisk(
  { host, storage }: OfflineGroups,
  { shardGroups }: OfflineKv,
  name: string,
): StoreOnDisk | undefined {
  const marks = storage.groups().flatMap(({ id }) => (id.startsWith(`${name}-disk-`) ? id : []))
  const hasMark = (token: string): boolean =>
    marks.includes(HostMark.groupOf(name, 'disk', host, token))
  if (!hasMark('')) return undefined
  return {
    name,
    contents: 'keys',
    prefix: name,
    shards: shardGroups.map((_, shard) => shard),
    // A repair may have dropped the marker that has the token.
    names: (token) => hasMark(token) || marks.length === 1,
    group: (shard) => `${name}-${shard}`,
    async appliedIndex(database, shard) {
      const root = await new ShardStorage(new CheckedDatabase(database), name, shard).open()
      if (root === undefined) return 0
      return root.generation === undefined ? readRootHeader(root.state).index : root.state.varint()
    },
  }
}
