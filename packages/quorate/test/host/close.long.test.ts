// What `store.close()` finishes, refuses and does not wait for.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test } from 'vitest'
import { openStore } from '../../src/index.ts'

/** Beyond the time limit of a test, which fails if `close` waits for it. */
const LONG = { drainTimeoutMs: 600_000 }

function options() {
  const data = mkdtempSync(join(tmpdir(), 'quorate-close-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  return {
    data,
    shards: 2,
    topics: true,
    blobs: { blockBytes: 1_024, reserveBytes: 0 },
    host: LONG,
  } as const
}

function codesOf(calls: readonly Promise<unknown>[]): Promise<string[]> {
  return Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        ({ code }: { code: string }) => code,
      ),
    ),
  )
}

async function count(items: AsyncIterable<unknown>): Promise<number> {
  let total = 0
  for await (const _ of items) total++
  return total
}

const open = (given = options()) => openStore(given)
type Opened = Awaited<ReturnType<typeof open>>
const KEYS = ['k/1', 'k/2', 'k/3', 'k/4']
const CALLS: Record<string, (store: Opened) => Promise<unknown>> = {
  put: ({ kv }) => kv.at('view/').put('k', 'v'),
  get: ({ kv }) => kv.get('k/1'),
  getMany: ({ kv }) => kv.getMany(KEYS),
  count: ({ kv }) => kv.count(),
  page: ({ kv }) => kv.page(),
  scan: ({ kv }) => count(kv.scan({ pageEntries: 1 })),
  deleteRange: ({ kv }) => kv.deleteRange({ prefix: 'k/' }),
  atomically: ({ kv }) =>
    kv.atomically(async (tx) => {
      await tx.get('k/1')
      for (const key of KEYS) tx.put(key, 'new')
    }),
  append: ({ topics }) => topics.append('events', [{ value: 'v' }]),
  upload: ({ blobs }) => blobs.put('file', 'y'.repeat(5_000)),
  download: async ({ blobs }) => text((await blobs.get('file'))!.body),
}

test('close finishes each kind of call that has begun, refuses new ones and ends watches', async () => {
  const given = options()
  const first = await open(given)
  await first.topics.createTopic('events', { partitions: 1 })
  for (const key of KEYS) await first.kv.put(key, 'old')
  await first.close()
  for (const [name, call] of Object.entries(CALLS)) {
    const store = await open(given)
    const calls = [count(store.kv.watch()), call(store), store.close(), call(store)]
    expect([name, store.status, await codesOf(calls)]).toEqual([
      name,
      'closing',
      ['CLOSED', 'ok', 'ok', 'CLOSED'],
    ])
  }
  await using last = await open(given)
  expect((await last.kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(KEYS.map(() => 'new'))
}, 30_000)

test('the running handler of a consumer can still write during close', async () => {
  const store = await open()
  await store.topics.createTopic('events', { partitions: 1 })
  await store.topics.append('events', [{ value: 'v' }])
  const consumer = store.topics.consume('events', 'group', async () => {
    store.close().catch(() => {})
    await store.kv.put('first', 'v')
    await store.kv.put('second', 'v')
  })
  await expect(consumer.done).resolves.toBeUndefined()
  await store.close()
})

test('close stops waiting for a transaction when its signal is aborted', async () => {
  const store = await openStore({ storage: memoryStorage(), host: LONG })
  const abort = new AbortController()
  const codes = codesOf([
    store.kv.atomically(() => new Promise(() => {})),
    store.close({ signal: abort.signal }),
  ])
  abort.abort()
  expect((await codes)[0]).toBe('CLOSED')
})

test('without a quorum, close ends a write after the drain timeout', async () => {
  const store = await openStore({
    id: 'a',
    peers: { a: 'memory://a', b: 'memory://b', c: 'memory://c' },
    storage: memoryStorage(),
    transport: memoryNetwork().transport(),
    host: { drainTimeoutMs: 20 },
  })
  expect(await codesOf([store.kv.put('k', 'v', { timeoutMs: 600_000 }), store.close()])).toEqual([
    'CLOSED',
    'ok',
  ])
})
