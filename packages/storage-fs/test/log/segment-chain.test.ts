// Preallocation of a segment of the maximum size, on a fake file that stores only its size.
import { expect, it } from 'vitest'
import { SEGMENT_BYTES_MAX } from '../../src/format/layout.ts'
import { SegmentChain } from '../../src/log/segment-chain.ts'

it('restoring the preallocated space of a segment does not grow it beyond the maximum segment size', () => {
  const offset = SEGMENT_BYTES_MAX - 1000
  let size = offset
  const file = {
    size: () => size,
    sync: () => {},
    writev([bytes]: readonly Uint8Array[], position: number): number {
      size = position + bytes!.length
      return bytes!.length
    },
  }
  const log = { segments: [{ header: { store: new Uint8Array(16), seq: 1 }, file }], offset }
  const parts = [{ sizes: { bytes: SEGMENT_BYTES_MAX } }, log] as unknown
  const chain = new SegmentChain(...(parts as ConstructorParameters<typeof SegmentChain>))
  chain.restoreRoom()
  expect(chain.size).toBe(SEGMENT_BYTES_MAX)
})
