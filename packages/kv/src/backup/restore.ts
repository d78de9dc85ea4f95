// Restores a backup through a key-value store, into a cluster with any algorithm and any number of hosts and shards.
import type { BackupProgress, BackupSource, RestoreOptions } from '@quorate/cluster'
import { BackupJob, restoreBackup, verifyBackup } from '@quorate/cluster/internal'
import type { BackupContents } from '@quorate/cluster/internal'
import { QuorateError, isQuorateError } from '@quorate/core'
import { rawKey } from '../key.ts'
import { WRITES_BLOB_METADATA } from '../routing/blob-metadata.ts'
import { RESTORE_PASS } from '../routing/call-types.ts'
import type { Router } from '../routing/router.ts'
import { added } from './backup.ts'
import { askHosts, askRestores, clusterSections } from './cluster-sections.ts'
import type { ClusterSections } from './cluster-sections.ts'
import { fenceShards } from './fence-shards.ts'
import { selectedEntries } from './inspect.ts'
import { KeysPreview } from './preview-keys.ts'
import type { RestoreContext } from './preview-keys.ts'
import { ServiceKeys } from './service-keys.ts'
import { usersSection } from './users-section.ts'
import { Writes } from './writes.ts'
import type { KvKey } from '../tuple.ts'

const BATCH_BYTES = 524_288
const END_TIMEOUT_MS = 2_000

/** Writes a backup into a cluster. */
export async function restoreInto(
  context: RestoreContext,
  source: BackupSource,
  options: RestoreOptions<KvKey>,
): Promise<BackupProgress> {
  const { router, commandBytesMax } = context
  const job = new BackupJob(options)
  const cluster = await clusterSections(router, commandBytesMax, job.call).catch(
    (error: unknown) => {
      if (!isQuorateError(error, 'NOT_SUPPORTED')) throw error
      return undefined
    },
  )
  // Another database, such as etcd, cannot be closed.
  if (cluster !== undefined) {
    const ask = askRestores(router)
    job.attempt = { ask, id: context.newName(), found: await ask(undefined, job.call) }
  }
  const sections = [
    ...(cluster?.isManaged === true ? [usersSection(router, job, commandBytesMax)] : []),
    ...(cluster?.sections ?? []),
  ]
  const serviceKeys = new ServiceKeys(sections)
  const keys = new KeysPreview(context, cluster, serviceKeys, job)
  const contents = await verifyBackup(source, job, {
    sections,
    previewKeys: (page, state) => keys.add(page, state),
  })
  if (contents.header.sections === undefined) {
    job.warn('the backup has no users, topics or blob contents: an earlier release took it')
  }
  const keyScope = { prefix: job.prefix && rawKey(job.prefix), except: serviceKeys.prefixes }
  const check = (overwrite: boolean): ReturnType<KeysPreview['check']> => {
    if (cluster !== undefined) checkHosts(cluster, contents, job)
    return keys.check(contents.whole, overwrite)
  }
  const settle = async (overwrite: boolean, pass: number): Promise<void> => {
    if (job.includes('keys')) await fenceShards(router, { op: 'restore-settle', pass }, job.call)
    if (!overwrite) await keys.checkEmpty(pass)
  }
  const prepare = async (): Promise<void> => {
    if (job.includes('versions'))
      await continueVersions(router, contents.revision, job, cluster !== undefined)
  }
  const importKeys = (pages: AsyncIterable<Uint8Array>, pass: number | undefined): Promise<void> =>
    writeKeys(context, pages, serviceKeys, job, pass)
  const lineage = cluster?.clusterIds && {
    ids: cluster.clusterIds,
    add: (ids: readonly string[]) => askHosts(router, { op: 'restore-origin', ids }, job.call),
  }
  try {
    const target = { sections, keyScope, lineage, check, settle, prepare, importKeys }
    return await restoreBackup(target, source, contents, job)
  } finally {
    if (contents.sections.has('users')) {
      // If this fails, the permissions end with the connection or the next change of users.
      await askHosts(router, { op: 'restore-end' }, { timeoutMs: END_TIMEOUT_MS }).catch(() => {})
    }
  }
}

/** Throws if the state of a host would refuse a later step. */
function checkHosts(
  { hasUsers, unreachable }: ClusterSections,
  contents: BackupContents,
  job: BackupJob,
): void {
  if (
    hasUsers ||
    !contents.sections.has('users') ||
    !job.includes('users') ||
    unreachable.length === 0
  )
    return
  const message = `every host must be reachable to restore the first users; nothing was restored: start or remove ${unreachable.join(', ')}`
  throw new QuorateError('NOT_SUPPORTED', message)
}

async function continueVersions(
  router: Router,
  above: number,
  job: BackupJob,
  hasHosts: boolean,
): Promise<void> {
  try {
    await fenceShards(router, { op: 'raise-revision', above }, job.call).catch((error: unknown) => {
      if (!isQuorateError(error, 'UNAUTHORIZED')) throw error
      return fenceShards(router, { op: 'raise-revision-once', above }, job.call)
    })
  } catch (error) {
    if (hasHosts || !isQuorateError(error, 'NOT_SUPPORTED')) throw error
    job.warn(
      'versions were not raised, because the target does not support it: discard saved versions, fencing tokens and watch tokens',
    )
  }
}

async function writeKeys(
  { store, commandBytesMax }: RestoreContext,
  pages: AsyncIterable<Uint8Array>,
  serviceKeys: ServiceKeys,
  job: BackupJob,
  pass: number | undefined,
): Promise<void> {
  const bytesMax = Math.min(BATCH_BYTES, commandBytesMax / 2)
  const call = { ...job.call, [WRITES_BLOB_METADATA]: true, [RESTORE_PASS]: pass }
  const writes = new Writes(store, call, bytesMax, (entries) =>
    job.report(added(job.progress, entries)),
  )
  let skipped = 0
  try {
    for await (const page of pages) {
      const all = selectedEntries(page, job)
      const entries = serviceKeys.without(all)
      skipped += all.length - entries.length
      await writes.add(entries)
    }
    await writes.end()
  } catch (error) {
    await writes.settled()
    throw writes.reported(error)
  }
  if (skipped > 0)
    job.warn(
      `the restore skipped the metadata of a running service such as blobs (keys: ${skipped})`,
    )
}
