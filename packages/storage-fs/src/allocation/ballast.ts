// Space that is kept in reserve: a file of zeros that is given up when the disk is full, so that
// the log can still be changed, compacted and read back into less.
import { systemCode } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import { closeQuietly, isNoSpace, namesIn } from '../files/fs.ts'
import { BALLAST_FILE } from '../format/layout.ts'
import type { LogPipe } from '../pipe/log-pipe.ts'

/** What a ballast needs. */
export interface BallastContext {
  readonly fs: Fs
  readonly pipe: LogPipe
  readonly directory: string
  /** Its size; 0 for none. */
  readonly bytes: number
  /** Free bytes that must remain besides it. */
  readonly keepFreeBytes: number
  /** Called with its size when that changes. */
  readonly changed: (bytes: number) => void
}

/** Does something for a start; once more without the reserve, where the disk is full. */
export function sparingly<T>(fs: Fs, directory: string, attempt: () => T): T {
  try {
    return attempt()
  } catch (error) {
    if (!isNoSpace(error) || !fs.readdir(directory).includes(BALLAST_FILE)) throw error
    fs.unlink(`${directory}/${BALLAST_FILE}`)
    // The system gives blocks away again only once their release is durable.
    fs.syncDir(directory)
    return attempt()
  }
}

/** The reserve of one directory. */
export class Ballast {
  readonly #context: BallastContext
  readonly #path: string
  #held: boolean
  /** Whether its removal has failed, so that the file may still take space. */
  #isLeft = false
  #work: Promise<unknown> = Promise.resolve()
  #busy = false
  #closed = false

  constructor(context: BallastContext) {
    this.#context = context
    this.#path = `${context.directory}/${BALLAST_FILE}`
    this.#held = (namesIn(context.fs, context.directory) ?? []).includes(BALLAST_FILE)
    context.changed(this.#held ? context.bytes : 0)
  }

  /** Whether it is there to be given up. */
  get isHeld(): boolean {
    return this.#held
  }

  /** Makes it, in the background, where it is missing and so much is free that there is room for it. */
  keep(freeBytes: number): void {
    const { bytes, keepFreeBytes } = this.#context
    if (this.#held || this.#busy || this.#closed || bytes === 0) return
    if (freeBytes < bytes + keepFreeBytes) return
    this.#busy = true
    this.#work = this.#build().finally(() => (this.#busy = false))
  }

  async #build(): Promise<void> {
    const { fs, pipe, directory, bytes } = this.#context
    const unfinished = `${this.#path}.tmp`
    let file: FsFile | undefined
    try {
      file = fs.open(unfinished, 'wx+')
      await pipe.background([
        { op: 'zero', file, from: 0, to: bytes },
        { op: 'sync', file },
        { op: 'rename', from: unfinished, to: this.#path },
        { op: 'syncDir', path: directory },
      ])
      this.#held = true
      this.#context.changed(bytes)
    } catch {
      // A reserve is worth nothing that fails a start: the next measurement tries again.
      for (const path of [unfinished, this.#path])
        await pipe.background([{ op: 'unlink', path }]).catch(() => undefined)
    } finally {
      closeQuietly(file)
    }
  }

  /** Gives it up. Returns whether there was any, so that it is worth another try. */
  async release(): Promise<boolean> {
    const { pipe, directory } = this.#context
    await this.#work
    if (!this.#held && !this.#isLeft) return false
    this.#held = this.#isLeft = false
    this.#context.changed(0)
    try {
      // The system gives blocks away again only once their release is durable.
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

  /** Ends what it does. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#work
  }
}
