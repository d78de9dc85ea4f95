// Ties a directory to one host of one blob store, and replaces files in it atomically. With the metadata of another
// store, garbage collection would delete every block.
import { dirname, join } from 'node:path'
import { QuorateError, encodeUtf8, isQuorateError, systemCode } from '@quorate/core'
import type { Chunks, Files } from './files.ts'
import { except } from './files.ts'

const IDENTITY = 'IDENTITY'
const CLAIM = 'CLAIM.'
export const TEMPORARY = '.tmp'

/** The subdirectories that hold blocks, in order; each is named by the first byte of their hashes. */
export async function bucketsIn(files: Files, directory: string): Promise<string[]> {
  return (await files.list(directory)).filter((name) => /^[0-9a-f]{2}$/.test(name)).sort()
}

/** Writes a file durably; after a crash it is complete or as before. */
export async function replaceFile(files: Files, path: string, chunks: Chunks): Promise<void> {
  try {
    await files.write(path + TEMPORARY, chunks)
    await files.rename(path + TEMPORARY, path)
  } catch (error) {
    await files.remove(path + TEMPORARY).catch(() => {})
    throw error
  }
  await files.syncDirectory(dirname(path))
}

/** Creates the directory if necessary, and returns the id of its blob store; `undefined` if it has none yet. */
export async function readIdentity(
  files: Files,
  directory: string,
  host: string,
): Promise<string | undefined> {
  await createDirectory(files, directory)
  const path = join(directory, IDENTITY)
  const bytes = await except(files.read(path, 0, 1024), 'ENOENT')
  if (bytes === undefined && (await bucketsIn(files, directory)).length === 0) return undefined
  const [, format, store, owner] =
    /^quorate-blobs (\d+)\n(?:store (\S+)\nhost (\S+)\n)?/.exec(new TextDecoder().decode(bytes)) ??
    []
  if (format !== undefined && format !== '1') {
    throw new QuorateError(
      'STORAGE_VERSION_MISMATCH',
      `${directory} has format ${format}; upgrade @quorate/blobs`,
    )
  }
  if (store === undefined) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `${path} is missing or damaged; restore it, or use an empty directory`,
    )
  }
  if (owner !== host) {
    throw new QuorateError(
      'CLUSTER_MISMATCH',
      `${directory} belongs to host ${owner}; give ${host} its own directory`,
    )
  }
  await files.syncDirectory(directory)
  return store
}

/**
 * Claims a new directory. Each claimant writes its own file and then looks for others, so one at most succeeds.
 */
export async function writeIdentity(
  files: Files,
  directory: string,
  host: string,
  store: string,
): Promise<void> {
  const text = `quorate-blobs 1\nstore ${store}\nhost ${host}\n`
  const own = `${CLAIM}${store}.${host}`
  const [claim, identity] = [join(directory, own), join(directory, IDENTITY)]
  try {
    await files.write(claim, [encodeUtf8(text)])
    const rival = (await files.list(directory)).find(
      (name) => name.startsWith(CLAIM) && name !== own,
    )
    // Read after the listing, which can miss both names of a file that is being renamed.
    if (rival !== undefined || (await except(files.read(identity, 0, 0), 'ENOENT')) !== undefined) {
      throw new QuorateError(
        'CLUSTER_MISMATCH',
        `another host or blob store has written ${rival ?? IDENTITY} in ${directory}; give each its own empty directory`,
      )
    }
    await files.rename(claim, identity)
  } catch (error) {
    await files.remove(claim).catch(() => {})
    throw error
  }
  await files.syncDirectory(directory)
}

/** Gives an error of the file system a code of Quorate. */
export function storageError(cause: unknown, directory: string): QuorateError {
  if (isQuorateError(cause)) return cause
  return ['ENOSPC', 'EDQUOT'].includes(systemCode(cause))
    ? new QuorateError('NO_SPACE', `the disk of ${directory} is full; free space or add hosts`, {
        cause,
      })
    : new QuorateError(
        'STORAGE_FAILED',
        `cannot use ${directory} (${String(cause)}); check its disk and permissions`,
        { cause },
      )
}

async function createDirectory(files: Files, path: string): Promise<void> {
  const parent = dirname(path)
  if (parent === path) return
  await createDirectory(files, parent)
  await except(files.mkdir(path), 'EEXIST')
  // Also if it existed: its creator may have crashed before the sync. Read-only and foreign parents cannot be synced.
  await except(files.syncDirectory(parent), 'EACCES', 'EPERM', 'EROFS', 'EINVAL')
}
