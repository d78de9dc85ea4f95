// A store that begins on one host and gets others while it runs: each has to name itself alone, and the data
// outlives the host that founded the store.
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@quorate/test-support/system/free-port'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { memoryStorage } from '@quorate/storage-memory'
import type { Store, StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

const FLAG = 'kv: { bootstrap: false } in openStore'
const secret = 'sixteen bytes or more'
const kv = { bootstrap: false }
const open = new Set<Store>()
let data: string
let addresses: readonly string[]
/** Where a server of this test takes connections and ends them. */
let silent: string
const server = createServer((socket) => socket.destroy())

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  silent = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
})

afterAll(async () => {
  await once(server.close(), 'close')
})

beforeEach(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-grow-'))
  addresses = (await freePorts(4)).map((port) => `ws://127.0.0.1:${port}`)
})

afterEach(async () => {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
  await rm(data, { recursive: true, force: true })
})

/** Opens the store of a host that names no other one. */
async function start(id: string, options: StoreOptions = {}): Promise<Store> {
  const own = addresses['abcd'.indexOf(id)] ?? ''
  const place = options.storage === undefined ? { data } : {}
  const store = await openStore({
    ...place,
    id,
    peers: { [id]: own },
    secret,
    clients: 0,
    ...options,
  })
  open.add(store)
  return store
}

/** Creates a store on host a, and opens it again so that it may grow. */
async function startFirst(options: StoreOptions): Promise<Store> {
  await stop(await start('a', options))
  return start('a', { ...options, kv })
}

async function stop(store: Store): Promise<void> {
  open.delete(store)
  await store.close()
}

/** The time of the last change of each file of host a. */
async function filesOfA(): Promise<unknown> {
  const names = (await readdir(data, { recursive: true })).filter((name) => name.startsWith('a'))
  return Promise.all(names.map(async (name) => [name, (await stat(join(data, name))).mtimeMs]))
}

/** Resolves once each shard has its replicas on as many hosts. */
async function spread(store: Store, hosts: number): Promise<void> {
  const isSpread = async (): Promise<void> => {
    const { shards } = await store.kv.admin.placement()
    const { shards: states } = await store.kv.status()
    expect(shards.filter(({ voters, move }) => voters.length !== hosts || move)).toEqual([])
    expect(states.filter(({ underReplicated }) => underReplicated)).toEqual([])
  }
  await eventuallyPasses(isSpread, 100)
}

describe('a store that grows', () => {
  it('from one host without peers to three, and outlives the first', async () => {
    const alone = await openStore({ data, shards: 2 })
    await alone.kv.put('greeting', 'hello')
    await alone.close()
    const unprepared = await start('a')
    await expect(start('b', { join: unprepared.clientAddress })).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining(`restart host a with ${FLAG}`) as string,
    })
    await stop(unprepared)
    const a = await start('a', { kv })
    const b = await start('b', { join: a.clientAddress })
    const c = await start('c', { join: [silent, b.clientAddress ?? ''] })
    expect((await c.kv.get('greeting'))?.text()).toBe('hello')
    await spread(a, 3)
    await stop(a)
    const before = await filesOfA()
    await expect(start('a')).rejects.toThrow(`start host a with ${FLAG}`)
    expect(await filesOfA()).toEqual(before)
    expect((await b.kv.get('greeting'))?.text()).toBe('hello')
    // What they know of each other is kept: no host that they have joined at needs to be there.
    await Promise.all([stop(b), stop(c)])
    await expect(start('b')).rejects.toThrow('second cluster on an empty disk: start it with join')
    const again = await Promise.all([start('b', { kv }), start('c', { join: silent })])
    await again[0].kv.put('greeting', 'hello again')
    expect((await again[1].kv.get('greeting'))?.text()).toBe('hello again')
  })

  it('to four, of which each has some of the shards, and starts again', async () => {
    const shards = 4
    const a = await startFirst({ shards })
    await a.kv.put('greeting', 'hello')
    const others: Store[] = []
    for (const id of ['b', 'c', 'd']) others.push(await start(id, { join: a.clientAddress }))
    const stores = [a, ...others]
    const held = (): number =>
      stores.flatMap(({ host }) =>
        Array.from({ length: shards }, (_, shard) => host.stores(`kv-${shard}`)).filter(Boolean),
      ).length
    do await spread(a, 3)
    while (held() > shards * 3)
    await Promise.all(stores.map(stop))
    await expect(openStore({ data })).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('hosts are a, b, c, d: pass id and peers') as string,
    })
    const again = await Promise.all(['a', 'b', 'c', 'd'].map((id) => start(id, { kv })))
    for (const store of again) expect((await store.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('admits a fourth host in memory, and again after a restart with unchanged options', async () => {
    const peers = Object.fromEntries(['a', 'b', 'c'].map((id, at) => [id, addresses[at] ?? '']))
    const storage = memoryStorage
    const [a] = await Promise.all(
      Object.keys(peers).map((id) => start(id, { peers, shards: 2, storage: storage() })),
    )
    await a?.kv.put('greeting', 'hello')
    const join = a?.clientAddress
    const d = await start('d', { join, storage: storage() })
    expect((await d.kv.get('greeting'))?.text()).toBe('hello')
    expect(Object.keys((await d.kv.admin.placement()).hosts)).toEqual(['a', 'b', 'c', 'd'])
    await stop(d)
    const again = await start('d', { join, storage: storage() })
    expect((await again.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('brings back a host whose files are lost, at the first start with rejoin', async () => {
    const a = await startFirst({ shards: 1 })
    await a.kv.put('greeting', 'hello')
    const join = a.clientAddress
    await stop(await start('b', { join }))
    await rm(`${data}/b`, { recursive: true })
    const again = await start('b', { join, rejoin: true })
    expect((await again.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('with a token alone where there are users, such as that of an operator', async () => {
    const a = await startFirst({ shards: 1 })
    const password = { id: 'p', hash: 'x' }
    await a.kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
    const join = a.clientAddress
    await expect(start('b', { join })).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      message: expect.stringContaining('the token of an admin: joinToken') as string,
    })
    await expect(start('b', { join, joinToken: '' })).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
    })
    const joinToken = 'c2VjcmV0IHRoYXQgaXMgbG9uZyBlbm91Z2gh'
    await writeFile(`${data}/a.recovery-token`, joinToken)
    const b = await start('b', { join, joinToken })
    expect(Object.keys((await b.kv.admin.placement()).hosts)).toEqual(['a', 'b'])
    expect(b.kv.access.isOn).toBe(true)
  })

  it('refuses other fixed values, and says so when no host answers', async () => {
    const { clientAddress } = await startFirst({ shards: 2 })
    await expect(start('b', { join: clientAddress, shards: 4 })).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('has shards 2, not 4') as string,
    })
    // It was not admitted: the next start is still a first one.
    await start('b', { join: clientAddress })
    await expect(start('c', { join: silent })).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  })
})
