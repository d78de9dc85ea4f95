// Reads a block in chunks and checks it against its hash, whether it comes from a disk or from another host.
import { createHash } from 'node:crypto'
import { QuorateError } from '@quorate/core'
import { BLOCK_BYTES_MAX } from '../options.ts'

/** The largest chunk. Chunks share connections with heartbeats, which a whole block would delay. */
export const CHUNK_BYTES = 262_144

/**
 * The chunks of a block. The caller must not use any of them before the iteration has ended.
 *
 * @throws QuorateError `STORAGE_CORRUPT` after the last chunk if they do not match the hash
 */
export async function* verifiedChunks(
  hash: string,
  read: (offset: number, length: number) => Promise<Uint8Array>,
  chunkBytes: number = CHUNK_BYTES,
): AsyncGenerator<Uint8Array> {
  const digest = createHash('sha256')
  for (let offset = 0; offset <= BLOCK_BYTES_MAX; offset += chunkBytes) {
    const chunk = await read(offset, chunkBytes)
    digest.update(chunk)
    if (chunk.length > 0) yield chunk
    if (chunk.length < chunkBytes) break
  }
  if (digest.digest('hex') !== hash) {
    throw new QuorateError('STORAGE_CORRUPT', `a replica of block ${hash} does not match its hash`)
  }
}
