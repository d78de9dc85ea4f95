// Exports the snapshots of a store's shards into the store's section of a backup.
//
// A backup contains the shards that the store had when the backup began, and never waits for a
// reshard to finish. If a reshard replaces one of those shards during the backup, the old shard's
// snapshot is assembled from the new shards that hold its keys.
import { encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { Repartition, isMovedError } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../api/sets.ts'
import { transformed } from '../backup/records.ts'
import { remoteSection } from '../backup/remote-section.ts'
import type { SectionSummary } from '../backup/section.ts'
import { fromJson, toJson } from '../protocol/sections.ts'
import { encodeWithData } from '../protocol/admin.ts'
import { tableOf } from '../routing/layouts.ts'
import type { Layouts } from '../routing/layouts.ts'
import { followingMoves } from './reshard/routes.ts'
import { protocolOf } from './form-protocol.ts'
import { RECORDS } from './section-import.ts'
import { PER_KEY_FORMAT, WITH_CALLERS, layoutOf } from './section-manifest.ts'
import type { ShardBackupRequest, ShardDescription } from './shard-backup.ts'
import type { StoreAccess } from './store-access.ts'
import { TAGS, tagged } from './tags.ts'

const ATTEMPTS_MAX = 5
const REPLICA_LOST = new Set([
  'UNAVAILABLE',
  'NOT_LEADER',
  'NO_QUORUM',
  'TIMEOUT',
  'OUTCOME_UNKNOWN',
  'CLOSED',
  'ABORTED',
])

/** The metadata that a backup stores about one shard's snapshot. */
interface Exported extends Pick<ShardDescription, 'version' | 'hasCallers'> {
  readonly bytes: number
  /**
   * The number of stored records, or `NaN` if unknown. A host of release 0.4.0 does not report it.
   */
  readonly records: number
  /** The number of bytes that the shard's state counts toward the storage quota. */
  readonly size: number
}

type Snapshot = AsyncGenerator<Uint8Array, Omit<Exported, 'bytes'>>
type Sender = Pick<StoreAccess, 'send'>

export function sendBackupRequest(
  { send }: Sender,
  shard: ShardId,
  request: ShardBackupRequest,
  options: ShardCallOptions,
): Promise<Uint8Array> {
  return send(shard, tagged(TAGS.backup, encodeWithData(request)), options)
}

export async function describeShard(
  store: Sender,
  shard: ShardId,
  options: CallOptions,
): Promise<ShardDescription> {
  return fromJson(
    await sendBackupRequest(store, shard, { op: 'describe' }, options),
  ) as ShardDescription
}

/** Yields the records of the store's section. */
export async function* exportStore(
  store: StoreAccess,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  await store.cluster.refresh(options)
  const exists = await store.exists(options)
  const { hashing, ...layout } = layoutOf(store)
  const shards = exists ? layout.shards : 0
  let bytes = 0
  let records = 0
  const sizes: number[] = []
  let needsCallers = false
  const { spec } = store
  const manifest = { version: 1, storeVersion: 1, shards, sizes, hashing }
  if (protocolOf(spec).hasRecords && shards > 0) {
    manifest.version = PER_KEY_FORMAT
    yield tagged(RECORDS.layout, toJson({ shards, hashing }))
  }
  for (let shard = 0; shard < shards; shard++) {
    const { version, hasCallers, size, ...exported } = yield* exportShard(
      store,
      shard,
      shards,
      options,
    )
    bytes += exported.bytes
    records += exported.records
    sizes.push(size)
    needsCallers ||= hasCallers === true
    if (version === undefined) continue
    manifest.version = Math.max(manifest.version, 2)
    manifest.storeVersion = Math.max(manifest.storeVersion, version)
  }
  if (needsCallers) manifest.version += WITH_CALLERS
  const isCounted = protocolOf(spec).hasRecords && !Number.isNaN(records)
  return { counts: { ...(isCounted && { records }), shards, bytes }, manifest }
}

/**
 * Yields the snapshot of one shard as a `begin` marker, chunks of data, and an `end` marker. If the
 * export has to start over, it yields a new `begin` marker. `index` is the shard's number, and
 * `shards` is the number of shards that the store had when the backup began.
 */
async function* exportShard(
  store: StoreAccess,
  index: ShardId,
  shards: number,
  options: CallOptions,
): AsyncGenerator<Uint8Array, Exported> {
  for (let failures = 0; ;) {
    const { layouts, sources, hosts } = await followingMoves(
      store.routes,
      options,
      async (routes, left) => {
        const covering = routes?.covering(index, shards) ?? [index]
        const described = await Promise.all(
          covering.map((shard) => describeShard(store, shard, left)),
        )
        return { layouts: routes, sources: covering, hosts: described.map(({ host }) => host) }
      },
    )
    const snapshots = sources.map((shard, at) =>
      snapshotOf(store, shard, { ...options, host: hosts[at] }),
    )
    const isWhole =
      layouts === undefined || sources.every((shard) => layouts.layoutOf(shard)?.shards === shards)
    let bytes = 0
    yield tagged(RECORDS.begin)
    try {
      const snapshot = isWhole
        ? (snapshots[0] as Snapshot)
        : combined(snapshots, layouts, index, shards)
      const exported = yield* transformed(snapshot, async function* (chunks) {
        for await (const chunk of chunks) {
          bytes += chunk.length
          yield tagged(RECORDS.data, chunk)
        }
      })
      yield tagged(RECORDS.end)
      return { ...exported, bytes }
    } catch (error) {
      if (isMovedError(error)) continue
      if (!isQuorateError(error) || !REPLICA_LOST.has(error.code) || ++failures === ATTEMPTS_MAX)
        throw error
    }
  }
}

async function* snapshotOf(
  store: StoreAccess,
  shard: ShardId,
  { host, ...options }: ShardCallOptions,
): Snapshot {
  const replica = remoteSection(
    { name: `shard ${shard}` },
    (request, call) => sendBackupRequest(store, shard, request, { ...call, host }),
    store.cluster.host.limits.commandBytesMax,
  )
  const { counts } = yield* replica.export(options)
  // Call `describeShard` after the snapshot, not before. A migration or a reshard may change the
  // shard just before the snapshot is taken, and an earlier call would miss that change.
  const { version, hasCallers, bytes: size = 0 } = await describeShard(store, shard, options)
  return { version, hasCallers, size, records: counts['records'] ?? Number.NaN }
}

/**
 * Rebuilds the snapshot of a shard that a reshard has replaced. It reads the `snapshots` of the
 * current shards, and keeps only the keys that belong to shard `index` when the store is divided
 * into `shards` shards.
 */
async function* combined(
  snapshots: readonly Snapshot[],
  { hash }: Layouts,
  index: ShardId,
  shards: number,
): Snapshot {
  const table = tableOf(hash, shards)
  const repartition = new Repartition({
    shards: 2,
    shardOf: (key) => Number(table.shardOf(key) !== index),
  })
  let [version, hasCallers] = [0, false]
  yield encodeUtf8(repartition.firstLine())
  for (const snapshot of snapshots) {
    repartition.begin()
    const source = yield* transformed(snapshot, async function* (chunks) {
      for await (const chunk of chunks) {
        repartition.read(chunk)
        for (const [part, text] of repartition.take()) if (part === 0) yield encodeUtf8(text)
      }
    })
    repartition.end()
    version = Math.max(version, source.version ?? 0)
    hasCallers ||= source.hasCallers === true
  }
  yield encodeUtf8(repartition.lastLine())
  return {
    version: version || undefined,
    hasCallers,
    size: repartition.sizes[0] ?? 0,
    records: repartition.records[0] ?? 0,
  }
}
