// A store in one call: alone and as one of three hosts, with other parts, and at later starts.
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@quorate/test-support/system/free-port'
import { afterEach, describe, expect, it } from 'vitest'
import type { ErrorCode } from '@quorate/core'
import { connect, createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import type { HostFile } from '../../src/membership/host-table.ts'
import type { Store, StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

const cleanups: (() => Promise<unknown>)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup()
})

async function open(options: StoreOptions): Promise<Store> {
  const store = await openStore(options)
  cleanups.push(() => store.close())
  return store
}

async function directory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'quorate-open-'))
  cleanups.push(() => rm(path, { recursive: true, force: true }))
  return path
}

async function expectRefusal(
  options: StoreOptions,
  why: string,
  code: ErrorCode = 'INVALID_OPTIONS',
): Promise<void> {
  const message = expect.stringContaining(why) as string
  await expect(openStore(options)).rejects.toMatchObject({ code, message })
}

describe('openStore', () => {
  it('keeps what was written for the next start', async () => {
    const data = await directory()
    const first = await open({ data })
    await first.kv.put('greeting', 'hello')
    await first.close()
    expect(first.status).toBe('closed')
    expect(await readdir(data)).toEqual(['a', 'a.hosts.json'])
    const second = await open({ data })
    expect((await second.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('is a cluster with id and peers, which goes on without one host', async () => {
    const [a, b, c] = await freePorts(3)
    const peers = { a: `ws://127.0.0.1:${a}`, b: `ws://127.0.0.1:${b}`, c: `ws://127.0.0.1:${c}` }
    const secret = 'sixteen bytes or more'
    const stores = await Promise.all(
      Object.keys(peers).map((id) =>
        open({ id, peers, secret, storage: memoryStorage(), shards: 2 }),
      ),
    )
    await stores[0]?.kv.put('greeting', 'hello')
    await stores[0]?.close()
    expect((await stores[2]?.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('keeps what it was founded with', async () => {
    const data = await directory()
    const first = await open({ data, shards: 8, replicas: 1 })
    await first.kv.put('greeting', 'hello')
    await first.close()
    const [one, two] = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${one}`, b: `ws://127.0.0.1:${two}` }
    for (const [options, why] of [
      [{ data, shards: 16 }, 'created with shards: 8'],
      [{ data, consensus: paxos() }, 'created with consensus: raft'],
      [{ data, host: { cluster: 'orders' } }, 'created with cluster: quorate'],
      [{ data, id: 'a', peers }, "its hosts are a, and peers names b: start b with join: 'ws://"],
      [{ data, rejoin: true }, 'start a single host without it'],
    ] as const)
      await expectRefusal(options, why)
    const again = await open({ data })
    expect((await again.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('accepts a new algorithm that a crash has kept out of the address table', async () => {
    const data = await directory()
    const first = await open({ data, shards: 1 })
    await first.kv.put('greeting', 'hello')
    const table = join(data, 'a.hosts.json')
    const outdated = await readFile(table)
    await first.kv.admin.setConsensus('paxos')
    await expect
      .poll(async () => (await first.kv.status()).consensus, { timeout: 30_000 })
      .toMatchObject({ algorithm: 'paxos', pending: 0 })
    await first.close()
    await writeFile(table, outdated)
    const again = await open({ data, consensus: paxos() })
    expect((await again.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('names the address and cause of an unreachable peer when ready() or a call times out', async () => {
    const [one, two] = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${one}`, b: `ws://127.0.0.1:${two}` }
    await using store = await openStore({ data: await directory(), id: 'a', peers, shards: 1 })
    await expect.poll(() => store.host.health().unreachablePeers, { timeout: 30_000 }).toBeDefined()
    const cause = `a cannot reach b at ${peers.b}: nothing listens there`
    await expect(store.ready({ timeoutMs: 50 })).rejects.toThrow(cause)
    await expect(store.kv.get('key', { timeoutMs: 50 })).rejects.toThrow(cause)
    await expect(store.kv.put('key', 'value', { timeoutMs: 50 })).rejects.toThrow(cause)
  })

  it('starts no empty store where its record is left, or damaged', async () => {
    const data = await directory()
    await (await open({ data })).close()
    const record = join(data, 'a.hosts.json')
    await rm(join(data, 'a'), { recursive: true })
    await expectRefusal(
      { data },
      `the data of host a is missing: to begin with an empty store, remove`,
    )
    await writeFile(record, '{')
    await expectRefusal({ data }, `${record} is damaged: remove it`, 'STORAGE_CORRUPT')
    await rm(record)
    await open({ data })
  })

  it('opens where its record has an address that the transport refuses', async () => {
    const [a, b] = await freePorts(2)
    const data = await directory()
    const options = { data, id: 'a', peers: { a: `ws://127.0.0.1:${a}` }, shards: 1 }
    await (await open(options)).close()
    const record = join(data, 'a.hosts.json')
    const file = JSON.parse(await readFile(record, 'utf8')) as HostFile
    const hosts = [...file.hosts, { id: 'b', peer: `wss://127.0.0.1:${b}`, stamp: 1 }]
    await writeFile(record, JSON.stringify({ ...file, hosts }))
    expect((await open({ ...options, kv: { bootstrap: false } })).status).toBe('open')
  })

  it('opens what a program has made from the parts, with as many shards', async () => {
    const data = await directory()
    const storage = fsStorage(join(data, 'a'))
    const host = await createHost({ id: 'a', storage, transport: memoryNetwork().transport() })
    const partitioner = hashRing({ members: ['a'], shards: 4, replicas: 1 })
    const kv = await createKv({ host, consensus: raft(), partitioner, managed: {} })
    await kv.put('greeting', 'hello')
    await kv.close()
    await host.close()
    await expectRefusal({ data }, 'it has 4 shards, not 16: set shards: 4')
    const own = { storage: fsStorage(join(data, 'a')) }
    await expectRefusal(own, 'it has 4 shards, not 16: set shards: 4')
    const store = await open({ data, shards: 4 })
    expect((await store.kv.get('greeting'))?.text()).toBe('hello')
  })

  it('serves programs elsewhere', async () => {
    const listener = webSocketListener({ port: 0 })
    const store = await open({ storage: memoryStorage(), clients: listener })
    const client = await connect({
      addresses: [`ws://127.0.0.1:${listener.port}`],
      dialer: webSocketDialer(),
    })
    cleanups.push(() => client.close())
    await client.put('greeting', 'hello')
    expect((await store.kv.get('greeting'))?.text()).toBe('hello')
    expect(store.server?.connections).toBe(1)
  })

  it('serves the command, at a port that the system has chosen', async () => {
    const store = await open({ storage: memoryStorage(), clients: 0 })
    const address = store.clientAddress ?? ''
    for (const path of ['', '/client']) {
      const client = await connect({ addresses: [`${address}${path}`], dialer: webSocketDialer() })
      cleanups.push(() => client.close())
      await client.put('greeting', `hello${path}`)
    }
    expect((await store.kv.get('greeting'))?.text()).toBe('hello/client')
  })

  it('takes every part and further options', async () => {
    const store = await open({
      id: 'x',
      storage: memoryStorage(),
      transport: memoryNetwork().transport(),
      consensus: paxos(),
      host: { cluster: 'orders' },
      kv: { name: 'orders' },
    })
    expect([store.host.id, store.host.cluster, store.kv.name]).toEqual(['x', 'orders', 'orders'])
    await store.kv.put('greeting', 'hello')
  })

  it('closes what it had opened where a later part fails', async () => {
    const data = await directory()
    const taken = createServer().listen(0, '127.0.0.1')
    await once(taken, 'listening')
    cleanups.push(() => new Promise((resolve) => taken.close(resolve)))
    const clients = (taken.address() as AddressInfo).port
    await expect(openStore({ data, clients })).rejects.toMatchObject({ code: 'PORT_IN_USE' })
    // The data is not locked any more.
    await open({ data })
  })
})
