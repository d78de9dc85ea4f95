// The signup service of the guide and the calls of `Kv`, on an embedded store, a remote client and etcd.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketListener } from '@quorate/transport-ws'
import { transformSync } from 'esbuild'
import { connect, jsonCodec, openStore, textCodec } from 'quorate'
import type { Kv, KvPage } from 'quorate'
import { hasEtcd, startEtcd } from '@quorate/test-support/system/etcd'
import { afterAll, beforeAll, describe, expect, expectTypeOf, test } from 'vitest'
import { connect as connectToEtcd } from '../../../../packages/kv-etcd/src/index.ts'

interface Service {
  signUp(user: { email: string; name: string }): Promise<string | undefined>
  userOf(session: string): Promise<object | undefined>
  list(cursor?: string): Promise<KvPage<{ email: string }>>
  sendMail(send: (mail: { to: string }) => Promise<void>): Promise<void>
}

const guide = new URL('../../../../docs/get-started/build-a-service.md', import.meta.url)
const [, code = ''] = /```ts run\n(.*?)\n```/s.exec(readFileSync(guide, 'utf8')) ?? []

async function serviceOn(kv: Kv): Promise<Service> {
  const folder = fileURLToPath(new URL('../../node_modules/.cache/', import.meta.url))
  mkdirSync(folder, { recursive: true })
  writeFileSync(`${folder}signup.mjs`, transformSync(code, { loader: 'ts' }).code)
  const module = (await import(`${folder}signup.mjs`)) as { signupService(kv: Kv): Service }
  return module.signupService(kv)
}

async function load<T>(kv: Kv<T>, key: string): Promise<T | undefined> {
  return (await kv.get(key))?.value
}

function signal(): { readonly promise: Promise<void>; resolve(): void } {
  let resolve!: () => void
  return { promise: new Promise((done) => (resolve = done)), resolve }
}

const stores: Record<string, (open: AsyncDisposable[]) => Promise<Kv>> = {
  async embedded(open) {
    const store = await openStore({ storage: memoryStorage(), shards: 4 })
    open.push(store)
    return store.kv
  },
  async remote(open) {
    const store = await openStore({ storage: memoryStorage(), shards: 4, clients: 0 })
    const kv = await connect(store.clientAddress!)
    open.push(store, kv)
    return kv
  },
  async etcd(open) {
    const etcd = await startEtcd()
    open.push(etcd)
    const kv = await connectToEtcd({ addresses: etcd.addresses, timeoutMs: 60_000 })
    open.push(kv)
    return kv
  },
}

test('the service has fewer than 35 lines', () => {
  expect(code).toContain('signupService')
  expect(code.split('\n').length).toBeLessThan(35)
})

test("connect reaches a program's own listener, and refuses malformed addresses", async () => {
  const clients = webSocketListener({ port: 0 })
  await using store = await openStore({ storage: memoryStorage(), shards: 1, clients })
  await using kv = await connect([`ws://127.0.0.1:${clients.port}`])
  await kv.put('a', '1')
  expect((await store.kv.get('a'))?.text()).toBe('1')
  for (const address of ['127.0.0.1:1', { addresses: [] }, []])
    await expect(connect(address as string)).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
})

for (const [name, start] of Object.entries(stores)) {
  // One of the stores needs etcd.
  describe.skipIf(name === 'etcd' && !hasEtcd())(`on the ${name} store`, () => {
    const open: AsyncDisposable[] = []
    let kv: Kv
    beforeAll(async () => void (kv = await start(open)), 60_000)
    afterAll(async () => {
      for (const one of open.toReversed()) await one[Symbol.asyncDispose]()
    })

    test('racing signups create one user, session and mail for each address', async () => {
      const service = await serviceOn(kv.at('app/'))
      const emails = Array.from({ length: 25 }, (_, at) => `user${at}@example.com`)
      const attempts = [...emails, ...emails.map((email) => email.toUpperCase())]
      const sessions = await Promise.all(
        attempts.map((email) => service.signUp({ email, name: 'A' })),
      )
      const users = await Promise.all(sessions.flatMap((one) => (one ? [service.userOf(one)] : [])))
      expect(new Set(users)).toEqual(new Set(emails.map((email) => ({ email, name: 'A' }))))
      expect(await service.userOf('unknown')).toBeUndefined()
      const first = await service.list()
      const second = await service.list(first.cursor)
      expect([first.entries.length, second.entries.length, second.cursor]).toEqual([
        20,
        5,
        undefined,
      ])
      const sent: string[] = []
      for (const _ of [1, 2]) await service.sendMail(async ({ to }) => void sent.push(to))
      expect(sent.toSorted()).toEqual(emails.toSorted())
    }, 60_000)

    test('transactions that increment one counter and write other shards each run once', async () => {
      const counts: Kv<number> = kv.at('counts/', jsonCodec<number>())
      expectTypeOf(await load(counts, 'all')).toEqualTypeOf<number | undefined>()
      let runs = 0
      const count = (at: number): Promise<void> =>
        counts.atomically((tx) => {
          runs++
          tx.put([at], 1)
          tx.increment('all', 2)
        })
      await Promise.all(Array.from({ length: 20 }, (_, at) => count(at)))
      expect([runs, await load(counts, 'all')]).toEqual([20, 40])
    }, 60_000)

    test('concurrent increments of counters in several shards are all applied', async () => {
      const counts = kv.at('spread/', jsonCodec<number>())
      const count = (): Promise<void> =>
        counts.atomically((tx) => {
          for (const key of 'abcd') tx.increment(key)
        })
      await Promise.all(Array.from({ length: 20 }, count))
      expect((await counts.page()).entries.map(({ value }) => value)).toEqual([20, 20, 20, 20])
    }, 60_000)

    test('an insert into a scanned range is a conflict, also beside an increment', async () => {
      const view = kv.at('phantom/', jsonCodec<number>())
      let runs = 0
      const [scanned, inserted] = [signal(), signal()]
      const booking = view.atomically(async (tx) => {
        runs++
        for await (const _ of tx.scan({ prefix: 'seats/' })) return false
        scanned.resolve()
        await inserted.promise
        tx.put('seats/late', 1)
        tx.increment('booked')
        return true
      })
      await scanned.promise
      await view.put('seats/early', 1)
      inserted.resolve()
      expect([await booking, runs, await view.count()]).toEqual([false, 2, 1])
    })

    test('a transaction reads its increments, and merges them with its other writes', async () => {
      const view = kv.at('merged/', jsonCodec<number>())
      await view.put('a', 10, { ttlMs: 600_000 })
      await view.put('c', 10)
      await view.put('d', 10, { ttlMs: 600_000 })
      const seen = await view.atomically(async (tx) => {
        tx.increment('a')
        tx.increment('a', 2)
        tx.put('b', 5, { ttlMs: 600_000 })
        tx.increment('b')
        tx.delete('c')
        tx.increment('c', -1)
        tx.increment('d')
        tx.put('d', 7, { ttlMs: 'keep' })
        tx.increment('e')
        const values = [await tx.get('a')]
        for await (const { value } of tx.scan()) values.push(value)
        return values
      })
      expect(seen).toEqual([13, 13, 6, -1, 7, 1])
      const { entries } = await view.page({ lifetimes: true })
      expect(entries.map(({ value }) => value)).toEqual([13, 6, -1, 7, 1])
      expect(entries.map(({ ttlMs }) => ttlMs !== undefined)).toEqual([
        true,
        true,
        false,
        true,
        false,
      ])
    })

    test('an increment of a value that is not an integer writes nothing', async () => {
      const view = kv.at('text/', textCodec())
      await view.put('word', 'tea')
      const failing = view.atomically((tx) => {
        for (const key of 'abcd') tx.put(key, '')
        tx.increment('word')
      })
      await expect(failing).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
      expect(await view.count()).toBe(1)
    })

    test('the locks and leases of a view are relative to its prefix', async () => {
      const [one, other] = [kv.at('one/', jsonCodec<number>()), kv.at('other/')]
      await using _held = await one.lock('job')
      await using free = await other.lock('job', { waitMs: 0 })
      expect([free?.name, await kv.lock('one/job', { waitMs: 0 })]).toEqual(['job', undefined])
      await using lease = await one.lease()
      await lease.put('alive', 1)
      expect((await one.page()).entries).toMatchObject([{ value: 1 }])
      expect(await lease.delete('alive')).toBe(true)
    })
  })
}
