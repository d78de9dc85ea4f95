// The thresholds of quotas, and the defaults that follow from the memory of this process.
import { QuorateError } from '@quorate/core'
import { spareBytes } from '@quorate/core/internal'
import type { MemoryLimits } from '@quorate/core/internal'

const MIB = 1_048_576
/** The smallest quota. */
export const QUOTA_BYTES_MIN: number = MIB
/** The part of the quota from which a host warns. */
export const WARNING_RATIO = 0.8
/** Concurrent writes take a full host slightly above its quota, and an equal host must be able to replace it. */
export const REPLACEMENT_RATIO = 1.0625
const LOG_WINDOWS_BYTES = 16 * MIB
const LOG_WINDOW_BYTES_MIN = 65_536

/** A third of the memory for data: writing or receiving a snapshot can hold a second copy, and garbage needs room. */
export function defaultQuotaBytes(limits: MemoryLimits): number {
  return Math.max(QUOTA_BYTES_MIN, Math.floor(spareBytes(limits) / 3 / MIB) * MIB)
}

/** How much log each of a store's shards keeps in memory. */
export function logWindowBytes({ heapBytes }: MemoryLimits, shards: number): number {
  return Math.max(
    LOG_WINDOW_BYTES_MIN,
    Math.floor(Math.min(LOG_WINDOWS_BYTES, heapBytes / 32) / shards),
  )
}

/** Returns the option `quotaBytes` if it is valid. */
export function checkQuotaBytes(quotaBytes: number): number {
  if (typeof quotaBytes === 'number' && quotaBytes >= QUOTA_BYTES_MIN) return quotaBytes
  const message = `quotaBytes must be a number of at least ${QUOTA_BYTES_MIN}, or Infinity for no quota, got ${String(quotaBytes)}`
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** A size for messages. */
export function mebibytes(bytes: number): string {
  return `${(bytes / MIB).toFixed(1)} MiB`
}
