// Reads one finished snapshot again, chunk by chunk: it is the only copy of the compacted entries,
// and damage should be noticed before the next start.
import type { SnapshotMeta } from '@quorate/core'
import { crc32c } from '@quorate/core'
import type { LogPipe } from '../pipe/log-pipe.ts'
import type { ReadBuffer } from './read-buffer.ts'
import type { Scrub } from './scrub-segment.ts'
import type { OpenSnapshot, SnapshotFileOwner } from '../format/snapshot-file.ts'
import { chunkExtent, chunkIn, isDamage } from '../format/snapshot-file.ts'

export interface SnapshotScrubContext {
  readonly pipe: LogPipe
  readonly buffer: ReadBuffer
  readonly owner: SnapshotFileOwner
  /** The snapshot's metadata, as the log records it. */
  readonly expected: SnapshotMeta
  /** Called if the file is damaged. */
  readonly found: (reason: string) => void
}

/** Reads one snapshot. */
export class SnapshotScrub implements Scrub {
  readonly #context: SnapshotScrubContext
  readonly #open: OpenSnapshot
  #chunk = 0
  #crc = 0

  constructor(context: SnapshotScrubContext, open: OpenSnapshot) {
    this.#context = context
    this.#open = open
  }

  async step(): Promise<{ readonly bytes: number; readonly done: boolean }> {
    const { meta, file } = this.#open
    const { pipe, owner, expected, found } = this.#context
    const { position, bytes } = chunkExtent(meta, this.#chunk)
    const into = this.#context.buffer.view(bytes)
    const unread =
      bytes === 0
        ? undefined
        : await pipe
            .background([{ op: 'read', file, into, position }])
            .catch((error: Error) => error)
    if (unread !== undefined && !isDamage(unread)) return { bytes: 0, done: true }
    let wrong: string | undefined
    if (unread !== undefined) wrong = `chunk ${this.#chunk} cannot be read: ${unread.message}`
    else if (bytes > 0) {
      const chunk = chunkIn(into, owner, this.#chunk)
      if (chunk === undefined) wrong = `chunk ${this.#chunk} is damaged`
      else this.#crc = crc32c(chunk, this.#crc)
    }
    this.#chunk++
    const done = wrong !== undefined || chunkExtent(meta, this.#chunk).bytes === 0
    if (
      done &&
      wrong === undefined &&
      !(this.#crc === expected.checksum && meta.id === expected.id)
    )
      wrong = 'it is not the one that the log names'
    if (wrong !== undefined) found(wrong)
    return { bytes, done }
  }

  close(): void {
    this.#open.close()
  }
}
