// Codecs for the two most common kinds of values, text and JSON.
import { ByteReader, QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Codec } from '@quorate/core'
import { exactJson, rejectUnknownOptions } from '@quorate/core/internal'

/** Options of {@link jsonCodec}. */
export interface JsonCodecOptions {
  /**
   * Accepts whatever `JSON.stringify` accepts, so that a `Date` is read back as a string.
   *
   * @defaultValue `false` for the writes of a view, otherwise `true`
   */
  readonly lossy?: boolean | undefined
}

/** On the `write` of a codec: the `write` for views. Shared by all copies of this package. */
const STRICT = Symbol.for('quorate.strictWrite')

/**
 * Creates a codec that stores values as JSON in UTF-8, without validating their type.
 *
 * Properties that are `undefined` are omitted.
 *
 * In a view of `at`, a write throws a `TypeError` if JSON would change the
 * value, as for a `Date`, a `Map`, a class instance or `NaN`. The error names the path of that
 * value.
 *
 * @example
 * ```ts
 * import { jsonCodec, type KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 *
 * const users = kv.at('users/', jsonCodec<{ name: string }>())
 * await users.put('1', { name: 'Ada' })
 * console.log((await users.get('1'))?.value.name) // Ada
 * ```
 *
 * @throws `INVALID_OPTIONS` if an option is unknown.
 */
export function jsonCodec<T>(options: JsonCodecOptions = {}): Codec<T> {
  rejectUnknownOptions(options, ['lossy'], 'jsonCodec')
  const { lossy } = options
  const write = jsonWriter(lossy === false ? exactJson : JSON.stringify)
  return {
    write: lossy === true ? write : Object.assign(write, { [STRICT]: jsonWriter(exactJson) }),
    read(reader) {
      const bytes = reader.raw(reader.remaining)
      try {
        return JSON.parse(decodeUtf8(bytes)) as T
      } catch (cause) {
        return lengthPrefixedJson(bytes, cause) as T
      }
    },
  }
}

/** A codec that refuses values which it would not restore, if `codec` can tell; otherwise `codec`. */
export function strictCodec<T>(codec: Codec<T>): Codec<T> {
  const write = (codec as { write: { [STRICT]?: Codec<T>['write'] } }).write[STRICT]
  return write === undefined ? codec : { write, read: (reader) => codec.read(reader) }
}

function jsonWriter(stringify: (value: unknown) => string | undefined): Codec<unknown>['write'] {
  return (writer, value) => {
    const text = stringify(value)
    if (text === undefined) throw new TypeError(`JSON cannot write a ${typeof value}`)
    writer.raw(encodeUtf8(text))
  }
}

/** Reads what `jsonCodec` of the runtime package has written, so that a program can correct its import. */
function lengthPrefixedJson(bytes: Uint8Array, cause: unknown): unknown {
  try {
    const reader = new ByteReader(bytes)
    const text = decodeUtf8(reader.bytes())
    reader.end()
    return JSON.parse(text)
  } catch {
    throw new QuorateError('MALFORMED', 'the value is not JSON', { cause })
  }
}

/**
 * Creates a codec that stores strings as UTF-8.
 *
 * Writing a string with a lone surrogate fails with `INVALID_ARGUMENT`.
 *
 * @example
 * ```ts
 * import { textCodec, type KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 *
 * const names = kv.at('names/', textCodec())
 * await names.put('1', 'Ada')
 * console.log((await names.get('1'))?.value) // Ada
 * ```
 */
export function textCodec(): Codec<string> {
  return {
    write(writer, value) {
      if (!value.isWellFormed()) {
        throw new QuorateError('INVALID_ARGUMENT', 'a value must not hold a lone surrogate')
      }
      writer.raw(encodeUtf8(value))
    },
    read: (reader) => decodeUtf8(reader.raw(reader.remaining)),
  }
}
