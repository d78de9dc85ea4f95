// The TCP proxy between the hosts of a chaos run. A cut link holds its bytes back, as TCP does while packets
// are dropped: neither side gets an error, and the bytes arrive late if the link heals in time.
import { EventEmitter, once } from 'node:events'
import type { AddressInfo, Socket } from 'node:net'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { setTimeout } from 'node:timers/promises'

/** The address that all processes of a run listen on. */
export const LOOPBACK = '127.0.0.1'

/** The delay of bytes from one host to another, in milliseconds; `Infinity` if the link is cut. */
export type LinkDelay = (from: string, to: string) => number

/** A network without faults. */
export const NO_DELAY: LinkDelay = () => 0

/** A running proxy. */
export interface LinkProxy extends AsyncDisposable {
  /** Host `a` dials host `b` at `ADDRESS/a/b`. */
  readonly address: string
  /** Replaces the state of all links, for open connections too. */
  setDelay(delay: LinkDelay): void
}

const REQUEST = /^GET \/([\w-]+)\/([\w-]+) /

/** Starts a proxy that forwards to the local ports that `portOf` returns, and nowhere else. */
export async function startProxy(portOf: (host: string) => number | undefined): Promise<LinkProxy> {
  const changes = new EventEmitter().setMaxListeners(0)
  const sockets = new Set<Socket>()
  let delay = NO_DELAY

  const setDelay = (next: LinkDelay): void => {
    delay = next
    changes.emit('change')
  }
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    // Hosts are killed on purpose.
    return socket.on('error', () => {}).once('close', () => sockets.delete(socket))
  }
  const travel = async (from: string, to: string): Promise<void> => {
    while (delay(from, to) === Infinity) await once(changes, 'change')
    if (delay(from, to) > 0) await setTimeout(delay(from, to))
  }
  const link = (from: string, to: string) =>
    async function* (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
      for await (const chunk of chunks) {
        await travel(from, to)
        yield chunk
      }
      // The end of the stream is a packet too.
      await travel(from, to)
    }
  const forward = (dialer: Socket, head: Buffer): void => {
    const [start = '', from = '', to = ''] = REQUEST.exec(head.toString('latin1')) ?? []
    const port = portOf(to)
    if (port === undefined) return void dialer.destroy()
    dialer.pause().unshift(Buffer.concat([Buffer.from('GET / '), head.subarray(start.length)]))
    const acceptor = track(connect({ host: LOOPBACK, port, noDelay: true, allowHalfOpen: true }))
    Promise.all([
      pipeline(dialer, link(from, to), acceptor),
      pipeline(acceptor, link(to, from), dialer),
    ]).catch(() => {
      dialer.destroy()
      acceptor.destroy()
    })
  }

  const server = createServer({ noDelay: true, allowHalfOpen: true }, (dialer) => {
    track(dialer).once('data', (head: Buffer) => forward(dialer, head))
  })
  await once(server.listen(0, LOOPBACK), 'listening')
  return {
    address: `ws://${LOOPBACK}:${(server.address() as AddressInfo).port}`,
    setDelay,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      setDelay(NO_DELAY)
      await once(server.close(), 'close')
    },
  }
}
