// What a store on etcd promises beyond the suite: one point in time for scans, lifetimes by leases, locks,
// watches across compaction, users, and a copy of a store with its lifetimes.
import { createKv } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { hasEtcd, startEtcd } from '@quorate/test-support/system/etcd'
import type { Etcd } from '@quorate/test-support/system/etcd'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../src/index.ts'
import type { EtcdStore } from '../src/index.ts'

const HOUR = 3_600_000

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

// Needs etcd.
describe.skipIf(!hasEtcd())('a store on etcd', () => {
  let etcd: Etcd
  let store: EtcdStore
  beforeAll(async () => {
    etcd = await startEtcd()
    store = await connect({ addresses: etcd.addresses, prefix: 'app/', timeoutMs: 60_000 })
  })
  afterAll(async () => {
    await store.close()
    await etcd[Symbol.asyncDispose]()
  })

  test('atomically writes after a scan of 127 keys in many pages, and rejects 128 with LIMIT_EXCEEDED', async () => {
    await using own = await connect({ addresses: etcd.addresses, prefix: 'limit/' })
    await own.batch(
      Array.from({ length: 127 }, (_, at) => ({ type: 'put', key: String(at), value: '' })),
    )
    const addOne = (): Promise<void> =>
      own.atomically(async (tx) =>
        tx.put(String((await all(tx.scan({ pageEntries: 10 }))).length), ''),
      )
    await addOne()
    await expect(addOne()).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      message: expect.stringContaining('--max-txn-ops'),
    })
    expect(await own.atomically((tx) => all(tx.scan()))).toHaveLength(128)
  })

  test.each([false, true])(
    'atomically detects an insert in any page, with reverse %s',
    async (reverse) => {
      await using own = await connect({ addresses: etcd.addresses, prefix: `pages-${reverse}/` })
      await using writer = await connect({ addresses: etcd.addresses, prefix: `pages-${reverse}/` })
      await own.batch(['b', 'd', 'f'].map((key) => ({ type: 'put', key, value: '' })))
      const inserts = ['a', 'c', 'g']
      await own.atomically(async (tx) => {
        tx.put('count', String((await all(tx.scan({ pageEntries: 1, reverse }))).length))
        const key = inserts.pop()
        if (key !== undefined) await writer.put(key, '')
      })
      expect((await own.get('count'))?.text()).toBe('6')
    },
  )

  test('keeps its keys below its prefix, as plain bytes', async () => {
    await store.put('plain', 'grüße')
    expect(etcd.ctl('get', 'app/plain')).toBe('app/plain\ngrüße\n')
    etcd.ctl('put', 'app0', 'after')
    etcd.ctl('put', 'ap', 'before')
    const keys = (await all(store.scan())).map((entry) => entry.keyText())
    expect(keys).toContain('plain')
    expect(keys.filter((key) => key === '' || key === '0')).toEqual([])
  })

  test('scans one point in time, whatever is written meanwhile', async () => {
    for (const key of ['a', 'b', 'c', 'd']) await store.put(`scan/${key}`, 'old')
    const seen: string[] = []
    for await (const entry of store.scan({ prefix: 'scan/', pageEntries: 1 })) {
      seen.push(entry.text())
      await store.put('scan/d', 'new')
      await store.put(`scan/e${seen.length}`, 'new')
    }
    expect(seen).toEqual(['old', 'old', 'old', 'old'])
  })

  test('changes and keeps lifetimes', async () => {
    const hours = async (key: string): Promise<number> =>
      Math.ceil(((await store.get(key, { lifetimes: true }))?.ttlMs ?? 0) / HOUR)
    await store.put('t', '1', { ttlMs: HOUR })
    expect(await store.touch('t', { ttlMs: 5 * HOUR })).toBe(true)
    await store.put('t', '2', { ttlMs: 'keep' })
    expect(await hours('t')).toBe(5)
    // Also where the new value is worked out here.
    expect(await store.increment('t', 3)).toBe(5)
    expect(await hours('t')).toBe(5)
    await store.put('t', '2')
    expect(await hours('t')).toBe(0)
    expect(await store.touch('absent', { ttlMs: HOUR })).toBe(false)
  })

  test('leaves no lease behind that a refused write had asked for', async () => {
    const leases = (): number => etcd.ctl('lease', 'list').split('\n').length
    await store.put('held', 'v')
    const before = leases()
    const put = await store.compareAndSet('held', { absent: true }, 'w', { ttlMs: HOUR })
    expect(put.swapped).toBe(false)
    await expect.poll(leases, { timeout: 60_000 }).toBe(before)
  })

  test('keeps one lease for a key that clients rewrite, and none after its deletion', async () => {
    await using other = await connect({ addresses: etcd.addresses, prefix: 'app/' })
    const leases = (): number => etcd.ctl('lease', 'list').split('\n').length
    const before = leases()
    const ttl = { ttlMs: HOUR }
    await Promise.all(
      [store, other, store, other].map(async (client) => {
        await client.put('renewed', '1', ttl)
        await client.touch('renewed', ttl)
        await client.touch('absent', ttl)
        await client.increment('renewed', 1, ttl)
        await client.put('renewed', '7', { ttlMs: 'keep' })
      }),
    )
    await expect.poll(leases, { timeout: 60_000 }).toBe(before + 1)
    const [entry] = await all(store.scan({ prefix: 'renewed', keysOnly: true, lifetimes: true }))
    expect([entry?.text(), Math.ceil((entry?.ttlMs ?? 0) / HOUR)]).toEqual(['', 1])
    expect(await store.delete('renewed')).toBe(true)
    await expect.poll(leases, { timeout: 60_000 }).toBe(before)
  })

  test('revokes no lease of a batch or of another program', async () => {
    const leases = (): number => etcd.ctl('lease', 'list').split('\n').length
    const [, foreign = ''] = etcd.ctl('lease', 'grant', '3600').split(' ')
    for (const key of ['a', 'b']) etcd.ctl('put', `app/shared/${key}`, 'v', '--lease', foreign)
    await store.batch(
      ['c', 'd'].map((key) => ({ type: 'put', key: `shared/${key}`, value: 'v', ttlMs: HOUR })),
    )
    const before = leases()
    for (const key of ['shared/a', 'shared/c']) {
      await store.put(key, 'w', { ttlMs: HOUR })
      await store.delete(key)
    }
    await expect.poll(leases, { timeout: 60_000 }).toBeLessThanOrEqual(before)
    expect(await store.count({ prefix: 'shared/' })).toBe(2)
  })

  test('watches and resumes through grpc-proxy', async () => {
    await using proxied = await connect({
      addresses: [await etcd.proxy()],
      prefix: 'proxy/',
      timeoutMs: 60_000,
    })
    let after: string | undefined
    for await (const event of proxied.watch({ onStart: () => void proxied.put('a', '1') })) {
      expect(event.keyText()).toBe('a')
      after = event.token
      break
    }
    await proxied.put('b', '1', { ttlMs: HOUR })
    const seen: string[] = []
    for await (const event of proxied.watch({ after })) {
      if (seen.push(`${event.type} ${event.keyText()}`) === 2) break
      await proxied.delete('b')
    }
    expect(seen).toEqual(['put b', 'delete b'])
  })

  test.each([1, 8_000])(
    'a batch of 200 touches, or of puts of %i bytes that keep their TTLs, is written in parts',
    async (bytes) => {
      await using own = await connect({
        addresses: etcd.addresses,
        prefix: `parts-${bytes}/`,
        timeoutMs: 60_000,
      })
      const keys = Array.from({ length: 200 }, (_, at) => String(at))
      const value = 'v'.repeat(bytes)
      await own.batch(keys.slice(1).map((key) => ({ type: 'put', key, value: 'old' })))
      const touched = await own.batch(keys.map((key) => ({ type: 'touch', key, ttlMs: HOUR })))
      expect(touched.map(({ existed }) => existed)).toEqual(keys.map((key) => key !== '0'))
      await own.batch(keys.map((key) => ({ type: 'put', key, value, ttlMs: 'keep' })))
      const entries = await own.getMany(keys, { lifetimes: true })
      expect(entries.map((entry) => [entry?.text() === value, entry?.ttlMs !== undefined])).toEqual(
        keys.map((key) => [true, key !== '0']),
      )
    },
  )

  test('removes a range, and counts', async () => {
    await store.batch(
      Array.from({ length: 300 }, (_, at) => ({ type: 'put', key: `many/${at}`, value: '' })),
    )
    await store.put('many0', 'stays')
    expect(await store.count({ prefix: 'many/' })).toBe(300)
    expect(await store.deleteRange({ prefix: 'many/' })).toBe(300)
    expect((await store.get('many0'))?.text()).toBe('stays')
  })

  test('has locks with fencing tokens', async () => {
    const first = await store.lock('job')
    expect(await store.lock('job', { waitMs: 0 })).toBeUndefined()
    const waiting = store.lock('job')
    await first?.release()
    const second = await waiting
    expect(second?.fence).toBeGreaterThan(first?.fence ?? Number.POSITIVE_INFINITY)
    await second?.release()
  })

  test('says that a watch cannot resume once etcd has compacted its history', async () => {
    let token = ''
    for await (const event of store.watch({
      prefix: 'w',
      onStart: () => void store.put('w', '1'),
    })) {
      token = event.token ?? ''
      break
    }
    for (const value of ['2', '3', '4']) await store.put('w', value)
    const version = (await store.get('w'))?.version ?? 0
    etcd.ctl('compact', `${version}`)
    const resumed = all(store.watch({ prefix: 'w', after: token }))
    await expect(resumed).rejects.toMatchObject({ code: 'COMPACTED' })
    const future = `01${'ff'.repeat(3)}7f`
    const wrong = all(store.watch({ after: future }))
    await expect(wrong).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  })

  test('leaves out no deletion that is at the revision of a compaction', async () => {
    const now = async (): Promise<string> => {
      let token = ''
      const stop = new AbortController()
      const onStart = (start: string): void => {
        token = start
        stop.abort()
      }
      await all(store.watch({ signal: stop.signal, onStart }))
      return token
    }
    const first = async (after: string): Promise<string | undefined> => {
      for await (const event of store.watch({ prefix: 'gone/', after, previous: true })) {
        return `${event.type} ${event.keyText()}`
      }
      return undefined
    }
    await store.put('gone/a', '1')
    const beforeDeletion = await now()
    const { version } = await store.transact({ do: [{ type: 'delete', key: 'gone/a' }] })
    const afterDeletion = await now()
    await store.put('gone/b', '1')
    expect(await first(beforeDeletion)).toBe('delete gone/a')
    etcd.ctl('compact', '--physical', `${version}`)
    await expect(first(beforeDeletion)).rejects.toMatchObject({ code: 'COMPACTED' })
    expect(await first(afterDeletion)).toBe('put gone/b')
  })

  test('refuses what etcd does another way, and says what to use', async () => {
    await expect(all(store.backup())).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('etcdctl snapshot save'),
    })
    const steps = Array.from({ length: 200 }, (_, at) => ({ type: 'get', key: `${at}` }) as const)
    await expect(store.transact({ do: steps })).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      message: expect.stringContaining('--max-txn-ops'),
    })
  })

  test('takes over the keys of another store with their lifetimes', async () => {
    const { kv, close } = await openHost()
    await kv.put('user/1', 'Ada')
    await kv.put('login/1', 'x', { ttlMs: 2 * HOUR })
    const moved = await connect({ addresses: etcd.addresses, prefix: 'moved/' })
    const progress = await moved.restore(() => kv.backup())
    expect(progress.entries).toBe(2)
    expect((await moved.get('user/1'))?.text()).toBe('Ada')
    const { ttlMs = 0 } = (await moved.get('login/1', { lifetimes: true })) ?? {}
    expect(Math.ceil(ttlMs / HOUR)).toBe(2)
    await moved.close()
    await close()
  })

  test('refuses calls after its end, and those that wait', async () => {
    const closing = await connect({ addresses: etcd.addresses })
    const watching = all(closing.watch({ onStart: () => void closing.close() }))
    await expect(watching).rejects.toMatchObject({ code: 'CLOSED' })
    await closing.close()
    await expect(closing.get('k')).rejects.toMatchObject({ code: 'CLOSED' })
    expect(closing.lifecycle).toBe('closed')
  })

  // The last one: from here on the cluster has users.
  test('signs in, and again once its token has expired', async () => {
    etcd.ctl('user', 'add', 'root:secret')
    etcd.ctl('role', 'add', 'app')
    etcd.ctl('role', 'grant-permission', 'app', '--prefix=true', 'readwrite', 'app/')
    etcd.ctl('user', 'add', 'app:pass')
    etcd.ctl('user', 'grant-role', 'app', 'app')
    etcd.ctl('user', 'grant-role', 'root', 'root')
    etcd.ctl('auth', 'enable')
    const { addresses } = etcd
    const unnamed = connect({ addresses, prefix: 'app/' })
    await expect(unnamed).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    const wrong = connect({ addresses, prefix: 'app/', user: 'app', password: 'x' })
    await expect(wrong).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    const user = await connect({ addresses, prefix: 'app/', user: 'app', password: 'pass' })
    await user.put('k', 'v')
    // A member that has started again knows no token of before.
    await etcd.kill(0)
    etcd.start(0)
    expect((await user.get('k', { timeoutMs: 60_000 }))?.text()).toBe('v')
    const elsewhere = connect({ addresses, prefix: 'other/', user: 'app', password: 'pass' })
    await expect(elsewhere).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await user.close()
  })
})

/** A store of one host in memory. */
async function openHost(): Promise<{ readonly kv: HostedKv; close(): Promise<void> }> {
  const transport = memoryNetwork().transport()
  const host = await createHost({ id: 'a', storage: memoryStorage(), transport })
  const partitioner = hashRing({ members: ['a'], shards: 4, replicas: 1 })
  const kv = await createKv({ host, consensus: raft(), partitioner })
  return { kv, close: () => kv.close().then(() => host.close()) }
}
