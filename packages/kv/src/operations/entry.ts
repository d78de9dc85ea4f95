// Values on their way in and out of a store: entries as callers see them, and the two ways in
// which a value can be bytes.
import { ByteReader, decodeUtf8, encode } from '@quorate/core'
import type { Codec } from '@quorate/core'
import { checkedValue, valueBytes } from '../key.ts'
import type { KvEntry, KvValue } from '../kv.ts'
import type { FoundValue } from '../machine/result.ts'

/** How values become bytes and back. */
export interface ValueFormat<In, Out> {
  /** The bytes of a value, checked against a limit; default `kvLimits.valueBytesMax`. */
  toBytes(value: In, limit?: number): Uint8Array
  fromBytes(bytes: Uint8Array): Out
}

/** Bytes and strings in, bytes out. */
export const plainValues: ValueFormat<KvValue, Uint8Array> = {
  toBytes: valueBytes,
  fromBytes: (bytes) => bytes,
}

/** Values of a codec, in and out. */
export function codecValues<T>(codec: Codec<T>): ValueFormat<T, T> {
  return {
    toBytes: (value, limit) => checkedValue(encode(codec, value), limit),
    fromBytes(bytes) {
      const reader = new ByteReader(bytes)
      const value = codec.read(reader)
      reader.end()
      return value
    },
  }
}

/**
 * Makes an entry of what a transaction found. Its answer is part of the replicated state of a leader on
 * this host, so the entry gets a copy that its owner may change.
 */
export function answeredEntry<Out>(
  format: ValueFormat<never, Out>,
  key: Uint8Array,
  { version, value }: FoundValue,
): KvEntry<Out> {
  return entryOf(format, key, { version, value: new Uint8Array(value) })
}

/** Makes an entry of a key and what was found there. */
export function entryOf<Out>(
  format: ValueFormat<never, Out>,
  key: Uint8Array,
  found: FoundValue,
): KvEntry<Out> {
  const bytes = found.value
  const entry = {
    key,
    value: format.fromBytes(bytes),
    version: found.version,
    text: () => decodeUtf8(bytes),
    keyText: () => decodeUtf8(key),
  }
  return found.ttlMs ? { ...entry, ttlMs: found.ttlMs } : entry
}
