// The directory of a log on one host. Its identity file ties the records to the consensus logs in the host's storage.
import { QuorateError } from '@quorate/core'
import { loadDocument, saveDocument } from '../disk/files.ts'
import type { HostContext } from '../replica/context.ts'
import { catalogGroupOf } from '../stored-formats/catalog.ts'

const IDENTITY = 'identity'

interface Identity {
  readonly cluster: string
  readonly disk: string
  /** Whether it replaces a lost disk. Later starts need to know this without the option. */
  readonly rejoined: boolean
  /** Set once the cluster places the partitions, and so keeps records and consensus logs in step. */
  readonly managed?: true
}

/** Reads the identity, and refuses a directory that does not belong to the host's storage. */
export async function checkDirectory({
  host,
  name,
  files,
  directory,
}: HostContext): Promise<Identity | undefined> {
  const known = await loadDocument<Identity>(files, directory, IDENTITY)
  if (known !== undefined && known.cluster !== host.cluster) {
    throw new QuorateError(
      'CLUSTER_MISMATCH',
      `${directory} belongs to cluster "${known.cluster}"; use another directory`,
    )
  }
  if (known?.managed) return known
  const hasPartitions = (await files.list(directory)).some((entry) => /^\d/.test(entry))
  if (host.stores(catalogGroupOf(name)) ? known === undefined : hasPartitions) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `only one of ${directory} and the host's storage has data of this log; correct the paths, or delete both and start with rejoin`,
    )
  }
  return known
}

/** The identity for a log on fixed hosts, which is created if necessary. */
export async function identify(context: HostContext, rejoined: boolean): Promise<Identity> {
  const { host, name, files, directory, newId } = context
  const known = await checkDirectory(context)
  if (known !== undefined && host.stores(catalogGroupOf(name))) return known
  if (known?.managed) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `the topics in ${directory} are placed by a cluster; pass it to createLog as cluster`,
    )
  }
  if (known !== undefined && !rejoined) return known
  const fresh = { cluster: host.cluster, disk: newId(), rejoined }
  await saveDocument(files, directory, IDENTITY, fresh)
  return fresh
}

export async function markManaged({ host, files, directory, newId }: HostContext): Promise<void> {
  const known = await loadDocument<Identity>(files, directory, IDENTITY)
  if (known?.managed) return
  const fresh = { cluster: host.cluster, disk: newId(), rejoined: false }
  await saveDocument(files, directory, IDENTITY, {
    ...(known ?? fresh),
    managed: true,
  } satisfies Identity)
}

/** Drops replicas of deleted topics. A directory is created before its group and removed after it, so it names all groups. */
export async function dropPartitions(
  { host, name, files, directory }: HostContext,
  isDeleted: (topic: number) => boolean,
  stop?: (key: string) => Promise<void>,
): Promise<void> {
  for (const key of await files.list(directory)) {
    if (!/^\d+-\d+$/.test(key) || !isDeleted(Number.parseInt(key, 10))) continue
    await stop?.(key)
    await host.dropReplica(`${name}-${key}`)
    await files.remove(`${directory}/${key}`)
  }
}
