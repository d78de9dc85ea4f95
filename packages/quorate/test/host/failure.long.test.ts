// An embedded store whose disk pauses, hangs or fails.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { expect, onTestFinished, test } from 'vitest'
import { defineStore, openStore } from '../../src/index.ts'
import { gated, manualStores } from './manual-stores.ts'

test('three hosts resume after a shared disk pause of 30 seconds', async () => {
  const { clock, gates, run, startAll, on } = manualStores(['a', 'b', 'c'])
  await startAll()
  const pause = new Promise<void>((resolve) => clock.setTimer(30_000, resolve))
  for (const id of 'abc') gates.set(id, pause)
  const put = on('a').kv.put('key', 'value', { timeoutMs: 60_000 })
  await clock.advance(25_000)
  expect(on('a').kv.cluster?.hasCaughtUp()).toBe(false)
  await run(Promise.all([put, on('a').ready(), on('b').ready(), on('c').ready()]))
  expect((await run(on('b').kv.get('key')))?.text()).toBe('value')
})

test('a write that outlasts diskTimeoutMs fails the store, which closes without waiting for it', async () => {
  const { clock, gates, run, startAll, on } = manualStores(['a'])
  await startAll({ host: { diskTimeoutMs: 5_000 } })
  await run(on('a').kv.put('key', 'before'))
  let resume!: () => void
  gates.set('a', new Promise((resolve) => (resume = resolve)))
  await expect(run(on('a').kv.put('key', 'value', { timeoutMs: 30_000 }))).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'STORAGE_FAILED' },
  })
  expect((await on('a').failed).message).toContain('has not completed in 5 s')
  await run(on('a').close())
  resume()
  await clock.advance(30_000)
  expect([on('a').status, clock.timers]).toEqual(['closed', 0])
})

test('the peers of a failed store replace its replicas, even if it is never closed', async () => {
  const { clock, gates, run, startAll, on } = manualStores(['a', 'b', 'c', 'd'])
  await startAll({ host: { diskTimeoutMs: 5_000 }, kv: { managed: { replaceAfterMs: 2_000 } } })
  const voters = async () =>
    (await run(on('d').kv.admin.placement())).shards.flatMap((shard) => shard.voters)
  expect(await voters()).toContain('a')
  gates.set('a', new Promise(() => {}))
  await run(on('a').failed)
  await clock.advance(20_000)
  expect(await voters()).not.toContain('a')
})

async function readAll(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

/** The calls that do not reject with `STORAGE_FAILED`, and how they end instead. */
async function otherOutcomes(calls: Record<string, () => unknown>): Promise<string[]> {
  const outcomes = Object.entries(calls).map(async ([name, call]) => {
    try {
      await call()
      return `${name}: resolved`
    } catch (error) {
      return `${name}: ${(error as { code?: string }).code ?? String(error)}`
    }
  })
  return (await Promise.all(outcomes)).filter((outcome) => !outcome.endsWith('STORAGE_FAILED'))
}

test('a failed write is reported by failed, the probes and every call, and the store opens again', async () => {
  const data = mkdtempSync(join(tmpdir(), 'quorate-failure-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const votes = defineStore({
    name: 'votes',
    initial: { count: 0 },
    commands: { vote: (state) => ++state.count },
    queries: { count: (state) => state.count },
  })
  let isBroken = false
  const gate = () => (isBroken ? Promise.reject(new Error('EIO')) : undefined)
  const open = () =>
    openStore({
      data,
      storage: gated(fsStorage(join(data, 'log.storage')), gate),
      shards: 1,
      http: true,
      clients: 0,
      topics: true,
      blobs: { reserveBytes: 0 },
      stores: [votes],
      host: { logger: silentLogger },
    })
  await using store = await open()
  const { kv, topics, blobs } = store
  const probes = () =>
    Promise.all(
      ['livez', 'readyz?strict'].map(
        async (path) => (await fetch(`${store.httpAddress}/${path}`)).status,
      ),
    )
  expect(kv.cluster?.hasCaughtUp()).toBe(false)
  await topics.createTopic('events', { partitions: 1 })
  const lock = await kv.lock('held')
  const waiting = {
    watch: () => readAll(kv.watch({ prefix: 'key' })),
    lock: () => kv.lock('held'),
    transaction: () => kv.atomically(() => new Promise(() => {}), { timeoutMs: 60_000 }),
    read: () => readAll(topics.read('events', 0, { follow: true })),
    consume: () => topics.consume('events', 'group', () => {}).done,
    subscription: () => readAll(store.use(votes).watch.shard(0).count()),
  }
  const inFlight = otherOutcomes(waiting)
  await store.use(votes).shard(0).vote()
  await store.ready()
  expect([blobs.isCaughtUp, await probes()]).toEqual([true, [200, 200]])

  isBroken = true
  await expect(kv.put('key', 'value')).rejects.toHaveProperty('code')
  expect(await store.failed).toMatchObject({ code: 'STORAGE_FAILED' })
  expect(await inFlight).toEqual([])
  const later = await otherOutcomes({
    ...waiting,
    ready: () => store.ready(),
    get: () => kv.get('key'),
    put: () => kv.at('view/').put('key', 'value'),
    scan: () => readAll(kv.scan()),
    admin: () => kv.admin.placement(),
    backup: () => readAll(kv.backup()),
    append: () => topics.append('events', [{ value: 'value' }]),
    upload: () => blobs.put('file', 'text'),
    list: () => readAll(blobs.list()),
    command: () => store.use(votes).shard(0).vote(),
  })
  expect(later).toEqual([])
  expect(await probes()).toEqual([503, 503])
  expect([store.status, store.host.health().status, lock.signal.aborted]).toEqual([
    'closing',
    'failed',
    true,
  ])

  isBroken = false
  await using reopened = await open()
  await store.close()
  expect(await reopened.use(votes).shard(0).vote()).toBe(2)
})
