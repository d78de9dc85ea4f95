// Defaults that follow from the memory of this process.
import { spareBytes } from '@quorate/core'
import type { MemoryLimits } from '@quorate/core'
import { QUOTA_BYTES_MIN } from '../replica/quota.ts'

const MIB = 1_048_576
const LOG_WINDOWS_BYTES = 16 * MIB
const LOG_WINDOW_BYTES_MIN = 65_536

/** A third of the memory for data: writing or receiving a snapshot can hold a second copy, and garbage needs room. */
export function defaultQuotaBytes(limits: MemoryLimits): number {
  return Math.max(QUOTA_BYTES_MIN, Math.floor(spareBytes(limits) / 3 / MIB) * MIB)
}

/** How much log each of a store's shards keeps in memory. Small entries take several times their bytes on the heap. */
export function logWindowBytes({ heapBytes }: MemoryLimits, shards: number): number {
  return Math.max(
    LOG_WINDOW_BYTES_MIN,
    Math.floor(Math.min(LOG_WINDOWS_BYTES, heapBytes / 32) / shards),
  )
}
