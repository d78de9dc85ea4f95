// The digests of recovery reports must equal those of earlier releases, which used `node:crypto`.
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { sha256 } from '../../src/recovery/sha256.ts'

test('sha256 equals that of Node at every length around a block boundary, and for a large input', () => {
  const lengths = [...Array.from({ length: 200 }, (_, length) => length), 100_000]
  const differing = lengths.filter((length) => {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 131 + length)
    return sha256(bytes) !== createHash('sha256').update(bytes).digest('hex')
  })
  expect(differing).toEqual([])
})
