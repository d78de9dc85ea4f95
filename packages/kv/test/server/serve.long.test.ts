// The server of a store against connections that the test plays: its limits at their boundaries, and when it ends one.
import type { ClientListener, Connection, ConnectionHandlers, SendOutcome } from '@quorate/core'
import { responseBudget } from '@quorate/core/internal'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { describe, expect, test, vi } from 'vitest'
import {
  CLUSTER_RECORD,
  FrameWriter,
  eachRecord,
  readReplyRecord,
  readWelcome,
} from '../../src/client/frames.ts'
import { serveKv } from '../../src/index.ts'
import type { KvOptions, ServeKvOptions } from '../../src/index.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { storeOf } from '../../src/create-kv.ts'
import { Log, bytes } from '../support/machine.ts'
import { ROOT } from '../support/users.ts'

/** The client's end of a connection. */
class Peer {
  readonly replies: KvReply[] = []
  readonly frames: number[] = []
  readonly handlers: ConnectionHandlers
  outcome: SendOutcome = 'queued'
  isClosed = false
  /** How many more frames its queue takes. */
  room = Number.POSITIVE_INFINITY
  onRoom = (): void => {}
  #id = 0

  constructor(accept: (connection: Connection) => ConnectionHandlers, identity?: string) {
    this.handlers = accept({
      identity,
      close: () => void (this.isClosed = true),
      mustWait: (_, onRoom) => {
        this.onRoom = onRoom
        return this.room === 0
      },
      send: (frame) => {
        this.room--
        this.frames.push(frame.length)
        eachRecord(frame, (record) => {
          const { id, reply } = readReplyRecord(record)
          if (id !== CLUSTER_RECORD) this.replies.push(reply)
        })
        return this.outcome
      },
    })
  }

  hello(store = 'kv'): this {
    const writer = new FrameWriter()
    writer.hello(store)
    this.handlers.onFrame(writer.take())
    return this
  }

  send(request: KvRequest, times = 1): void {
    const writer = new FrameWriter()
    for (let count = 0; count < times; count++) writer.request(++this.#id, '', request)
    this.handlers.onFrame(writer.take())
  }

  get refusals(): unknown[] {
    return this.replies.flatMap((reply) => (reply.ok ? [] : [reply.error]))
  }
}

async function serving(options: Partial<ServeKvOptions> = {}, store: Partial<KvOptions> = {}) {
  const hosts = new StillHosts('a')
  const kv = await hosts.store('a', store)
  await hosts.run(kv.put('k', new Uint8Array(100_000)))
  const state = { isClosed: false, accept: undefined as never }
  const listener = {
    start: async (_: unknown, accept: never) => void (state.accept = accept),
    close: async () => void (state.isClosed = true),
  } as unknown as ClientListener
  responseBudget(storeOf(kv).host, 134_217_728)
  const server = await serveKv({ kv, listener, ...options })
  return {
    hosts,
    clock: hosts.clock,
    kv,
    server,
    listener: state,
    dial: (identity?: string) => new Peer(state.accept, identity),
  }
}

const read = (revisionMin: number, payload: Uint8Array): KvRequest => {
  const level = { mode: 'local', revisionMin } as const
  return { kind: 'query', timeoutMs: 100, shard: 0, epoch: 1, level, payload }
}
/** A request that waits for 100 ms; its record has 9 bytes more. */
const waiting = (size = 0): KvRequest => read(99, new Uint8Array(size))
const POLL: KvRequest = {
  kind: 'watch',
  timeoutMs: 9_000,
  shard: 0,
  epoch: 1,
  after: 99,
  prefix: bytes(''),
}
const FULL = { code: 'LIMIT_EXCEEDED', retryable: true }

describe('a connection', () => {
  test('is ended after five seconds without a handshake, and only then', async () => {
    const { dial, clock, server } = await serving()
    const [mute, polite] = [dial(), dial().hello()]
    clock.advance(4_999)
    expect([mute.isClosed, server.connections]).toEqual([false, 2])
    clock.advance(1)
    expect([mute.isClosed, polite.isClosed, server.connections]).toEqual([true, false, 1])
  })

  test('for another store gets the reason, and nothing after it', async () => {
    const { dial, server } = await serving()
    const peer = dial().hello('other').hello()
    expect(peer.replies).toMatchObject([{ error: { code: 'INVALID_OPTIONS' } }])
    expect([peer.isClosed, server.connections]).toEqual([true, 0])
  })

  test('is ended where it drops a frame', async () => {
    const { dial, clock, server } = await serving()
    const peer = dial().hello()
    peer.outcome = 'dropped'
    peer.send({ kind: 'report', timeoutMs: 1 })
    await pass(clock, 0)
    expect([peer.isClosed, server.connections]).toEqual([true, 0])
  })

  test('that is full keeps few answers, and has the other reads repeated while their time lasts', async () => {
    const { dial, clock, server } = await serving()
    const [slow, late] = [dial().hello(), dial().hello()]
    for (const peer of [slow, late]) {
      peer.room = 0
      peer.send(read(0, encodeQuery({ type: 'get', keys: [bytes('k')] })), 100)
    }
    await pass(clock, 40, 1)
    expect(server.inFlight).toBe(2 * 58)
    for (const peer of [slow, late]) {
      peer.room = Number.POSITIVE_INFINITY
      peer.onRoom()
      await pass(clock, 100, 1)
    }
    expect([slow.replies.length, slow.refusals.length, server.inFlight]).toEqual([101, 0, 0])
    expect(late.refusals).toMatchObject(Array(58).fill({ code: 'TIMEOUT' }))
  })

  test('that holds most is ended once the response budget is full', async () => {
    const { dial, clock, kv, server } = await serving()
    const body = new Uint8Array(1_000_000)
    vi.spyOn(storeOf(kv), 'handle').mockImplementation((_, respond) =>
      respond({ ok: true, mapVersion: 1, body }),
    )
    const [most, less] = [dial().hello(), dial().hello()]
    most.room = less.room = 0
    most.send({ kind: 'report', timeoutMs: 1 }, 100)
    less.send({ kind: 'report', timeoutMs: 1 }, 34)
    expect(server.connections).toBe(2)
    less.send({ kind: 'report', timeoutMs: 1 }, 5)
    clock.advance(0)
    expect([most.isClosed, less.isClosed]).toEqual([true, false])
  })

  test('gets answers in frames of little more than 256 KiB', async () => {
    const { dial, clock } = await serving()
    const peer = dial().hello()
    peer.send(read(0, encodeQuery({ type: 'get', keys: [bytes('k')] })), 7)
    await pass(clock, 10, 1)
    expect(peer.frames.map((size) => Math.round(size / 100_000))).toEqual([0, 3, 3, 1])
  })
})

describe('limits', () => {
  test('a user with all connections loses one to another user, and cannot take it back', async () => {
    const { dial } = await serving({ connectionsMax: 3 })
    const peers = ['bob', 'bob', 'bob', 'ann', 'bob'].map((user) => dial(user))
    expect(peers.map(({ isClosed }) => isClosed)).toEqual([true, false, false, false, true])
  })

  test.each<[Partial<ServeKvOptions>, number]>([
    [{ inFlightMax: 3 }, 3],
    [{ inFlightBytesMax: 327 }, 3],
    [{ inFlightBytesMax: 326 }, 2],
  ])('with %j each connection has %i requests under way', async (options, most) => {
    const { dial, clock, server } = await serving(options)
    const peers = [dial().hello(), dial().hello()]
    for (let round = 0; round < 2; round++) {
      for (const peer of peers) peer.send(waiting(100), 4)
      await pass(clock, 0)
      expect(server.inFlight).toBe(2 * most)
      expect(peers[0]?.refusals.at(-1)).toMatchObject(FULL)
      clock.advance(100)
      expect(server.inFlight).toBe(0)
    }
  })

  test('are 16,384 requests by default', async () => {
    const { dial, server } = await serving()
    const peer = dial().hello()
    // One replica lets 8,192 of each kind wait.
    peer.send(waiting(), 8_192)
    peer.send(POLL, 8_192)
    peer.send({ kind: 'map', timeoutMs: 1 })
    expect(server.inFlight).toBe(16_384)
  })

  test('are 64 MiB by default', async () => {
    const { dial, server } = await serving()
    const peer = dial().hello()
    const writer = new FrameWriter()
    writer.request(1, '', waiting(1_048_576 - 9))
    const frame = writer.take()
    for (let count = 0; count < 64; count++) peer.handlers.onFrame(frame)
    peer.send(waiting())
    expect(server.inFlight).toBe(64)
  })

  test.each([
    [undefined, 10_000],
    [2, 2],
  ])(
    'with connectionsMax %s there are %i, and a closed one makes room',
    async (connectionsMax, most) => {
      const { dial, server } = await serving({ connectionsMax })
      const peers = Array.from({ length: most + 1 }, () => dial())
      expect([peers.findIndex(({ isClosed }) => isClosed), server.connections]).toEqual([
        most,
        most,
      ])
      peers[0]?.handlers.onClose('done')
      expect(dial().isClosed).toBe(false)
    },
  )
})

test('a server announces its address while it is open, and takes its connections and listener with it', async () => {
  const { hosts, dial, kv, server, listener } = await serving({ advertise: 'here', inFlightMax: 7 })
  const address = async (): Promise<unknown> => (await kv.status()).hosts[0]?.address
  const peer = dial().hello()
  expect(readWelcome((peer.replies[0] as { body: Uint8Array }).body)).toMatchObject({
    host: 'a',
    cluster: 'quorate',
    inFlightMax: 7,
    commandBytesMax: 1_047_552,
    map: { addresses: new Map([['a', 'here']]) },
  })
  expect([server.status, await address()]).toEqual(['open', 'here'])
  peer.send({ kind: 'report', timeoutMs: 1 })
  const closing = server.close()
  expect(server.close()).toBe(closing)
  await closing
  // What was answered by then has been sent.
  expect([peer.replies.length, peer.isClosed, listener.isClosed]).toEqual([2, true, true])
  expect([server.connections, await address()]).toEqual([0, undefined])
  expect(await hosts.run(kv.delete('k'))).toBe(true)
})

test('only a store of createKv can be served', async () => {
  const { kv } = await serving()
  const other = Object.create(kv) as typeof kv
  await expect(serveKv({ kv: other, listener: undefined as never })).rejects.toThrow('createKv')
})

describe('with users', () => {
  async function withUsers(options: Partial<ServeKvOptions> = {}) {
    const served = await serving(options, { managed: {} })
    const { hosts, kv } = served
    for (const name of ['root', 'other'])
      await hosts.run(kv.admin.changeUsers({ ...ROOT, name } as typeof ROOT))
    return served
  }

  test('the identity of a connection is its user, and without one not even the map is sent', async () => {
    const { dial } = await withUsers()
    const peers = ['root', 'stranger', '', undefined].map((identity) => dial(identity).hello())
    expect(peers.map(({ isClosed }) => isClosed)).toEqual([false, true, true, true])
    for (const { replies } of peers.slice(1)) {
      expect(replies).toMatchObject([{ error: { code: 'UNAUTHORIZED' } }])
    }
  })

  test('a session serves the user that has opened it, and what cannot be read is not passed on', async () => {
    const { dial, clock, kv } = await withUsers()
    const [owner, other] = [dial('root').hello(), dial('other').hello()]
    const answer = async (peer: Peer, payload: Uint8Array): Promise<unknown> => {
      peer.send({ kind: 'command', timeoutMs: 500, payload })
      await pass(clock, 20, 1)
      const reply = peer.replies.pop() as KvReply
      return reply.ok ? decodeResult(reply.body) : reply.error.code
    }
    const opened = await answer(
      owner,
      encodeCommand({ type: 'open', shard: 0, epoch: 1, timeMs: 0 }),
    )
    const command = new Log().command((opened as { revision: number }).revision, 1, [])
    const lastIndex = kv.replica(0)?.consensus().lastIndex
    expect(await answer(other, command)).toBe('SESSION_EXPIRED')
    expect(await answer(owner, command.subarray(0, -1))).toBe('MALFORMED')
    expect(kv.replica(0)?.consensus().lastIndex).toBe(lastIndex)
    expect(await answer(owner, command)).toMatchObject({ ok: true })
  })

  test('a sign-in that has ended takes no new request, and answers those under way but polls', async () => {
    const { dial, clock } = await withUsers({ signInTtlMs: 50 })
    const peer = dial('root').hello()
    const get = read(99, encodeQuery({ type: 'get', keys: [bytes('k')] }))
    peer.send(get)
    peer.send(POLL)
    await pass(clock, 50)
    peer.send(get)
    await pass(clock, 49)
    expect([peer.isClosed, peer.refusals]).toMatchObject([false, [{ code: 'UNAVAILABLE' }]])
    await pass(clock, 1)
    expect([peer.isClosed, peer.refusals.length]).toEqual([true, 2])
  })

  test('sign-ins end within the last tenth of twelve hours, each at its own time', async () => {
    const { dial, clock } = await withUsers()
    const peers = Array.from({ length: 40 }, () => dial('root'))
    const timers = vi.spyOn(clock, 'setTimer')
    for (const peer of peers) peer.hello()
    const hours = timers.mock.calls.map(([delayMs]) => delayMs / 3_600_000)
    expect(new Set(hours.filter((one) => one > 10.8 && one <= 12)).size).toBe(40)
    const { pending } = clock
    for (const { handlers } of peers) handlers.onClose('done')
    expect(clock.pending).toBe(pending - 40)
  })

  test('a connection from before the first one has no end until then', async () => {
    const { dial, clock, hosts, kv } = await serving({ signInTtlMs: 1_000 }, { managed: {} })
    const peer = dial('root').hello()
    await pass(clock, 2_500, 500)
    expect(peer.isClosed).toBe(false)
    await hosts.run(kv.admin.changeUsers(ROOT))
    await pass(clock, 1_000, 500)
    expect(peer.isClosed).toBe(true)
  })
})
