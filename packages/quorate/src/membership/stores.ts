// Custom stores as `status`, `top` and the console present them.
import type { IndexStatus, SetStatus, StoreStatus } from '@quorate/cluster'
import type { KvStatus } from '@quorate/kv'

/** The set of a custom store. */
export type StoreSet = SetStatus & { readonly store: StoreStatus }

/** Numbers of calls, in total or per second. */
export type CallCounts = Readonly<Record<'commands' | 'queries' | 'errors', number>>

export function storesOf({ sets = [] }: KvStatus): readonly StoreSet[] {
  return sets.filter((set): set is StoreSet => set.store !== undefined)
}

/** The problems of all stores, each with the store's name. */
export function storeProblems(status: KvStatus): readonly string[] {
  return storesOf(status).flatMap(({ name, store }) =>
    store.problems.map((problem) => `store "${name}": ${problem}`),
  )
}

/** A line for each store with failed timers. They are no problem of the cluster, since a command may throw on purpose. */
export function failedTimerLines(status: KvStatus): readonly string[] {
  return storesOf(status).flatMap(({ name, store: { failedTimers } }) => {
    if (failedTimers === undefined) return []
    const counts = Object.entries(failedTimers).map(([command, count]) => `${command} (${count})`)
    return `store "${name}": timers have failed and will not run again: ${counts.join(', ')}; see "quorate stores timers ${name} --failed" and "quorate stores retry"`
  })
}

/** A line for each store with pending or failed tasks. */
export function taskLines(status: KvStatus): readonly string[] {
  return storesOf(status).flatMap(({ name, store: { tasks } }) => {
    if (tasks === undefined) return []
    const counts = Object.entries(tasks).map(
      ([task, { pending, failed }]) =>
        `${JSON.stringify(task)} (${pending} pending, ${failed} failed)`,
    )
    return `store "${name}" has tasks: ${counts.join(', ')}; see "quorate stores timers ${name}"`
  })
}

/** A line for each store whose idempotency keys take at least 1% of its size. */
export function idempotencyLines(status: KvStatus): readonly string[] {
  return storesOf(status).flatMap(({ name, bytes, store: { idempotencyBytes = 0 } }) => {
    const percent = Math.min(100, Math.floor((100 * idempotencyBytes) / Math.max(1, bytes)))
    const isOnDisk = status.hosts.every(({ stores }) => stores?.disk?.stores.includes(name))
    if (percent === 0) return []
    const share = `store "${name}": idempotency keys take ${percent}% of its size until they expire`
    if (percent < 50) return share
    return `${share}; if space is short, ${isOnDisk ? '' : 'raise the quota now, and '}shorten idempotencyWindowMs for later keys`
  })
}

/** A row for each index: its store, name, fields, entries, bytes and state. */
export function indexRows(status: KvStatus): readonly (readonly string[])[] {
  return storesOf(status).flatMap(({ name, store }) =>
    (store.indexes ?? []).map((index) => [
      name,
      index.name,
      index.fields.join(','),
      String(index.entries),
      String(index.bytes),
      indexState(index, store),
    ]),
  )
}

/** Such as `available`, or `available; building on b (40%); not declared on c`. */
function indexState({ hosts, isAvailable, builds }: IndexStatus, store: StoreStatus): string {
  const building = builds.map(
    ({ host, progress, waitsFor }) =>
      `${host} (${Math.floor(100 * progress)}%${waitsFor ? `, waiting for ${waitsFor}` : ''})`,
  )
  const lacking = store.hosts.map(({ id }) => id).filter((id) => !hosts.includes(id))
  return [
    isAvailable ? 'available' : 'unavailable',
    ...(building.length > 0 ? [`building on ${building.join(', ')}`] : []),
    ...(lacking.length > 0 ? [`not declared on ${lacking.join(', ')}`] : []),
  ].join('; ')
}

/** The version of the state, such as `2`, or `1 (3 shards), 2 (1 shard)` during a migration, with the records that are left. */
export function stateVersions(store: StoreStatus): string {
  const { migrating = 0, total } = store.records ?? {}
  return (
    shardVersions(store) + (migrating > 0 ? `, ${migrating} of ${total} records to migrate` : '')
  )
}

function shardVersions({ shards }: StoreStatus): string {
  const all = shards.flatMap(({ version }) => version ?? [])
  const versions = [...new Set(all)].sort((a, b) => a - b)
  if (versions.length <= 1) return String(versions[0] ?? '–')
  return versions
    .map((version) => {
      const { length } = all.filter((each) => each === version)
      return `${version} (${length} ${length === 1 ? 'shard' : 'shards'})`
    })
    .join(', ')
}

/** Calls per second since an earlier status. A restarted host counts from zero, and a host that was absent is skipped. */
export function storeRates(
  { name, store }: StoreSet,
  before: KvStatus,
  seconds: number,
): CallCounts {
  const earlier = storesOf(before).find((set) => set.name === name)?.store.hosts
  const rates = { commands: 0, queries: 0, errors: 0 }
  for (const host of store.hosts) {
    const base = earlier?.find(({ id }) => id === host.id) ?? host
    for (const kind of ['commands', 'queries', 'errors'] as const)
      rates[kind] += (host[kind] < base[kind] ? host[kind] : host[kind] - base[kind]) / seconds
  }
  return rates
}

/** The used part of a host's limit for custom stores; `undefined` if the quota is reached first. */
export function storeLimitShare({
  stores,
  quotaBytes = Infinity,
}: KvStatus['hosts'][number]): number | undefined {
  const { bytes = 0, bytesMax = Infinity } = stores ?? {}
  return bytesMax < quotaBytes ? bytes / bytesMax : undefined
}
