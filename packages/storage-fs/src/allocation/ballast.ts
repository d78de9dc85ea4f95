// The ballast: a file of zeros that is deleted when the disk is full. Freeing space takes space first, because
// a snapshot, its record in the log and the copies of live entries are written before anything can be removed.
import { systemCode } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import { closeQuietly, isNoSpace, namesIn } from '../files/fs.ts'
import { BALLAST_FILE, SMALL_BALLAST_FILE } from '../format/layout.ts'
import type { LogPipe } from '../pipe/log-pipe.ts'

/** What a ballast needs. */
export interface BallastContext {
  readonly fs: Fs
  readonly pipe: LogPipe
  readonly directory: string
  /** The size at which it stops growing. */
  readonly fullBytes: number
  /** Free bytes that must remain besides it. */
  readonly keepFreeBytes: number
  /** Called with its size when that changes. */
  readonly changed: (bytes: number) => void
}

function ballastIn(fs: Fs, directory: string): string | undefined {
  return namesIn(fs, directory)?.find(
    (name) => name === BALLAST_FILE || name === SMALL_BALLAST_FILE,
  )
}

/** Runs a step of the start. If the disk is full, deletes the ballast and runs the step again. */
export function sparingly<T>(fs: Fs, directory: string, attempt: () => T): T {
  try {
    return attempt()
  } catch (error) {
    const name = isNoSpace(error) ? ballastIn(fs, directory) : undefined
    if (name === undefined) throw error
    fs.unlink(`${directory}/${name}`)
    // The file system reuses the blocks only after the deletion is durable.
    fs.syncDir(directory)
    return attempt()
  }
}

/** An unreadable file counts as one byte: it can be released, and is replaced as soon as there is space. */
function sizeOf(fs: Fs, path: string): number {
  let file: FsFile | undefined
  try {
    file = fs.open(path, 'r')
    return file.size()
  } catch {
    return 1
  } finally {
    closeQuietly(file)
  }
}

/** The ballast of one directory. */
export class Ballast {
  readonly #context: BallastContext
  #name: string
  #bytes: number
  /** Whether its removal has failed, so that the file may still take space. */
  #isLeft = false
  #work: Promise<unknown> = Promise.resolve()
  #busy = false
  #closed = false

  constructor(context: BallastContext) {
    this.#context = context
    const found = ballastIn(context.fs, context.directory)
    this.#name = found ?? BALLAST_FILE
    this.#bytes = found === undefined ? 0 : sizeOf(context.fs, this.#path)
    context.changed(this.#bytes)
  }

  get #path(): string {
    return `${this.#context.directory}/${this.#name}`
  }

  /** The size of the file; 0 if there is none. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether the file exists, so that `release` can free space. */
  get isHeld(): boolean {
    return this.#bytes > 0
  }

  /**
   * Creates or enlarges the file in the background, if that leaves `keepFreeBytes` free. Without this margin, a released
   * ballast would take its space back before the write that needed it.
   *
   * A small ballast that is still held needs less margin. If another program takes most of the volume at once, the
   * store can still outgrow that ballast, which would then have no room for a snapshot.
   */
  keep(bytes: number, freeBytes: number): void {
    if (this.#bytes >= bytes || this.#busy || this.#closed) return
    const isGrowing = this.isHeld && this.#name === SMALL_BALLAST_FILE
    const keepFreeBytes = isGrowing ? bytes : this.#context.keepFreeBytes
    if (freeBytes < bytes + keepFreeBytes) return
    this.#busy = true
    this.#work = this.#build(bytes).finally(() => (this.#busy = false))
  }

  /** A smaller file stays until the rename replaces it, so neither a crash nor a full disk loses the reserved space. */
  async #build(bytes: number): Promise<void> {
    const { fs, pipe, directory, fullBytes } = this.#context
    const unfinished = `${directory}/${BALLAST_FILE}.tmp`
    const name = bytes < fullBytes ? SMALL_BALLAST_FILE : BALLAST_FILE
    // An existing file is first replaced and then renamed, so that a crash never leaves both names.
    if (!this.isHeld && !this.#isLeft) this.#name = name
    let file: FsFile | undefined
    try {
      file = fs.open(unfinished, 'wx+')
      await pipe.background([
        { op: 'zero', file, from: 0, to: bytes },
        { op: 'sync', file },
        { op: 'rename', from: unfinished, to: this.#path },
        { op: 'syncDir', path: directory },
      ])
      this.#bytes = bytes
      this.#context.changed(bytes)
      if (this.#name !== name) fs.rename(this.#path, `${directory}/${name}`)
      this.#name = name
    } catch {
      // The log works without a ballast, so this is no failure: the next measurement tries again. The rename may
      // have succeeded, and a file that does not count as held must go, because `release` would never delete it.
      for (const path of this.isHeld ? [unfinished] : [unfinished, this.#path])
        await pipe.background([{ op: 'unlink', path }]).catch(() => undefined)
    } finally {
      closeQuietly(file)
    }
  }

  /** Deletes the file. Returns whether that has freed space, so that a failed write is worth retrying. */
  async release(): Promise<boolean> {
    const { pipe, directory } = this.#context
    await this.#work
    if (!this.isHeld && !this.#isLeft) return false
    this.#bytes = 0
    this.#isLeft = false
    this.#context.changed(0)
    try {
      // The file system reuses the blocks only after the deletion is durable.
      await pipe.background([
        { op: 'unlink', path: this.#path },
        { op: 'syncDir', path: directory },
      ])
    } catch (error) {
      this.#isLeft = systemCode(error) !== 'ENOENT'
      return false
    }
    return true
  }

  /** Waits for a build in progress, and starts no more. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#work
  }
}
