// `testStore` as an application's tests use it, under frozen fake timers.
import { setTimeout as realDelay } from 'node:timers'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { ApplicationError, defineStore, taskTypes, withTasks } from '../../src/index.ts'
import type { TaskError } from '../../src/index.ts'
import { testStore } from '../../src/testing.ts'

const DAY_MS = 86_400_000
const setRealTimeout = realDelay

const orders = defineStore({
  name: 'orders',
  perKey: { events: [] as string[] },
  tasks: taskTypes<{ charge(cents: number): string; mail(): void }>(),
  commands: {
    place(_order, cents: number) {
      this.task('charge', [cents], { id: 'charge', done: 'note', failed: 'fail', attempts: 3 })
    },
    withdraw() {
      this.cancel('charge')
    },
    leave() {
      this.task('mail', [])
      this.delete()
    },
    note(order, event: string) {
      order.events.push(event)
      if (event === 'bad') throw new RangeError('a bad event')
    },
    noteIn(_order, delayMs: number, event: string) {
      this.schedule(event, delayMs, 'note', event)
    },
    repeat(order, everyMs: number) {
      if (everyMs > 0) order.events.push(`${this.now()}`)
      this.schedule('again', everyMs, 'repeat', everyMs)
    },
    fail: (order, error: TaskError) => order.events.push(error.code ?? error.message),
    sign(order) {
      order.events.push(`${this.user}`)
    },
  },
  internal: ['note', 'fail'],
  queries: {
    events: (order) => order.events,
    caller() {
      return this.user
    },
  },
})

const revenue = defineStore({
  name: 'revenue',
  initial: { cents: 0 },
  commands: { add: (state, cents: number) => (state.cents += cents) },
})

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('advance runs each timer of a month at its own time, and none early', async () => {
  const store = testStore(orders, { now: 0 })
  await store.key('a').repeat(DAY_MS)
  await store.advance(30 * DAY_MS - 1)
  expect(await store.key('a').events()).toEqual(
    Array.from({ length: 30 }, (_, day) => `${day * DAY_MS}`),
  )
  await store.advance(1)
  expect(await store.key('a').events()).toHaveLength(31)
  expect(store.now()).toBe(30 * DAY_MS)
})

test('advance stops with the error of a timer, whose changes are undone, and can continue', async () => {
  const store = testStore(orders, { now: 0 })
  await store.key('a').noteIn(5, 'bad')
  await store.key('a').noteIn(6, 'good')
  await expect(store.advance(10)).rejects.toThrow(RangeError)
  expect(store.now()).toBe(5)
  await store.advance(1)
  expect(await store.key('a').events()).toEqual(['good'])
})

test('advance ends an endless chain of timers without a delay', async () => {
  const store = testStore(orders)
  await store.key('a').repeat(0)
  await expect(store.advance(0)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})

test('a task is retried after a backoff with its idempotency key, and calls a second store', async () => {
  const keys: string[] = []
  const store = testStore(orders, {
    stores: [revenue],
    taskWaitMs: 60_000,
    tasks: {
      async charge(cents) {
        keys.push(this.idempotencyKey)
        await new Promise((resolve) => setRealTimeout(resolve, 0))
        if (this.attempt === 1) throw new Error('offline')
        await this.use(revenue).shard(0).add(cents)
        return this.key
      },
    },
  })
  await store.key('a').place(7)
  await store.advance(0)
  expect(keys).toHaveLength(1)
  await store.advance(DAY_MS)
  expect(keys).toEqual([keys[0], keys[0]])
  expect(await store.key('a').events()).toEqual(['a'])
  expect(await store.use(revenue).shard(0).add(0)).toBe(7)
})

test('tasks that start at the same time in different shards get different idempotency keys', async () => {
  const keys = new Set<string>()
  const store = testStore(orders, {
    tasks: {
      mail() {
        keys.add(this.idempotencyKey)
      },
    },
  })
  for (const key of 'abcdef') await store.key(key).leave()
  await store.advance(0)
  expect(keys.size).toBe(6)
})

test('a task that is held back can finish later, be cancelled, or time out', async () => {
  const held: { signal: AbortSignal; resolve(result: string): void }[] = []
  const hosted = withTasks(
    orders,
    {
      charge() {
        return new Promise<string>((resolve) => held.push({ signal: this.signal, resolve }))
      },
      mail() {},
    },
    { concurrency: 1 },
  )
  const store = testStore(hosted, { taskWaitMs: 0 })
  for (const key of ['late', 'cancelled']) {
    await store.key(key).place(1)
    await store.advance(20_000)
  }
  expect(held).toHaveLength(1)
  held[0]?.resolve('paid')
  await store.advance(0)
  await store.key('cancelled').withdraw()
  held[1]?.resolve('paid')
  await store.key('hanging').place(1)
  await store.advance(DAY_MS)
  expect(held.map(({ signal }) => signal.aborted)).toEqual([false, true, true, true, true])
  const events = ['late', 'cancelled', 'hanging'].map((key) => store.key(key).events())
  expect(await Promise.all(events)).toEqual([['paid'], [], ['TIMEOUT']])
})

test('advance rejects for a missing stub, and for a failure that no command receives', async () => {
  const refusal = new ApplicationError('the customer has no address')
  const store = testStore(orders, { tasks: { mail: () => Promise.reject(refusal) } })
  await store.key('a').leave()
  await expect(store.advance(0)).rejects.toBe(refusal)
  await store.key('a').place(1)
  await expect(store.advance(0)).rejects.toThrow('"charge" of store "orders" has no function')
})

test('advance rejects at the first attempt that uses a missing store or fails an assertion', async () => {
  const other = defineStore({ name: 'other', perKey: {}, commands: {} })
  const store = testStore(orders, {
    tasks: {
      charge(cents) {
        expect(cents).toBe(1)
        this.use(other)
        return 'paid'
      },
    },
  })
  await store.key('a').place(1)
  await expect(store.advance(0)).rejects.toThrow('does not run the store "other"')
  await store.key('b').place(2)
  await expect(store.advance(0)).rejects.toThrow('expected 2 to be 1')
})

test('defineStore refuses task functions, which it would never run', () => {
  const tasks = { charge: () => 'paid' } as never
  expect(() => defineStore({ name: 'a', perKey: {}, commands: {}, tasks })).toThrow('withTasks')
})

test('as(user) sets this.user, watches queries, and cannot call internal commands', async () => {
  const store = testStore(orders)
  const kim = store.as('kim')
  const events = kim.watch.key('a').events()
  expect((await events.next()).value).toEqual([])
  await kim.key('a').sign()
  expect((await events.next()).value).toEqual(['kim'])
  expect(await kim.key('a').caller()).toBe('kim')
  await expect((kim as typeof store).key('a').note('paid')).rejects.toThrow(/internal/)
})

test('keys lists the existing keys in pages', async () => {
  const store = testStore(orders)
  for (const key of ['a3', 'b', 'a1', 'a2', 'a4']) await store.key(key).note('new')
  await store.key('a2').leave()
  expect(await store.keys({ prefix: 'a', limit: 2 })).toEqual({ keys: ['a1', 'a3'], next: 'a3' })
  expect(await store.keys({ prefix: 'a', after: 'a3' })).toEqual({ keys: ['a4'] })
})

test('upgrade migrates each record, keeps its tasks, and reports a record that fails', async () => {
  const counted = defineStore({
    name: 'orders',
    version: 2,
    perKey: { count: 0 },
    migrations: {
      2(order) {
        if (this.key === 'broken') throw new Error('cannot count')
        order.count = order.events.length
        this.schedule('bonus', DAY_MS, 'note')
      },
    },
    commands: { note: (order) => ++order.count },
    queries: { count: (order) => order.count },
  })
  const store = testStore(orders, { tasks: { charge: () => 'paid' } })
  for (const key of ['a', 'broken']) await store.key(key).note('new')
  await store.key('a').place(1)
  await expect(store.upgrade(counted)).rejects.toThrow('cannot count')
  await store.advance(DAY_MS)
  expect(await store.use(counted).key('a').count()).toBe(3)
  await expect(store.upgrade(orders)).rejects.toThrow('version 2 or later')
})

test('upgrade migrates a store with initial', async () => {
  const store = testStore(revenue)
  await store.shard(0).add(200)
  const upgraded = await store.upgrade(
    defineStore({
      name: 'revenue',
      version: 2,
      initial: { euros: 0 },
      migrations: { 2: (state) => void (state.euros = state.cents / 100) },
      commands: {},
      queries: { euros: (state) => state.euros },
    }),
  )
  expect(await upgraded.all().euros()).toEqual([2])
})

test('invalid options and arguments are refused', async () => {
  expect(() => testStore(orders, { task: {} } as never)).toThrow(/task/)
  expect(() => testStore(orders, { stores: [orders] })).toThrow(/only once/)
  expect(() => testStore(orders).use(revenue)).toThrow(/option stores/)
  await expect(testStore(orders).advance(-1)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})
