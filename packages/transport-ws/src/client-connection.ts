// One end of a connection between a client and a host. The host, the Node client and the browser
// client all use this code. A frame is a unit of application data, not a WebSocket frame. Outgoing
// frames wait in a send queue of limited size until the current callback returns. They are then
// batched into WebSocket messages.
import {
  isQuorateError,
  type Connection,
  type ConnectionHandlers,
  type SendOutcome,
} from '@quorate/core'
import { readFrames } from './batch.ts'
import { SendQueue } from './send-queue.ts'

/** Target size of a WebSocket message that batches several frames. */
const MESSAGE_BYTES = 131_072
/** Queued frames are not written while the socket has at least this many bytes buffered. */
const SOCKET_BYTES_MAX = 1_048_576

/** The size limits of one connection. */
export interface ConnectionLimits {
  /** Maximum size of a received frame. */
  readonly frameBytesMax: number
  /** Maximum size of a sent frame. Default: `frameBytesMax`. */
  readonly sentBytesMax?: number | undefined
  /** Maximum size of the send queue, in bytes. */
  readonly queueBytesMax: number
  /**
   * Returns whether the host is short of memory for outgoing messages. If so, `mustWait` makes
   * senders wait once the queue holds `MESSAGE_BYTES`, instead of when the queue is full.
   */
  readonly isTight?: (() => boolean) | undefined
}

/** The WebSocket operations that a connection needs. Node and browsers each implement them. */
export interface ClientSocket {
  /** Outgoing bytes that the operating system has not accepted yet. */
  readonly bufferedAmount: number
  /** Total bytes read from the network. Not available in browsers. */
  readonly receivedBytes?: number
  /**
   * Sends one binary message, and calls `written` when the socket may have room for more data. If
   * `written` returns true, the connection is still waiting for room, so a socket that polls its
   * buffer must call `written` again later.
   */
  send(message: Uint8Array<ArrayBuffer>, written: () => boolean): void
  close(code: number, reason: string): void
  /** Runs `flush` as soon as the code that is currently running has returned. */
  defer(flush: () => void): void
}

/**
 * A client connection over a {@link ClientSocket}. The code that creates the connection must
 * forward the socket's events by calling `receive`, `receivePart` and `ended`.
 */
export class ClientConnection implements Connection {
  identity: string | undefined
  userName: string | undefined
  readonly frameBytesMax: number
  readonly #socket: ClientSocket
  readonly #limits: ConnectionLimits
  readonly #queue: SendQueue
  #handlers: ConnectionHandlers | undefined
  #waiter: (() => void) | undefined
  #scheduled = false
  #closing = false
  #ended = false

  constructor(socket: ClientSocket, limits: ConnectionLimits) {
    this.frameBytesMax = limits.frameBytesMax
    this.#socket = socket
    this.#limits = limits
    this.#queue = new SendQueue(limits.queueBytesMax)
  }

  /** Sets the handlers that receive incoming frames and the close event. */
  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
  }

  /** Memory used by unsent messages, in the send queue and in the socket. */
  get heldBytes(): number {
    return this.#queue.heldBytes + this.#socket.bufferedAmount
  }

  get receivedBytes(): number | undefined {
    return this.#socket.receivedBytes
  }

  send(frame: Uint8Array): SendOutcome {
    const { sentBytesMax = this.frameBytesMax } = this.#limits
    if (this.#closing || frame.length > sentBytesMax) return 'dropped'
    if (!this.#queue.offer(frame, 'fast')) return 'dropped'
    this.#schedule()
    return 'queued'
  }

  mustWait(bytes: number, onRoom: () => void): boolean {
    const held = this.#queue.heldBytes
    const { queueBytesMax, isTight } = this.#limits
    const bytesMax = Math.min(queueBytesMax, isTight?.() === true ? MESSAGE_BYTES : Infinity)
    if (this.#closing || held === 0 || held + bytes <= bytesMax) return false
    this.#waiter = onRoom
    return true
  }

  close(reason = 'closed'): void {
    if (this.#closing) return
    this.#flush(Number.POSITIVE_INFINITY)
    this.#closing = true
    this.#socket.close(1000, reason)
    this.#socket.defer(() => this.ended(reason))
  }

  /**
   * Delivers the frames of an incoming message to the handlers. If the message is malformed,
   * returns the reason, and the caller must close the connection.
   */
  receive(message: Uint8Array): string | undefined {
    if (this.#closing) return undefined
    try {
      const frames = readFrames(message, 0, message.length, this.#limits.frameBytesMax)
      for (const frame of frames) {
        if (this.#closing) break
        this.#handlers?.onFrame(frame)
      }
      return undefined
    } catch (error) {
      if (isQuorateError(error, 'MALFORMED')) return error.message
      throw error
    }
  }

  /** Tells the handlers that part of a message has arrived. */
  receivePart(): void {
    if (!this.#closing) this.#handlers?.onPartialFrame?.()
  }

  /** Records that the socket has closed. Only the first call notifies the `onClose` handler. */
  ended(reason: string): void {
    this.#closing = true
    if (this.#ended) return
    this.#ended = true
    this.#handlers?.onClose(reason)
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#socket.defer(this.#onTurn)
  }

  readonly #onTurn = (): void => {
    this.#scheduled = false
    this.#flush(SOCKET_BYTES_MAX)
    const waiter = this.#waiter
    this.#waiter = undefined
    waiter?.()
  }

  /**
   * Called when the socket may accept more data. Schedules a flush if frames are queued. Returns
   * true if the socket must call this function again, because frames are queued or the socket is
   * still full.
   */
  readonly #onRoom = (): boolean => {
    if (this.#closing) return false
    const waits = this.#queue.waits('fast')
    if (waits) this.#schedule()
    return waits || this.#socket.bufferedAmount >= SOCKET_BYTES_MAX
  }

  #flush(socketBytesMax: number): void {
    let room = socketBytesMax - this.#socket.bufferedAmount
    while (!this.#closing && room > 0 && this.#queue.waits('fast')) {
      const message = this.#queue.take('fast', MESSAGE_BYTES, 0, 0)
      room -= message.length
      this.#socket.send(message, this.#onRoom)
    }
  }
}
