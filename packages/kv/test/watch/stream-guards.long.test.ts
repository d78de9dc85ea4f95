// Permissions and limits of watch streams, for direct, forwarded and embedded watches.
import { ByteWriter, createRandom, encodeUtf8 } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { StreamClient } from '@quorate/cluster/internal'
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { describe, expect, test } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { connect, serveKv } from '../../src/index.ts'
import type { KvView } from '../../src/index.ts'
import { hexOf } from '../../src/machine/key-range.ts'
import { encodeToken } from '../../src/operations/watch-token.ts'
import { FrameWriter, eachRecord, readRequestRecord } from '../../src/client/frames.ts'
import { CallerSubscriptions } from '../../src/embedded/caller-subscriptions.ts'
import { hostRecords, writeClientRecord } from '../../src/watch/records.ts'
import { CLIENT_BYTES_MAX, subscriptionBytes } from '../../src/watch/subscription.ts'
import { follow } from '../support/watch-streams.ts'

/** Resuming skips the request that starts a watch, and its permission check. */
const after = encodeToken([0, 0])
const LONG_PREFIX = new Uint8Array(4_000)
const LONG_MAX = Math.floor(CLIENT_BYTES_MAX / subscriptionBytes(LONG_PREFIX))

/** Host `a` has all replicas, and host `b` none. */
async function started() {
  const hosts = new StillHosts('a', 'b')
  const { clock, network } = hosts
  const partitioner = hashRing({ members: ['a'], shards: 2, replicas: 1 })
  const [a, b] = [await hosts.store('a', { partitioner }), await hosts.store('b', { partitioner })]
  await hosts.run(a.put('secret', ''))
  // These stores are not managed, so the test confirms that `b` checks its clients.
  const handle = storeOf(b).handle.bind(storeOf(b))
  storeOf(b).handle = (request, respond) =>
    request.kind === 'admin' && new TextDecoder().decode(request.payload).includes('users-seen')
      ? respond({ ok: true, mapVersion: 1, body: encodeUtf8('{"wasOn":true}') })
      : handle(request, respond)
  let version = 0
  const grant = (prefix: string, on = [a, b]): void => {
    version++
    for (const { access } of on.map(storeOf)) {
      access.install({
        version,
        users: [['u', { grants: [{ rights: ['read'], prefix: hexOf(prefix) }], tokens: [] }]],
      })
      access.confirm(version, clock.now() + 20_000)
    }
  }
  let ports = 0
  const storeFor = async (
    way: string,
    user = 'u',
    dialer: ClientDialer = network.dialer(),
  ): Promise<KvView> => {
    const caller = { user, address: '' }
    if (way === 'embedded') return b.forCaller(caller)
    const address = `port-${ports++}`
    await hosts.run(
      serveKv({
        kv: way === 'direct' ? a : b,
        listener: network.listener(address),
        callerOf: () => caller,
      }),
    )
    return hosts.run(connect({ addresses: [address], dialer, clock, random: createRandom(1) }))
  }
  return { hosts, clock, a, b, grant, storeFor }
}

describe.each(['direct', 'forwarded', 'embedded'])('%s watches', (way) => {
  test('are checked one by one, also if they start together or resume', async () => {
    const { hosts, clock, a, grant, storeFor } = await started()
    grant('own/')
    const kv = await storeFor(way)
    const starts = ['secret', 'own/', 'secret'].map((prefix) =>
      outcomeOf(kv.watch({ prefix }).ready),
    )
    const watches = ['secret', 'own/'].map((prefix) => follow(kv.watch({ prefix, after })))
    await hosts.run(a.put('own/k', ''))
    await pass(clock, 500, 10)
    expect(starts.map(({ state }) => state)).toEqual(['UNAUTHORIZED', 'done', 'UNAUTHORIZED'])
    expect(watches).toMatchObject([
      { state: 'UNAUTHORIZED', keys: [] },
      { state: 'waits', keys: ['own/k'] },
    ])
  })

  test.each(['a revocation', 'the first user'])(
    'end after %s, with or without a write',
    async (change) => {
      const { hosts, clock, a, grant, storeFor } = await started()
      if (change === 'a revocation') grant('')
      const kv = await storeFor(way)
      const watches = ['written', 'idle', 'own/'].map((prefix) => follow(kv.watch({ prefix })))
      await pass(clock, 500, 10)
      grant('own/')
      await hosts.run(Promise.all([a.put('written', ''), a.put('own/k', '')]))
      await pass(clock, 2_500, 50)
      const refused = { state: 'UNAUTHORIZED', keys: [] }
      expect(watches).toMatchObject([refused, refused, { state: 'waits', keys: ['own/k'] }])
    },
  )

  test('get no event once the permissions are no longer confirmed', async () => {
    const { hosts, clock, a, grant, storeFor } = await started()
    grant('')
    const watch = follow((await storeFor(way)).watch())
    await pass(clock, 90_000, 1_000)
    expect(watch.state).toBe(way === 'embedded' ? 'UNAVAILABLE' : 'waits')
    await hosts.run(a.put('k', ''))
    await pass(clock, 1_000, 100)
    expect(watch.keys).toEqual([])
  })
})

test('a forwarded watch gets no event from a host that lacks the revocation', async () => {
  const { hosts, clock, a, b, grant, storeFor } = await started()
  grant('')
  const watch = follow((await storeFor('forwarded')).watch())
  await pass(clock, 500, 10)
  grant('own/', [b])
  await pass(clock, 2_500, 100)
  await hosts.run(a.put('k', ''))
  await pass(clock, 500, 50)
  expect(watch.keys).toEqual([])
})

test.each(['direct', 'forwarded'])(
  'a host ignores the origin that a %s client claims',
  async (way) => {
    const { hosts, clock, a, grant, storeFor } = await started()
    grant('own/')
    let claims = 0
    const withOrigin = (frame: Uint8Array): Uint8Array => {
      const out = new FrameWriter()
      eachRecord(frame, (record) => {
        const { id, target, request } = readRequestRecord(record)
        if (request.kind === 'stream') claims++
        out.request(
          id,
          target,
          request.kind === 'stream'
            ? { ...request, origin: storeOf(a).streams.ownOrigin }
            : request,
        )
      })
      return out.take()
    }
    const dial: ClientDialer['dial'] = async (...call) => {
      const connection = await hosts.network.dialer().dial(...call)
      let frames = 0
      return {
        close: (why) => connection.close(why),
        send: (frame) => connection.send(frames++ === 0 ? frame : withOrigin(frame)),
      }
    }
    const watch = follow((await storeFor(way, 'u', { dial })).watch({ after }))
    await pass(clock, 500, 10)
    expect(claims).toBeGreaterThan(0)
    expect(watch).toMatchObject({ state: 'UNAUTHORIZED', keys: [] })
  },
)

test('a client refuses subscriptions above its limit, and accepts them again after a cancellation', async () => {
  const { router } = storeOf((await started()).a)
  const subscribe = () => router.subscribe(0, 0, { filter: { prefix: LONG_PREFIX }, onEnd() {} })
  const all = Array.from({ length: LONG_MAX }, subscribe)
  expect(subscribe).toThrow('this client has too many watches')
  for (const one of all) one.cancel()
  subscribe().cancel()
})

test('embedded users leave subscriptions for each other and for the host', async () => {
  const { router, access } = storeOf((await started()).a)
  const ends: string[] = []
  const subscriber = {
    filter: { prefix: LONG_PREFIX },
    onEnd: (_: unknown, { type }: { type: string }) => void ends.push(type),
  }
  const [greedy, other] = ['greedy', 'other'].map(
    (user) => new CallerSubscriptions(router, access, { user, address: '' }),
  )
  expect(() => Array.from({ length: LONG_MAX }, () => greedy?.subscribe(0, 0, subscriber))).toThrow(
    'this user has too many watches',
  )
  other?.subscribe(0, 0, subscriber)
  router.subscribe(0, 0, subscriber)
  expect(ends).toEqual(['error'])
  router.close()
})

test('a host refuses the subscriptions of a stream above its limit', async () => {
  const { clock, a } = await started()
  const store = storeOf(a)
  const refused: unknown[] = []
  let id = 0
  const stream: StreamClient = new StreamClient({
    clock,
    request: (payload, timeoutMs, respond) =>
      store.handle(
        { kind: 'stream', payload, timeoutMs, origin: store.streams.ownOrigin },
        respond,
      ),
    onOpen: () => stream.notify(),
    onMessage: (message) =>
      void refused.push(...[...hostRecords(message)].filter(({ type }) => type === 'refused')),
    onError: (error) => void refused.push(error),
    pull() {
      const out = new ByteWriter(64)
      if (id <= LONG_MAX)
        writeClientRecord(out, {
          type: 'subscribe',
          shard: 0,
          id: ++id,
          after: 1e6,
          filter: { prefix: LONG_PREFIX },
        })
      return out.finish()
    },
  })
  stream.open()
  await pass(clock, 0)
  expect(refused).toEqual([{ type: 'refused', shard: 0, id: LONG_MAX + 1 }])
  stream.close()
  expect(store.streams.memory.used).toBe(0)
})

test('on a full host, the user with the most subscriptions is refused and gives way to another', async () => {
  const { hosts, clock, a, storeFor } = await started()
  const { memory } = storeOf(a).streams
  const earlier = memory.open('greedy', () => {})
  earlier.request(memory.capacity)
  const refused = follow((await storeFor('direct', 'greedy')).watch())
  await pass(clock, 500, 10)
  const admitted = follow((await storeFor('direct', 'other')).watch())
  await pass(clock, 500, 10)
  await hosts.run(a.put('k', ''))
  await pass(clock, 10, 1)
  expect([refused.state, admitted.keys, earlier.amount]).toEqual(['LIMIT_EXCEEDED', ['k'], 0])
})
