// The store by itself, as express-session calls it: what it returns, how long it keeps it, and what of other
// requests it does not undo.
import { promisify } from 'node:util'
import { kvLimits } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { Cookie } from 'express-session'
import type { SessionData } from 'express-session'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { SessionStore as FastifyStore } from '../src/fastify.ts'
import { SessionStore } from '../src/index.ts'

const HOUR = 3_600_000

let cluster: TestCluster
let kv: HostedKv

beforeAll(async () => {
  cluster = await testCluster()
  kv = cluster.kv('a')
})

afterAll(() => cluster.close())

beforeEach(async () => {
  await kv.deleteRange({ start: '' })
})

/** A session as the library makes it. */
function sessionOf(data: object, maxAge?: number): SessionData {
  const cookie = new Cookie()
  if (maxAge !== undefined) Object.assign(cookie, { originalMaxAge: maxAge, maxAge })
  return { cookie, ...data }
}

/** The calls of a store, with promises. */
function open(
  options = {},
  store: HostedKv = kv,
): {
  readonly get: (id: string) => Promise<SessionData | null | undefined>
  readonly set: (id: string, session: SessionData) => Promise<void>
  readonly touch: (id: string, session: SessionData) => Promise<void>
  readonly destroy: (id: string) => Promise<void>
  readonly all: () => Promise<Record<string, SessionData> | undefined>
  readonly length: () => Promise<number | undefined>
  readonly clear: () => Promise<void>
} {
  const sessions = new SessionStore(store, options)
  const call = (name: 'get' | 'set' | 'touch' | 'destroy' | 'all' | 'length' | 'clear'): never =>
    promisify(sessions[name].bind(sessions) as () => void) as never
  return {
    get: call('get'),
    set: call('set'),
    touch: call('touch'),
    destroy: call('destroy'),
    all: call('all'),
    length: call('length'),
    clear: call('clear'),
  }
}

/** The lifetime of the only key, in hours. */
async function hours(): Promise<number> {
  for await (const { ttlMs = Number.POSITIVE_INFINITY } of kv.scan({
    lifetimes: true,
  }))
    return Math.round(ttlMs / HOUR)
  return 0
}

describe('a session', () => {
  it('is read as it was written, and by its own ID only', async () => {
    const store = open()
    await store.set('ä/1', sessionOf({ user: 'ada', cart: [{ id: 7 }] }))
    expect(await store.get('ä/1')).toMatchObject({ user: 'ada', cart: [{ id: 7 }] })
    expect(await store.get('ä')).toBeNull()
    expect(await store.get('ä/1/')).toBeNull()
  })

  it('lives as long as its cookie, and else as long as the store says', async () => {
    const store = open({ ttlMs: 5 * HOUR })
    await store.set('1', sessionOf({}, 3 * HOUR))
    expect(await hours()).toBe(3)
    await store.set('1', sessionOf({}))
    expect(await hours()).toBe(5)
    await open().set('1', sessionOf({}))
    expect(await hours()).toBe(24)
  })

  it('is gone once its cookie has expired', async () => {
    const store = open()
    await store.set('1', sessionOf({}, HOUR))
    await store.set('1', sessionOf({}, -1))
    expect(await store.get('1')).toBeNull()
    await store.set('2', sessionOf({}, HOUR))
    await store.touch('2', sessionOf({}, -1))
    expect(await store.get('2')).toBeNull()
  })

  it('is renewed by a touch, which writes nothing of it', async () => {
    const store = open()
    await store.set('1', sessionOf({ visits: 2 }, HOUR))
    await store.touch('1', sessionOf({ visits: 1 }, 4 * HOUR))
    expect(await hours()).toBe(4)
    const found = await store.get('1')
    expect(found).toMatchObject({ visits: 2 })
    const expires = found?.cookie.expires?.getTime() ?? 0
    expect(Math.round((expires - Date.now()) / HOUR)).toBe(4)
  })

  it('keeps what another request writes during a touch', async () => {
    await open().set('1', sessionOf({ visits: 1 }, HOUR))
    let reads = 0
    const busy = {
      transact: kv.transact.bind(kv),
      scan: kv.scan.bind(kv),
      put: kv.put.bind(kv),
      compareAndSet: kv.compareAndSet.bind(kv),
      async get(key: string) {
        const entry = await kv.get(key)
        if (++reads === 1) await open().set('1', sessionOf({ visits: 2 }, 720 * HOUR))
        return entry
      },
    } as unknown as HostedKv
    await open({}, busy).touch('1', sessionOf({ visits: 1 }, 2 * HOUR))
    expect(await open().get('1')).toMatchObject({ visits: 2 })
    expect(await hours()).toBe(720)
  })

  it('does not return by a request that ends after it was destroyed', async () => {
    const store = open()
    const session = sessionOf({ user: 'ada' }, HOUR)
    await store.set('1', session)
    await store.destroy('1')
    await store.touch('1', session)
    await store.set('1', session)
    expect(await store.get('1')).toBeNull()
    expect(await store.length()).toBe(0)
    expect(await store.all()).toEqual({})
    expect(await hours()).toBe(1)
  })

  it('leaves nothing behind where there was none', async () => {
    const store = open()
    await store.destroy('1')
    await store.touch('1', sessionOf({}))
    expect(await kv.count()).toBe(0)
  })
})

describe('expiry', () => {
  it.each([HOUR, undefined])(
    'ends a session with maxAge %s although its key remains',
    async (maxAge) => {
      const store = open({ ttlMs: HOUR })
      const past = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 2 * HOUR)
      onTestFinished(() => past.mockRestore())
      const saved = store.set('1', sessionOf({}, maxAge))
      past.mockRestore()
      await saved
      // What an etcd election does to a TTL.
      expect(await kv.touch('session/1', { ttlMs: HOUR })).toBe(true)
      await store.touch('1', sessionOf({}, HOUR))
      expect([await store.get('1'), await store.length(), await store.all()]).toEqual([null, 0, {}])
    },
  )

  it('keeps a session whose TTL was renewed without updating its cookie', async () => {
    await kv.put('session/1', JSON.stringify(sessionOf({ user: 'ada' }, -HOUR)), { ttlMs: HOUR })
    expect(await open().get('1')).toMatchObject({ user: 'ada' })
  })

  it('writes a renewal only if it adds a minute or shortens the session', async () => {
    const store = open()
    const end = Date.now() + 24 * HOUR
    const until = (time: number): SessionData => ({
      cookie: { originalMaxAge: null, expires: new Date(time) },
    })
    const isWritten = async (gainMs: number): Promise<boolean> => {
      await store.set('1', until(end))
      const before = await kv.get('session/1')
      await store.touch('1', until(end + gainMs))
      return (await kv.get('session/1'))?.version !== before?.version
    }
    expect(await isWritten(10_000)).toBe(false)
    expect(await isWritten(60_000)).toBe(true)
    expect(await isWritten(-50_000)).toBe(true)
  })
})

describe('compareAndSet for Fastify', () => {
  const replace = (expected: string, generation: string, visits = 0): Promise<unknown> =>
    new Promise((resolve) => {
      const session = sessionOf({ __fastifySessionMetadata: { generation }, visits }, HOUR)
      new FastifyStore(kv).compareAndSet('1', expected, session, resolve)
    })

  it('accepts one of concurrent regenerations, and all concurrent saves of one generation', async () => {
    await open().set('1', sessionOf({}, HOUR))
    const saves = await Promise.all([1, 2, 3].map((visits) => replace('1', '1', visits)))
    expect(saves).toEqual([null, null, null])
    const errors = await Promise.all(['a', 'b', 'c'].map((next) => replace('1', next)))
    expect(errors.filter(Boolean)).toMatchObject([{ code: 'ENOENT' }, { code: 'ENOENT' }])
  })

  it('fails with ENOENT for an unknown or destroyed session', async () => {
    expect(await replace('1', '1')).toMatchObject({ code: 'ENOENT' })
    await open().set('1', sessionOf({}, HOUR))
    await open().destroy('1')
    expect(await replace('1', '1')).toMatchObject({ code: 'ENOENT' })
  })
})

describe('all sessions', () => {
  it('can be below a tuple', async () => {
    await open({ prefix: ['tenant', 7] }).set('id', sessionOf({}))
    expect(await kv.get(['tenant', 7, 'id'])).toBeDefined()
  })

  it('are listed, counted and removed, and no other keys', async () => {
    await kv.put('sessions', 'of another program')
    const [store, other] = [open(), open({ prefix: 'admin/' })]
    await other.set('1', sessionOf({ user: 'root' }))
    await store.set('1', sessionOf({ user: 'ada' }))
    await store.set('2', sessionOf({ user: 'bob' }))
    expect(await store.length()).toBe(2)
    expect(await store.all()).toMatchObject({ 1: { user: 'ada' }, 2: { user: 'bob' } })
    await store.clear()
    expect(await store.all()).toEqual({})
    expect(await other.get('1')).toMatchObject({ user: 'root' })
    expect(await kv.count()).toBe(2)
  })
})

describe('a store', () => {
  it('gives errors to the callback, and does without one', async () => {
    const tooLarge = sessionOf({ text: 'x'.repeat(kvLimits.valueBytesMax) })
    await expect(open().set('1', tooLarge)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    const store = new SessionStore(kv)
    store.set('1', tooLarge)
    store.destroy('1')
    expect(await open().get('1')).toBeNull()
  })

  it('refuses options that it does not know or cannot use', () => {
    for (const Store of [SessionStore, FastifyStore]) {
      expect(() => new Store(kv, { prefix: '' })).toThrow(/non-empty string/)
      expect(() => new Store(kv, { ttlMs: 0.5 })).toThrow(/must be a positive integer/)
      expect(() => new Store(kv, { ttl: 60 } as object)).toThrow(/is "ttlMs" meant/)
      expect(() => new Store({ client: kv } as never)).toThrow(/store\.kv of openStore/)
    }
  })
})
