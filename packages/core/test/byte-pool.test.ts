// Arrays from a pool share buffers, but never bytes.
import { expect, test } from 'vitest'
import { BytePool } from '../src/internal.ts'

test('BytePool packs short copies into shared buffers without changing their content', () => {
  const pool = new BytePool()
  const originals = Array.from({ length: 200 }, (_, at) => new Uint8Array(at).fill(at))
  const copies = originals.map((bytes) => pool.copy(bytes))
  expect(copies).toEqual(originals)
  expect(new Set(copies.map(({ buffer }) => buffer)).size).toBeLessThan(20)
  expect(pool.allocate(5_000).buffer.byteLength).toBe(5_000)
})
