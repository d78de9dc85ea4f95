// What the minimal clients of ZooKeeper and NATS share: numbered requests on a TCP connection, and the wait for a leader.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const START_TIMEOUT_MS = 40_000
/** NATS can drop a request without a response, which would hang the suite. */
const RESPONSE_TIMEOUT_MS = 20_000

/** Consumes the first message of `bytes` and returns its length; 0 if it is incomplete. */
type Parse = (bytes: Buffer, connection: PeerConnection) => number

/** A connection whose requests of one tick leave in one write, as those of Quorate's client do. */
export class PeerConnection {
  readonly socket: Socket
  readonly #pending = new Map<number, (result: string | Error) => void>()
  #nextId = 1

  constructor(socket: Socket, parse: Parse) {
    this.socket = socket
    let unread: Buffer = Buffer.alloc(0)
    socket.on('data', (chunk: Buffer) => {
      unread = unread.length === 0 ? chunk : Buffer.concat([unread, chunk])
      for (let used = parse(unread, this); used > 0; used = parse(unread, this))
        unread = unread.subarray(used)
    })
    socket.setTimeout(RESPONSE_TIMEOUT_MS).on('timeout', () => {
      if (this.#pending.size > 0) socket.destroy(new Error('the peer has not responded'))
    })
    socket.on('close', () => {
      for (const id of this.#pending.keys()) this.settle(id, this.#closedError())
    })
  }

  request(encode: (id: number) => Uint8Array): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.socket.destroyed) throw this.#closedError()
      const id = this.#nextId++
      this.#pending.set(id, (result) =>
        result instanceof Error ? reject(result) : resolve(result),
      )
      if (this.socket.writableCorked === 0) {
        this.socket.cork()
        process.nextTick(() => this.socket.uncork())
      }
      this.socket.write(encode(id))
    })
  }

  settle(id: number, result: string | Error): void {
    this.#pending.get(id)?.(result)
    this.#pending.delete(id)
  }

  #closedError(): Error {
    return new Error('the connection to the peer has closed', { cause: this.socket.errored })
  }
}

/** Connects to a port on loopback. */
export async function dial(port: number): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  await once(socket, 'connect')
  // Requests report the error when the socket closes.
  return socket.on('error', () => {})
}

/** Retries `attempt` while a cluster starts. */
export async function onceStarted<T>(name: string, attempt: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + START_TIMEOUT_MS; ; await sleep(200)) {
    try {
      return await attempt()
    } catch (cause) {
      if (performance.now() > deadline)
        throw new Error(`${name} has no leader after ${START_TIMEOUT_MS} ms`, { cause })
    }
  }
}
