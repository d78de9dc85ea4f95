// Tests how a listener counts connections against its limits and shares the limits among users.
import { once } from 'node:events'
import { Socket } from 'node:net'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { webSocketListener } from '../src/index.ts'
import { raw, upgradeRequest } from './raw.ts'
import { Caller, context } from './rig.ts'

/**
 * Connects and requests a WebSocket upgrade. Returns the socket if the server responded, or
 * `undefined` if the server closed the socket without a response.
 */
async function admitted(port: number): Promise<Socket | undefined> {
  const { socket, closed, received } = await raw(port)
  socket.write(upgradeRequest())
  await Promise.race([closed, new Promise((resolve) => socket.once('data', resolve))])
  return received() === '' ? undefined : socket
}

test.each(['connectionsMax', 'connectionsPerAddressMax'])(
  'a listener at its %s limit admits one new connection for each closed connection',
  async (limit) => {
    const clock = new ManualClock(setImmediate)
    const callers: Caller[] = []
    const listener = webSocketListener({ port: 0, [limit]: 3 })
    await listener.start(context('a', { clock }), () => {
      const caller = new Caller()
      callers.push(caller)
      return caller
    })
    const port = listener.port!
    const open = [await admitted(port), await admitted(port), await admitted(port)]
    try {
      for (const leaving of [1, 2, 3]) {
        for (const socket of open.splice(0, leaving)) socket?.destroy()
        for (const caller of callers.splice(0, leaving)) {
          await caller.until((lines) => lines.some((line) => line.startsWith('closed')))
        }
        for (let count = 0; count < leaving; count++) open.push(await admitted(port))
        expect(open).not.toContain(undefined)
        expect(await admitted(port)).toBeUndefined()
      }
    } finally {
      await listener.close({ signal: AbortSignal.abort() })
    }
  },
)

// This test needs the second loopback address 127.0.0.2, which only Linux has by default.
test.skipIf(process.platform !== 'linux')(
  'two connections from the same client port to different listener addresses time out separately',
  async () => {
    const clock = new ManualClock(setImmediate)
    const listener = webSocketListener({ port: 0, host: '0.0.0.0', insecure: true })
    await listener.start(context('a', { clock }), () => new Caller())
    const from = { port: listener.port!, localAddress: '127.0.0.1' }
    const [first, second] = [new Socket(), new Socket()]
    try {
      await once(first.connect({ ...from, host: '127.0.0.1' }), 'connect')
      second.connect({ ...from, host: '127.0.0.2', localPort: first.localPort! })
      // Wait for three timers: the liveness check and two handshake timeouts.
      await Promise.all([once(second, 'connect'), clock.until(3)])
      first.write(upgradeRequest())
      await once(first, 'data')
      clock.advance(5_000)
      const ended = [first, second].map((socket) => once(socket.resume(), 'end').then(() => socket))
      expect((await Promise.race(ended)) === second).toBe(true)
    } finally {
      for (const socket of [first, second]) socket.destroy()
      await listener.close({ signal: AbortSignal.abort() })
    }
  },
)

test.each(['connectionsMax', 'connectionsPerAddressMax'])(
  'if one user holds all connections that %s allows, only a different authenticated user can displace one',
  async (limit) => {
    const identities = ['bob 1', 'bob 2', 'bob 3', undefined, 'ann 1', 'bob 4']
    const listener = webSocketListener({
      port: 0,
      [limit]: 2,
      authenticate: () => identities.shift(),
      userOf: (identity) => identity.slice(0, 3),
    })
    await listener.start(context('a', { clock: new ManualClock(setImmediate) }), () => new Caller())
    const clients: Awaited<ReturnType<typeof raw>>[] = []
    try {
      while (identities.length > 0) {
        const client = await raw(listener.port!)
        clients.push(client)
        client.socket.write(upgradeRequest())
        await once(client.socket, 'data')
      }
      expect(clients.map(({ received }) => received().slice(9, 12)).join(' ')).toBe(
        '101 101 503 401 101 503',
      )
      const challenged = clients.filter(({ received }) =>
        received().includes('\r\nWWW-Authenticate: Bearer '),
      )
      expect(challenged).toEqual([clients[3]])
      await clients[0]?.closed
      expect(clients[1]?.socket.destroyed).toBe(false)
    } finally {
      await listener.close({ signal: AbortSignal.abort() })
    }
  },
)

test('the oldest unauthenticated socket is closed when too many sockets are waiting to authenticate', async () => {
  const listener = webSocketListener({ port: 0, connectionsMax: 1, authenticate: () => undefined })
  await listener.start(context('a', { clock: new ManualClock(setImmediate) }), () => new Caller())
  try {
    const clients: Awaited<ReturnType<typeof raw>>[] = []
    while (clients.length < 66) clients.push(await raw(listener.port!))
    await clients[1]?.closed
    expect(clients.at(-1)?.socket.destroyed).toBe(false)
  } finally {
    await listener.close({ signal: AbortSignal.abort() })
  }
})
