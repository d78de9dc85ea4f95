// ByteWriter and ByteReader: round trips, and MALFORMED errors for invalid input.
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  ByteReader,
  ByteWriter,
  decodeUtf8,
  encodeUtf8,
  equalBytes,
  isQuorateError,
} from '@quorate/core'
import { compareBytes, isBytes } from '@quorate/core/internal'

const safe = fc.nat({ max: Number.MAX_SAFE_INTEGER })

type Field =
  | { kind: 'uint8' | 'uint32' | 'uint53' | 'varint'; value: number }
  | { kind: 'bytes'; value: Uint8Array }
  | { kind: 'text'; value: string }

const field: fc.Arbitrary<Field> = fc.oneof(
  fc.record({ kind: fc.constant('uint8' as const), value: fc.nat(255) }),
  fc.record({ kind: fc.constant('uint32' as const), value: fc.nat(0xffffffff) }),
  fc.record({ kind: fc.constant('uint53' as const), value: safe }),
  fc.record({ kind: fc.constant('varint' as const), value: safe }),
  fc.record({ kind: fc.constant('bytes' as const), value: fc.uint8Array({ maxLength: 300 }) }),
  fc.record({
    kind: fc.constant('text' as const),
    value: fc.string({ unit: 'binary', maxLength: 100 }),
  }),
)

function write(writer: ByteWriter, item: Field): void {
  if (item.kind === 'bytes') writer.bytes(item.value)
  else if (item.kind === 'text') writer.text(item.value)
  else writer[item.kind](item.value)
}

describe('ByteWriter and ByteReader', () => {
  it('read back what was written, with no bytes left over', () => {
    fc.assert(
      fc.property(fc.array(field, { maxLength: 40 }), (fields) => {
        const writer = new ByteWriter(1)
        for (const item of fields) write(writer, item)
        const reader = new ByteReader(writer.finish())
        for (const item of fields) expect(reader[item.kind]()).toEqual(item.value)
        reader.end()
      }),
    )
  })

  it('refuse input that is truncated at any byte', () => {
    const writer = new ByteWriter()
    writer.varint(300)
    writer.text('name')
    writer.bytes(new Uint8Array(20))
    writer.uint53(2 ** 50)
    const bytes = writer.finish()
    for (let length = 0; length < bytes.length; length++) {
      const reader = new ByteReader(bytes.subarray(0, length))
      const read = (): void => {
        reader.varint()
        reader.text()
        reader.bytes()
        reader.uint53()
      }
      expect(read).toThrow(expect.objectContaining({ code: 'MALFORMED' }))
    }
  })

  it.each([
    ['a varint that never ends', [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], 'varint'],
    ['a varint over 2^53 - 1', [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x1f], 'varint'],
    ['a varint with a redundant byte', [0x80, 0x00], 'varint'],
    ['an integer over 2^53 - 1', [0, 0, 0, 0, 0, 0, 0x20, 0], 'uint53'],
    ['a length that exceeds the remaining input', [0xff, 0xff, 0xff, 0x7f, 1], 'bytes'],
    ['text that is not UTF-8', [2, 0xc3, 0x28], 'text'],
    ['text with an encoded surrogate', [3, 0xed, 0xa0, 0x80], 'text'],
  ] as const)('refuse %s', (_, bytes, kind) => {
    const reader = new ByteReader(Uint8Array.from(bytes))
    expect(() => reader[kind]()).toThrow(expect.objectContaining({ code: 'MALFORMED' }))
  })

  it.each([1, 2, 3, 4, 5, 6, 7])(
    'use one more byte as soon as a value is too large for a %i-byte varint',
    (length) => {
      const values = [128 ** length - 1, 128 ** length]
      const writer = new ByteWriter(0)
      for (const value of values) writer.varint(value)
      const ones = Array.from({ length: length - 1 }, () => 0xff)
      expect([...writer.view()]).toEqual([...ones, 0x7f, ...ones.map(() => 0x80), 0x80, 1])
      const reader = new ByteReader(writer.finish())
      expect([reader.varint(), reader.varint(), reader.remaining]).toEqual([...values, 0])
    },
  )

  it('accept the largest varint', () => {
    const writer = new ByteWriter()
    writer.varint(Number.MAX_SAFE_INTEGER)
    expect(writer.length).toBe(8)
    expect(new ByteReader(writer.finish()).varint()).toBe(Number.MAX_SAFE_INTEGER)
  })

  it('refuse an item count that exceeds the remaining bytes', () => {
    const writer = new ByteWriter()
    writer.varint(2 ** 40)
    writer.raw(new Uint8Array(100))
    expect(() => new ByteReader(writer.finish()).count(1)).toThrow(/cannot follow/)
  })

  it('throw only MALFORMED for random input', () => {
    fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 40 }),
        fc.array(field, { maxLength: 8 }),
        (bytes, plan) => {
          const reader = new ByteReader(bytes)
          try {
            for (const { kind } of plan) reader[kind]()
            return true
          } catch (error) {
            return isQuorateError(error, 'MALFORMED')
          }
        },
      ),
    )
  })

  it('refuse to write a number that is not an unsigned 53-bit integer', () => {
    const writer = new ByteWriter()
    for (const value of [-1, 0.5, Number.NaN, 2 ** 53]) {
      expect(() => writer.varint(value)).toThrow('53-bit')
      expect(() => writer.uint53(value)).toThrow('53-bit')
    }
  })

  it('overwrite four written bytes in place with setUint32', () => {
    const writer = new ByteWriter()
    writer.uint32(0)
    writer.text('after')
    writer.setUint32(0, 0xdeadbeef)
    expect(new ByteReader(writer.finish()).uint32()).toBe(0xdeadbeef)
    expect(() => writer.setUint32(writer.length - 3, 1)).toThrow('overwrites only')
  })
})

describe('byte strings', () => {
  it('are ordered by unsigned bytes, with a prefix before a longer string', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 6 }), fc.uint8Array({ maxLength: 6 }), (a, b) => {
        expect(Math.sign(compareBytes(a, b))).toBe(Math.sign(Buffer.compare(a, b)))
        expect(equalBytes(a, b)).toBe(Buffer.compare(a, b) === 0)
      }),
    )
  })

  it('convert to and from UTF-8 text without loss, including a byte order mark', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 80 }), (text) => {
        expect(decodeUtf8(encodeUtf8(text))).toBe(text)
      }),
    )
    expect(decodeUtf8(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61))).toBe('\ufeffa')
  })
})

describe('isBytes', () => {
  it('accepts only a Uint8Array, including a Uint8Array from another VM context', () => {
    const foreign = (code: string): unknown => runInNewContext(code)
    expect(foreign('new Uint8Array(2)')).not.toBeInstanceOf(Uint8Array)
    expect(isBytes(foreign('new Uint8Array(2)'))).toBe(true)
    expect(isBytes(Buffer.from('x'))).toBe(true)
    for (const code of [
      'new Int8Array(2)',
      'new DataView(new ArrayBuffer(2))',
      '[1]',
      '"x"',
      'null',
    ])
      expect(isBytes(foreign(code))).toBe(false)
    expect(isBytes({ [Symbol.toStringTag]: 'Uint8Array' })).toBe(false)
  })
})
