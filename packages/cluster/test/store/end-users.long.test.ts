// The end-user port, internal commands and `allow`, on simulated hosts.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import {
  connectStore,
  defineStore,
  hostStore,
  serveEndUsers,
  serveStores,
  storeAdmin,
} from '../../src/index.ts'
import type { Cluster, EndUser, RemoteStoreOptions, ServeEndUsersOptions } from '../../src/index.ts'
import { connectByName } from '../../src/store/remote/connect-store.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import { listenerOf, machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const counters = defineStore({
  name: 'counters',
  shards: 1,
  perKey: { count: 0 },
  commands: {
    add: (state, _note?: string) => ++state.count,
    reset: (state) => void (state.count = 0),
    report: () => 'x'.repeat(1_000_000),
  },
  internal: ['reset'],
  queries: {
    get: (state) => state.count,
    me(): string | undefined {
      return this.user
    },
  },
})

const serving = (options: Partial<ServeEndUsersOptions>) => async (cluster: Cluster) => {
  const store = hostStore(cluster, counters)
  const authenticate = (user: string): EndUser => ({ user })
  await serveEndUsers({
    cluster,
    stores: [store],
    listener: listenerOf(cluster),
    authenticate,
    ...options,
  })
  return store
}

let clients = 0
function partsOf({ sim }: World<unknown>): RemoteStoreOptions {
  const { clock, random, dialer } = sim.client(`client-${++clients}`)
  return { clock, random, dialer }
}

const connect = (world: World<unknown>, options: Partial<RemoteStoreOptions>) =>
  connectStore<typeof counters>('counters', 'a', { ...partsOf(world), ...options })

/** Disconnects one host from its peers, and reconnects the others. */
function cutOff({ sim }: World<unknown>, host: string): void {
  for (const from of 'abc')
    for (const to of 'abc') if (from !== to) sim.setCut(from, to, from === host || to === host)
}

const failure = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no error',
    ({ code, message }: QuorateError) => `${code}: ${message}`,
  )

test('a connection renews its token, survives an outage of authenticate, and ends at the expiry', () => {
  let isDown = false
  const authenticate = (token: string): EndUser => {
    if (isDown) throw new Error('the database is down')
    return JSON.parse(token) as EndUser
  }
  return simulated(serving({ authenticate }), async (world) => {
    const { clock } = world.on('a').cluster.host
    const fresh = (user = 'ada') => JSON.stringify({ user, expiresAt: clock.wallNow() + 2_000 })
    let token: () => string | Promise<string> = fresh
    const changes: boolean[] = []
    const client = await connect(world, {
      token: () => token(),
      onConnectionChange: (is) => changes.push(is),
    })
    const counts = client.watch.key('k').get()
    expect((await counts.next()).value).toBe(0)
    await world.pass(5_000)
    expect(await client.key('k').me()).toBe('ada')
    expect(changes).toEqual([true])

    isDown = true
    await world.pass(2_500)
    expect(changes).toEqual([true, false])
    const adding = client.key('k').add()
    isDown = false
    expect(await adding).toBe(1)
    expect((await counts.next()).value).toBe(1)

    token = () => fresh('bob')
    await world.pass(3_000)
    expect(await client.key('k').me()).toBe('bob')

    const last = fresh('bob')
    token = () => last
    expect(await failure(counts.next())).toMatch(/^UNAUTHORIZED.*expired/)
    token = () => new Promise(() => {})
    await world.pass(3_000)
    await client.close()
  })
})

test('only a valid result of authenticate admits a client, and its errors stay on the host', () => {
  const results: Record<string, () => unknown> = {
    throws: () => Promise.reject(new Error('postgres://secret')),
    hangs: () => new Promise(() => {}),
    true: () => true,
    nameless: () => ({ user: '' }),
    seconds: () => ({ user: 'ada', expiresAt: 1_900_000_000 }),
    nan: () => ({ user: 'ada', expiresAt: Number.NaN }),
  }
  const authenticate = (token: string) => results[token]?.() as EndUser
  return simulated(serving({ authenticate }), async (world) => {
    const ends: string[] = []
    for (const frames of [[], [Uint8Array.of(1), Uint8Array.of(1)]]) {
      const connection = await partsOf(world).dialer.dial('a', {
        onFrame() {},
        onClose: (why) => ends.push(why),
      })
      for (const frame of frames) connection.send(frame)
    }
    const refusal = (token: RemoteStoreOptions['token']) =>
      failure(connect(world, { token, timeoutMs: 6_000 }))
    for (const text of await Promise.all(Object.keys(results).map(refusal)))
      expect(text).toMatch(/^UNAVAILABLE.*a.*the token could not be checked; see the host's log$/)
    for (const token of [undefined, 'unknown', () => null, 'x'.repeat(20_000)])
      expect(await refusal(token)).toMatch(/^UNAUTHORIZED.*token/)
    expect(ends).toHaveLength(2)
  })
})

test('behind one address, commands run once and subscriptions continue when responses are lost or a host is cut off', () =>
  simulated(serving({}), async (world) => {
    const { dialer, ...parts } = partsOf(world)
    let [host, dials, losesResponse] = ['a', 0, false]
    const balancer: typeof dialer = {
      async dial(_address, handlers, options) {
        dials++
        const onFrame = (frame: Uint8Array): void => {
          if (!losesResponse || !Buffer.from(frame).includes('"value"'))
            return handlers.onFrame(frame)
          losesResponse = false
          connection.close('lost')
          handlers.onClose('lost')
        }
        const connection = await dialer.dial(host, { ...handlers, onFrame }, options)
        return connection
      },
    }
    const client = await connect(world, { ...parts, dialer: balancer, token: 'ada' })
    const counter = client.key('k', { timeoutMs: 20_000 })
    await counter.add()
    ;[host, losesResponse] = ['b', true]
    expect([await counter.add(), await counter.get(), dials]).toEqual([2, 2, 2])

    host = 'c'
    cutOff(world, 'b')
    expect(await failure(client.key('k', { timeoutMs: 1_400 }).get())).toContain('cannot serve')
    expect(await counter.add()).toBe(3)
    const counts = client.watch.key('k').get()
    await counts.next()
    host = 'a'
    cutOff(world, 'c')
    await world.on('a').part.key('k').add()
    expect((await counts.next()).value).toBe(4)
  }))

test('an end user lists nothing, and has limits that span connections and spare other users', () => {
  const limits = { callsPerSecond: 10, connectionsMax: 2, subscriptionsMax: 1, callBytesMax: 1_024 }
  return simulated(serving({ limits }), async (world) => {
    const named = await connectByName('counters', ['a'], { ...partsOf(world), token: 'eve' })
    expect(named.description.commands).toEqual(['add', 'report'])
    expect(await failure(named.timers.list({ limit: 1 }, 1_000))).toMatch(/^UNAUTHORIZED/)
    expect(await failure(storeAdmin(named.client).getRecord('eve'))).toMatch(/^UNAUTHORIZED/)
    const signIn = (token: string) => connect(world, { token, timeoutMs: 1_000 })
    const [first, second, bob] = await Promise.all([signIn('ada'), signIn('ada'), signIn('bob')])
    expect(await failure(bob.keys())).toMatch(/^UNAUTHORIZED/)
    expect(await failure(bob.each().get().next())).toMatch(/^UNAUTHORIZED: an end-user port/)
    expect(await failure(signIn('ada'))).toContain('limited to 2 connections')
    expect(await failure(bob.key('k').add('x'.repeat(1_024)))).toMatch(/^LIMIT_EXCEEDED/)

    await first.watch.key('k').get().next()
    expect(await failure(second.watch.key('k').get().next())).toContain('limited to 1 subscr')
    await first.close()
    await world.eventually(() => second.watch.key('k').get().next())

    const burst = Promise.all(Array.from({ length: 60 }, () => second.key('k').add()))
    await world.pass(1_000)
    expect(await bob.key('k').get()).toBeLessThan(40)
    expect(Math.max(...(await burst))).toBe(60)

    const { sessions } = machineOf(world.on('a').part)
    const before = sessions.opened
    for (const untilMs = world.sim.nowMs + 2_000; world.sim.nowMs < untilMs;) {
      const client = await signIn('eve')
      await client.key('k').add()
      await client.close()
    }
    expect(sessions.opened - before).toBeLessThanOrEqual(5)
  })
})

test("an end user's unacknowledged responses end that user's sessions, not those of others", () =>
  simulated(serving({ limits: { connectionsMax: 100 } }), async (world) => {
    await (await connect(world, { token: 'ada' })).key('k').add()
    for (let count = 0; count < 12; count++) {
      const client = await connect(world, { token: 'eve' })
      await client.key('k').report()
      await client.close()
    }
    await world.pass(1_000)
    const saved = JSON.stringify(machineOf(world.on('a').part).sessions.save())
    expect(saved.length).toBeLessThan(10_500_000)
    expect(saved.slice(0, 200)).toContain(String.raw`@ada",1,[[1,"{\"value\":1}"]]`)
  }))

test('an internal command is refused by its executor if the gateway does not know it yet', () => {
  const older = defineStore({ name: 'counters', shards: 1, perKey: { count: 0 }, commands: {} })
  return simulated(
    async (cluster) => {
      const store = hostStore(
        cluster,
        (cluster.host.id === 'd' ? older : counters) as typeof counters,
      )
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
      return store
    },
    async (world) => {
      const own = world.on('a').part.key('k')
      await own.add()
      await world.start('d')
      for (const host of ['a', 'd']) {
        const remote = (await connectStore(counters, host, partsOf(world))).key('k') as typeof own
        const [reset, add] = await Promise.all([remote.reset(), remote.add()].map(failure))
        expect([reset, add]).toEqual([expect.stringMatching(/^UNAUTHORIZED.*internal/), 'no error'])
      }
      const http = gatewayOf(world.on('a').part).clientOf(undefined)
      expect(await failure(http.key('k')['reset']!())).toMatch(/^UNAUTHORIZED/)
      expect(await own.get()).toBe(3)
      await own.reset()
      expect(await own.get()).toBe(0)
    },
  )
})

test('allow refuses a call by returning false, and gives no access to timers or records', () =>
  simulated(
    (cluster) =>
      serveStores({
        cluster,
        stores: [hostStore(cluster, counters)],
        listener: listenerOf(cluster),
        allow: ({ key }) => key !== 'x',
        allowRecords: ({ keys }) => !keys.includes('x'),
      }),
    async (world) => {
      const client = await connect(world, {})
      const { client: operator, timers } = await connectByName('counters', 'a', partsOf(world))
      const admin = storeAdmin(operator)
      const calls = [
        client.key('x').add(),
        client.key('x').get(),
        client.watch.key('x').get().next(),
        admin.getRecord('x'),
        timers.list({ limit: 1 }, 5_000),
      ]
      for (const outcome of await Promise.all(calls.map(failure)))
        expect(outcome).toMatch(/^UNAUTHORIZED/)
      expect(await client.key('y').add()).toBe(1)
      expect((await admin.getRecord('y'))?.state).toEqual({ count: 1 })
    },
  ))

test('allow refuses single calls and subscriptions by their name and key', () => {
  const refused = new Set(['command add x', 'query get x', 'watch get x', 'query keys() undefined'])
  return simulated(
    (cluster) =>
      serveStores({
        cluster,
        stores: [hostStore(cluster, counters)],
        listener: listenerOf(cluster),
        async allow({ operation, name, key }) {
          if (refused.has(`${operation} ${name} ${key}`))
            throw new QuorateError('UNAUTHORIZED', 'no')
          return true
        },
      }),
    async (world) => {
      const client = await connect(world, {})
      const watch = (key: string) => client.watch.key(key).get()
      const [y, z] = [watch('y'), watch('z')]
      await Promise.all([y.next(), z.next()])
      refused.add('watch get y')
      const allowed = client.key('y').add()
      const calls = [
        client.key('x').add(),
        client.key('x').get(),
        watch('x').next(),
        y.next(),
        client.keys(),
      ]
      expect(await Promise.all(calls.map(failure))).toEqual(calls.map(() => 'UNAUTHORIZED: no'))
      expect(await allowed).toBe(1)
      await client.key('z').add()
      expect((await z.next()).value).toBe(1)
    },
  )
})

test.each([
  [undefined, [undefined, 'add', undefined, 'get']],
  [false, [undefined, undefined]],
])(
  'with authorizeCalls %s, a command and a query are authorized as %j',
  (authorizeCalls, expected) => {
    const names: (string | undefined)[] = []
    return simulated(
      (cluster) =>
        serveStores({
          cluster,
          stores: [hostStore(cluster, counters)],
          listener: listenerOf(cluster),
          authorizeCalls,
          allow({ operation, name }) {
            if (operation !== 'describe') names.push(name)
            return true
          },
        }),
      async (world) => {
        const counter = (await connect(world, {})).key('k')
        await counter.add()
        names.length = 0
        await counter.add()
        await counter.get()
        expect(names).toEqual(expected)
      },
    )
  },
)

test.each(['freezes', 'disconnects'])(
  'a command runs once within its default timeout if its host %s, and two dials reach a frozen host',
  (fault) =>
    simulated(serving({}), async (world) => {
      const { dialer, ...parts } = partsOf(world)
      const hosts = ['a', 'a', 'a']
      let hasFailed = false
      const balancer: typeof dialer = {
        dial(_address, handlers, options) {
          const host = hosts.shift()
          if (host === undefined) return dialer.dial('b', handlers, options)
          if (hasFailed) return new Promise(() => {})
          const onFrame = (frame: Uint8Array): void => {
            if (!hasFailed) handlers.onFrame(frame)
            else if (fault === 'disconnects') handlers.onClose('lost')
          }
          return dialer.dial(host, { ...handlers, onFrame }, options)
        },
      }
      const counter = (await connect(world, { ...parts, dialer: balancer, token: 'ada' })).key('k')
      await counter.add()
      hasFailed = true
      expect([await counter.add(), await counter.get()]).toEqual([2, 2])
    }),
)
