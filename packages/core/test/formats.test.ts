// The bytes that disks and peers of other versions hold. A change of writer and reader together passes
// every round trip, and only these tests notice it.
import { describe, expect, test } from 'vitest'
import type { Membership } from '@quorate/core'
import {
  ByteReader,
  ByteWriter,
  crc32c,
  decode,
  decodeUtf8,
  encode,
  encodeUtf8,
  entryBytes,
  entryCodec,
  membershipCodec,
  snapshotId,
  snapshotMetaCodec,
} from '@quorate/core'

const hex = (text: string): Uint8Array =>
  Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'))

const malformed = expect.objectContaining({ code: 'MALFORMED' }) as Error

describe('byte format:', () => {
  test.each([
    ['uint32', 0x81020304, '04030281'],
    ['uint53', 2 ** 32 + 2, '02000000 01000000'],
    ['uint53', Number.MAX_SAFE_INTEGER, 'ffffffff ffff1f00'],
    ['varint', 0, '00'],
    ['varint', 127, '7f'],
    ['varint', 128, '8001'],
    ['varint', 2 ** 35, '808080808001'],
  ] as const)('the %s value %d is encoded as the hex bytes %s', (kind, value, bytes) => {
    const writer = new ByteWriter()
    writer[kind](value)
    expect(writer.finish()).toEqual(hex(bytes))
    expect(new ByteReader(hex(bytes))[kind]()).toBe(value)
  })

  test('a string of any length is encoded as its byte length followed by UTF-8', () => {
    for (const length of [0, 30, 31, 32, 63, 64, 65, 127, 128, 300]) {
      for (const last of ['', '\x7f', '\x80', '\xff', '€', '😀']) {
        const text = 'x'.repeat(length) + last
        const utf8 = new TextEncoder().encode(text)
        const [asText, asBytes] = [new ByteWriter(0), new ByteWriter(0)]
        asText.text(text)
        asBytes.bytes(utf8)
        expect([encodeUtf8(text), asText.finish()]).toEqual([utf8, asBytes.finish()])
        expect([decodeUtf8(utf8), new ByteReader(asText.finish()).text()]).toEqual([text, text])
      }
    }
    expect(encodeUtf8('\ud800')).toEqual(hex('efbfbd'))
    expect(() => decodeUtf8(hex('80'))).toThrow(malformed)
  })

  test('an item count is accepted only if the remaining bytes can hold that many items', () => {
    expect(new ByteReader(hex('02 000000 000000')).count(3)).toBe(2)
    expect(() => new ByteReader(hex('02 000000 0000')).count(3)).toThrow(malformed)
  })

  test('a varint of 2^53 is refused', () => {
    expect(() => new ByteReader(hex('8080808080808010')).varint()).toThrow(malformed)
  })

  test('a writer returns a copy from finish(), but its shared buffer from view()', () => {
    const writer = new ByteWriter(4)
    writer.uint32(1)
    const [copy, view] = [writer.finish(), writer.view()]
    writer.reset()
    writer.uint8(9)
    expect([copy, view, writer.view()]).toEqual([hex('01000000'), hex('09000000'), hex('09')])
  })

  test('a reader never reads beyond its slice of a larger buffer', () => {
    const buffer = hex('ee 020708 09 ee')
    const reader = new ByteReader(buffer.subarray(1, 5))
    const bytes = reader.bytes()
    expect([bytes, reader.offset, reader.remaining]).toEqual([hex('0708'), 3, 1])
    expect(bytes.buffer).toBe(buffer.buffer)
    expect(() => reader.raw(2)).toThrow(malformed)
  })

  test('a checksum covers only the given range', () => {
    const bytes = Uint8Array.from({ length: 30 }, (_, at) => at * 7)
    for (let end = 3; end <= bytes.length; end++) {
      expect(crc32c(bytes, 5, 3, end)).toBe(crc32c(bytes.slice(3, end), 5))
    }
  })
})

describe('stored format:', () => {
  const membership: Membership = {
    version: 7,
    voters: ['a', 'b'],
    learners: ['c'],
    witnesses: ['b'],
    outgoing: ['d', 'e'],
    learnersNext: ['e'],
  }
  const members = '07 02 0161 0162 01 0163 01 0162 02 0164 0165 01 0165'

  test.each([
    ['command', '00'],
    ['noop', '01'],
    ['membership', '02'],
  ] as const)('a %s entry is encoded as the expected bytes', (kind, byte) => {
    const entry = { index: 3, epoch: 4, kind, payload: hex('aabb') }
    expect(encode(entryCodec, entry)).toEqual(hex(`03 04 ${byte} 02aabb`))
    expect(entryBytes(entry)).toBe(2)
  })

  test('a membership is encoded as the expected bytes', () => {
    expect(encode(membershipCodec, membership)).toEqual(hex(members))
  })

  test.each([
    ['unsorted ids', '02 0162 0161'],
    ['duplicate ids', '02 0161 0161'],
    ['an id with an invalid character', '01 012f'],
  ])('a membership is refused if any of its lists has %s', (_name, list) => {
    for (let before = 0; before < 5; before++) {
      const bytes = hex(`01 ${'00'.repeat(before)} ${list} ${'00'.repeat(4 - before)}`)
      expect(() => decode(membershipCodec, bytes)).toThrow(malformed)
    }
  })

  test('snapshot metadata is encoded as the expected bytes', () => {
    const meta = { id: 's', index: 3, epoch: 4, sizeBytes: 5, checksum: 6, membership }
    expect(encode(snapshotMetaCodec, meta)).toEqual(hex(`0173 03 04 05 06000000 ${members}`))
    expect(snapshotId(10, 11, 300, 0xfffffffe)).toBe('a-b-12c-fffffffe')
  })
})
