// An established connection to a peer. It batches the frames sent in one event loop turn, keeps bulk frames from delaying
// the fast lane, and detects an unresponsive peer.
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

/** No more is written to the socket while it buffers this many bytes. */
const SOCKET_BYTES_MAX = 1_048_576
/**
 * A peer sends a bulk frame only after the previous one was confirmed, so there are never this many
 * pending confirmations.
 */
const CONFIRMATIONS_MAX = 8
/** Messages up to this size share buffers. */
const POOLED_BYTES_MAX = 4_096

/** The callbacks of a channel. */
export interface ChannelOwner {
  readonly limits: Limits
  readonly meters: Pick<Meters, 'sentBytes' | 'receivedBytes'>
  /** Schedules {@link Channel.flush} for the end of this turn. */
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
    // Accept an oversized frame while the queue is at most half full, because the queue of a busy link is never empty.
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

  /** Writes queued messages to the socket, as far as it accepts them. */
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

  /** Sends a ping at once; without an answer, the next check ends the connection. */
  doubt(): void {
    this.#liveness.doubt()
  }

  /** Sends a ping, whose answer adds to {@link Channel.bytesRead}. */
  ping(): void {
    this.#liveness.ping()
  }

  /** Sends queued messages as far as possible, then closes the connection. */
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
 * Returns an allocator for outgoing messages. It avoids Node's shared buffer pool, because a message that waits in the
 * socket would keep a whole page of unrelated data alive.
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
