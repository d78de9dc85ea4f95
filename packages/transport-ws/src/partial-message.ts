// The size of an incomplete incoming message: memory that `ws` uses and does not report.
import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'

/** The overhead of a chunk in memory; a client determines the size of its chunks. */
const CHUNK_COST = 512
/** Bytes before the payload of a control frame of a client: two, and the mask. */
const CONTROL_HEADER = 6

/** Counts for one socket. */
export class PartialMessage {
  /** Bytes since the last complete message, framing included. */
  #bytes = 0
  /** The number of their chunks. */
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
      // Behind a whole message there is only what its chunk held more, however many fragments it had.
      this.#bytes = this.#messages > 0 ? Math.min(rest, chunk.length) : rest
      // Pings are not kept. A message of several fragments leaves their headers in `#bytes` for good.
      const added = this.#messages === 0 && chunk.length === this.#whole ? 0 : 1
      this.#chunks = this.#bytes > 0 ? before + added : 0
      this.#messages = 0
      this.#whole = 0
      onChange()
    })
  }

  /** Its size in memory. */
  get heldBytes(): number {
    return this.#bytes + CHUNK_COST * this.#chunks
  }
}

/** Bytes of a client's message on the wire, in one fragment (RFC 6455, section 5.2). */
function framed(length: number): number {
  if (length < 126) return length + 6
  return length + (length < 65_536 ? 8 : 14)
}
