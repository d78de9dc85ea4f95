// Holds the servers of keys, topics and custom stores to the same guards.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Reply } from '@quorate/cluster/internal'
import { ByteReader } from '@quorate/core'
import type { ClientListener, ConnectionHandlers } from '@quorate/core'
import { responseBudget } from '@quorate/core/internal'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Admission } from '../../../../packages/cluster/src/rpc/server/admission.ts'
import { ServedClient } from '../../../../packages/cluster/src/rpc/server/served-client.ts'
import { encodeStreamFrame } from '../../../../packages/cluster/src/streams/stream-frame.ts'
import { StreamServer } from '../../../../packages/cluster/src/streams/stream-server.ts'
import { customStores, keys, topics } from '../support/served-protocols.ts'
import type { Serve, Served } from '../support/served-protocols.ts'

const MIB = 1_048_576
const STORES = [
  { name: 'keys', serve: keys, connectionMib: 64, serverMib: undefined, hasStreams: true },
  { name: 'topics', serve: topics, connectionMib: 16, serverMib: 128, hasStreams: false },
  {
    name: 'custom stores',
    serve: customStores,
    connectionMib: 16,
    serverMib: 64,
    hasStreams: true,
  },
]

type Accept = Parameters<ClientListener['start']>[1]

/** The client's end of a connection. */
class Peer {
  readonly replies: Reply[] = []
  readonly handlers: ConnectionHandlers
  closeReason: string | undefined
  isFull = false
  dropsFrames = false
  #onRoom = (): void => {}
  #lastId = 0

  constructor(accept: Accept, { eachReply }: Served, identity: string | undefined) {
    this.handlers = accept({
      identity,
      close: (reason) => void (this.closeReason = reason),
      mustWait: (_, onRoom) => {
        this.#onRoom = onRoom
        return this.isFull
      },
      send: (frame) => {
        if (this.isFull || this.dropsFrames) return 'dropped'
        eachReply(frame, (id, reply) => {
          if (id > 0 && id <= this.#lastId) this.replies.push(reply)
        })
        return 'queued'
      },
    })
  }

  send(request: (id: number) => Uint8Array, times = 1): void {
    for (let sent = 0; sent < times; sent++) this.handlers.onFrame(request(++this.#lastId))
  }

  catchUp(): void {
    this.isFull = false
    this.#onRoom()
  }

  /** The number of responses with an error code, or with `ok`. */
  count(outcome: string): number {
    return this.replies.filter((reply) => (reply.ok ? 'ok' : reply.error.code) === outcome).length
  }
}

async function serving(serve: Serve) {
  const hosts = new StillHosts('a')
  const budget = responseBudget(await hosts.host('a'), 64 * MIB)
  let accept!: Accept
  const start: ClientListener['start'] = async (_, onConnection) => void (accept = onConnection)
  const served = await serve(hosts, { start } as ClientListener)
  const wait = (ms = 100): Promise<void> => pass(hosts.clock, ms, ms / 100)
  const dial = (user?: string): Peer => new Peer(accept, served, user)
  const greeted = async (user?: string): Promise<Peer> => {
    const peer = dial(user)
    peer.handlers.onFrame(served.hello())
    await wait(0)
    return peer
  }
  /** A client that has asked for 8 MB, and reads nothing. */
  const backlogged = async (): Promise<Peer> => {
    const peer = await greeted()
    peer.isFull = true
    peer.send(served.read, 40)
    await wait()
    return peer
  }
  /** With its header and overhead, it counts as just under half a MiB. */
  const large = (id: number): Uint8Array => served.padded(id, MIB / 2 - 4_200)
  return { ...served, clock: hosts.clock, budget, wait, dial, greeted, backlogged, large }
}

afterEach(() => void vi.restoreAllMocks())

describe.each(STORES)('the server of $name', ({ serve, connectionMib, hasStreams }) => {
  test('closes a connection without a handshake after five seconds, and keeps an idle client', async () => {
    const { dial, greeted, clock } = await serving(serve)
    const [mute, idle] = [dial(), await greeted()]
    clock.advance(4_999)
    expect(mute.closeReason).toBeUndefined()
    clock.advance(1)
    expect([mute.closeReason, idle.closeReason]).toEqual(['no handshake in time', undefined])
  })

  test('closes a connection after a malformed frame, and ignores later frames', async () => {
    const { greeted, write } = await serving(serve)
    const peer = await greeted()
    const admit = vi.spyOn(Admission.prototype, 'admit')
    peer.handlers.onFrame(Uint8Array.of(255))
    peer.send(write)
    expect(peer.closeReason).toBe('a malformed frame')
    expect(admit).not.toHaveBeenCalled()
  })

  test('refuses requests above the limit of a connection until earlier requests end', async () => {
    const { greeted, large, wait } = await serving(serve)
    const peer = await greeted()
    for (const round of [1, 2]) {
      peer.send(large, 2 * connectionMib + 4)
      await wait(4_000)
      expect(peer.count('LIMIT_EXCEEDED')).toBe(3 * round)
    }
    expect(peer.replies[0]).toMatchObject({ error: { code: 'LIMIT_EXCEEDED', retryable: true } })
  })

  test('holds 4 MiB for a slow reader, and responds to every read when it catches up', async () => {
    const { backlogged, budget, read, wait } = await serving(serve)
    const peer = await backlogged()
    peer.send(read, 20)
    await wait()
    expect(Math.floor(budget.used / MIB)).toBe(4)
    peer.catchUp()
    await wait()
    expect([peer.count('ok'), peer.replies.length, budget.used]).toEqual([60, 60, 0])
  })

  test('fails postponed reads after their timeout, but keeps the response to a write', async () => {
    const { backlogged, write, wait } = await serving(serve)
    const peer = await backlogged()
    peer.send(write)
    await wait(4_000)
    peer.catchUp()
    await wait()
    expect(peer.count('TIMEOUT')).toBeGreaterThan(15)
    expect(peer.count('TIMEOUT') + peer.count('ok')).toBe(41)
    expect(peer.replies.filter((reply) => reply.ok && reply.body.length < 1_000)).toHaveLength(1)
  })

  test('evicts only the stalled reader when the response budget is full', async () => {
    const { backlogged, greeted, budget, wait } = await serving(serve)
    const [stalled, healthy] = [await backlogged(), await greeted()]
    await wait(5_000)
    expect(budget.open('other').request(62 * MIB)).toBe(true)
    expect(stalled.closeReason).toBe('responses are not read fast enough')
    expect(healthy.closeReason).toBeUndefined()
  })

  test('closes a connection that drops a response', async () => {
    const { greeted, read, wait } = await serving(serve)
    const peer = await greeted()
    peer.dropsFrames = true
    peer.send(read)
    await wait()
    expect(peer.closeReason).toBe('responses are not read fast enough')
  })

  test('releases the responses, postponed reads and running requests of a closed connection', async () => {
    const { backlogged, budget, read, wait } = await serving(serve)
    const admit = vi.spyOn(Admission.prototype, 'admit')
    const peer = await backlogged()
    peer.send(read)
    peer.handlers.onClose('gone')
    await wait()
    expect([admit.mock.contexts[0], budget.used]).toMatchObject([{ inFlight: 0 }, 0])
  })

  test('releases a WebSocket client whose link dies silently', async () => {
    const hosts = new StillHosts('a')
    const listener = webSocketListener({ port: 0, host: '127.0.0.1' })
    const { server, hello } = await serve(hosts, listener)
    const sockets: Socket[] = []
    const proxy = createServer((near) => {
      const far = connect(listener.port as number, '127.0.0.1')
      for (const socket of [near, far]) sockets.push(socket.on('error', () => {}))
      near.pipe(far).pipe(near)
    })
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy()
      proxy.close()
      await server.close()
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const address = `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    await new Promise((onFrame, reject) => {
      webSocketDialer({ clock: new ManualClock() })
        .dial(address, { onFrame, onClose() {} })
        .then((connection) => connection.send(hello()), reject)
    })
    const onClose = vi.spyOn(ServedClient.prototype, 'onClose')
    const disconnect = vi.spyOn(StreamServer.prototype, 'disconnect')
    for (const socket of sockets) socket.unpipe()
    await pass(hosts.clock, 40_000, 1_000)
    expect(onClose.mock.calls).toEqual([['the other side does not respond']])
    expect(disconnect).toHaveBeenCalledTimes(hasStreams ? 1 : 0)
  })
})

test.each(STORES.filter(({ serverMib }) => serverMib !== undefined))(
  'the server of $name refuses a user who has filled its request pool, and admits another user',
  async ({ serve, serverMib = 0 }) => {
    const { greeted, large, wait } = await serving(serve)
    const fillers = await Promise.all(Array.from({ length: serverMib / 16 }, () => greeted('bob')))
    const [bob, ann] = [await greeted('bob'), await greeted('ann')]
    for (const peer of fillers) peer.send(large, 32)
    for (const peer of [bob, ann]) peer.send(large)
    await wait()
    expect([bob.count('LIMIT_EXCEEDED'), ann.count('ok')]).toEqual([1, 1])
    bob.send(large)
    await wait()
    expect(bob.count('ok')).toBe(1)
  },
)

test.each(STORES.filter(({ hasStreams }) => hasStreams))(
  'the server of $name ends the subscriptions of a silent client even if its listener keeps the connection',
  async ({ serve }) => {
    const { greeted, stream, wait } = await serving(serve)
    const peer = await greeted()
    peer.send((id) => stream!(id, encodeStreamFrame({ type: 'open', stream: 0, sequence: 0 })))
    await wait()
    const opened = new ByteReader((peer.replies[0] as { body: Uint8Array }).body).varint()
    for (const sequence of [0, 1]) {
      peer.send((id) =>
        stream!(id, encodeStreamFrame({ type: 'receive', stream: opened, sequence })),
      )
      await wait(35_000)
    }
    expect(peer.replies.slice(1)).toMatchObject([{ ok: true }, { error: { code: 'UNAVAILABLE' } }])
  },
)
