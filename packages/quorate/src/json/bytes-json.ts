// Bytes in JSON and back: text where they are well-formed UTF-8, otherwise `{"base64": …}`.

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Bytes as JSON has them. */
export type BytesJson = string | { readonly base64: string }

/** Bytes as JSON: text where they are well-formed UTF-8, otherwise `{"base64": …}`. */
export function bytesAsJson(bytes: Uint8Array): BytesJson {
  const text = textOf(bytes)
  return text ?? { base64: Buffer.from(bytes).toString('base64') }
}

/**
 * The bytes of `{"base64": …}`; `undefined` for anything else, such as an object with more fields, which would
 * be lost, or a text that was cut.
 */
export function bytesOfJson(value: unknown): Uint8Array | undefined {
  if (typeof value !== 'object' || value === null || !('base64' in value)) return undefined
  const { base64, ...others } = value
  if (typeof base64 !== 'string' || Object.keys(others).length > 0) return undefined
  const [, digits = '', padding = ''] = /^([A-Za-z0-9+/]*)(={0,2})$/.exec(base64) ?? []
  const isWhole = digits.length % 4 !== 1 && (padding === '' || base64.length % 4 === 0)
  if (digits + padding !== base64 || !isWhole) return undefined
  return Uint8Array.from(Buffer.from(base64, 'base64'))
}

/** The text of well-formed UTF-8 bytes. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes)
  } catch {
    return undefined
  }
}
