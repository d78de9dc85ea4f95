// Backs up a cluster through its key-value store: the keys of each shard, the users, and the sections of other services.
import type { BackupOptions, BackupProgress, BackupSource, RestoreOptions } from '@quorate/cluster'
import {
  BackupJob,
  ShardProgress,
  checkOmittedGroups,
  uncoveredKinds,
  writeBackup,
} from '@quorate/cluster/internal'
import type { BackupWriter, Cut } from '@quorate/cluster/internal'
import { ByteWriter } from '@quorate/core'
import type { Router } from '../routing/router.ts'
import { readEntries, writeEntry } from './captures.ts'
import type { BackupEntry } from './captures.ts'
import { askHosts, askRestores, clusterSections } from './cluster-sections.ts'
import { KeysCut } from './cut.ts'
import { ServiceKeys, marksBlobStore } from './service-keys.ts'
import { shardStates } from './shard-states.ts'
import type { StatePart } from './shard-states.ts'
import { usersSection } from './users-section.ts'
import type { KvKey } from '../tuple.ts'

export type { BackupOptions, BackupProgress, BackupSource, RestoreOptions }

/** Backup and restore of the cluster that a store belongs to. */
export interface KvBackups {
  /**
   * Streams a backup of the cluster's keys, users, topics, blobs and custom stores.
   *
   * The keys and all custom stores are of one moment. Memory use is bounded. The last call of `onProgress` lists the contents.
   *
   * @example
   * ```ts
   * import { createWriteStream } from 'node:fs'
   * import { pipeline } from 'node:stream/promises'
   * import type { KvClient } from '@quorate/kv'
   *
   * declare const kv: KvClient
   *
   * await pipeline(kv.backup(), createWriteStream('store.backup'))
   * ```
   *
   * @throws `UNAUTHORIZED` if the user lacks the `admin` permission for all keys.
   * @throws `UNAVAILABLE` if no host can read a part of the data.
   * @throws `NOT_SUPPORTED` if the hosts do not support backups, or `skip` does not name a group of `replicate`.
   * @throws `CONFLICT` if a shard lacks keys after a forced recovery.
   * @throws `TIMEOUT` if a request misses its deadline, or a step of a reshard stalls for as long.
   */
  backup(options?: BackupOptions): AsyncIterable<Uint8Array>
  /**
   * Restores a backup into the cluster.
   *
   * The call first verifies the backup, and checks that the cluster can take all of it. Versions
   * continue above those of the original cluster.
   *
   * Until all data is written, other calls for that data fail with `UNAVAILABLE`. After an
   * interruption, the data stays closed until this call is repeated, or `admin.abandonRestore` is
   * called. Use `dryRun` or `confirm` to see what `overwrite` discards.
   *
   * @example
   * ```ts
   * import { createReadStream } from 'node:fs'
   * import type { KvClient } from '@quorate/kv'
   *
   * declare const kv: KvClient
   *
   * await kv.restore(() => createReadStream('store.backup'))
   * ```
   *
   * @param source Opens the backup from its beginning, each time it is called.
   * @throws `STORAGE_CORRUPT` if the backup is damaged or incomplete.
   * @throws `STORAGE_VERSION_MISMATCH` if this release cannot read the format of the backup.
   * @throws `CONFLICT` if the cluster has data and `overwrite` is not set, or another restore is unfinished.
   * @throws `NOT_SUPPORTED` if the cluster lacks a service whose data is in the backup.
   * @throws The errors of `put`.
   */
  restore(source: BackupSource, options?: RestoreOptions<KvKey>): Promise<BackupProgress>
}

export interface BackupOrigin {
  readonly cluster: string
  readonly store: string
}

type KeyTotals = Pick<BackupProgress, 'entries' | 'bytes' | 'shards'>

/** Reads a cluster into a stream. */
export async function* backUp(
  router: Router,
  origin: BackupOrigin,
  options: BackupOptions,
  commandBytesMax: number,
): AsyncGenerator<Uint8Array> {
  const job = new BackupJob(options)
  const cluster = await clusterSections(router, commandBytesMax, job.call)
  if (!cluster.isManaged && cluster.unreachable.length > 0) {
    job.warnPartial(
      `the backup lacks any service that ran only on the unreachable hosts ${cluster.unreachable.join(', ')}`,
    )
  }
  checkOmittedGroups(job, cluster.omittedGroups ?? [])
  const sections = [
    ...(cluster.hasUsers ? [usersSection(router, job, commandBytesMax)] : []),
    ...cluster.sections,
  ]
  const keys = new KeysCut(router, job.call)
  const write = (writer: BackupWriter, cut: Cut): AsyncIterable<Uint8Array> =>
    writeKeys(
      shardStates(router, keys.unread, cut, job.call),
      writer,
      new ServiceKeys(sections),
      job,
      new ShardProgress(router.routes.serving.length),
    )
  const plan = {
    origin: { ...origin, clusterIds: cluster.clusterIds, shards: router.routes.serving.length },
    sections,
    required: uncoveredKinds(cluster.kinds, sections),
    keys: Object.assign(keys, { write }),
    restores: askRestores(router),
    record: () => askHosts(router, { op: 'backup-end' }, job.call),
  }
  yield* writeBackup(plan, job)
}

/**
 * Streams the keys, one shard after another. A host may lose its capture midway, and bytes that
 * were already streamed cannot be taken back. The format therefore lets a `begin` record cancel an
 * unfinished shard, and the last `replaced` complete shards. The totals are rolled back to match.
 */
async function* writeKeys(
  states: AsyncIterable<StatePart>,
  writer: BackupWriter,
  omitted: ServiceKeys,
  job: BackupJob,
  read: ShardProgress,
): AsyncGenerator<Uint8Array> {
  let done: KeyTotals = { entries: 0, bytes: 0, shards: 0 }
  let now = done
  /** The complete states of an earlier cut. */
  let replaced = job.progress.shards
  for await (const part of states) {
    if (part.type === 'begin') {
      now = done
      yield writer.numbers('begin', part.shard, part.revision, ...(replaced > 0 ? [replaced] : []))
      replaced = 0
    } else if (part.type === 'entries') {
      const all = readEntries(part.bytes)
      const entries = omitted.without(all)
      if (entries.some(marksBlobStore))
        job.warnPartial('the backup has only the metadata of a blob store that is not open')
      now = added(now, entries)
      read.add(part.bytes.length)
      if (entries.length > 0)
        yield await writer.entries(entries.length === all.length ? part.bytes : encoded(entries))
    } else {
      now = { ...now, shards: now.shards + 1 }
      done = now
      read.endShard()
      yield writer.numbers('end')
    }
    job.report(now, { section: 'keys', progress: read.progress })
  }
}

function encoded(entries: readonly BackupEntry[]): Uint8Array {
  const writer = new ByteWriter()
  for (const entry of entries) writeEntry(writer, entry)
  return writer.finish()
}

/** Adds entries to the totals. */
export function added(totals: KeyTotals, entries: readonly BackupEntry[]): KeyTotals {
  let { bytes } = totals
  for (const { key, value } of entries) bytes += key.length + value.length
  return { shards: totals.shards, entries: totals.entries + entries.length, bytes }
}
