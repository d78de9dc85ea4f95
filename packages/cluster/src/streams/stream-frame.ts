// The requests that carry a stream (ADR 74). A client keeps one `receive` in flight, which is the host's credit for one
// message, and at most one `send`. This works on any request channel, even one that loses or reorders frames.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'

const TYPES = ['open', 'send', 'receive', 'close'] as const

/** A host without a message responds to `receive` within this time, so that silence means failure. */
export const HEARTBEAT_MS = 1_500
/** The longest timeout of a stream request, reached on slow links. */
export const STREAM_TIMEOUT_MAX_MS = 32_000

/** One request of a stream. */
export interface StreamFrame {
  readonly type: (typeof TYPES)[number]
  /** Assigned by the host, in its response to `open`. */
  readonly stream: number
  /** The number of earlier requests of this type. */
  readonly sequence: number
  readonly message?: Uint8Array | undefined
}

/** Encodes a request. */
export function encodeStreamFrame({ type, stream, sequence, message }: StreamFrame): Uint8Array {
  const writer = new ByteWriter(24 + (message?.length ?? 0))
  writer.uint8(TYPES.indexOf(type))
  writer.varint(stream)
  writer.varint(sequence)
  if (message !== undefined) writer.raw(message)
  return writer.finish()
}

/** Decodes a request, or throws `MALFORMED`. */
export function decodeStreamFrame(
  bytes: Uint8Array,
): StreamFrame & { readonly message: Uint8Array } {
  const reader = new ByteReader(bytes)
  const type = TYPES[reader.uint8()]
  if (type === undefined) throw new QuorateError('MALFORMED', 'unknown type of stream request')
  return {
    type,
    stream: reader.varint(),
    sequence: reader.varint(),
    message: reader.raw(reader.remaining),
  }
}
