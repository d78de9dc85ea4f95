// CRC-32C against the published check values and against the definition, bit by bit.
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { crc32c, encodeUtf8 } from '@quorate/core'

function byDefinition(bytes: Uint8Array): number {
  let crc = 0xffffffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  }
  return ~crc >>> 0
}

describe('crc32c', () => {
  it.each([
    ['the standard input "123456789"', encodeUtf8('123456789'), 0xe3069283],
    ['32 zero bytes (RFC 3720)', new Uint8Array(32), 0x8a9136aa],
    ['32 bytes of ones (RFC 3720)', new Uint8Array(32).fill(0xff), 0x62a8ab43],
    ['the bytes 0 to 31 (RFC 3720)', Uint8Array.from({ length: 32 }, (_, at) => at), 0x46dd794e],
    ['empty input', new Uint8Array(0), 0],
  ])('matches the known checksum of %s', (_, bytes, expected) =>
    expect(crc32c(bytes)).toBe(expected),
  )

  it('equals the bitwise definition at every length and offset', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 70 }), fc.nat(10), (bytes, from) => {
        const start = Math.min(from, bytes.length)
        expect(crc32c(bytes, 0, start)).toBe(byDefinition(bytes.subarray(start)))
      }),
    )
  })

  it('can continue from the checksum of the preceding bytes', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 50 }), fc.uint8Array({ maxLength: 50 }), (a, b) => {
        expect(crc32c(b, crc32c(a))).toBe(crc32c(Uint8Array.of(...a, ...b)))
      }),
    )
  })
})
