// Changes of a shard whose values are on disk. The history outlives the records of those values, so it
// gets copies, and one command can remove or touch more of them than fit into memory.
import type { RawKey } from '../key.ts'
import type { Change } from './change.ts'
import { StoredOnDisk, valueLength } from './stored.ts'
import type { Stored } from './stored.ts'

/** A new lifetime for a value that has not been read. */
export class TouchOnDisk implements Change {
  readonly revision: number
  readonly key: RawKey
  readonly stored: StoredOnDisk
  readonly before: Stored | undefined

  constructor(revision: number, key: RawKey, stored: StoredOnDisk, before: Stored | undefined) {
    this.revision = revision
    this.key = key
    this.stored = stored
    this.before = before
  }

  get value(): Uint8Array {
    return this.stored.value
  }
}

/**
 * The changes of one command with their values in memory; `undefined` where those alone exceed what the history keeps.
 * What keys held before is not read where it exceeds that: the history drops it by its length.
 */
export function inMemory(changes: readonly Change[], bytesMax: number): Change[] | undefined {
  let [bytes, oldBytes] = [0, 0]
  for (const change of changes) {
    if (change instanceof TouchOnDisk) bytes += change.stored.length
    oldBytes += valueLength(change.before)
  }
  if (bytes > bytesMax) return undefined
  return changes.map((change) => {
    const { revision, key, value, before, handover } = change
    if (!(before instanceof StoredOnDisk) || oldBytes > bytesMax) {
      return { revision, key, value, before, handover }
    }
    return { revision, key, value, before: { version: before.version, value: before.value } }
  })
}
