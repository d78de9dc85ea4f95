// Reads a finished snapshot, chunk by chunk, and verifies each one first. The file stays open
// during the read, so a reader that has begun can finish after the file was replaced.
import type { AbortOptions } from '@quorate/core'
import { QuorateError, abortError, isId, isQuorateError, systemCode } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { isFailedAllocation, lacksResources, namesIn } from '../files/fs.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { OpenSnapshot, SnapshotFileOwner } from '../format/snapshot-file.ts'
import { CHUNK_BYTES, openSnapshot, snapshotPath } from '../format/snapshot-file.ts'

/** What reading needs. */
export interface SnapshotSource {
  readonly fs: Fs
  readonly directory: string
  /** `undefined` if the group has stored nothing. */
  readonly owner: SnapshotFileOwner | undefined
  readonly assertOpen: () => void
  /** Called if a checksum of the file is wrong. */
  readonly damaged: (reason: string) => void
}

/** Whether the file of a finished snapshot may exist. It is `true` if no descriptor is free to check. */
export function snapshotMayExist(fs: Fs, directory: string, group: number, id: string): boolean {
  return reading(() => {
    try {
      const names = namesIn(fs, `${directory}/${SNAPSHOT_DIRECTORY}`) ?? []
      return names.includes(`${group}.${id}.snap`)
    } catch (error) {
      if (lacksResources(error)) return true
      throw error
    }
  })
}

/** The bytes of a snapshot from an offset on. */
export async function* readSnapshotChunks(
  source: SnapshotSource,
  id: string,
  options: AbortOptions & { readonly offset?: number | undefined },
): AsyncGenerator<Uint8Array> {
  source.assertOpen()
  const open = reading(() => openById(source, id), source.damaged)
  try {
    const offset = options.offset ?? 0
    const { sizeBytes } = open.meta
    for (let at = Math.floor(offset / CHUNK_BYTES); at * CHUNK_BYTES < sizeBytes; at++) {
      source.assertOpen()
      if (options.signal?.aborted === true)
        throw abortError(options.signal, 'the read of a snapshot')
      const chunk = reading(() => open.chunk(at), source.damaged)
      const skip = Math.max(0, offset - at * CHUNK_BYTES)
      if (skip < chunk.length) yield chunk.subarray(skip)
    }
  } finally {
    open.close()
  }
}

function openById({ fs, directory, owner }: SnapshotSource, id: string): OpenSnapshot {
  if (owner === undefined || !isId(id)) throw unavailable(id)
  try {
    return openSnapshot(fs, snapshotPath(directory, owner.group, id), owner)
  } catch (error) {
    if (systemCode(error) === 'ENOENT') throw unavailable(id)
    throw error
  }
}

/** Gives an error of the system a code. Only this read has failed, not the storage. */
function reading<T>(read: () => T, damaged?: SnapshotSource['damaged']): T {
  try {
    return read()
  } catch (cause) {
    if (isQuorateError(cause, 'STORAGE_CORRUPT')) damaged?.(cause.message)
    const lacksMemory = isFailedAllocation(cause)
    if (isQuorateError(cause) || (systemCode(cause) === '' && !lacksMemory)) throw cause
    const remedy = lacksMemory ? 'free some memory' : 'check the disk'
    const message = `a snapshot could not be read: ${(cause as Error).message}; ${remedy}`
    throw new QuorateError('STORAGE_FAILED', message, { cause })
  }
}

function unavailable(id: string): QuorateError {
  return new QuorateError('SNAPSHOT_UNAVAILABLE', `there is no snapshot "${id}"`)
}
