// Checks whether the other side of a socket answers and reads. It counts checks, not time: a
// process that was paused must first handle the messages that arrived meanwhile.
import type { Socket } from 'node:net'
import { defaultLimits } from '@quorate/core'
import { WebSocket } from 'ws'
import { payloadBytesMax } from './paced-sender.ts'

/** Bad checks in a row before the connection ends. */
const BAD_CHECKS_MAX = 3
/** So much has to come between two checks for an answer to be behind it, on a slow line. */
const BUSY_BYTES_MIN = 65_536
/** Receiving so much between two checks is reported to the sender; pings and pongs alone stay below it. */
const REPORTED_BYTES_MIN = 4_096
/** An answer waits behind the largest message and what the sockets and proxies on its way buffer, often 4 MiB each. */
const BUFFERED_BYTES_MAX = 16_777_216

/** Watches one socket. */
export class Liveness {
  readonly #ws: WebSocket
  readonly #socket: Socket
  /** Most bytes that the other side sends before an answer. */
  readonly #aheadBytesMax: number
  #bytesRead = 0
  #silent = 0
  #pending = 0
  #stuck = 0
  /** Whether a ping was answered since the last check, such as one between parts of a message. */
  #answered = false
  /** What has been received since the last answer, while something waited to be sent. */
  #unanswered = 0
  #isReporting = false

  /** @param frameBytesMax - the largest frame of the other side */
  constructor(ws: WebSocket, socket: Socket, frameBytesMax: number) {
    this.#ws = ws
    this.#socket = socket
    // Many small frames are buffered ahead of an answer too.
    const largest = Math.max(frameBytesMax, defaultLimits.frameBytesMax)
    this.#aheadBytesMax = payloadBytesMax(largest) + BUFFERED_BYTES_MAX
    ws.on('pong', () => (this.#answered = true))
  }

  /** One check, at even intervals; returns why the connection must end, where it must. */
  check(): string | undefined {
    const { bytesRead, bytesWritten } = this.#socket
    const received = bytesRead - this.#bytesRead
    this.#silent = received === 0 ? this.#silent + 1 : 0
    this.#bytesRead = bytesRead
    // Written bytes less buffered ones are those that the system has accepted. Node writes the
    // whole buffer at once, and counts it after the last byte: on a slow line only the answers show
    // progress.
    const taken = bytesWritten - this.#socket.writableLength
    const waits = this.#socket.writableLength > 0
    this.#unanswered = waits && !this.#answered ? this.#unanswered + received : 0
    const mayFollow = received >= BUSY_BYTES_MIN && this.#unanswered <= this.#aheadBytesMax
    const reads = this.#answered || mayFollow
    const stuck = waits && taken === this.#pending && !reads
    this.#answered = false
    this.#stuck = stuck ? this.#stuck + 1 : 0
    this.#pending = taken
    if (this.#silent >= BAD_CHECKS_MAX) return 'the other side does not respond'
    if (this.#stuck >= BAD_CHECKS_MAX) return 'the other side does not read'
    if (this.#silent > 0) this.ping()
    // The sender's next ping may be far behind in a large message (RFC 6455, section 5.5.3).
    if (received >= REPORTED_BYTES_MIN) this.#report()
    return undefined
  }

  /** Replaces a check while this side does not read. It sees no pings then, so it shows unasked that it is alive. */
  skipCheck(): void {
    this.#silent = 0
    this.#stuck = 0
    this.#report()
  }

  /** Sends a ping at once; without an answer, the next check ends the connection. */
  doubt(): void {
    this.#silent = Math.max(this.#silent, BAD_CHECKS_MAX - 1)
    this.#bytesRead = this.#socket.bytesRead
    this.ping()
  }

  ping(): void {
    if (this.#isWritable()) this.#ws.ping()
  }

  /** Also into a full socket, where one report waits at most. */
  #report(): void {
    if (this.#isReporting || this.#ws.readyState !== WebSocket.OPEN) return
    this.#isReporting = true
    this.#ws.pong(undefined, undefined, () => (this.#isReporting = false))
  }

  #isWritable(): boolean {
    return this.#ws.readyState === WebSocket.OPEN && !this.#socket.writableNeedDrain
  }
}
