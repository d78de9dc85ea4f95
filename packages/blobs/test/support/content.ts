// Reproducible content for blobs, and its hashes.
import { createHash } from 'node:crypto'
import type { BlobGetOptions, Blobs } from '../../src/index.ts'

export function content(seed: number | string, bytes: number): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(String(seed)).digest()
}

export function sha256(bytes: Uint8Array | string): string {
  return createHash('sha256').update(bytes).digest('hex')
}

export async function digestOf(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

/** The hash of what `get` delivers. */
export async function readDigest(
  blobs: Blobs,
  name: string,
  options?: BlobGetOptions,
): Promise<string | undefined> {
  const found = await blobs.get(name, options)
  return found && digestOf(found.body)
}

/** Distinct mebibytes, all in the same buffer. */
export function* mebibytes(seed: string, count: number): Generator<Uint8Array> {
  const chunk = content(seed, 1 << 20)
  for (let index = 0; index < count; index++) {
    chunk.writeUInt32BE(index)
    yield chunk
  }
}
