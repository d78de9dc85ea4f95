// The end of a sign-in: clients see a closed connection and sign in again, and no transaction continues on it.
import type { Clock } from '@quorate/core'
import { systemClock } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest'
import { serveRedis } from '../src/index.ts'
import type { RedisServer } from '../src/index.ts'
import { rawClient } from '@quorate/test-support/resp/raw-client'
import type { RawClient } from '@quorate/test-support/resp/raw-client'
import { openStore } from './support/store.ts'

const TTL_MS = 100_000
let store: Awaited<ReturnType<typeof openStore>>
let server: RedisServer
let signIns: number
const manual = new ManualClock()
const clock: Clock = { ...systemClock(), now: manual.now, setTimer: manual.setTimer }

beforeAll(async () => {
  store = await openStore({ managed: { intervalMs: 50 } })
  const password = { id: 'p', hash: 'x' }
  await store.kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
})
afterAll(() => store[Symbol.asyncDispose]())
beforeEach(async () => {
  signIns = 0
  server = await serveRedis(store.kv, {
    port: 0,
    clock,
    signInTtlMs: TTL_MS,
    // Commands must outlast the steps of the clock.
    timeoutMs: 10 * TTL_MS,
    async signIn(user, password) {
      signIns++
      const credential = store.kv.access.passwordOf(user)?.id
      return password === 'right' ? { user, credential, address: '' } : undefined
    },
  })
})
afterEach(() => server.close({ signal: AbortSignal.abort() }))

async function signedIn(user = 'root'): Promise<RawClient> {
  const client = await rawClient(server.port)
  expect(await client.send('AUTH', user, 'right')).toBe('+OK')
  return client
}

it('closes an idle connection before its time is over, and a busy one then', async () => {
  using idle = await signedIn()
  using busy = await signedIn()
  manual.advance(TTL_MS * 0.9 - 500)
  expect(await idle.send('PING')).toBe('+PONG')
  for (let left = TTL_MS / 10; left > 0; left -= 500) {
    manual.advance(500)
    expect(await busy.send('PING')).toBe('+PONG')
  }
  expect(await idle.reply()).toBeUndefined()
  manual.advance(500)
  expect(await busy.send('PING')).toBeUndefined()
})

it('is renewed by the right password only', async () => {
  using right = await signedIn()
  using wrong = await signedIn()
  manual.advance(TTL_MS / 2)
  await right.send('AUTH', 'root', 'right')
  await wrong.send('AUTH', 'root', 'wrong')
  manual.advance(TTL_MS / 2)
  expect([await right.send('PING'), await wrong.send('PING')]).toEqual(['+PONG', undefined])
})

it.each(['WATCH k', 'MULTI'])('refuses what follows %s before it closes', async (line) => {
  using client = await signedIn()
  await client.send(...line.split(' '))
  manual.advance(TTL_MS)
  expect(await client.send('SET', 'k', 'v')).toMatch(/^-NOAUTH/)
  expect(await client.reply()).toBeUndefined()
})

it('ends with a changed password and with a removed user', async () => {
  const { admin } = store.kv
  await admin.changeUsers({ type: 'add', name: 'ada', password: { id: 'a1', hash: 'x' } })
  using client = await signedIn('ada')
  await admin.changeUsers({ type: 'password', name: 'ada', password: { id: 'a2', hash: 'y' } })
  expect(await client.send('PING')).toMatch(/^-NOAUTH/)
  await client.send('AUTH', 'ada', 'right')
  expect(await client.send('PING')).toBe('+PONG')
  await admin.changeUsers({ type: 'remove', name: 'ada' })
  expect(await client.send('PING')).toMatch(/^-NOAUTH/)
})

it('lets a busy ioredis sign in again, with each command done once', async () => {
  const redis = new Redis({
    port: server.port,
    host: '127.0.0.1',
    username: 'root',
    password: 'right',
  })
  onTestFinished(() => redis.disconnect())
  const sums: number[] = []
  const count = async (): Promise<void> => {
    for (let round = 0; round < 50; round++) {
      if (sums.push(await redis.incr('n')) % 150 === 0) manual.advance(TTL_MS)
    }
  }
  await Promise.all(Array.from({ length: 8 }, count))
  expect(sums.toSorted((a, b) => a - b)).toEqual(sums.map((_, at) => at + 1))
  expect(signIns).toBe(3)
})

it('lets node-redis sign in again', async () => {
  const redis = createClient({ url: `redis://root:right@127.0.0.1:${server.port}` })
  await redis.on('error', () => {}).connect()
  onTestFinished(() => redis.destroy())
  const reconnected = new Promise((resolve) => redis.once('ready', resolve))
  manual.advance(TTL_MS)
  await reconnected
  expect([await redis.ping(), signIns]).toEqual(['PONG', 2])
})
