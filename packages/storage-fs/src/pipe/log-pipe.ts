// The pipe carries frames from the journal to the disk. The journal reserves space in a ring buffer, encodes a frame
// there and publishes it; the pipe writes and syncs it. Production uses a worker thread, and tests run the same journal
// without one.
import type { Fs, FsFile } from '../files/fs.ts'
import { fillZero, isNoSpace, readFully, writeAll } from '../files/fs.ts'

/** One step of a job on files. */
export type FsOp =
  | {
      readonly op: 'write'
      readonly file: FsFile
      readonly bytes: Uint8Array
      readonly position: number
    }
  | {
      readonly op: 'read'
      readonly file: FsFile
      /** Filled from the start, with zeros where the file has ended; shared memory, where another thread reads. */
      readonly into: Uint8Array
      readonly position: number
    }
  | { readonly op: 'zero'; readonly file: FsFile; readonly from: number; readonly to: number }
  | { readonly op: 'datasync' | 'sync' | 'close'; readonly file: FsFile }
  | { readonly op: 'rename'; readonly from: string; readonly to: string }
  | { readonly op: 'unlink' | 'syncDir'; readonly path: string }
  /** Where the bytes published from now on go. Only in `run`. */
  | { readonly op: 'target'; readonly file: FsFile; readonly position: number }

/** The callbacks of a pipe. */
export interface PipeEvents {
  /**
   * This many of the published bytes, counted from the start, are durable; `syncMs` is the time of
   * the sync.
   */
  durable(count: number, bytes: number, syncMs: number): void
  /** The disk was full, and some published bytes may have been written. Nothing more is written before a `discard`. */
  full(error: unknown): void
  /** A write or a sync failed. Nothing published and not durable will be written. */
  failed(error: unknown): void
}

/** Writes bytes to the disk, in order, with one sync for all that arrived during the last one. */
export interface LogPipe {
  /** The buffer that frames are made in. */
  readonly ring: Uint8Array
  /** The same buffer. */
  readonly view: DataView
  /** How many published bytes are durable at this moment, counted from the start. */
  readonly durableCount: number
  /** Sets the callbacks. It must be called before `publish`. */
  start(events: PipeEvents): void
  /** Returns the offset of contiguous space in the ring; `undefined` while there is none. */
  reserve(bytes: number): number | undefined
  /** Publishes the whole last reservation. */
  publish(bytes: number): void
  /**
   * Discards published bytes that are not durable, after the disk was full: counts continue as if
   * they were durable. Nothing may be published until it resolves.
   */
  discard(): Promise<void>
  /** Runs steps on the writing thread, after everything published before. Stops at the first failure. */
  run(ops: readonly FsOp[]): Promise<void>
  /** Runs steps on a second thread, so that they delay no write. Stops at the first failure. */
  background(ops: readonly FsOp[]): Promise<void>
  /** Ends the threads. No step happens after it has resolved, and later jobs fail. */
  close(): Promise<void>
}

/** Tags an error with the step that failed. */
export function atStep(error: unknown, { op }: { readonly op: string }): Error {
  return Object.assign(error instanceof Error ? error : new Error(String(error)), { step: op })
}

/** The step at which an error has ended a job. */
export function stepOf(error: unknown): string | undefined {
  return (error as { readonly step?: string }).step
}

/**
 * Whether a job ended because of a full disk, and before a sync failed: after a failed sync the
 * system's reports are not reliable, for any reason.
 */
export function isFullJob(error: unknown): boolean {
  const step = stepOf(error)
  return isNoSpace(error) && ['write', 'zero', 'rename'].includes(step ?? '')
}

/** Runs one step synchronously. */
export function runOp(fs: Fs, op: Exclude<FsOp, { op: 'target' }>): void {
  switch (op.op) {
    case 'write':
      return writeAll(op.file, op.bytes, op.position)
    case 'read': {
      const got = readFully(op.file, op.into, op.position)
      op.into.fill(0, got)
      return
    }
    case 'zero':
      return fillZero(op.file, op.from, op.to)
    case 'datasync':
      return op.file.datasync()
    case 'sync':
      return op.file.sync()
    case 'close':
      return op.file.close()
    case 'rename':
      return fs.rename(op.from, op.to)
    case 'unlink':
      return fs.unlink(op.path)
    case 'syncDir':
      return fs.syncDir(op.path)
  }
}

/** Writes pieces one after the other, in one call unless a write is short. */
export function writeGathered(file: FsFile, pieces: readonly Uint8Array[], position: number): void {
  let rest = pieces.filter((piece) => piece.length > 0)
  let at = position
  while (rest.length > 0) {
    let written = file.writev(rest, at)
    if (written === 0)
      throw Object.assign(new Error('EIO: a write made no progress'), { code: 'EIO' })
    at += written
    const next: Uint8Array[] = []
    for (const piece of rest) {
      if (written >= piece.length) written -= piece.length
      else {
        next.push(piece.subarray(written))
        written = 0
      }
    }
    rest = next
  }
}
