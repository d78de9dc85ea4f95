// Splits large WebSocket messages into fragments, and sends pings between the fragments. The
// receiver responds to each ping as it reads the data. The pongs let the sender tell a slow link
// from a dead link while a large message is in flight.
import { WebSocket } from 'ws'

/**
 * The default fragment size, and also the number of bytes sent between two pings. Sending this many
 * bytes takes 9 s at 230 kbit/s, the slowest supported link between hosts. By default, a host waits
 * about that long before it closes a silent connection.
 */
const PIECE_BYTES = 262_144
/**
 * Maximum number of fragments in a sent message. Very large messages use larger fragments to stay
 * within this limit. It must not exceed {@link FRAGMENTS_MAX}, the limit of the receiver.
 */
const PIECES_MAX = 60

/** A message's last fragment is passed to `ws` as a Buffer if it is shorter than this. */
const SHORT_BYTES = 4_096

/**
 * Target size of a WebSocket message that batches several frames. In this file, a frame is a unit
 * of application data, not a WebSocket frame.
 */
export const MESSAGE_BYTES = 131_072
/**
 * Allowance for the bytes that a message needs besides its frame: the type byte, the length prefix
 * and the authentication tag.
 */
const MESSAGE_OVERHEAD = 64

/**
 * Maximum number of fragments in a received message. The limit is high because browsers split their
 * messages into fragments of 128 KiB or less.
 */
export const FRAGMENTS_MAX = 1_024

/**
 * Returns the `maxPayload` option for `ws`. A message must be able to hold either a batch of small
 * frames or one frame of the maximum size.
 */
export function payloadBytesMax(frameBytesMax: number): number {
  // `ws` truncates the limit to 32 bits.
  return Math.min(Math.max(frameBytesMax, MESSAGE_BYTES) + MESSAGE_OVERHEAD, 0x7fffffff)
}

/** Sends the messages of one WebSocket, and inserts the pings. */
export class PacedSender {
  readonly #ws: WebSocket
  #sincePing = 0

  constructor(ws: WebSocket) {
    this.#ws = ws
  }

  /** Sends a binary message. Calls `onWritten` once the operating system has accepted all of it. */
  send(message: Uint8Array, onWritten: (error?: Error | null) => void): void {
    const piece = Math.max(PIECE_BYTES, Math.ceil(message.length / PIECES_MAX))
    if (this.#sincePing > 0 && this.#sincePing + message.length > PIECE_BYTES) this.#ping()
    let at = 0
    for (; message.length - at > piece; at += piece) {
      this.#ws.send(message.subarray(at, at + piece), PART)
      this.#count(piece)
    }
    const rest = at === 0 ? message : message.subarray(at)
    // Pass a short fragment as a Buffer. When `ws` masks a Buffer, it copies the header and the
    // payload into one buffer, and so needs one socket write instead of two. This package's own
    // dialers do not get that saving: they use an all-zero mask, for which `ws` skips masking.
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
