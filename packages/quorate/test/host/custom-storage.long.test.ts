// A storage of the caller beside `data`: every feature works, and neither of the two opens without the other.
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { HostStorage } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { memoryNetwork } from '@quorate/transport-memory'
import type { Store, StoreOptions } from '../../src/index.ts'
import { defineStore, openStore, recoverStore } from '../../src/index.ts'

const counter = defineStore({
  name: 'counter',
  shards: 1,
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})
const stores: Store[] = []
const disks = new Map<string, ReturnType<typeof memoryDisk>>()
let root: string
let data: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-custom-'))
  data = join(root, 'data')
})
afterEach(async () => {
  await closeStores()
  disks.clear()
  await rm(root, { recursive: true })
})

/** Like a database server, it outlives its host and has no files. */
function storage(id: string): HostStorage {
  const disk = disks.get(id) ?? memoryDisk()
  disks.set(id, disk)
  return memoryStorage({ disk })
}

function closeStores(): Promise<unknown> {
  return Promise.all(stores.splice(0).map((store) => store.close()))
}

async function open(options: StoreOptions = {}): Promise<Store> {
  const store = await openStore({
    data,
    storage: storage(options.id ?? 'a'),
    shards: 1,
    ...options,
  })
  stores.push(store)
  return store
}

async function write(options?: StoreOptions, value = 'value'): Promise<void> {
  await (await open(options)).kv.put('key', value)
  await closeStores()
}

async function read(options?: StoreOptions): Promise<string | undefined> {
  const entry = await (await open(options)).kv.get('key')
  await closeStores()
  return entry?.text()
}

it('joins, replaces a lost storage and recovers from quorum loss, with all services', async () => {
  const network = memoryNetwork()
  const start = (id: string, address?: string, bootstrap = false): Promise<Store> =>
    open({
      id,
      kv: { bootstrap },
      peers: { [id]: `memory:${id}` },
      transport: network.transport(),
      join: address,
      clients: 0,
      state: 'disk',
      topics: true,
      blobs: true,
      stores: [counter],
    })
  await (await start('a', undefined, true)).close()
  const a = await start('a')
  await start('b', a.clientAddress)
  const c = await start('c', a.clientAddress)
  await eventuallyPasses(async () => {
    const [shard] = (await a.kv.admin.placement()).shards
    expect([shard?.voters.length, shard?.move]).toEqual([3, undefined])
  })
  await a.topics?.createTopic('events', { partitions: 1 })
  await a.topics?.append('events', [{ value: 'first' }])
  await a.blobs?.put('file', new Uint8Array(100_000))
  await a.use(counter).key('k').add()
  await c.kv.put('key', 'value')

  await c.close()
  const withOtherShards = open({
    id: 'c',
    peers: { c: 'memory:c' },
    transport: network.transport(),
    join: a.clientAddress,
    shards: 2,
  })
  await expect(withOtherShards).rejects.toThrow('To convert the store')
  disks.delete('c')
  await expect(start('c', a.clientAddress)).rejects.toThrow(`delete ${join(data, 'c')}`)
  await rm(join(data, 'c'), { recursive: true })
  expect((await (await start('c', a.clientAddress)).kv.get('key'))?.text()).toBe('value')
  await closeStores()

  const lost = ['b', 'c']
  await expect(recoverStore({ data, lost })).rejects.toThrow('has a custom storage')
  const withEmpty = recoverStore({ data, lost, allowEmpty: true, storage: () => memoryStorage() })
  await expect(withEmpty).rejects.toThrow('the storage is empty')
  expect(await recoverStore({ data, lost, storage })).toMatchObject({ outcome: 'recovered' })
  const survivor = await start('a')
  expect((await survivor.kv.get('key'))?.text()).toBe('value')
  expect(await survivor.topics?.append('events', [{ value: 'second' }])).toMatchObject([
    { offset: 1 },
  ])
  expect(await survivor.blobs?.stat('file')).toMatchObject({ sizeBytes: 100_000 })
  expect(await survivor.use(counter).key('k').add()).toBe(2)
})

it('refuses a storage or a directory without its counterpart', async () => {
  await write()
  await write({ data: join(root, 'other'), storage: storage('other') })
  const mistakes: [StoreOptions, string][] = [
    [{ storage: undefined }, 'pass that storage to openStore'],
    [{ storage: memoryStorage() }, 'the storage is empty'],
    [{ storage: storage('other') }, 'belongs to another data directory'],
    [{ data: undefined }, 'also pass data'],
    [{ data: join(root, 'empty') }, 'use the original directory'],
    [{ id: 'b' }, 'open it with id: a'],
  ]
  // A refusal must leave nothing that lets the second attempt pass.
  for (const [options, remedy] of [...mistakes, ...mistakes.slice(3)])
    await expect(open(options)).rejects.toThrow(remedy)
  expect(await read()).toBe('value')
})

it('opens the only replica without its lost directory as the error says', async () => {
  await write()
  await writeFile(join(data, 'a', 'STORAGE'), '')
  await expect(open()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  await rm(join(data, 'a', 'STORAGE'))
  await expect(open({ storage: memoryStorage() })).rejects.toThrow('the data of host a is missing')
  const [, text = '', path = ''] =
    /writing "(.*)" to (.*)/.exec(String(await read().catch(String))) ?? []
  await writeFile(path, text)
  expect(await read()).toBe('value')
})

it('refuses an older copy of the storage, and catches up an older copy of data', async () => {
  const on = (name: string): StoreOptions => ({
    state: 'disk',
    storage: fsStorage(join(root, name)),
  })
  await write(on('log'), 'old')
  for (const name of ['log', 'data'])
    await cp(join(root, name), join(root, `old-${name}`), { recursive: true })
  await write(on('log'), 'new')
  await expect(open(on('old-log'))).rejects.toThrow('older copy')
  expect(await read({ ...on('log'), data: join(root, 'old-data') })).toBe('new')
})

it('adds data to a store that had only a storage', async () => {
  await write({ data: undefined })
  await expect(open({ data: undefined, shards: 2 })).rejects.toThrow('...options(), shards: 1 }')
  expect(await read({ state: 'disk' })).toBe('value')
  expect(await read()).toBe('value')
})

// Needs a SQLite driver.
it.skipIf(!hasSqlite)(
  'opens the directory of a SQLite storage as data only with that storage',
  async () => {
    await write({ data: undefined, storage: sqliteStorage(data) })
    await expect(open({ storage: undefined })).rejects.toThrow('storage: sqliteStorage(')
    expect(await read({ storage: sqliteStorage(data) })).toBe('value')
  },
)

// Needs a SQLite driver.
it.skipIf(!hasSqlite)(
  'gives conversion steps for SQLite in the directory of an fsStorage',
  async () => {
    await write({ data: undefined, storage: fsStorage(data) })
    await expect(open({ data: undefined, storage: sqliteStorage(data) })).rejects.toThrow(
      /originalStorage.*emptyStorage/s,
    )
  },
)

it('accepts only an fsStorage of the host directory in place of the default', async () => {
  await write({ storage: undefined })
  await expect(open()).rejects.toThrow('omit the option storage')
  expect(await read({ storage: fsStorage(join(data, 'a')) })).toBe('value')
  expect(await read({ storage: undefined })).toBe('value')
})

it.skipIf(!hasSqlite)(
  'a SQLite path one level too high is refused, with and without data',
  async () => {
    await write({ data: undefined, storage: sqliteStorage(join(data, 'a')) })
    for (const given of [data, undefined])
      await expect(open({ data: given, storage: sqliteStorage(data) })).rejects.toThrow(
        'holds the log of host a',
      )
    const { kv } = await open({ storage: sqliteStorage(join(data, 'a')) })
    expect((await kv.get('key'))?.text()).toBe('value')
  },
)

it('the target of a conversion shares no directory with its source', async () => {
  const blobs = { directory: join(root, 'blocks') }
  await write({ storage: undefined, blobs })
  await expect(open({ storage: fsStorage(join(data, 'new')), blobs })).rejects.toThrow(
    /target = .*storage: emptyStorage, blobs: .*data-2-blobs/,
  )
})
