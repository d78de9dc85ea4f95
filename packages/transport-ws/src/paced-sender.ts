// Sends messages in fragments with pings between them. The receiver answers the pings as it reads, which distinguishes a
// slow link from a dead one.
import { WebSocket } from 'ws'

/** The usual fragment size, and the number of bytes after which a ping is sent. This takes 9 s at 230 kbit/s. */
const PIECE_BYTES = 262_144
/** Hosts and clients of the first 0.0.0 build refuse a message of more than 64 pieces. */
const PIECES_MAX = 60

/** Copying a shorter message costs less than a second write. */
const SHORT_BYTES = 4_096

/** Frames are gathered into messages of about this many bytes. */
export const MESSAGE_BYTES = 131_072
/** Allowance for the bytes that a message adds to a single frame of the maximum size. */
const MESSAGE_OVERHEAD = 64

/** Maximum number of fragments in a received message. Browsers split their messages into fragments of 128 KiB or less. */
export const FRAGMENTS_MAX = 1_024

/** The limit for `ws` on a message: a batch of small frames, or one large frame. */
export function payloadBytesMax(frameBytesMax: number): number {
  // `ws` truncates the limit to 32 bits.
  return Math.min(Math.max(frameBytesMax, MESSAGE_BYTES) + MESSAGE_OVERHEAD, 0x7fffffff)
}

/** Sends over one socket. */
export class PacedSender {
  readonly #ws: WebSocket
  #sincePing = 0

  constructor(ws: WebSocket) {
    this.#ws = ws
  }

  /** Sends a binary message; `onWritten` runs once the system has accepted all of it. */
  send(message: Uint8Array, onWritten: (error?: Error | null) => void): void {
    const piece = Math.max(PIECE_BYTES, Math.ceil(message.length / PIECES_MAX))
    if (this.#sincePing > 0 && this.#sincePing + message.length > PIECE_BYTES) this.#ping()
    let at = 0
    for (; message.length - at > piece; at += piece) {
      this.#ws.send(message.subarray(at, at + piece), PART)
      this.#count(piece)
    }
    const rest = at === 0 ? message : message.subarray(at)
    // Given a Buffer, `ws` masks the payload into the same buffer as the header, and so needs one write instead of two
    // corked ones.
    const last =
      rest.length < SHORT_BYTES ? Buffer.from(rest.buffer, rest.byteOffset, rest.length) : rest
    this.#ws.send(last, LAST, onWritten)
    this.#count(message.length - at)
  }

  #count(bytes: number): void {
    this.#sincePing += bytes
    if (this.#sincePing >= PIECE_BYTES) this.#ping()
  }

  #ping(): void {
    if (this.#ws.readyState !== WebSocket.OPEN) return
    this.#sincePing = 0
    this.#ws.ping()
  }
}

const PART = { binary: true, fin: false }
const LAST = { binary: true, fin: true }
