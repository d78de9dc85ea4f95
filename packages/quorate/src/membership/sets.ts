// What topics, blobs and custom stores mean for the commands about hosts: outages, and data that has yet to move.
import type { PlacedSet, SetStatus } from '@quorate/cluster'
import { isHolder, liveSets } from '@quorate/cluster/internal'
import type { KvStatus, ShardMap } from '@quorate/kv'

const NAMES_MAX = 5

/** Names a set, such as `topics "orders"`. */
export function setName({ kind, name }: Pick<PlacedSet | SetStatus, 'kind' | 'name'>): string {
  return `${kind} ${JSON.stringify(name)}`
}

/** Lists the first few of many items. */
export function someOf(items: readonly string[]): string {
  const more = items.length > NAMES_MAX ? ` and ${items.length - NAMES_MAX} more` : ''
  return items.slice(0, NAMES_MAX).join(', ') + more
}

/** The sets and services with data that is unavailable or of unknown state; `undefined` if there is none. */
export function unavailableSets({ sets = [], services = [] }: KvStatus): string | undefined {
  const found = [
    ...sets.flatMap((set) =>
      set.unavailable.length > 0
        ? `${set.unavailable.length} of ${set.shards} shards of ${setName(set)}`
        : [],
    ),
    ...services.flatMap(({ name, health, error }) => {
      if (health === undefined) return `${name} (${error})`
      return health.unavailable > 0
        ? `${health.unavailable} of ${health.total} items of ${name}`
        : []
    }),
  ]
  return found.length === 0 ? undefined : `unavailable: ${someOf(found)}`
}

/** The sets and services that lack copies. */
export function underReplicatedSets({ sets = [], services = [] }: KvStatus): readonly string[] {
  return [
    ...sets.filter(({ underReplicated }) => underReplicated.length > 0).map(setName),
    ...services.filter(({ health }) => health?.underReplicated).map(({ name }) => name),
  ]
}

/** How many replicas of sets a host has or is about to get. */
export function setReplicasLeft(placement: ShardMap | undefined, host: string): number {
  return liveSets(placement ?? {}).flatMap(({ shards }) =>
    shards.filter((held) => isHolder(held, host)),
  ).length
}

/** The data of services that still depends on a host, or may. */
export function serviceDataLeft({ services = [] }: KvStatus, host: string): readonly string[] {
  return services.flatMap(({ name, health, error }) => {
    if (health === undefined) return `${name} (${error})`
    const count = Object.hasOwn(health.hosts, host) ? health.hosts[host] : 0
    return count ? `${name} (${count} left)` : []
  })
}
