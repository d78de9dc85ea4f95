// The envelope of requests, replies, commands and manifests: a version, a head in JSON, and a binary body.
import type { ErrorCode } from '@quorate/core'
import { ByteReader, ByteWriter, isQuorateError, QuorateError } from '@quorate/core'

const VERSION = 1
/** Marks the manifest and snapshots of a partition that evicts producers. */
export const EVICTING_VERSION = 2
/** V8 keeps arrays up to this size on its heap, which is much cheaper, until a view of them is taken. */
const SMALL_BYTES = 64
export const EMPTY: Uint8Array = new Uint8Array(0)

export interface Message<Head> {
  readonly head: Head
  readonly body: Uint8Array
}

interface Failure {
  readonly code: ErrorCode
  readonly message: string
  readonly retryable: boolean
  readonly details: Readonly<Record<string, unknown>>
}

export function pack(
  head: object,
  body: Uint8Array = EMPTY,
  version: number = VERSION,
): Uint8Array {
  const json = JSON.stringify(head)
  const writer = new ByteWriter(json.length + body.length + 8)
  writer.uint8(version)
  writer.text(json)
  writer.raw(body)
  return writer.length <= SMALL_BYTES ? writer.finish() : writer.view()
}

/** Splits a message. Of its head, only that it is an object is checked. */
export function unpack<Head>(
  bytes: Uint8Array,
  mismatch: ErrorCode = 'WIRE_VERSION_MISMATCH',
  versionMax: number = VERSION,
): Message<Head> {
  const reader = new ByteReader(bytes)
  const version = reader.uint8()
  if (version < VERSION || version > versionMax) {
    throw new QuorateError(
      mismatch,
      `data of version ${version}, not ${versionMax}; upgrade @quorate/log`,
    )
  }
  try {
    const head: unknown = JSON.parse(reader.text())
    if (typeof head !== 'object' || head === null) throw new TypeError('not an object')
    return {
      head: head as Head,
      body: reader.remaining === 0 ? EMPTY : reader.raw(reader.remaining),
    }
  } catch (cause) {
    throw new QuorateError('MALFORMED', 'the head of a message is not a JSON object', { cause })
  }
}

/** An error as a reply. One without a code is a bug, whose effect is unknown. */
export function packFailure(error: unknown): Uint8Array {
  const { code, message, retryable, details } = isQuorateError(error)
    ? error
    : new QuorateError('OUTCOME_UNKNOWN', String(error))
  return pack({ error: { code, message, retryable, details } satisfies Failure })
}

/** The reply to a command that had no effect. */
export function refusal(
  code: ErrorCode,
  message: string,
  details?: Failure['details'],
): Uint8Array {
  return packFailure(new QuorateError(code, message, { details }))
}

/** Splits a reply, or throws the error in it. */
export function unpackReply<Head>(bytes: Uint8Array): Message<Head> {
  const reply = unpack<Head & { readonly error?: Failure }>(bytes)
  const { error } = reply.head
  if (error !== undefined) throw new QuorateError(error.code, error.message, error)
  return reply
}

/** A frame between a client and a host: the number of the call, then a message. */
export function numbered(call: number, message: Uint8Array): Uint8Array {
  const writer = new ByteWriter(message.length + 8)
  writer.varint(call)
  writer.raw(message)
  return writer.view()
}

/** Splits such a frame; `undefined` if it is malformed. */
export function unnumbered(frame: Uint8Array): Message<number> | undefined {
  const reader = new ByteReader(frame)
  try {
    return { head: reader.varint(), body: reader.raw(reader.remaining) }
  } catch {
    return undefined
  }
}

export function concat(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array
  const writer = new ByteWriter(parts.reduce((sum, { length }) => sum + length, 1))
  for (const part of parts) writer.raw(part)
  return writer.view()
}

/** The error that stops a replica at a command of a later release: skipping it would make replicas differ. */
export function unknownCommand(): QuorateError {
  return new QuorateError(
    'STATE_MACHINE_FAILED',
    'an unknown command; upgrade @quorate/log on this host',
  )
}
