// Writes one snapshot to a file, in bounded memory. The slow part, making it durable, runs in
// the background; the file gets its final name last.
import type { SnapshotMeta, SnapshotPosition, SnapshotWriter } from '@quorate/core'
import { QuorateError, assert, crc32c, isQuorateError, snapshotId } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import { closeQuietly, isNoSpace, isRefused, namesIn } from '../files/fs.ts'
import { noSpace } from '../allocation/journal-errors.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { LogPipe } from '../pipe/log-pipe.ts'
import { stepOf } from '../pipe/log-pipe.ts'
import { discard } from '../allocation/segment-files.ts'
import type { SnapshotFileOwner } from '../format/snapshot-file.ts'
import {
  CHUNK_BYTES,
  hasFooter,
  parseSnapshotName,
  partialPath,
  readPartial,
  snapshotPath,
  writeChunk,
  writeFooter,
  writeSnapshotHeader,
} from '../format/snapshot-file.ts'
import { replaceOpenSnapshot } from './replace-open.ts'
import { snapshotMayExist } from './snapshot-reader.ts'

/** What a writer needs. */
export interface SnapshotHome {
  readonly fs: Fs
  readonly pipe: LogPipe
  readonly directory: string
  readonly owner: SnapshotFileOwner
  readonly assertOpen: () => void
  /** Deletes the ballast; returns whether that has freed space. */
  readonly makeRoom: () => Promise<boolean>
  /** Makes a close of the log wait for a call, and returns that call. */
  readonly track: <T>(call: Promise<T>) => Promise<T>
  readonly release: () => void
  /** Called before a snapshot gets its final name. A batch may record it from then on. */
  readonly finishing: (meta: SnapshotMeta) => void
  /** Called if the snapshot could not be finished, so no batch will record it. */
  readonly failed: (meta: SnapshotMeta) => void
}

/** The position of a snapshot, with its description if it comes from another host. */
export type SnapshotTarget = SnapshotPosition & Partial<SnapshotMeta>

/** One snapshot being written. */
export class FsSnapshotWriter implements SnapshotWriter {
  readonly #home: SnapshotHome
  readonly #target: SnapshotTarget
  readonly #path: string
  readonly #file: FsFile
  readonly #buffer: Uint8Array = new Uint8Array(CHUNK_BYTES)
  #buffered = 0
  #chunks = 0
  #crc = 0
  #open = true

  private constructor(home: SnapshotHome, target: SnapshotTarget, path: string, file: FsFile) {
    this.#home = home
    this.#target = target
    this.#path = path
    this.#file = file
  }

  /** Begins a snapshot, or resumes one of the same id. */
  static async begin(home: SnapshotHome, target: SnapshotTarget): Promise<FsSnapshotWriter> {
    const { fs, directory, owner } = home
    const path = partialPath(directory, owner.group, target.id)
    const isThere = await place(home, () => removeOthers(home, target.id))
    // An unfinished snapshot without an id cannot be identified.
    const resumes = isThere && target.id !== undefined
    if (isThere && !resumes) fs.unlink(path)
    const file = await place(home, () => fs.open(path, resumes ? 'r+' : 'wx+'))
    try {
      const writer = new FsSnapshotWriter(home, target, path, file)
      // A sync follows the footer. If it has failed, pages that can be read may never reach the disk.
      if (resumes && !hasFooter(file, target.sizeBytes)) await writer.#resume()
      if (writer.offset === 0) await writer.#writeHeader()
      return writer
    } catch (error) {
      // The directory may be another process's by now.
      if (isQuorateError(error, 'CLOSED')) closeQuietly(file)
      else discard(fs, path, file)
      throw error
    }
  }

  async #resume(): Promise<void> {
    const { owner, pipe, assertOpen } = this.#home
    // An empty job takes a turn of the event loop, and fails only if the storage is closed or has failed.
    const pause = (): Promise<void> => pipe.background([]).then(assertOpen, assertOpen)
    const { chunks, rest, crc } = await readPartial(this.#file, owner, pause)
    this.#chunks = chunks
    this.#crc = crc
    this.#buffer.set(rest)
    this.#buffered = rest.length
  }

  async #writeHeader(): Promise<void> {
    await place(this.#home, () => {
      this.#file.truncate(0)
      writeSnapshotHeader(this.#file, this.#home.owner)
    })
  }

  get offset(): number {
    return this.#chunks * CHUNK_BYTES + this.#buffered
  }

  write(chunk: Uint8Array): Promise<void> {
    return this.#home.track(this.#write(chunk))
  }

  finish(): Promise<SnapshotMeta> {
    return this.#home.track(this.#finish())
  }

  close(options: { readonly keep?: boolean | undefined } = {}): Promise<void> {
    return this.#home.track(this.#close(options))
  }

  async #write(chunk: Uint8Array): Promise<void> {
    this.#assertOpen()
    let from = 0
    while (from < chunk.length) {
      const part = chunk.subarray(from, from + CHUNK_BYTES - this.#buffered)
      // Part by part: after a flush that failed, the caller may continue at `offset`.
      this.#crc = crc32c(part, this.#crc)
      this.#buffer.set(part, this.#buffered)
      this.#buffered += part.length
      from += part.length
      if (this.#buffered === CHUNK_BYTES) await this.#flush()
    }
  }

  /** Writes the buffer as a chunk. A failure affects only this snapshot. */
  async #flush(): Promise<void> {
    const chunk = this.#buffer.subarray(0, this.#buffered)
    const { owner } = this.#home
    await place(this.#home, () => writeChunk(this.#file, owner, this.#chunks, chunk))
    if (this.#buffered < CHUNK_BYTES) return
    this.#chunks++
    this.#buffered = 0
  }

  async #finish(): Promise<SnapshotMeta> {
    this.#assertOpen()
    this.#open = false
    const { fs, pipe, directory, owner } = this.#home
    let meta: SnapshotMeta
    try {
      meta = this.#meta()
      if (this.#buffered > 0) await this.#flush()
      await place(this.#home, () => writeFooter(this.#file, meta))
      const path = snapshotPath(directory, owner.group, meta.id)
      this.#home.finishing(meta)
      const named = pipe.background([
        { op: 'sync', file: this.#file },
        { op: 'rename', from: this.#path, to: path },
        { op: 'syncDir', path: `${directory}/${SNAPSHOT_DIRECTORY}` },
      ])
      const replaced = named.catch((error: unknown) => {
        const mayBeOpen = isRefused(error) && stepOf(error) === 'rename'
        if (!mayBeOpen || !snapshotMayExist(fs, directory, owner.group, meta.id)) throw error
        // The directory may be another process's by now.
        this.#home.assertOpen()
        replaceOpenSnapshot(fs, `${directory}/${SNAPSHOT_DIRECTORY}`, this.#path, path)
      })
      await replaced.catch((error: unknown) => {
        this.#home.failed(meta)
        throw error
      })
      closeQuietly(this.#file)
    } catch (error) {
      discard(fs, this.#path, this.#file)
      throw error instanceof QuorateError ? error : (noSpace(error) ?? snapshotFailed(error))
    } finally {
      this.#home.release()
    }
    return meta
  }

  #meta(): SnapshotMeta {
    const { index, epoch, membership, id, sizeBytes, checksum } = this.#target
    const [size, crc] = [this.offset, this.#crc]
    if (sizeBytes !== undefined && sizeBytes !== size) {
      throw new QuorateError('STORAGE_CORRUPT', `the snapshot has ${size} bytes, not ${sizeBytes}`)
    }
    if (checksum !== undefined && checksum !== crc) {
      throw new QuorateError(
        'STORAGE_CORRUPT',
        'the checksum of the snapshot is not the announced one',
      )
    }
    return {
      index,
      epoch,
      membership,
      id: id ?? snapshotId(index, epoch, size, crc),
      sizeBytes: size,
      checksum: crc,
    }
  }

  async #close(options: { readonly keep?: boolean | undefined }): Promise<void> {
    if (!this.#open) return
    this.#open = false
    try {
      // Another process may have the directory by now, and be writing this partial file.
      if (this.#isOrphaned()) closeQuietly(this.#file)
      else if (options.keep === true && this.#target.id !== undefined) await this.#keep()
      else discard(this.#home.fs, this.#path, this.#file)
    } finally {
      this.#home.release()
    }
  }

  /** Whether its log or its storage is closed. */
  #isOrphaned(): boolean {
    try {
      this.#home.assertOpen()
      return false
    } catch (error) {
      return isQuorateError(error, 'CLOSED')
    }
  }

  /** Keeps as much as fits: a later writer continues from there. */
  async #keep(): Promise<void> {
    try {
      if (this.#buffered > 0) await this.#flush()
    } catch (error) {
      if (!isQuorateError(error, 'NO_SPACE')) throw error
    } finally {
      closeQuietly(this.#file)
    }
  }

  #assertOpen(): void {
    assert(this.#open, 'a snapshot writer is used before it is finished or closed')
    this.#home.assertOpen()
  }
}

/**
 * Deletes the partial files of the group's earlier transfers, which this one supersedes. Returns whether this transfer
 * has a partial file.
 */
function removeOthers({ fs, directory, owner }: SnapshotHome, id: string | undefined): boolean {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  let isThere = false
  for (const name of namesIn(fs, folder) ?? []) {
    const parsed = parseSnapshotName(name)
    if (parsed?.group !== owner.group || parsed.kind !== 'part') continue
    if (parsed.id === (id ?? '')) isThere = true
    // A snapshot of this host's own state replaces a transfer only once a batch has recorded it.
    else if (id !== undefined) fs.unlink(`${folder}/${name}`)
  }
  return isThere
}

/** Runs a write. If the disk is full, deletes the ballast and tries once more. */
async function place<T>(home: SnapshotHome, write: () => T): Promise<T> {
  try {
    try {
      return write()
    } catch (error) {
      if (!isNoSpace(error) || !(await home.makeRoom())) throw error
      return write()
    }
  } catch (error) {
    throw noSpace(error) ?? snapshotFailed(error)
  }
}

/** Converts the system error of a snapshot write to a typed error. */
export function snapshotFailed(cause: unknown): QuorateError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  if (isQuorateError(cause)) return cause
  return new QuorateError('STORAGE_FAILED', `a snapshot could not be written: ${reason}`, { cause })
}
