// A channel is an established connection to a peer. It combines the frames (the payloads passed to
// `send`) of one event loop turn into WebSocket messages, and it detects an unresponsive peer.
//
// Frames travel in two lanes: `fast` for consensus messages and calls, and `bulk` for snapshots.
// Only one bulk frame is in flight at a time, so that a snapshot cannot hold up the fast lane.
import type { Socket } from 'node:net'
import {
  isQuorateError,
  QuorateError,
  type Lane,
  type Limits,
  type SendOutcome,
} from '@quorate/core'
import { BytePool } from '@quorate/core/internal'
import type { RawData, WebSocket } from 'ws'
import { readFrames } from './batch.ts'
import type { Peer } from './handshake.ts'
import { Liveness } from './liveness.ts'
import type { Meters } from './meters.ts'
import { MESSAGE_BYTES, PacedSender } from './paced-sender.ts'
import { TAG_BYTES } from './secret.ts'
import { SendQueue } from './send-queue.ts'
import { kind, SEALED } from './wire.ts'

/** Queued frames are not written while the socket has at least this many bytes buffered. */
const SOCKET_BYTES_MAX = 1_048_576
/**
 * Maximum number of bulk frame acknowledgements that may be waiting to be written. A correct peer
 * waits for each acknowledgement before it sends its next bulk frame, so it never reaches this
 * limit.
 */
const CONFIRMATIONS_MAX = 8
/** Outgoing messages up to this size are allocated from the channel's buffer pool. */
const POOLED_BYTES_MAX = 4_096

/** The limits, metrics and callbacks that the transport provides to a channel. */
export interface ChannelOwner {
  readonly limits: Limits
  readonly meters: Pick<Meters, 'sentBytes' | 'receivedBytes'>
  /** Schedules a call of {@link Channel.flush} for the end of the current event loop turn. */
  schedule(channel: Channel): void
  onFrame(channel: Channel, frame: Uint8Array): void
  /** Called once, when the channel has ended. */
  onEnd(channel: Channel, reason: string): void
}

/** One connection to an authenticated peer. */
export class Channel {
  readonly peer: Peer
  readonly dialedBy: 'us' | 'them'
  readonly #ws: WebSocket
  readonly #socket: Socket
  readonly #liveness: Liveness
  readonly #sender: PacedSender
  readonly #owner: ChannelOwner
  readonly #queue: SendQueue
  readonly #tagBytes: number
  #ended = false
  #bulkOnItsWay = false
  #confirmations = 0
  #scheduled = false

  constructor(
    ws: WebSocket,
    socket: Socket,
    peer: Peer,
    dialedBy: 'us' | 'them',
    owner: ChannelOwner,
  ) {
    this.peer = peer
    this.dialedBy = dialedBy
    this.#ws = ws
    this.#socket = socket
    this.#liveness = new Liveness(ws, socket, owner.limits.frameBytesMax)
    this.#sender = new PacedSender(ws)
    this.#owner = owner
    const { sendQueueBytesMax } = owner.limits
    // Let the queue accept a frame that is larger than the queue's own size limit, as long as the
    // queue is at most half full. If such a frame needed an empty queue, a busy connection might
    // never send it.
    this.#queue = new SendQueue(sendQueueBytesMax, messageMemory(), sendQueueBytesMax / 2)
    this.#tagBytes = peer.seals === undefined ? 0 : TAG_BYTES
    ws.on('message', this.#onMessage)
    ws.on('close', this.#onClose)
    ws.on('error', this.#onError)
  }

  get ended(): boolean {
    return this.#ended
  }

  /** Total bytes received from the peer, including pongs. */
  get bytesRead(): number {
    return this.#socket.bytesRead
  }

  send(frame: Uint8Array, lane: Lane): SendOutcome {
    if (this.#ended || frame.length > this.#owner.limits.frameBytesMax) return 'dropped'
    if (!this.#queue.offer(frame, lane)) return 'dropped'
    this.#schedule()
    return 'queued'
  }

  /** Writes queued frames to the socket, until the socket has `SOCKET_BYTES_MAX` bytes buffered. */
  flush(): void {
    this.#scheduled = false
    const { bufferedAmount } = this.#ws
    let room = SOCKET_BYTES_MAX - bufferedAmount
    while (!this.#ended && room > 0 && this.#queue.waits('fast')) {
      room -= this.#write(kind.fast, this.#queue.take('fast', MESSAGE_BYTES, 1, this.#tagBytes))
    }
    if (this.#ended || room <= 0 || this.#bulkOnItsWay || !this.#queue.waits('bulk')) return
    this.#bulkOnItsWay = true
    this.#write(kind.bulk, this.#queue.take('bulk', 0, 1, this.#tagBytes))
  }

  /** Runs one liveness check. The owner calls this at a fixed interval. */
  check(): void {
    const fault = this.#liveness.check()
    if (fault !== undefined) this.abort(fault)
  }

  /**
   * Tests a connection that may be dead. Sends a ping immediately, and gives the peer only until
   * the next liveness check to respond. If no data has arrived by then, that check closes the
   * connection.
   */
  doubt(): void {
    this.#liveness.doubt()
  }

  /** Sends a ping. The caller can detect the pong by an increase in {@link Channel.bytesRead}. */
  ping(): void {
    this.#liveness.ping()
  }

  /** Writes as many queued frames as the socket has room for, then closes the connection. */
  close(code: number, reason: string): void {
    if (this.#ended) return
    this.flush()
    this.#end(reason)
    this.#ws.close(code, reason.slice(0, 120))
  }

  /** Terminates the connection without sending the queued messages. */
  abort(reason: string): void {
    this.#end(reason)
    this.#ws.terminate()
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#owner.schedule(this)
  }

  #write(of: number, message: Uint8Array, onWritten = this.#onWritten): number {
    if (this.#tagBytes > 0) {
      message[0] = of | SEALED
      this.peer.seals?.send.write(message)
    } else message[0] = of
    this.#owner.meters.sentBytes.add(message.length)
    this.#sender.send(message, onWritten)
    return message.length
  }

  #confirm(): void {
    if (this.#confirmations === CONFIRMATIONS_MAX) throw malformed('bulk frames without a pause')
    this.#confirmations++
    this.#write(kind.bulkArrived, new Uint8Array(1 + this.#tagBytes), this.#onConfirmed)
  }

  readonly #onConfirmed = (): void => void this.#confirmations--

  readonly #onWritten = (error?: Error | null): void => {
    if (!error && !this.#ended && (this.#queue.waits('fast') || this.#queue.waits('bulk')))
      this.#schedule()
  }

  readonly #onMessage = (data: RawData, isBinary: boolean): void => {
    if (this.#ended) return
    try {
      this.#receive(data as Buffer, isBinary)
    } catch (error) {
      if (!isQuorateError(error, 'MALFORMED')) throw error
      this.abort(error.message)
    }
  }

  #receive(message: Uint8Array, isBinary: boolean): void {
    this.#owner.meters.receivedBytes.add(message.length)
    const sealed = this.#tagBytes > 0
    const first = message[0]
    if (!isBinary || first === undefined) throw malformed('an empty or a text message')
    if (first >= SEALED !== sealed) throw malformed('a message without its authentication tag')
    if (sealed && this.peer.seals?.receive.check(message) !== true) {
      throw malformed('a message that the peer did not send on this connection, in this place')
    }
    const of = sealed ? first - SEALED : first
    const end = message.length - this.#tagBytes
    if (of === kind.bulkArrived) {
      if (end !== 1 || !this.#bulkOnItsWay) throw malformed('a confirmation of nothing')
      this.#bulkOnItsWay = false
      if (this.#queue.waits('bulk')) this.#schedule()
      return
    }
    if (of !== kind.fast && of !== kind.bulk) throw malformed(`a message of kind ${first}`)
    // The whole message is checked before the first frame is delivered.
    const frames = readFrames(message, 1, end, this.#owner.limits.frameBytesMax)
    if (of === kind.bulk) {
      if (frames.length > 1) throw malformed('several frames in a bulk message')
      this.#confirm()
    }
    for (const frame of frames) {
      if (this.#ended) return
      this.#owner.onFrame(this, frame)
    }
  }

  readonly #onClose = (code: number, reason: Buffer): void => {
    this.#end(reason.length > 0 ? reason.toString() : `closed with code ${code}`)
  }

  readonly #onError = (error: Error): void => {
    this.#end(error.message)
  }

  #end(reason: string): void {
    if (this.#ended) return
    this.#ended = true
    this.#owner.onEnd(this, reason)
  }
}

/**
 * Returns an allocator for outgoing messages. The allocator does not use Node's global buffer pool.
 * A message from that pool shares a block of memory with unrelated data, and would keep the whole
 * block from being freed while the message waits in the socket.
 */
function messageMemory(): (bytes: number) => Uint8Array<ArrayBuffer> {
  const pool = new BytePool()
  return (bytes) =>
    bytes > POOLED_BYTES_MAX
      ? Buffer.allocUnsafeSlow(bytes)
      : (pool.allocate(bytes) as Uint8Array<ArrayBuffer>)
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed message: ${what}`)
}
