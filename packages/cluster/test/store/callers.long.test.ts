// Idempotency keys, and what end users may store and see.
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { QuorateError } from '@quorate/core'
import type { ClientListener } from '@quorate/core'
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { expect, test } from 'vitest'
import {
  ApplicationError,
  connectStore,
  defineStore,
  hostStore,
  serveEndUsers,
  serveStores,
  withTasks,
} from '../../src/index.ts'
import type { Cluster, EndUserLimits, RemoteStoreOptions } from '../../src/index.ts'
import type { LocalSets } from '../../src/sets/local-sets.ts'
import { testStore } from '../../src/testing.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import {
  listenerOf,
  machineOf,
  repeatWithRecordsOnDisk,
  shardOf,
  simulated,
} from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const DAY_MS = 86_400_000
const once = (idempotencyKey: string) => ({ idempotencyKey })

function fail(_: unknown, how: string): never {
  if (how === 'file') readFileSync('/secret/missing')
  if (how === 'bug') Object.keys(undefined as never)
  if (how === 'node') Buffer.alloc(-1)
  if (how === 'type') throw new TypeError('for users')
  if (how === 'range') throw new RangeError('for users')
  if (how === 'quorate') throw new QuorateError('NO_SPACE', 'for users')
  if (how === 'assert') assert.fail('for users')
  throw Object.assign(new Error('sold out'), { code: 'EMPTY' })
}

const notesOf = (shards: number) =>
  defineStore({
    name: 'notes',
    shards,
    perKey: { count: 0, text: '' },
    commands: {
      add: (note, _tag?: unknown) => ++note.count,
      take(note, isBug: boolean) {
        if (note.count === 0) throw isBug ? new TypeError('empty') : new ApplicationError('empty')
        return --note.count
      },
      write: (note, length: number) => (note.text = 'x'.repeat(length)),
      remove() {
        this.delete()
      },
      expire() {
        this.schedule('t', 100, 'remove')
      },
      forward() {
        this.task('send', [])
      },
      fail,
    },
    queries: { count: (note) => note.count, failing: fail },
  })
const notes = notesOf(1)

const serving =
  (limits: EndUserLimits = {}, definition = notes, strictErrors?: true) =>
  async (cluster: Cluster) => {
    const store = hostStore(cluster, definition)
    const listener = listenerOf(cluster)
    await serveEndUsers({
      cluster,
      stores: [store],
      listener,
      limits,
      strictErrors,
      authenticate: (user) => ({ user }),
    })
    return store
  }

let clients = 0
function connect({ sim }: World<unknown>, token: RemoteStoreOptions['token'], host = 'a') {
  const { clock, random, dialer } = sim.client(`client-${++clients}`)
  return connectStore<typeof notes>('notes', host, { clock, random, dialer, token })
}

test('an idempotency key returns the first response for a day, to its user and for its arguments', async () => {
  const store = testStore(notes)
  const ada = store.as('ada').key('k', once('1'))
  expect([await ada.add({ a: 1, b: 2 }), await ada.add({ b: 2, a: 1 })]).toEqual([1, 1])
  await expect(ada.add({ a: 2, b: 2 })).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(await store.as('bob').key('k', once('1')).add()).toBe(2)
  await expect(store.as('bob').key('k', once('1')).remove()).rejects.toThrow('another command')
  expect(await store.as('ada').key('other', once('1')).add()).toBe(1)
  await store.key('k').remove()
  await store.advance(DAY_MS - 1)
  expect([await ada.add({ a: 1, b: 2 }), await ada.count()]).toEqual([1, 0])
  await store.advance(60_001)
  expect([await ada.add(), await ada.count()]).toEqual([1, 1])
  for (const key of ['', 'x'.repeat(1_025), 7 as never])
    expect(() => store.key('k', once(key))).toThrow('1 to 1024 characters')
})

test('a retry gets the same refusal, but runs again after a bug', async () => {
  const store = testStore(notes)
  const take = (isBug: boolean) => store.key('k', once(`${isBug}`)).take(isBug)
  for (const isBug of [false, true]) await expect(take(isBug)).rejects.toThrow('empty')
  await store.key('k').add()
  await expect(take(false)).rejects.toThrow('empty')
  expect(await take(true)).toBe(0)
})

test('a task that is retried changes another key once', async () => {
  const results: number[] = []
  const store = testStore(
    withTasks(notes, {
      async send() {
        results.push(await this.use(notes).key('to', once(this.idempotencyKey)).add())
        if (this.attempt < 3) throw new Error('flaky')
      },
    }),
  )
  await store.key('from').forward()
  await store.advance(60_000)
  expect(results).toEqual([1, 1, 1])
})

test('an idle shard deletes expired receipts', () => {
  let aheadMs = 0
  const open = (cluster: Cluster) => {
    cluster.timeMs = () => cluster.host.clock.wallNow() + aheadMs
    return hostStore(cluster, notes)
  }
  return simulated(open, async ({ on, pass }) => {
    const { part } = on('a')
    const repeats = Array.from({ length: 100 }, (_, at) => part.key('k', once(`${at >> 1}`)).add())
    expect((await Promise.all(repeats)).at(-1)).toBe(50)
    await pass(500)
    expect(machineOf(part).tree.bytes).toBeGreaterThan(10_000)
    aheadMs = 2 * DAY_MS
    await pass(6_000)
    expect(machineOf(part).tree.bytes).toBeLessThan(2_000)
  })
})

const meterOf = (idempotencyWindowMs?: number) =>
  defineStore({
    name: 'meter',
    shards: 1,
    idempotencyWindowMs,
    perKey: { used: 0 },
    commands: { add: (tenant) => ++tenant.used },
  })

test('idempotencyWindowMs sets how long a repeat gets the first response', async () => {
  const store = testStore(meterOf(3_600_000))
  const call = store.key('k', once('1'))
  await call.add()
  await store.advance(3_600_000 - 1)
  expect(await call.add()).toBe(1)
  await store.advance(60_001)
  expect(await call.add()).toBe(2)
  for (const wrong of [0, 59_999, 60_000.5, 31 * DAY_MS, Infinity, NaN, '1h' as never])
    expect(() => meterOf(wrong)).toThrow('idempotencyWindowMs')
})

test('a key keeps the window of the leader that stored it, also on hosts with another window', () => {
  let aheadMs = 0
  const windows: Record<string, number> = { a: 60_000, b: 3_600_000, c: DAY_MS }
  const open = (cluster: Cluster) => {
    cluster.timeMs = () => cluster.host.clock.wallNow() + aheadMs
    return hostStore(cluster, meterOf(windows[cluster.host.id]))
  }
  return simulated(open, async ({ on, pass }) => {
    const add = (id: string) => on('a').part.key('k', once(id)).add()
    await on('a').part.key('other').add()
    const leadBy = async (id: string): Promise<void> => {
      await pass(500)
      const { leader } = shardOf(on(id).part).replica.consensus()
      if (leader !== id) await shardOf(on(leader!).part).replica.transferLeadership(id)
      await pass(200)
    }
    for (const id of ['a', 'b', 'c']) await leadBy(id).then(() => add(id))
    await leadBy('a')
    aheadMs = 180_000
    expect([await add('a'), await add('b'), await add('c')]).toEqual([4, 2, 3])
    aheadMs = 7_200_000
    expect([await add('b'), await add('c')]).toEqual([5, 3])
    expect(await on('a').cluster.admin.verify()).toMatchObject([{ checked: 1, problems: [] }])
  })
})

test('a store that idempotency keys have filled gives their share, and frees them within a minute after their window', () =>
  simulated(
    (cluster) => hostStore(cluster, meterOf(60_000)),
    async ({ on, status, pass }) => {
      const add = (id: number) =>
        on('a')
          .part.key('k', once(`${id}`.padEnd(1_000)))
          .add()
      await on('a').part.key('k').add()
      expect((await status('a'))!.store).not.toHaveProperty('idempotencyBytes')
      const fill = async (): Promise<never> => {
        for (let id = 0; ;) await Promise.all(Array.from({ length: 20 }, () => add(id++)))
      }
      await expect(fill()).rejects.toThrow(
        /delete data, .* the largest custom store is "meter", .* the idempotency keys of store "meter" take (99|100)% .* raise the quota now, .* idempotencyWindowMs for later keys/,
      )
      const { bytes, store } = (await status('a'))!
      expect(store!.idempotencyBytes! / bytes).toBeCloseTo(1, 1)
      await pass(121_000)
      expect((await status('a'))!.store).not.toHaveProperty('idempotencyBytes')
      await expect(add(-1)).resolves.toBeGreaterThan(1)
    },
    'raft',
    { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 },
  ))

test('idempotency keys and charges survive a restore, also into other shards', async () => {
  const chunks: Uint8Array[] = []
  const keys = Array.from({ length: 12 }, (_, at) => `key-${at}`)
  const limits = { bytesPerShardMax: 100_000 }
  await simulated(serving(limits, notesOf(2)), async (world) => {
    const ada = await connect(world, 'ada')
    for (const key of keys) await ada.key(key, once('1')).add()
    await ada.key('large').write(80_000)
    await world.on('a').part.key('long', once('1')).write(70_000)
    for await (const chunk of world.on('a').cluster.backup({ compress: false })) chunks.push(chunk)
  })
  for (const shards of [2, 3])
    await simulated(serving(limits, notesOf(shards)), async (world) => {
      await world.on('a').cluster.restore(async function* () {
        yield* chunks
      })
      const ada = await connect(world, 'ada')
      for (const key of keys)
        expect([await ada.key(key, once('1')).add(), await ada.key(key).count()]).toEqual([1, 1])
      await expect(ada.key('large').write(110_000)).rejects.toThrow('a user is limited')
      await expect(world.on('b').part.key('long', once('1')).add()).rejects.toThrow('another')
    })
})

test('the bytes of a user are limited through all hosts, and released whoever deletes them', () =>
  simulated(serving({ bytesPerShardMax: 10_000 }), async (world) => {
    const [ada, again, bob] = await Promise.all([
      connect(world, 'ada'),
      connect(world, 'ada', 'b'),
      connect(world, 'bob'),
    ])
    const writes = await Promise.allSettled(['1', '2'].map((key) => ada.key(key).write(6_000)))
    expect(writes).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'LIMIT_EXCEEDED' } }])
    await expect(again.key('2').write(6_000)).rejects.toThrow('limited to 10000 stored bytes')
    // The stored response is as large as the text.
    await expect(ada.key('2', once('1')).write(2_000)).rejects.toThrow('limited')
    await bob.key('3').write(6_000)
    await bob.key('1').write(0)
    await ada.key('2').write(6_000)
    await world.on('a').part.key('1').remove()
    await ada.key('2').expire()
    await world.pass(1_000)
    expect(machineOf(world.on('a').part).callers.bytesOf('ada')).toBe(0)
    const refusals = Array.from({ length: 50 }, (_, at) => ada.key('4', once(`${at}`)).take(false))
    expect((await Promise.allSettled(refusals)).at(-1)).toMatchObject({
      reason: { code: 'LIMIT_EXCEEDED' },
    })
    expect(await world.on('a').cluster.admin.verify({ restore: false })).toMatchObject([
      { problems: [] },
    ])
  }))

test("an admin's write releases the bytes of a user, and keeps idempotency keys", () =>
  simulated(serving({ bytesPerShardMax: 10_000 }), async (world) => {
    const ada = await connect(world, 'ada')
    const { part } = world.on('a')
    const write = (state: Record<string, unknown> | null, ...keys: string[]) =>
      gatewayOf(part).records(
        { op: 'write', documents: keys.map((key) => ({ key, state })), overwrite: true },
        10_000,
      )
    for (const key of '12') await ada.key(key).write(4_000)
    await write({}, '1')
    await ada.key('3').write(4_000)
    await write(null, '1', '2', '3')
    await world.eventually(() => expect(machineOf(part).callers.bytesOf('ada')).toBe(0))
    await ada.key('1', once('1')).write(10)
    await write(null, '1')
    await ada.key('1', once('1')).write(10)
    expect(await part.keys()).toEqual({ keys: [] })
  }))

test('end users without a limit can use the whole quota', () =>
  simulated(
    serving(),
    async (world) => {
      const ada = await connect(world, 'ada')
      await ada.key('k').write(950_000)
      expect(await ada.key('more').add()).toBe(1)
    },
    'raft',
    { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 },
  ))

test('end users leave a part of the quota to others, and see neither hosts nor bugs', () =>
  simulated(
    serving({ bytesPerShardMax: 2 ** 21 }),
    async (world) => {
      const [ada, { part }] = [await connect(world, 'ada'), world.on('a')]
      await ada.key('k').write(950_000)
      await expect(ada.key('more').add()).rejects.toMatchObject({
        code: 'NO_SPACE',
        message: 'the store cannot serve this request now',
      })
      expect(await part.key('more').add()).toBe(1)
      const watched = (how: string) => ada.watch.key('k').failing(how).next()
      for (const call of [ada.key('k').fail, ada.key('k').failing, watched]) {
        for (const how of ['file', 'bug', 'node'])
          await expect(call(how)).rejects.toThrow(/^the function has failed; see the host's log$/)
        await expect(call('refusal')).rejects.toMatchObject({ code: 'EMPTY', message: 'sold out' })
      }
      await expect(part.key('k').fail('file')).rejects.toThrow('/secret')
    },
    'raft',
    { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 },
  ))

test.each([undefined, true as const])(
  'a deliberate TypeError is hidden with strictErrors %s',
  (isStrict) =>
    simulated(serving({}, notes, isStrict), async (world) => {
      const ada = await connect(world, 'ada')
      const watched = (how: string) => ada.watch.key('k').failing(how).next()
      for (const call of [ada.key('k').fail, ada.key('k').failing, watched]) {
        for (const how of ['type', 'range', 'quorate', 'assert'])
          await expect(call(how)).rejects.toThrow(/^the (function|store) /)
        await expect(call('refusal')).rejects.toThrow('sold out')
      }
    }),
)

test('the failures of all stores share a quarter of the quota', () =>
  simulated(
    async (cluster) => ({
      quota: (cluster as unknown as { localSets: LocalSets }).localSets.quota,
      stores: ['one', 'two'].map((name) =>
        hostStore(cluster, defineStore({ name, shards: 2, perKey: {}, commands: { touch() {} } })),
      ),
    }),
    async (world) => {
      const { quota, stores } = world.on('a').part
      for (const store of stores) await store.key('k').touch()
      expect(quota.failureBytesMax([...quota.replicas.keys()][0]!)).toBe(2 ** 18)
    },
    'raft',
    { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 },
  ))

test('a waiting command does not run as the next user of its client', () =>
  simulated(serving(), async (world) => {
    let user = 'ada'
    const note = (await connect(world, () => user)).key('k', { timeoutMs: 30_000 })
    await note.add()
    world.sim.crash('a')
    await world.pass(15_000)
    const waiting = note.add().catch((error: unknown) => error)
    user = 'bob'
    await world.start('a')
    expect(await waiting).toMatchObject({ message: expect.stringContaining('another user') })
    expect(await note.add()).toBe(2)
  }))

test('a client keeps working while hosts begin to name users one at a time', () => {
  const named = new Set<string>()
  async function open(cluster: Cluster): Promise<void> {
    const inner = listenerOf(cluster)
    const userName = named.has(cluster.host.id) ? 'ada' : undefined
    const listener: ClientListener = {
      start: (context, accept) =>
        inner.start(context, (connection) => accept(Object.assign(connection, { userName }))),
      close: () => inner.close(),
      status: 'open',
      [Symbol.asyncDispose]: () => inner.close(),
    }
    await serveStores({ cluster, stores: [hostStore(cluster, notes)], listener })
  }
  return simulated(open, async ({ sim, start, pass }) => {
    const { clock, random, dialer } = sim.client('client')
    const client = await connectStore(notes, ['a', 'b', 'c'], { clock, random, dialer })
    for (const id of 'cba') {
      sim.crash(id)
      named.add(id)
      await start(id)
      await pass(10_000)
      expect(await client.key('k').add()).toBe(named.size)
    }
  })
})

test('an end user does not see the message of an endless query', () => {
  const blocking = new Blocking()
  const endless = defineStore({
    name: 'notes',
    shards: 1,
    perKey: {},
    functionTimeoutMs: 250,
    commands: {},
    queries: { count: () => blocking.spend('count', Infinity) },
  })
  const open = (cluster: Cluster) => {
    blocking.install(cluster.host)
    return serving({}, endless as never)(cluster)
  }
  return simulated(open, async (world) => {
    blocking.sim = world.sim
    await expect((await connect(world, 'ada')).key('k').count()).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      message: "the function has failed; see the host's log",
    })
  })
})

test('commands above the rate limit keep their order and the rate', () =>
  simulated(serving(), async (world) => {
    const note = (await connect(world, 'ada')).key('k')
    const calls: Promise<number>[] = []
    for (; calls.length < 700; await world.pass(1)) calls.push(note.add())
    expect(await Promise.all(calls)).toEqual(calls.map((_, at) => at + 1))
  }))

test('commands that were made without a connection apply in call order', () =>
  simulated(serving(), async (world) => {
    const note = (await connect(world, 'ada')).key('k', { timeoutMs: 30_000 })
    const calls = [note.add()]
    await calls[0]
    world.sim.crash('a')
    for (; calls.length < 30; await world.pass(20)) calls.push(note.add())
    await world.start('a')
    expect(await Promise.all(calls)).toEqual(calls.map((_, at) => at + 1))
  }))
