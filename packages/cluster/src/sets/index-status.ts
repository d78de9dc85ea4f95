// Sums up the sizes and builds of a custom store's secondary indexes for the status.
import type { NodeId, ShardId } from '@quorate/core'
import type { IndexBuildStatus, IndexStatus } from '../api/status.ts'
import type { IndexReport, StoreReport } from './store-report.ts'

const PAUSES = {
  'disk space': 'its disk is nearly full; enlarge the volume or free space',
  memory: 'its quota is full; delete data, drop an index, or raise the heap and the quota',
  'smaller records': "a record has too many entries; see the host's log for its key",
}

type Declared = IndexReport & { readonly host: NodeId }

/** Counts each shard once, by the replica whose build has come furthest. */
export function indexStatus(
  shards: number,
  running: readonly (StoreReport & { readonly id: NodeId })[],
): readonly IndexStatus[] {
  const groups = new Map<string, Declared[]>()
  for (const { id, indexes = [] } of running)
    for (const index of indexes) {
      const identity = JSON.stringify([index.name, index.fields])
      groups.set(identity, [...(groups.get(identity) ?? []), { ...index, host: id }])
    }
  return [...groups.values()].map((group) => {
    const { name, fields } = group[0] as Declared
    const best = new Map<ShardId, IndexReport['replicas'][number]>()
    for (const replica of group.flatMap(({ replicas }) => replicas))
      if (replica[3] > (best.get(replica[0])?.[3] ?? -1)) best.set(replica[0], replica)
    const copy = [...best.values()]
    return {
      name,
      fields,
      hosts: group.map(({ host }) => host),
      entries: copy.reduce((sum, [, entries]) => sum + entries, 0),
      bytes: copy.reduce((sum, [, , bytes]) => sum + bytes, 0),
      isAvailable: copy.filter(([, , , progress]) => progress === 1).length === shards,
      builds: group.flatMap(buildOf),
    }
  })
}

export function pausedBuilds({ name, builds }: IndexStatus): readonly string[] {
  // A build that waits for a migration is no problem of its own: a failed trial is reported already.
  return builds.flatMap(({ host, waitsFor }) =>
    waitsFor === undefined || waitsFor === 'migration'
      ? []
      : `host ${host} has paused the build of index "${name}", because ${PAUSES[waitsFor]}`,
  )
}

function buildOf({ host, replicas, waitsFor }: Declared): IndexBuildStatus[] {
  const done = replicas.reduce((sum, [, , , progress]) => sum + progress, 0)
  if (done === replicas.length) return []
  return [{ host, progress: done / replicas.length, ...(waitsFor && { waitsFor }) }]
}
