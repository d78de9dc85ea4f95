// How entries and events look in `console.log` and `JSON.stringify`: keys and values as text or tuples instead of bytes.
import { decodeUtf8 } from '@quorate/core'
import { isBytes } from '@quorate/core/internal'
import { tupleOf } from '../tuple.ts'

/** The base of entries and events. Their own properties are their data. */
export class Readable {
  /** Bytes that are not UTF-8 become `{ base64 }`, as in the HTTP API. */
  toJSON(): object {
    const fields = Object.entries(this).filter(([, field]) => typeof field !== 'function')
    return Object.fromEntries(
      fields.map(([name, field]: [string, unknown]) => [
        name,
        !isBytes(field) ? field : (name === 'key' && tupleOf(field)) || readableBytes(field),
      ]),
    )
  }

  static {
    const value = this.prototype.toJSON
    Object.defineProperty(this.prototype, Symbol.for('nodejs.util.inspect.custom'), { value })
  }
}

/** The Base64 of bytes of any length. */
export function base64Of(bytes: Uint8Array): string {
  let binary = ''
  for (const byte of bytes) binary += String.fromCharCode(byte)
  return btoa(binary)
}

function readableBytes(bytes: Uint8Array): unknown {
  try {
    return decodeUtf8(bytes)
  } catch {
    return { base64: base64Of(bytes) }
  }
}
