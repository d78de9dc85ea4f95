// Lets the write buffer of LevelDB grow with the database. Random gets, which remain for reads that cannot be preloaded,
// make LevelDB merge each flushed buffer into all levels. A larger buffer means fewer flushes.
//
// The size of the buffer is fixed while the database is open, but it takes memory only as it fills. The database is
// therefore opened with the largest size, and flushed early while it is small.
import { memoryLimits } from '@quorate/core/internal'
import { AMPLE_FREE_BYTES } from '@quorate/runtime/internal'

const MIB = 1_048_576
const BUFFER_BYTES = { min: 32 * MIB, max: 128 * MIB }
/** The buffer takes at most this part of the database, and of the machine's memory. */
const BUFFER_RATIO = 1 / 16

/** The size with which the database is opened. */
export function largestBufferBytes(totalBytes: number = memoryLimits().totalBytes): number {
  return Math.floor(clamp(BUFFER_RATIO * totalBytes))
}

/** The size at which the buffer is flushed. Larger flushes need more free space for their compactions. */
export function bufferBytes(databaseBytes: number, freeBytes: number): number {
  const fitting = (freeBytes / AMPLE_FREE_BYTES) * BUFFER_BYTES.min
  return clamp(Math.min(BUFFER_RATIO * databaseBytes, fitting))
}

function clamp(bytes: number): number {
  return Math.min(Math.max(bytes, BUFFER_BYTES.min), BUFFER_BYTES.max)
}
