// Calls of one turn share a request and a log entry, and each keeps its own outcome.
import { createRandom } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { connect, serveKv } from '../../src/index.ts'
import type { KvOptions } from '../../src/index.ts'
import { encodeBatch, isBatch } from '../../src/machine/command-batch.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { refusal } from '../support/asked-router.ts'
import { openBank, stopBefore, transfer } from '../support/bank.ts'
import { meteredClient } from '../support/metered-client.ts'

/** One host and a client with a session. The keys from `q` on share a shard. */
async function open(options: Partial<KvOptions> = {}) {
  const bank = await openBank('a', options)
  const { fleet, kv } = bank
  const { clock, network } = fleet
  await serveKv({ kv, listener: network.listener('client'), advertise: 'client' })
  const client = await fleet.run(
    connect({ addresses: ['client'], dialer: network.dialer(), clock, random: createRandom(1) }),
  )
  await fleet.run(client.put('text', 'x'))
  await fleet.pass(500)
  const store = storeOf(kv)
  const handle = store.handle.bind(store)
  const spy = vi.spyOn(store, 'handle')
  return {
    ...bank,
    client,
    store,
    handle,
    lastIndex: () => kv.replica(kv.shardOf('q'))?.consensus().lastIndex ?? 0,
    requests: (kind: string) =>
      spy.mock.calls.filter(([request]) => request.kind === kind && !('isBatched' in request))
        .length,
    onBatch(instead: (request: KvRequest, respond: (reply: KvReply) => void) => void): void {
      spy.mockImplementation((request, respond) =>
        (request.kind === 'command' && isBatch(request.payload) ? instead : handle)(
          request,
          respond,
        ),
      )
    },
  }
}

test('puts of one turn are one request and one entry, with a version and a watch event each', async () => {
  const { fleet, client, lastIndex, requests } = await open()
  const watch = client.watch({ key: 'r' })
  await fleet.run(watch.ready)
  const index = lastIndex()
  const puts = await fleet.run(Promise.all(['0', '1', '2'].map((value) => client.put('r', value))))
  expect([requests('command'), lastIndex() - index]).toEqual([1, 1])
  puts.push(await fleet.run(client.put('r', '3')))
  const first = puts[0]?.version ?? 0
  expect(puts.map(({ version }) => version - first)).toEqual([0, 1, 2, 3])
  const events = watch[Symbol.asyncIterator]()
  for (const { version } of puts)
    expect((await fleet.run(events.next())).value).toMatchObject({ version })
})

test('versions continue after a restart from the log and from a snapshot', async () => {
  const { fleet } = await open()
  for (const takesSnapshot of [false, true]) {
    const kv = fleet.kv('a')
    await fleet.pass(500)
    const puts = await fleet.run(Promise.all(Array.from({ length: 300 }, () => kv.put('r', 'x'))))
    const version = puts.at(-1)?.version ?? 0
    if (takesSnapshot) await fleet.run(Promise.resolve(kv.replica(kv.shardOf('r'))?.takeSnapshot()))
    await fleet.stop('a')
    await fleet.start('a')
    expect(await fleet.run(fleet.kv('a').get('r'))).toMatchObject({ version })
    expect((await fleet.run(fleet.kv('a').put('r', 'y'))).version).toBeGreaterThan(version)
  }
})

test('an error, a failed comparison or an abort affects only its own call', async () => {
  const { fleet, client } = await open()
  const abort = new AbortController()
  const calls = Promise.allSettled([
    client.put('s', 'x', { signal: abort.signal }),
    client.increment('text'),
    client.compareAndSet('r', { absent: true }, 'first'),
    client.compareAndSet('r', { absent: true }, 'second'),
  ])
  abort.abort()
  expect(await fleet.run(calls)).toMatchObject([
    { reason: { code: 'OUTCOME_UNKNOWN' } },
    { reason: { code: 'INVALID_ARGUMENT' } },
    { value: { swapped: true } },
    { value: { swapped: false } },
  ])
})

test.each([true, false])(
  'a batch without a response is applied once across a split (applied before: %s)',
  async (isApplied) => {
    const { fleet, kv, client, handle, onBatch } = await open()
    onBatch((request) => {
      if (isApplied) handle(request, () => {})
      onBatch(handle)
    })
    const calls = Promise.all(['r', 'x'].map((key) => client.increment(key)))
    const outcome = outcomeOf(calls)
    await fleet.run(kv.admin.split('u'))
    while (kv.shardOf('r') === kv.shardOf('x')) await fleet.pass(25)
    expect(outcome.state).toBe('waits')
    expect(await fleet.run(calls)).toEqual([1, 1])
    expect((await fleet.run(kv.getMany(['r', 'x']))).map((entry) => entry?.text())).toEqual([
      '1',
      '1',
    ])
  },
)

test('a locked key does not hold the other calls of its batch', async () => {
  const { fleet, client, accounts } = await open()
  const stop = stopBefore('decide')
  outcomeOf(transfer(accounts, 'a', 'z', stop.options))
  await fleet.run(stop.reached)
  const locked: Promise<unknown>[] = []
  // The first meets the lock when it is applied, the second in the leader's queue.
  for (const value of ['1', '2']) {
    const startMs = fleet.clock.now()
    locked.push(client.increment('z'))
    await fleet.run(client.put('r', value))
    expect(fleet.clock.now() - startMs).toBeLessThan(100)
    await fleet.pass(100)
  }
  locked.push(client.get('z').then((entry) => Number(entry?.text()) > 100))
  expect((await fleet.run(client.get('r')))?.text()).toBe('2')
  stop.resume()
  expect(new Set(await fleet.run(Promise.all(locked)))).toEqual(new Set([102, 103, true]))
})

test('the commands of a batch that is refused as malformed are sent alone, in order', async () => {
  const { fleet, client, onBatch, requests } = await open()
  onBatch((_, respond) => respond(refusal('MALFORMED')))
  const twice = (): Promise<number[]> =>
    fleet.run(Promise.all([client.increment('r'), client.increment('r')]))
  expect([await twice(), await twice(), requests('command')]).toEqual([[1, 2], [3, 4], 6])
})

test('gets of one turn are one request', async () => {
  const { fleet, client, requests } = await open()
  const entries = await fleet.run(Promise.all(['z', 'r', 'text'].map((key) => client.get(key))))
  expect([requests('query'), ...entries.map((entry) => entry?.text())]).toEqual([
    1,
    '100',
    undefined,
    'x',
  ])
})

test('results that exceed one response or one entry all arrive, and writes apply once', async () => {
  const { fleet, client } = await open()
  await fleet.run(client.put('r', new Uint8Array(900_000)))
  const steps = [
    { type: 'get', key: 'r' },
    { type: 'increment', key: 's' },
  ] as const
  const reads = Array.from({ length: 7 }, async () => {
    const [read] = (await client.transact({ do: steps })).results
    return read?.type === 'get' ? read.entry : undefined
  })
  const entries = await fleet.run(Promise.all([...reads, client.get('r'), client.get('r')]))
  expect(entries.map((entry) => entry?.value.length)).toEqual(Array(9).fill(900_000))
  expect((await fleet.run(client.get('s')))?.text()).toBe('7')
})

test('at the quota, a delete succeeds beside a refused put', async () => {
  const { fleet, client } = await open({ quotaBytes: 1_048_576 })
  for (const key of ['r', 's']) await fleet.run(client.put(key, new Uint8Array(600_000)))
  const calls = Promise.allSettled([client.put('u', 'x'), client.delete('text')])
  expect(await fleet.run(calls)).toMatchObject([{ reason: { code: 'NO_SPACE' } }, { value: true }])
})

test('on a disk that is low on space, a delete succeeds beside a refused put', async () => {
  let isLow = false
  await using cluster = await testCluster({
    hosts: ['a'],
    shards: 1,
    replicas: 1,
    spaceLow: () => isLow,
  })
  const kv = cluster.kv('a')
  await kv.put('r', 'x')
  isLow = true
  expect(await Promise.allSettled([kv.put('s', 'x'), kv.delete('r')])).toMatchObject([
    { reason: { code: 'NO_SPACE' } },
    { value: true },
  ])
})

test('a truncated or nested batch is refused', async () => {
  const { store } = await open()
  const batch = encodeBatch({ timeMs: 0, payloads: [new Uint8Array(20)] })
  for (const payload of [batch.subarray(0, -1), encodeBatch({ timeMs: 0, payloads: [batch] })]) {
    expect(await store.ask('a', { kind: 'command', timeoutMs: 1_000, payload })).toMatchObject({
      error: { code: 'MALFORMED' },
    })
  }
})

test('transferring the value of an embedded get leaves the values of other gets intact', async () => {
  const { fleet, kv } = await open()
  const entries = await fleet.run(Promise.all(Array.from({ length: 8 }, () => kv.get('z'))))
  structuredClone(undefined, { transfer: [entries.pop()?.value.buffer as ArrayBuffer] })
  expect(entries.map((entry) => entry?.value.length)).toEqual(Array(7).fill(3))
})

test('idle watches, lock queues and leases work with batches across a change of leader', async () => {
  const { hosts, kv, client } = await meteredClient(['a', 'b', 'c'])
  const lease = await hosts.run(client.lease({ ttlMs: 60_000 }))
  const leased = await hosts.run(lease.put('leased', ''))
  const watch = client.watch({ key: 'r' })
  const events = watch[Symbol.asyncIterator]()
  let event = events.next()
  await pass(hosts.clock, 15_000, 100)
  const versions: number[] = []
  const fences: number[] = []
  let roleAfterTransfer: string | undefined
  async function work(): Promise<void> {
    await using lock = await client.lock('job')
    fences.push(lock.fence)
    const puts = Promise.all([client, kv, client, kv].map((store) => store.put('r', '')))
    if (fences.length === 3) {
      const leader = hosts.hosts.get(kv.replica(0)?.consensus().leader ?? '')
      await leader?.replica('kv-0')?.transferLeadership()
      roleAfterTransfer = leader?.replica('kv-0')?.consensus().role
    }
    versions.push(...(await puts).map(({ version }) => version))
  }
  await hosts.run(Promise.all(Array.from({ length: 6 }, work)))
  expect(roleAfterTransfer).toBe('follower')
  expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b))
  for (const version of versions.sort((a, b) => a - b)) {
    expect((await hosts.run(event)).value).toMatchObject({ version })
    event = events.next()
  }
  expect(versions.at(-1)).toBeGreaterThan(kv.replica(0)?.consensus().lastIndex ?? Infinity)
  const further = outcomeOf(event)
  await pass(hosts.clock, 50_000, 250)
  expect(further.state).toBe('waits')
  expect(await hosts.run(client.get('leased', { consistency: 'session' }))).toMatchObject({
    version: leased.version,
  })
})
