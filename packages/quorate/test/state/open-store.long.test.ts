// The option `state`: switching in both directions, operator mistakes, and disk space.
import fs, {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { memoryStorage } from '@quorate/storage-memory'
import { ClassicLevel } from 'classic-level'
import { freePorts } from '@quorate/test-support/system/free-port'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Store, StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

const patient = { timeoutMs: 120_000 }
const snapshots = { everyEntries: 4, keepEntries: 1 }
const open: Store[] = []
let data: string

beforeEach(() => void (data = mkdtempSync(join(tmpdir(), 'quorate-state-'))))

afterEach(async () => {
  await Promise.all(open.splice(0).map((store) => store.close()))
  rmSync(data, { recursive: true })
})

async function start(options: StoreOptions = {}): Promise<Store> {
  const store = await openStore({ data, shards: 2, kv: { snapshots }, ...options })
  open.push(store)
  return store
}

function bytesIn(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, size) => sum + size, 0)
}

test(
  'a cluster switches to disk and back host by host, and accepts writes throughout',
  { timeout: 600_000 },
  async () => {
    const ids = ['a', 'b', 'c']
    const ports = await freePorts(3)
    const peers = Object.fromEntries(ids.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    const stores = await Promise.all(ids.map((id) => start({ id, peers })))
    const written = new Map<string, string>()
    const write = async ({ kv }: Store): Promise<void> => {
      for (const length of [10, 10, 10, 300, 1_000, 40_000]) {
        const key = `ключ ${written.size}`
        await kv.put(key, key.padEnd(length), patient)
        written.set(key, key.padEnd(length))
      }
    }
    await write(stores[0] as Store)
    for (const state of ['disk', 'memory'] as const) {
      for (const [at, id] of ids.entries()) {
        const other = stores.at(at - 1) as Store
        await stores[at]?.close()
        await write(other)
        const [store] = await Promise.all([start({ id, peers, state }), write(other)])
        stores[at] = store
        expect(existsSync(join(data, id, 'state'))).toBe(state === 'disk')
        await eventuallyPasses(async () => {
          const shards = await store.kv.admin.compareReplicas({ restore: false, ...patient })
          expect(
            shards.flatMap(({ replicas }) => replicas.filter(({ result }) => result === 'equal')),
          ).toHaveLength(6)
        })
      }
    }
    for (const [key, value] of written)
      expect((await stores[0]?.kv.get(key, patient))?.text()).toBe(value)
  },
)

test('a missing database is refused, and a start without the option stays on disk', async () => {
  const first = await start({ state: 'disk' })
  for (let count = 0; count < 20; count++) await first.kv.increment('count', 1, patient)
  await first.close()
  const [directory, away] = [join(data, 'a', 'state'), join(data, 'away')]
  renameSync(directory, away)
  for (const state of [undefined, 'disk', 'memory'] as const) {
    await expect(start({ state })).rejects.toThrow(`${directory} is missing or empty: put it back`)
    expect(existsSync(directory)).toBe(false)
  }
  renameSync(away, directory)
  for (const state of [undefined, 'memory'] as const) {
    const store = await start({ state })
    expect((await store.kv.get('count', patient))?.text()).toBe('20')
    await store.close()
    expect(existsSync(directory)).toBe(state === undefined)
  }
})

test.each([
  [20_000, 'keys'],
  [100_000, 'values'],
])(
  'deleting values of %d bytes frees their space in %s/',
  { timeout: 300_000 },
  async (length, folder) => {
    const { kv } = await start({
      state: 'disk',
      shards: 1,
      kv: { history: { bytesMax: 500_000 }, databaseCacheBytes: 8e6 },
    })
    const batches = Array.from({ length: 24 }, (_, batch) =>
      Array.from({ length: 1e6 / length }, (__, at) => `${at}/${batch}`),
    )
    const value = new Uint8Array(length)
    for (const keys of batches)
      await kv.batch(
        keys.map((key) => ({ type: 'put', key, value })),
        patient,
      )
    expect(bytesIn(join(data, 'a', 'state', folder))).toBeGreaterThan(16e6)
    for (const keys of batches)
      await kv.batch(
        keys.map((key) => ({ type: 'delete', key })),
        patient,
      )
    await eventuallyPasses(() => expect(bytesIn(join(data, 'a', 'state'))).toBeLessThan(6e6))
  },
)

test.each([
  [{ state: 'ssd' }, /must be 'memory' or 'disk', got "ssd"/],
  [{ state: 'disk', kv: { database: {} } }, /exclude each other/],
  [
    { state: 'disk', data: undefined, storage: memoryStorage() },
    /needs a data directory and a durable storage/,
  ],
])('invalid options are refused before anything is written: %#', async (options, message) => {
  await expect(start(options as StoreOptions)).rejects.toThrow(message)
  expect(readdirSync(data)).toEqual([])
})

test("a program's own database is used once it is moved into the host's directory", async () => {
  const database = new ClassicLevel(join(data, 'own'))
  const first = await start({ kv: { snapshots, database } })
  for (let at = 0; at < 20; at++) await first.kv.put(`key ${at}`, new Uint8Array(40_000), patient)
  await first.close()
  await database.close()
  mkdirSync(join(data, 'a', 'state'))
  renameSync(database.location, join(data, 'a', 'state', 'keys'))
  const { kv } = await start({ state: 'disk' })
  expect((await kv.get('key 0', patient))?.value).toHaveLength(40_000)
})

test.each([
  ['memory', 'disk'],
  ['disk', 'memory'],
] as const)('a switch from %s to %s is refused without space for a copy', async (from, to) => {
  await (await start({ state: from })).close()
  const full = Object.assign(fs.statfsSync(data), { bavail: 0 })
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue(full)
  await expect(start({ state: to }).finally(() => statfs.mockRestore())).rejects.toThrow(
    /needs about \d+ free bytes/,
  )
  expect(existsSync(join(data, 'a', 'state'))).toBe(from === 'disk')
})
