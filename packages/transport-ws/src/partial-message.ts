// The size of an incomplete incoming message: memory that `ws` uses and does not report.
import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'

/** The estimated memory overhead of a chunk. It is counted because a client can send many tiny chunks. */
const CHUNK_COST = 512
/** Header size of a client's control frame: two bytes plus the four-byte mask. */
const CONTROL_HEADER = 6

/** Tracks the size of the incomplete message on one socket. */
export class PartialMessage {
  /** Bytes since the last complete message, framing included. */
  #bytes = 0
  /** Number of chunks that `#bytes` arrived in. */
  #chunks = 0
  #messages = 0
  #whole = 0

  /** @param onChange - runs after each chunk */
  constructor(ws: WebSocket, socket: Socket, onChange: () => void) {
    ws.on('message', (data: Buffer) => {
      this.#messages++
      this.#whole += framed(data.length)
    })
    const onControl = (data: Buffer): void => void (this.#whole += CONTROL_HEADER + data.length)
    ws.on('ping', onControl)
    ws.on('pong', onControl)
    // The listener of `ws` runs first: messages that this chunk completes are already delivered.
    socket.on('data', (chunk: Buffer) => {
      const before = this.#messages > 0 ? 0 : this.#chunks
      const rest = Math.max(0, this.#bytes + chunk.length - this.#whole)
      // If this chunk completed a message, at most the rest of the chunk is still held, however many fragments the message
      // had.
      this.#bytes = this.#messages > 0 ? Math.min(rest, chunk.length) : rest
      // Do not count a chunk that holds only control frames, since `ws` does not keep it. `#bytes` cannot show this, because
      // the extra headers of a fragmented message remain counted there.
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

/** Bytes of a client's message on the wire, in one fragment (RFC 6455, section 5.2). */
function framed(length: number): number {
  if (length < 126) return length + 6
  return length + (length < 65_536 ? 8 : 14)
}
