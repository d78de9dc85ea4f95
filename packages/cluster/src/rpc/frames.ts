// Frames of length-prefixed records. Many requests share a frame, and responses arrive in any order.
import { ByteReader, ByteWriter, QuorateError, encodeUtf8 } from '@quorate/core'
import type { Lineage } from '../protocol/lineage.ts'
import { okReply, readReply, writeReply } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'

/** The id of the response to the handshake. */
export const WELCOME_RECORD = 0
// The ids of records that a host sends unasked. A client that does not know one ignores it as a response to no request.
export const CLUSTER_RECORD: number = Number.MAX_SAFE_INTEGER
export const MESSAGE_RECORD: number = CLUSTER_RECORD - 1
/** Tells a client that the host is still receiving one of its frames. */
export const PROGRESS_RECORD: number = CLUSTER_RECORD - 2
/** The JSON of a {@link Lineage}. Clients of release 0.8.0 read only the IDs in {@link CLUSTER_RECORD}. */
export const LINEAGE_RECORD: number = CLUSTER_RECORD - 3

/** Gathers records for one frame. A store's subclass adds its handshake, and requests that begin with their id. */
export class FrameBuilder {
  readonly #writer = new ByteWriter(4_096)

  /** Bytes gathered. */
  get length(): number {
    return this.#writer.length
  }

  /** Names the host's cluster. For a cluster in memory that was never restored, the IDs say everything. */
  lineage(lineage: Lineage): void {
    const { ids, isDurable, restoredFrom } = lineage
    if (isDurable === true || restoredFrom !== undefined)
      this.reply(LINEAGE_RECORD, okReply(0, encodeUtf8(JSON.stringify(lineage))))
    if (ids.length > 0) this.reply(CLUSTER_RECORD, okReply(0, encodeUtf8(ids.join(' '))))
  }

  /** Adds a response. */
  reply(id: number, reply: Reply): void {
    this.record((writer) => {
      writer.varint(id)
      writeReply(writer, reply)
    })
  }

  /** Returns the frame and starts a new one. */
  take(): Uint8Array {
    const frame = this.#writer.finish()
    this.#writer.reset()
    return frame
  }

  protected record(write: (writer: ByteWriter) => void): void {
    const at = this.#writer.length
    this.#writer.uint32(0)
    try {
      write(this.#writer)
    } catch (error) {
      // Other calls share the frame: half a record would end the connection of them all.
      const before = this.#writer.view().slice(0, at)
      this.#writer.reset()
      this.#writer.raw(before)
      throw error
    }
    this.#writer.setUint32(at, this.#writer.length - at - 4)
  }
}

/** A frame with only a {@link PROGRESS_RECORD}. */
export function progressFrame(): Uint8Array {
  const frame = new FrameBuilder()
  frame.reply(PROGRESS_RECORD, okReply(0, new Uint8Array(0)))
  return frame.take()
}

/**
 * Visits each record of a frame.
 *
 * @throws QuorateError `MALFORMED` where the frame is not made of whole records
 */
export function eachRecord(frame: Uint8Array, visit: (record: Uint8Array) => void): void {
  const reader = new ByteReader(frame)
  if (reader.remaining === 0) throw new QuorateError('MALFORMED', 'malformed frame: an empty frame')
  while (reader.remaining > 0) visit(reader.raw(reader.uint32()))
}

/** Reads a response. */
export function readReplyRecord(record: Uint8Array): {
  readonly id: number
  readonly reply: Reply
} {
  const reader = new ByteReader(record)
  const id = reader.varint()
  return { id, reply: readReply(reader.raw(reader.remaining)) }
}

/** Visits each response of a frame. */
export function eachReply(frame: Uint8Array, visit: (id: number, reply: Reply) => void): void {
  eachRecord(frame, (record) => {
    const { id, reply } = readReplyRecord(record)
    visit(id, reply)
  })
}
