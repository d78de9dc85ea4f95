// The requests that stream a section from or to the host that runs it. Every request is safe to retry.
import { ByteWriter, decodeUtf8, encodeUtf8 } from '@quorate/core'

/** A request to one host. */
export type SectionRequest =
  /** Responds with the id of a new stream. */
  | {
      readonly op: 'section-open'
      readonly section: string
      readonly mode: 'export' | 'preview' | 'check' | 'import'
      readonly overwrite: boolean
      readonly pageBytes: number
      /** The time limit of the section's own requests. */
      readonly timeoutMs: number
      /** Whose share of the limit it takes; set by the host that the client has asked. */
      readonly user?: string | undefined
    }
  /** Transfers page number `step`, from 0. A step without `data` reads a page, or ends an upload. */
  | {
      readonly op: 'section-step'
      readonly stream: string
      readonly step: number
      readonly data?: Uint8Array | undefined
    }
  | { readonly op: 'section-close'; readonly stream: string }

/** The first byte of a response. A section's error travels as `failed`, because routers would retry an error reply. */
export const STATUS = { pending: 0, more: 1, done: 2, failed: 3 } as const

/** Encodes a response. */
export function response(status: number, body: Uint8Array = new Uint8Array(0)): Uint8Array {
  const writer = new ByteWriter(body.length + 1)
  writer.uint8(status)
  writer.raw(body)
  return writer.finish()
}

/** A value as UTF-8 JSON. */
export function toJson(value: unknown): Uint8Array {
  return encodeUtf8(JSON.stringify(value))
}

/** Parses UTF-8 JSON. */
export function fromJson(bytes: Uint8Array): unknown {
  return JSON.parse(decodeUtf8(bytes))
}
