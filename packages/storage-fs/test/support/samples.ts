// Small entries, snapshots and storages, cheap enough for tests that create thousands.
import { createRandom } from '@quorate/core'
import type { Entry, LogStorage, SnapshotMeta } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import type { FsStorage } from '../../src/fs-storage.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import { contextWith, storageOver } from './crash-run.ts'

export const ALGORITHM = { name: 'test', format: 1 }
export const MEMBERSHIP = {
  version: 1,
  voters: ['a'],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

/** An entry whose payload is filled with its index. */
export function entry(index: number, bytes = 900): Entry {
  return { index, epoch: 1, kind: 'command', payload: new Uint8Array(bytes).fill(index) }
}

/** An open storage in segments of 16 KiB, as `storageOver` makes it. */
export async function opened(
  fs: CrashFs,
  options: FsStorageOptions = {},
  clock = new ManualClock(queueMicrotask),
): Promise<FsStorage> {
  const storage = storageOver(fs, createRandom(1), options)
  await storage.open(contextWith(clock))
  return storage
}

/** Finishes a snapshot without recording it in the log. */
export async function snapshotAt(log: LogStorage, index: number, bytes = 1): Promise<SnapshotMeta> {
  const writer = await log.snapshotWriter({ index, epoch: 1, membership: MEMBERSHIP })
  await writer.write(new Uint8Array(bytes).fill(index))
  return writer.finish()
}

/** Writes entries from 1 on, and compacts so often that almost all records are garbage. */
export async function workOn(log: LogStorage, entries: number): Promise<void> {
  let seq = 0
  for (let index = 1; index <= entries; index++) {
    await log.write({ seq: ++seq, append: [entry(index)] })
    if (index % 15 !== 0) continue
    const snapshot = await snapshotAt(log, index)
    await log.write({ seq: ++seq, append: [], snapshot, compactTo: index })
  }
}

/** How many segments the log has. */
export function segmentCount(fs: CrashFs): number {
  return fs.readdir('/data/log').filter((name) => name.endsWith('.seg')).length
}

/** Lets pending promises settle. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** An error as the system throws it. */
export function failure(code: string): Error {
  return Object.assign(new Error(code), { code })
}
