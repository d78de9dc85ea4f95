// A database on a simulated host: each write takes time, and a crash meanwhile may or may not lose it.
import { createRandom } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { KvDatabase, KvDatabaseRange } from '@quorate/kv'
import type { MachineFiles } from '@quorate/sim'

/** The content of each host's database; its files are what outlives a process. */
const contents = new WeakMap<MachineFiles['fs'], Map<string, Uint8Array>>()

/** The database of one start of a host. */
export function simDatabase({ fs, pace }: MachineFiles): KvDatabase {
  const values = contents.get(fs) ?? new Map<string, Uint8Array>()
  contents.set(fs, values)
  const within = ({ gte, lt }: KvDatabaseRange): string[] =>
    [...values.keys()].filter((key) => key >= gte && key < lt).toSorted()
  return {
    open: () => pace('read'),
    getSync: (key) => values.get(key)?.slice(),
    async batch(writes) {
      await pace('write')
      for (const write of writes) {
        if (write.type === 'put') values.set(write.key, write.value.slice())
        else values.delete(write.key)
      }
      await pace('sync')
    },
    async clear(range) {
      // It is not atomic.
      const keys = within(range)
      for (const half of [keys.slice(0, keys.length >> 1), keys.slice(keys.length >> 1)]) {
        await pace('write')
        for (const key of half) values.delete(key)
      }
    },
    keys: (range) => ({ all: () => pace('read').then(() => within(range)) }),
  }
}

/** Four of five hosts get a database, with a cache for no page, a few, or all. */
export function drawDatabases(seed: number, hosts: readonly NodeId[]): ReadonlyMap<NodeId, number> {
  const random = createRandom(seed).fork('databases')
  const chosen = hosts.filter(() => random.below(5) > 0)
  return new Map(chosen.map((id) => [id, [0, 50_000, 50_000_000][random.below(3)] ?? 0]))
}
