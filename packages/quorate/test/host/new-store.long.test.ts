// A new store is refused where the options miss an existing one: in its directory, or among the hosts of its transport.
import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { Transport } from '@quorate/core'
import { QuorateError, silentLogger } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSockets } from '@quorate/transport-ws'
import { startHost } from '../../src/host/start-host.ts'
import type { Store, StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

let data: string
const stores: Store[] = []

beforeEach(async () => void (data = await mkdtemp(join(tmpdir(), 'quorate-new-'))))
afterEach(async () => {
  await closeStores()
  await rm(data, { recursive: true, force: true })
})

function closeStores(): Promise<unknown> {
  return Promise.all(stores.splice(0).map((store) => store.close()))
}

async function open(options: StoreOptions): Promise<Store> {
  const store = await openStore({ ...(!options.partitioner && { shards: 1 }), ...options })
  stores.push(store)
  return store
}

async function create(options: StoreOptions): Promise<void> {
  await (await open(options)).kv.put('greeting', 'hello')
  await closeStores()
}

async function greetingOf(store: Store | undefined): Promise<string | undefined> {
  return (await store?.kv.get('greeting'))?.text()
}

function refusal(remedy: string): object {
  return { code: 'INVALID_OPTIONS', message: expect.stringContaining(remedy) as string }
}

function ownRing(id: string): StoreOptions {
  return { data, id, partitioner: hashRing({ members: [id], shards: 1, replicas: 1 }) }
}

describe('a directory with data', () => {
  const peers = { x: 'memory:x', y: 'memory:y' }

  it.each<[string, () => StoreOptions, () => StoreOptions, string]>([
    ['data to storage', () => ({ data }), () => ({ storage: fsStorage(data) }), 'pass data:'],
    ['storage to data', () => ({ storage: fsStorage(data) }), () => ({ data }), 'fsStorage('],
    ['data to the host directory', () => ({ data }), () => ({ data: join(data, 'a') }), 'id: a'],
    [
      'data to its parent',
      () => ({ data: join(data, 'store') }),
      () => ({ data }),
      'open it with data:',
    ],
    [
      'on-disk state to storage',
      () => ({ data, state: 'disk' }),
      () => ({ storage: fsStorage(join(data, 'a')) }),
      'pass data instead',
    ],
    [
      'one host to a cluster that names it',
      () => ({ data, id: 'y' }),
      () => ({ data, id: 'x', peers, transport: memoryNetwork().transport() }),
      'start x with join',
    ],
    ['id', () => ({ data, id: 'web-1' }), () => ({ data }), 'id: web-1'],
    ['id with a partitioner', () => ownRing('a'), () => ownRing('b'), 'id: a'],
    ['id to its own prefix', () => ownRing('app'), () => ownRing('a'), 'id: app'],
    [
      'one host to a cluster',
      () => ({ data }),
      () => ({ data, id: 'x', peers, transport: memoryNetwork().transport() }),
      'id: a',
    ],
    [
      'the store name',
      () => ownRing('a'),
      () => ({ ...ownRing('a'), kv: { name: 'other' } }),
      "name: 'kv'",
    ],
  ])('refuses a change of %s, and still opens as before', async (_, before, after, remedy) => {
    await create(before())
    const names = await readdir(data)
    await expect(open(after())).rejects.toMatchObject(refusal(remedy))
    expect(await readdir(data)).toEqual(names)
    expect(await greetingOf(await open(before()))).toBe('hello')
  })

  it('refuses memory storage, and a composed host on the parent of its log', async () => {
    await create({ data })
    const inMemory = startHost({ data, isVolatile: true })
    await expect(inMemory).rejects.toMatchObject(refusal('omit storage: memory'))
    const parts = { id: 'a', storage: fsStorage(data), transport: memoryNetwork().transport() }
    await expect(createHost(parts)).rejects.toMatchObject(refusal(join(data, 'a')))
    expect(await greetingOf(await open({ data }))).toBe('hello')
  })

  it('accepts a new store once the directory of the host was set aside', async () => {
    await create(ownRing('a'))
    await rename(join(data, 'a'), join(data, 'a-old'))
    expect(await greetingOf(await open(ownRing('a')))).toBeUndefined()
  })

  it('accepts another store while the first is open, or in a subdirectory made for it', async () => {
    await open({ data })
    await create({ data, id: 'b' })
    await mkdir(join(data, 'c'))
    expect(await greetingOf(await open({ data, id: 'c' }))).toBeUndefined()
    expect(await greetingOf(await open({ data, id: 'b' }))).toBe('hello')
  })
})

describe('a transport of the caller', () => {
  const listen = { host: '127.0.0.1', port: 0 }

  it('with other hosts needs peers for a new store, but not for an existing one', async () => {
    const transport = (): Transport => webSockets({ listen, peers: { b: '' } })
    const opening = open({ data, id: 'a', transport: transport() })
    await expect(opening).rejects.toMatchObject(refusal('also pass peers'))
    await create({ data, id: 'a', transport: webSockets({ listen, peers: {} }) })
    expect(await greetingOf(await open({ data, id: 'a', transport: transport() }))).toBe('hello')
  })

  it.each([undefined, { b: 'memory:b' }])(
    'that reaches another store is refused with peers %j',
    async (peers) => {
      const network = memoryNetwork()
      await open({ data, id: 'a', transport: network.transport() })
      const opening = open({ data, id: 'b', peers, transport: network.transport() })
      await expect(opening).rejects.toMatchObject(refusal('reaches host a'))
    },
  )

  it('with hosts that peers does not name causes an error in the log', async () => {
    const error = vi.fn<(fields: object, message: string) => void>()
    const host = { logger: { ...silentLogger, error } }
    const transport = webSockets({ listen, peers: { b: '' } })
    await open({ data, id: 'a', peers: { a: 'ws://127.0.0.1:1' }, transport, host })
    expect(error.mock.calls[0]?.[1]).toContain('only if they join it')
  })

  it('that connects two existing stores causes an error in the log', async () => {
    await Promise.all(['a', 'b'].map((id) => open({ data, id })))
    await closeStores()
    const [network, error] = [memoryNetwork(), vi.fn<(fields: object, message: string) => void>()]
    const host = { logger: { ...silentLogger, error } }
    for (const id of ['a', 'b']) await open({ data, id, host, transport: network.transport() })
    await expect.poll(() => error.mock.calls.length, { timeout: 20_000 }).toBe(2)
    expect(error.mock.calls[0]?.[1]).toContain('a peer has a separate store')
  })

  it.each([true, false])(
    'takes addresses of any scheme (dynamic peers: %s)',
    async (dynamicPeers) => {
      const peers = { a: 'tcp://127.0.0.1:1', b: 'unix:/run/b.sock', c: 'unix:/run/c.sock' }
      const start = (): Promise<Store[]> => {
        const network = memoryNetwork()
        const fixed = {
          supports: { lanes: true, authenticated: true, dynamicPeers },
          setPeer(): void {
            throw new QuorateError('NOT_SUPPORTED', 'the peers are fixed')
          },
        }
        const transport = (): Transport =>
          Object.assign(network.transport(), dynamicPeers ? {} : fixed)
        return Promise.all(
          Object.keys(peers).map((id) =>
            open({ data, id, peers, clients: 0, transport: transport() }),
          ),
        )
      }
      await (await start())[0]?.kv.put('greeting', 'hello')
      await closeStores()
      expect(await greetingOf((await start())[2])).toBe('hello')
    },
  )

  it('with fixed peers refuses join', async () => {
    const supports = { lanes: true, authenticated: true, dynamicPeers: false }
    const transport = Object.assign(memoryNetwork().transport(), { supports })
    const opening = open({
      data,
      id: 'b',
      peers: { b: 'memory:b' },
      transport,
      join: 'ws://127.0.0.1:1',
    })
    await expect(opening).rejects.toMatchObject(refusal('supports dynamicPeers'))
  })

  it('lets a host join with an address of another scheme', async () => {
    const network = memoryNetwork()
    const host = (id: string): StoreOptions => ({
      data,
      id,
      peers: { [id]: `memory:${id}` },
      transport: network.transport(),
    })
    await (await open(host('a'))).close()
    const first = await open({ ...host('a'), clients: 0, kv: { bootstrap: false } })
    await first.kv.put('greeting', 'hello')
    expect(await greetingOf(await open({ ...host('b'), join: first.clientAddress }))).toBe('hello')
  })
})
