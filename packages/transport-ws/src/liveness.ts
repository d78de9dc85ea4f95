// Detects a connection whose remote side has stopped sending or has stopped reading. Incoming bytes
// show that the remote side sends, and WebSocket pongs show that it reads.
//
// A check runs at a fixed interval, and this code counts failed checks instead of measuring elapsed
// time. If this process is paused, it can therefore read the messages that arrived during the pause
// before it declares the remote side dead.
import type { Socket } from 'node:net'
import { defaultLimits } from '@quorate/core'
import { WebSocket } from 'ws'
import { payloadBytesMax } from './paced-sender.ts'

/** Number of consecutive failed checks that close the connection. */
const BAD_CHECKS_MAX = 3
/**
 * If at least this many bytes arrive between two checks, a missing pong is tolerated. On a slow
 * connection, the pong may be queued behind the incoming data.
 */
const BUSY_BYTES_MIN = 65_536
/**
 * If at least this many bytes arrive between two checks, this side sends an unsolicited pong to
 * show that it is reading. An idle connection carries only pings and pongs, so it receives fewer
 * bytes than this.
 */
const REPORTED_BYTES_MIN = 4_096
/**
 * How many bytes may be queued ahead of a pong in the buffers of sockets and proxies, in addition
 * to one message of the maximum size. A single such buffer often holds 4 MiB.
 */
const BUFFERED_BYTES_MAX = 16_777_216

/** Runs the liveness checks of one connection. */
export class Liveness {
  readonly #ws: WebSocket
  readonly #socket: Socket
  /** Maximum number of bytes that can arrive ahead of a pong. */
  readonly #aheadBytesMax: number
  #bytesRead = 0
  /** Number of consecutive checks that found no new incoming bytes. */
  #silent = 0
  /** Total outgoing bytes that the operating system had accepted at the previous check. */
  #pending = 0
  /** Number of consecutive checks that found the remote side not reading. */
  #stuck = 0
  /** Whether any pong has arrived since the previous check. */
  #answered = false
  /** Bytes received since the last pong. The count is reset whenever the send buffer is empty. */
  #unanswered = 0
  #isReporting = false

  /** @param frameBytesMax - size of the largest frame that the remote side may send */
  constructor(ws: WebSocket, socket: Socket, frameBytesMax: number) {
    this.#ws = ws
    this.#socket = socket
    // Even with a small frame limit, many frames can be buffered ahead of a pong. So never assume
    // less than the default frame limit.
    const largest = Math.max(frameBytesMax, defaultLimits.frameBytesMax)
    this.#aheadBytesMax = payloadBytesMax(largest) + BUFFERED_BYTES_MAX
    ws.on('pong', () => (this.#answered = true))
  }

  /**
   * Runs one check, and returns a reason if the connection must be closed. Call this method at a
   * fixed interval.
   */
  check(): string | undefined {
    const { bytesRead, bytesWritten } = this.#socket
    const received = bytesRead - this.#bytesRead
    this.#silent = received === 0 ? this.#silent + 1 : 0
    this.#bytesRead = bytesRead
    // `taken` is the number of outgoing bytes that the operating system has accepted. If it grows,
    // the remote side is reading. However, Node passes its whole buffer to the operating system in
    // one write, and `taken` grows only when that write completes. On a slow connection, one write
    // can last for several checks, so a pong also counts as evidence of reading.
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
    // The remote side is sending data, so its next ping may be queued behind much of that data.
    // Without waiting for that ping, send a pong (RFC 6455, section 5.5.3) to show that this side
    // is reading.
    if (received >= REPORTED_BYTES_MIN) this.#report()
    return undefined
  }

  /**
   * Call this method instead of `check` while reading from the socket is paused. A paused socket
   * cannot receive pings, so an unsolicited pong is sent to show that this side is alive.
   */
  skipCheck(): void {
    this.#silent = 0
    this.#stuck = 0
    this.#report()
  }

  /**
   * Tests a connection that may be dead. Sends a ping immediately. Unless some data arrives before
   * the next check, that check reports the connection as dead.
   */
  doubt(): void {
    this.#silent = Math.max(this.#silent, BAD_CHECKS_MAX - 1)
    this.#bytesRead = this.#socket.bytesRead
    this.ping()
  }

  ping(): void {
    if (this.#isWritable()) this.#ws.ping()
  }

  /**
   * Sends an unsolicited pong, even if the socket's buffer is full. Does nothing while the previous
   * unsolicited pong is still waiting to be written.
   */
  #report(): void {
    if (this.#isReporting || this.#ws.readyState !== WebSocket.OPEN) return
    this.#isReporting = true
    this.#ws.pong(undefined, undefined, () => (this.#isReporting = false))
  }

  #isWritable(): boolean {
    return this.#ws.readyState === WebSocket.OPEN && !this.#socket.writableNeedDrain
  }
}
