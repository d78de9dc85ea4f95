// One end of a client connection, shared by the server, the Node client and the browser client. Frames sent during one
// callback are batched, and the send queue is bounded.
import {
  isQuorateError,
  type Connection,
  type ConnectionHandlers,
  type SendOutcome,
} from '@quorate/core'
import { readFrames } from './batch.ts'
import { SendQueue } from './send-queue.ts'

/** Frames are gathered into messages of about this many bytes. */
const MESSAGE_BYTES = 131_072
/** No more is handed to the socket while it holds this many bytes. */
const SOCKET_BYTES_MAX = 1_048_576

/** Bounds of one connection. */
export interface ConnectionLimits {
  /** Maximum size of a received frame. */
  readonly frameBytesMax: number
  /** Maximum size of a sent frame. Default: `frameBytesMax`. */
  readonly sentBytesMax?: number | undefined
  /** Maximum size of the send queue, in bytes. */
  readonly queueBytesMax: number
  /** Whether the host is short of memory, so that senders should wait early. */
  readonly isTight?: (() => boolean) | undefined
}

/** The socket under a connection. */
export interface ClientSocket {
  /** Bytes that the system has not accepted yet. */
  readonly bufferedAmount: number
  /** Bytes read from the network. A browser does not reveal them. */
  readonly receivedBytes?: number
  /**
   * Sends one binary message. `written` runs when there may be room for more, and again later for as
   * long as it returns true.
   */
  send(message: Uint8Array<ArrayBuffer>, written: () => boolean): void
  close(code: number, reason: string): void
  /** Runs `flush` when the current callback has ended. */
  defer(flush: () => void): void
}

/** A connection over a socket. Its owner passes the events of the socket to it. */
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

  /** Sets the callbacks. */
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

  /** Handles a message. Returns a reason if the connection must end. */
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

  /** Handles the arrival of a part of a message. */
  receivePart(): void {
    if (!this.#closing) this.#handlers?.onPartialFrame?.()
  }

  /** Records that the socket has closed, and calls `onClose` once. */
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
   * Called when the socket may accept more data; schedules a flush of any queued frames. Returns true while frames are
   * queued or the socket is still full.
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
