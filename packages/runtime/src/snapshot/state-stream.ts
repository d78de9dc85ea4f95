// Sends the state at a checkpoint straight from a durable state machine, for a donor without disk space for a full snapshot.
// The state can be read only once, so a stream serves one peer and does not survive a restart.
import type { NodeId, SnapshotMeta, SnapshotWriter } from '@quorate/core'
import { ByteReader, ByteWriter, crc32c, isQuorateError, QuorateError } from '@quorate/core'
import { ignore } from '../time/waiting.ts'

/** The service with which hosts read streams. */
export const STREAM_SERVICE = 'quorate-state-streams'
/** Each response ends with the CRC-32C of the stream so far. */
const CHECKSUM_BYTES = 4

/** The response to a request for a checkpoint whose state can be streamed. */
export function streamOffer(streamBytes: number): QuorateError {
  const message = 'the donor has no disk space for a full snapshot, and streams its state instead'
  return new QuorateError('SNAPSHOT_UNAVAILABLE', message, { details: { streamBytes } })
}

/** The estimated size of the stream, if `error` is a {@link streamOffer}. */
export function offeredBytes(error: unknown): number | undefined {
  const bytes = isQuorateError(error) ? error.details['streamBytes'] : undefined
  return typeof bytes === 'number' ? bytes : undefined
}

/** The refusal of a read. */
export function streamUnavailable(): QuorateError {
  return new QuorateError('SNAPSHOT_UNAVAILABLE', 'the stream has ended or serves another host')
}

/** The donor's side of a stream. */
export class StateStream {
  /** The peer that reads it. */
  reader: NodeId | undefined
  /** Resolves once the state machine is no longer read, with whether all bytes were read. */
  readonly ended: Promise<boolean>
  readonly #chunks: AsyncGenerator<Uint8Array>
  #end: (isComplete: boolean) => void = ignore
  #isClosed = false
  #rest: Uint8Array = new Uint8Array(0)
  #offset = 0
  #checksum = 0
  /** The latest response, for retries. */
  #last: { readonly offset: number; readonly response: Promise<Uint8Array> } | undefined

  constructor(chunks: AsyncGenerator<Uint8Array>) {
    this.#chunks = chunks
    this.ended = new Promise((resolve) => (this.#end = resolve))
  }

  /** The next chunk, or the previous chunk again. A short chunk is the last. */
  read(from: NodeId, offset: number, bytes: number): Promise<Uint8Array> {
    if ((this.reader ??= from) !== from) throw streamUnavailable()
    if (offset === this.#last?.offset) return this.#last.response
    if (offset !== this.#offset) this.close()
    if (this.#isClosed) throw streamUnavailable()
    const response = this.#next(bytes)
    response.catch(() => this.close())
    this.#last = { offset, response }
    return response
  }

  /** Lets the state machine release what it has captured. */
  close(isComplete = false): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const end = (): void => this.#end(isComplete)
    // A generator runs its `finally` only once it has begun.
    const begun = this.#last?.response ?? this.#chunks.next()
    begun.then(() => this.#chunks.return(undefined)).then(end, end)
  }

  async #next(bytes: number): Promise<Uint8Array> {
    const writer = new ByteWriter(bytes + CHECKSUM_BYTES)
    while (writer.length < bytes) {
      if (this.#rest.length === 0) {
        const next = await this.#chunks.next()
        if (next.done === true) break
        this.#rest = next.value
      }
      const part = this.#rest.subarray(0, bytes - writer.length)
      this.#rest = this.#rest.subarray(part.length)
      writer.raw(part)
    }
    if (writer.length < bytes) this.close(true)
    this.#offset += writer.length
    this.#checksum = crc32c(writer.view(), this.#checksum)
    writer.uint32(this.#checksum)
    return writer.view()
  }
}

/** Writes a stream as a snapshot. `read` requests `chunkBytes` at an offset. */
export async function receiveStream(
  writer: SnapshotWriter,
  chunkBytes: number,
  read: (offset: number) => Promise<Uint8Array>,
  onWritten: (bytes: number) => void,
): Promise<SnapshotMeta> {
  for (let checksum = 0; ;) {
    const response = await read(writer.offset)
    const chunk = response.subarray(0, -CHECKSUM_BYTES)
    checksum = crc32c(chunk, checksum)
    if (checksum !== new ByteReader(response.subarray(chunk.length)).uint32())
      throw new QuorateError('MALFORMED', 'a streamed snapshot has a wrong checksum')
    if (chunk.length > 0) await writer.write(chunk)
    onWritten(chunk.length)
    if (chunk.length < chunkBytes) return writer.finish()
  }
}
