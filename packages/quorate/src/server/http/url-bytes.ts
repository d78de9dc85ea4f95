// Keys in URLs are bytes, percent-encoded where they are not plain: what any client's own encoder writes
// for text is read back exactly, and so is every other byte.
import { QuorateError } from '@quorate/core'

/** A request's path and parameters, as it sent them: a `URL` would resolve `..`, which keys may contain. */
export interface RawUrl {
  /** The path, still encoded. */
  readonly path: string
  readonly query: Query
}

/** Splits the target of a request. */
export function rawUrl(target: string): RawUrl {
  const at = target.indexOf('?')
  if (at < 0) return { path: target, query: new Query('') }
  return { path: target.slice(0, at), query: new Query(target.slice(at + 1)) }
}

/**
 * The bytes of a percent-encoded text.
 *
 * @throws QuorateError `INVALID_ARGUMENT` where a `%` is no escape
 */
export function bytesOfUrl(text: string): Uint8Array {
  if (/%(?![0-9a-f]{2})/i.test(text)) {
    throw new QuorateError(
      'INVALID_ARGUMENT',
      'a % in a URL begins %00 to %FF: write %25 for itself',
    )
  }
  // Node passes other characters on as Latin-1: each is the byte that was sent.
  const latin = text.replaceAll(/%(..)/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  )
  return Uint8Array.from(Buffer.from(latin, 'latin1'))
}

/** The parameters of a URL. Names are text; each is there once at most. */
export class Query {
  readonly #values = new Map<string, string>()

  constructor(text: string) {
    for (const part of text.split('&').filter((each) => each !== '')) {
      const [, name = '', value = ''] = /^([^=]*)=?(.*)$/s.exec(part) ?? []
      if (this.#values.has(name)) throw invalid(`the parameter ${shown(name)} is there twice`)
      // Encoders of forms write a space as a plus, and a plus always as %2B.
      this.#values.set(name, value.replaceAll('+', '%20'))
    }
  }

  /** Refuses parameters that a request does not have. */
  allow(...names: readonly string[]): void {
    const other = [...this.#values.keys()].find((name) => !names.includes(name))
    if (other === undefined) return
    const known = names.length === 0 ? 'there are none' : `possible are ${names.join(', ')}`
    throw invalid(`the parameter ${shown(other)} is unknown; ${known}`)
  }

  /** Bytes, such as a key. */
  bytes(name: string): Uint8Array | undefined {
    const value = this.#values.get(name)
    return value === undefined ? undefined : bytesOfUrl(value)
  }

  /** Text of ASCII characters. */
  text(name: string): string | undefined {
    const bytes = this.bytes(name)
    return bytes === undefined ? undefined : Buffer.from(bytes).toString('latin1')
  }

  /** An integer within bounds. */
  integer(name: string, min: number, max: number): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const value = Number(text)
    if (/^\d+$/.test(text) && value >= min && value <= max) return value
    throw invalid(`${name} takes an integer from ${min} to ${max}`)
  }

  /** A switch: `true` or `false`. */
  flag(name: string): boolean {
    const text = this.text(name)
    if (text === undefined || text === 'false') return false
    if (text === 'true' || text === '') return true
    throw invalid(`${name} takes true or false`)
  }
}

function shown(name: string): string {
  return JSON.stringify(name.slice(0, 100))
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
