// Unknown options: each entry point refuses them by name, before it has done anything.
import type { Transport } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster, TestHost } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { connect, createKv, serveKv } from '../../src/index.ts'
import type { ConnectOptions, KvOptions, ServeKvOptions } from '../../src/index.ts'

describe('options', () => {
  let cluster: TestCluster

  beforeAll(async () => {
    cluster = await testCluster({ shards: 1 })
  })
  afterAll(async () => {
    await cluster.close()
  })

  const refused = (option: string): object => ({
    code: 'INVALID_OPTIONS',
    message: expect.stringContaining(`"${option}"`),
  })

  test.each<[string, object]>([
    ['shards', { shards: 4 }],
    ['keepAll', { snapshots: { keepAll: true } }],
    ['changesMin', { history: { changesMin: 1 } }],
    ['replaceAfter', { managed: { replaceAfter: 1 } }],
    ['__proto__x', { __proto__x: 1 }],
  ])('createKv knows no "%s"', async (option, extra) => {
    const { host } = cluster.hosts.get('a') as TestHost
    const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1 })
    const options = { host, consensus: raft(), partitioner, name: 'other', ...extra }
    await expect(createKv(options as KvOptions)).rejects.toMatchObject(refused(option))
    expect(host.replicas().filter(({ group }) => group.startsWith('other'))).toEqual([])
  })

  test.each<[string, object]>([
    ['the host', { host: undefined }],
    ['the consensus', { consensus: 'raft' }],
    ['the consensus', { consensus: raft }],
    ['the partitioner', { partitioner: undefined }],
    ['the partitioner', { partitioner: hashRing({ members: ['a', 'b', 'c'] }) }],
  ])('createKv says which part is none: %s', async (part, extra) => {
    const { host } = cluster.hosts.get('a') as TestHost
    const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1 })
    const options = { host, consensus: raft(), partitioner, name: 'other', ...extra }
    const error = createKv(options as KvOptions)
    await expect(error).rejects.toThrow(TypeError)
    await expect(error).rejects.toThrow(`${part} of createKv must be an object such as`)
  })

  test.each<[string, object]>([
    ['placed by itself', { managed: {} }],
    ['placed by its partitioner', {}],
  ])('a store that founds shards on a host that rejoins is refused: %s', async (_, extra) => {
    const network = memoryNetwork()
    const transport = network.transport() as Transport
    const host = await createHost({ id: 'a', transport, storage: memoryStorage(), rejoin: true })
    const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1 })
    const options = { host, consensus: raft(), partitioner, ...extra }
    await expect(createKv(options)).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('createKv: with rejoin') as string,
    })
    expect(host.replicas()).toEqual([])
    const kv = await createKv({ ...options, rejoin: true })
    await kv.close()
    await host.close()
  })

  test('connect and serveKv know no other either', async () => {
    const network = memoryNetwork()
    const options = { addresses: ['client:a'], dialer: network.dialer(), adress: 'x' }
    await expect(connect(options as ConnectOptions)).rejects.toMatchObject(refused('adress'))
    const serve = { kv: cluster.kv('a'), listener: network.listener('x'), port: 1 }
    await expect(serveKv(serve as ServeKvOptions)).rejects.toMatchObject(refused('port'))
  })

  test('a number that is none is refused before it bounds anything', async () => {
    const { host, kv } = cluster.hosts.get('a') as TestHost
    const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1 })
    const store = { host, consensus: raft(), partitioner, name: 'other' }
    const network = memoryNetwork()
    const served = { kv, listener: network.listener('x') }
    const client = { addresses: ['client:a'], dialer: cluster.network.dialer() }
    const none = Number.NaN
    for (const [option, call] of [
      ['changesMax', createKv({ ...store, history: { changesMax: none } })],
      ['intervalMs', createKv({ ...store, managed: { intervalMs: none } })],
      ['splitBytes', createKv({ ...store, managed: { ranges: { splitBytes: none } } })],
      ['inFlightMax', serveKv({ ...served, inFlightMax: none })],
      ['callsMax', connect({ ...client, callsMax: none })],
    ] as const)
      await expect(call).rejects.toMatchObject(refused(option))
    for (const call of [
      connect({ ...client, timeoutMs: none }),
      kv.status({ timeoutMs: none }),
      kv.admin.transferLeader(0, 'b', { timeoutMs: none }),
    ])
      await expect(call).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('a host that is served without a limit welcomes clients', async () => {
    const network = memoryNetwork()
    const { kv } = cluster.hosts.get('a') as TestHost
    const inFlightMax = Number.POSITIVE_INFINITY
    const server = await serveKv({ kv, listener: network.listener('x'), inFlightMax })
    const client = await connect({ addresses: ['x'], dialer: network.dialer() })
    expect(await client.put('k', 'v')).toEqual({ version: expect.any(Number) as number })
    await client.close()
    await server.close()
  })

  test('operations know no others, and none that is not a list or an object', async () => {
    const kv = cluster.kv('a') as unknown as Record<string, (...args: unknown[]) => unknown>
    const first = (name: string, ...args: unknown[]): unknown => {
      const made = (kv[name] as (...given: unknown[]) => unknown).apply(kv, args)
      return made instanceof Promise ? made : (made as AsyncGenerator).next()
    }
    await kv['put']?.('k', 'v', { ttlMs: 60_000, timeoutMs: 5_000, signal: undefined })
    for (const [option, call] of [
      ['ttl', first('put', 'k', 'w', { ttl: 1 })],
      ['level', first('get', 'k', { level: 'local' })],
      ['consistency', first('delete', 'k', { consistency: 'local' })],
      ['Atomic', first('batch', [], { Atomic: true })],
      ['orElse', first('transact', { orElse: [] })],
      ['ttl', first('batch', [{ type: 'put', key: 'k', value: 'w', ttl: 1 }])],
      ['value', first('batch', [{ type: 'delete', key: 'k', value: 'w' }])],
      ['amount', first('transact', { do: [{ type: 'increment', key: 'n', amount: 5 }] })],
      ['ttl', first('transact', { else: [{ type: 'put', key: 'k', value: 'w', ttl: 1 }] })],
      ['relaton', first('transact', { if: [{ key: 'k', version: 0, relaton: '>' }] })],
      ['versoin', first('compareAndSet', 'k', { value: 'v', versoin: 1 }, 'w')],
      ['prefx', first('scan', { prefx: 'u' })],
      ['from', first('watch', { from: 'token' })],
    ] as const)
      await expect(call).rejects.toMatchObject(refused(option))
    const slow = first('get', 'k', { timeoutMs: 'soon' })
    await expect(slow).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
    for (const call of [
      first('scan', 'user:'),
      first('get', 'k', null),
      first('getMany', 'k'),
      first('batch', { type: 'delete', key: 'k' }),
      first('transact', 'k'),
      first('transact', { do: [undefined] }),
      first('transact', { do: [{ type: 'toString', key: 'k' }] }),
      first('compareAndSet', 'k', 'v', 'w'),
    ])
      await expect(call).rejects.toThrow(TypeError)
    expect((await cluster.kv('a').get('k'))?.text()).toBe('v')
  })

  test.each([null, 'abort', {}])(
    'a call with the signal %o leaves room for others',
    async (none) => {
      const dialer = cluster.network.dialer()
      await using client = await connect({ addresses: ['client:a'], dialer, callsMax: 1 })
      const options = { signal: none as AbortSignal }
      await expect(client.put('signal', 'v', options)).rejects.toThrow(TypeError)
      await expect(client.get('signal', options)).rejects.toThrow(TypeError)
      expect(await client.get('signal')).toBeUndefined()
    },
  )

  test('a call of a user with the signal null leaves no listener', async () => {
    const kv = cluster.kv('a')
    using listening = vi.spyOn(kv.access, 'onChange')
    const call = kv.forCaller(undefined).get('k', { signal: null as unknown as AbortSignal })
    await expect(call).rejects.toThrow(TypeError)
    expect(listening).not.toHaveBeenCalled()
  })

  test('an option that is there and undefined is no unknown option', async () => {
    const gone = { type: 'delete', key: 'gone', value: undefined, ttlMs: undefined } as const
    expect(await cluster.kv('a').batch([gone])).toHaveLength(1)
    const dialer = cluster.network.dialer()
    const client = await connect({ addresses: ['client:a'], dialer, callsMax: undefined })
    expect(client.lifecycle).toBe('open')
    await client.close()
  })
})
