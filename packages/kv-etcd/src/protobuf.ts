// The part of Protocol Buffers that etcd's messages need. A message is a table of fields, and the compiler
// holds the table to the type.
import { ByteReader, ByteWriter, QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'

const VARINT = 0
const FIXED64 = 1
const BYTES = 2
const FIXED32 = 5

/** Turns a message into bytes and back. */
export interface Message<T> {
  /** The bytes of a message; absent fields have their default. */
  encode(value: Partial<T>): Uint8Array
  /** The message of bytes; unknown fields are skipped. */
  decode(bytes: Uint8Array): T
}

/** How one field is written. */
export interface Field<T> {
  readonly number: number
  /** The value of a field that is absent. */
  readonly none: T
  write(writer: ByteWriter, value: T): void
  /** Reads an occurrence of the field; `before` is what earlier ones gave. */
  read(value: bigint | Uint8Array, before: T): T
}

/** Makes a message of a field for each property. */
export function message<T extends object>(fields: {
  readonly [Name in keyof T]-?: Field<T[Name]>
}): Message<T> {
  const table = Object.entries(fields) as [keyof T, Field<unknown>][]
  const byNumber = new Map(table.map((entry) => [entry[1].number, entry]))
  const empty = Object.fromEntries(table.map(([name, { none }]) => [name, none])) as T
  return {
    encode(value) {
      const writer = new ByteWriter(64)
      for (const [name, field] of table) {
        if (value[name] !== undefined) field.write(writer, value[name])
      }
      return writer.finish()
    },
    decode(bytes) {
      const reader = new ByteReader(bytes)
      const found = { ...empty }
      while (reader.remaining > 0) {
        const tag = Number(readVarint(reader))
        const value = readValue(reader, tag & 7)
        const entry = byNumber.get(tag >>> 3)
        if (entry === undefined) continue
        const [name, field] = entry
        found[name] = field.read(value, found[name]) as T[keyof T]
      }
      return found
    },
  }
}

/** A whole number within ±(2^53 − 1): sizes, revisions, enumerations. */
export function int(number: number): Field<number> {
  return {
    number,
    none: 0,
    write(writer, value) {
      if (value === 0) return
      writer.varint(number * 8 + VARINT)
      writer.varint(value)
    },
    read(value) {
      const found = Number(BigInt.asIntN(64, bigintOf(value)))
      if (Number.isSafeInteger(found)) return found
      throw malformed('a number over 2^53 - 1')
    },
  }
}

/** A number of 64 bits that names something. */
export function id(number: number): Field<bigint> {
  return {
    number,
    none: 0n,
    write(writer, value) {
      if (value === 0n) return
      writer.varint(number * 8 + VARINT)
      let rest = BigInt.asUintN(64, value)
      for (; rest >= 0x80n; rest >>= 7n) writer.uint8(Number(rest & 0x7fn) | 0x80)
      writer.uint8(Number(rest))
    },
    read: (value) => bigintOf(value),
  }
}

/** Whether something holds. */
export function bool(number: number): Field<boolean> {
  return {
    number,
    none: false,
    write(writer, value) {
      if (!value) return
      writer.varint(number * 8 + VARINT)
      writer.uint8(1)
    },
    read: (value) => bigintOf(value) !== 0n,
  }
}

/** Bytes: those that are read are a view of the message. */
export function bytes(number: number): Field<Uint8Array> {
  return {
    number,
    none: new Uint8Array(0),
    write: (writer, value) => (value.length === 0 ? undefined : writeBytes(writer, number, value)),
    read: (value) => bytesOf(value),
  }
}

export function text(number: number): Field<string> {
  return {
    number,
    none: '',
    write(writer, value) {
      if (value !== '') writeBytes(writer, number, encodeUtf8(value))
    },
    read: (value) => decodeUtf8(bytesOf(value)),
  }
}

/** A message in a message. */
export function part<T>(number: number, of: Message<T>): Field<T | undefined> {
  return {
    number,
    none: undefined,
    write(writer, value) {
      if (value !== undefined) writeBytes(writer, number, of.encode(value))
    },
    read: (value) => of.decode(bytesOf(value)),
  }
}

/** Any number of messages. */
export function parts<T>(number: number, of: () => Message<T>): Field<readonly T[]> {
  return list(
    number,
    (value) => of().encode(value),
    (found) => of().decode(found),
  )
}

/** Any number of texts. */
export function texts(number: number): Field<readonly string[]> {
  return list(number, encodeUtf8, decodeUtf8)
}

function list<T>(
  number: number,
  toBytes: (value: T) => Uint8Array,
  fromBytes: (found: Uint8Array) => T,
): Field<readonly T[]> {
  const none: readonly T[] = []
  return {
    number,
    none,
    write(writer, values) {
      for (const value of values) writeBytes(writer, number, toBytes(value))
    },
    read(value, before) {
      const all = before === none ? [] : (before as T[])
      all.push(fromBytes(bytesOf(value)))
      return all
    },
  }
}

function writeBytes(writer: ByteWriter, number: number, value: Uint8Array): void {
  writer.varint(number * 8 + BYTES)
  writer.bytes(value)
}

function readValue(reader: ByteReader, wire: number): bigint | Uint8Array {
  if (wire === VARINT) return readVarint(reader)
  if (wire === BYTES) return reader.raw(Number(readVarint(reader)))
  if (wire === FIXED64) return reader.raw(8)
  if (wire === FIXED32) return reader.raw(4)
  throw malformed(`a field of the unknown type ${wire}`)
}

function readVarint(reader: ByteReader): bigint {
  // Nearly all are small.
  let low = 0
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = reader.uint8()
    low += (byte & 0x7f) << shift
    if (byte < 0x80) return BigInt(low)
  }
  let value = BigInt(low)
  for (let shift = 28n; shift < 70n; shift += 7n) {
    const byte = reader.uint8()
    value |= BigInt(byte & 0x7f) << shift
    if (byte < 0x80) return BigInt.asUintN(64, value)
  }
  throw malformed('a number of more than ten bytes')
}

function bigintOf(value: bigint | Uint8Array): bigint {
  if (typeof value === 'bigint') return value
  throw malformed('bytes in the place of a number')
}

function bytesOf(value: bigint | Uint8Array): Uint8Array {
  if (typeof value !== 'bigint') return value
  throw malformed('a number in the place of bytes')
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed message of etcd: ${what}`)
}
