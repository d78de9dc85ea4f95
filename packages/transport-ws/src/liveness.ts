// Checks whether the other side of a socket answers and reads. It counts checks, not time: a
// process that was paused must first handle the messages that arrived meanwhile.
import type { Socket } from 'node:net'
import { defaultLimits } from '@quorate/core'
import { WebSocket } from 'ws'
import { payloadBytesMax } from './paced-sender.ts'

/** Number of consecutive failed checks that close the connection. */
const BAD_CHECKS_MAX = 3
/** If this many bytes arrive between two checks, a missing pong may just be queued behind them on a slow link. */
const BUSY_BYTES_MIN = 65_536
/** If this many bytes arrive between two checks, the sender gets an unsolicited pong. Pings and pongs alone stay below this. */
const REPORTED_BYTES_MIN = 4_096
/**
 * Allowance for the socket and proxy buffers, often 4 MiB each, that a pong waits behind in addition to the largest message.
 */
const BUFFERED_BYTES_MAX = 16_777_216

/** Watches one socket. */
export class Liveness {
  readonly #ws: WebSocket
  readonly #socket: Socket
  /** Maximum number of bytes that can arrive ahead of a pong. */
  readonly #aheadBytesMax: number
  #bytesRead = 0
  #silent = 0
  #pending = 0
  #stuck = 0
  /** Whether a ping was answered since the last check, such as one between parts of a message. */
  #answered = false
  /** Bytes received since the last pong, counted only while outgoing data is buffered. */
  #unanswered = 0
  #isReporting = false

  /** @param frameBytesMax - the largest frame of the other side */
  constructor(ws: WebSocket, socket: Socket, frameBytesMax: number) {
    this.#ws = ws
    this.#socket = socket
    // Use at least the default frame limit, because many small frames can also be buffered ahead of a pong.
    const largest = Math.max(frameBytesMax, defaultLimits.frameBytesMax)
    this.#aheadBytesMax = payloadBytesMax(largest) + BUFFERED_BYTES_MAX
    ws.on('pong', () => (this.#answered = true))
  }

  /** Runs one check, and returns a reason if the connection must be closed. Call this at a fixed interval. */
  check(): string | undefined {
    const { bytesRead, bytesWritten } = this.#socket
    const received = bytesRead - this.#bytesRead
    this.#silent = received === 0 ? this.#silent + 1 : 0
    this.#bytesRead = bytesRead
    // `taken` is the number of bytes that the operating system has accepted. Node writes its whole buffer at once and
    // updates the count only after the last byte, so on a slow link only pongs show progress.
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
    // The sender's next ping may be queued far behind in a large message, so send an unsolicited pong (RFC 6455, section
    // 5.5.3).
    if (received >= REPORTED_BYTES_MIN) this.#report()
    return undefined
  }

  /**
   * Replaces a check while reading is paused. This side then sees no pings, so it sends an unsolicited pong to show it is
   * alive.
   */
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

  /** Sends an unsolicited pong, even if the socket's buffer is full. At most one such pong is pending at a time. */
  #report(): void {
    if (this.#isReporting || this.#ws.readyState !== WebSocket.OPEN) return
    this.#isReporting = true
    this.#ws.pong(undefined, undefined, () => (this.#isReporting = false))
  }

  #isWritable(): boolean {
    return this.#ws.readyState === WebSocket.OPEN && !this.#socket.writableNeedDrain
  }
}
