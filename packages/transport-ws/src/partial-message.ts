// Estimates the memory used by a partly received WebSocket message. The `ws` library buffers such a
// message until it is complete, but does not report how much it has buffered.
//
// A "chunk" is the data of one read from the socket. A "fragment" is one of the WebSocket frames
// into which a sender may split a message. A "control frame" is a ping or a pong.
import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'

/**
 * Estimated memory overhead of each buffered chunk, in bytes. The overhead matters because a client
 * can send a message as many tiny chunks.
 */
const CHUNK_COST = 512
/** Header size of a client's control frame: two bytes plus the four-byte mask. */
const CONTROL_HEADER = 6

/** Tracks the size of the incomplete message on one socket. */
export class PartialMessage {
  /** Bytes received since the last complete message, including WebSocket frame headers. */
  #bytes = 0
  /** Number of chunks that `#bytes` arrived in. */
  #chunks = 0
  /** Number of messages that the current chunk has completed. */
  #messages = 0
  /**
   * Total size of the messages and control frames that the current chunk has completed, including
   * their headers.
   */
  #whole = 0

  /** @param onChange - called after each chunk read from the socket */
  constructor(ws: WebSocket, socket: Socket, onChange: () => void) {
    ws.on('message', (data: Buffer) => {
      this.#messages++
      this.#whole += framed(data.length)
    })
    const onControl = (data: Buffer): void => void (this.#whole += CONTROL_HEADER + data.length)
    ws.on('ping', onControl)
    ws.on('pong', onControl)
    // `ws` handles each chunk before this listener runs, so the handlers above have already counted
    // everything that the chunk completed.
    socket.on('data', (chunk: Buffer) => {
      const before = this.#messages > 0 ? 0 : this.#chunks
      const rest = Math.max(0, this.#bytes + chunk.length - this.#whole)
      // If this chunk completed a message, `ws` has released all earlier chunks, so at most this
      // chunk is still buffered. `rest` can exceed the size of this chunk, because `framed` counts
      // only one header even for a message that arrived in several fragments.
      this.#bytes = this.#messages > 0 ? Math.min(rest, chunk.length) : rest
      // Do not count a chunk that holds only pings and pongs, because `ws` does not keep it.
      // Testing for `#bytes === 0` would not detect every such chunk. After a fragmented message,
      // `#bytes` can still include that message's extra frame headers.
      const added = this.#messages === 0 && chunk.length === this.#whole ? 0 : 1
      this.#chunks = this.#bytes > 0 ? before + added : 0
      this.#messages = 0
      this.#whole = 0
      onChange()
    })
  }

  /** Estimated memory used by the incomplete message. */
  get heldBytes(): number {
    return this.#bytes + CHUNK_COST * this.#chunks
  }
}

/**
 * Returns the size, including the header, of an unfragmented client message with a payload of
 * `length` bytes (RFC 6455, section 5.2).
 */
function framed(length: number): number {
  if (length < 126) return length + 6
  return length + (length < 65_536 ? 8 : 14)
}
