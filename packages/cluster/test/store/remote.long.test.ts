// Remote clients and subscriptions on simulated hosts, through lost connections, crashes, moves and migrations.
import { expect, test, vi } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores } from '../../src/index.ts'
import type { HostedStore, RemoteStore } from '../../src/index.ts'
import { listenerOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

interface State {
  count: number
}

let runs = 0
const commands = { add: (state: State, _ignored?: unknown) => ++state.count }
const queries = {
  count: (state: State, plus: number = 0) => (runs++, state.count + plus),
  text: (_: State, length: number) => 'x'.repeat(length),
  unreadable() {
    throw Object.defineProperty(new Error(), 'code', { get: () => JSON.parse('') as unknown })
  },
  zero(state: State) {
    if (state.count > 0) throw new Error('not zero')
  },
}
const release = (changes: object = {}) =>
  defineStore({ name: 'counter', shards: 2, initial: { count: 0 }, commands, queries, ...changes })

interface Served extends World<HostedStore<typeof commands, typeof queries>> {
  /** Knows only the address of host a. */
  readonly client: RemoteStore<typeof commands, typeof queries>
  readonly releases: Map<string, ReturnType<typeof release>>
}

function served(scenario: (world: Served) => Promise<void>, algorithm?: string): Promise<void> {
  const releases: Served['releases'] = new Map()
  return simulated(
    async (cluster) => {
      const { id } = cluster.host
      const store = hostStore(cluster, releases.get(id) ?? release())
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster), advertise: id })
      return store
    },
    async (world) => {
      await world.on('a').part.all().count()
      const { clock, random, dialer } = world.sim.client('client')
      const client = await connectStore(release(), 'a', { clock, random, dialer })
      await scenario({ ...world, client, releases })
      await client.close()
    },
    algorithm,
  )
}

/** The results so far, followed by "end" or by the error's code or message. */
function collect(results: AsyncIterable<unknown>): unknown[] {
  const seen: unknown[] = []
  const read = async (): Promise<void> => {
    for await (const result of results) seen.push(result)
  }
  read().then(
    () => seen.push('end'),
    (error: NodeJS.ErrnoException) => seen.push(error.code ?? error.message),
  )
  return seen
}

const ascending = (values: unknown[]): number[] =>
  [...new Set(values as number[])].sort((a, b) => a - b)

test.each(['raft', 'paxos'])(
  '%s: commands run once and results ascend through resets, crashes and partitions',
  (algorithm) =>
    served(async ({ client, sim, pass, start, eventually }) => {
      const seen = collect(client.watch.shard(0).count())
      const counts: number[] = []
      const stop = new AbortController()
      const writers = [1, 2, 3].map(async (writer) => {
        for (; !stop.signal.aborted; await pass(40 * writer))
          counts.push(await client.shard(0, { timeoutMs: 30_000 }).add())
      })
      const progress = (least = counts.length + 5): Promise<void> =>
        eventually(() =>
          expect(Math.min(counts.length, seen.at(-1) as number)).toBeGreaterThan(least),
        )
      for (const id of 'abc') {
        sim.crash(id)
        await progress()
        await start(id)
        for (let resets = 0; resets < 30; resets++, await pass(37))
          sim.resetClients('abc'[resets % 3]!)
      }
      for (const id of 'abc')
        for (const isCut of [true, false]) {
          for (const other of 'abc'.replace(id, '')) {
            sim.setCut(id, other, isCut)
            sim.setCut(other, id, isCut)
          }
          await progress()
        }
      stop.abort()
      await Promise.all(writers)
      expect(ascending(counts)).toEqual(counts.map((_, at) => at + 1))
      await eventually(() => expect(seen.at(-1)).toBe(counts.length))
      expect(seen).toEqual(ascending(seen))
    }, algorithm),
)

test('a subscription continues through a migration and a move', () =>
  served(async ({ client, releases, sim, start, on, eventually }) => {
    const seen = collect(client.watch.all().count())
    const expectLast = (count: number): Promise<void> =>
      eventually(() => expect(seen.at(-1)).toEqual([count, count]))
    const add = (): Promise<unknown> => Promise.all([client.shard(0).add(), client.shard(1).add()])
    await add()
    const next = release({ version: 2, migrations: { 2: (state: State) => (state.count *= 10) } })
    for (const [id, count] of Object.entries({ a: 1, b: 20, c: 21, d: 22 })) {
      releases.set(id, next)
      if (sim.isOn(id)) sim.crash(id)
      await start(id)
      await expectLast(count)
      await add()
    }
    const local = collect(on('a').part.watch.shard(0).count())
    await on('a').cluster.admin.join('d')
    await on('a').cluster.admin.drain('a')
    await eventually(() =>
      expect(sim.stored('a').filter((group) => /-s\d/.test(group))).toEqual([]),
    )
    await add()
    await expectLast(24)
    await eventually(() => expect(local).toEqual([23, 24]))
  }))

test('2,000 subscriptions run no query while idle, and each distinct query once per change', () =>
  served(async ({ client, pass }) => {
    await client.shard(0).add()
    const all = Array.from({ length: 2_000 }, (_, at) =>
      collect(client.watch.shard(0).count(at % 700)),
    )
    await pass(2_000)
    runs = 0
    await pass(10_000)
    expect(runs).toBe(0)
    await client.shard(0).add()
    await pass(500)
    expect(runs).toBe(700)
    expect(all).toEqual(all.map((_, at) => [1 + (at % 700), 2 + (at % 700)]))
    for (let writes = 0; writes < 40; writes++) await client.shard(0).add()
    await pass(1_000)
    expect([all[0]?.at(-1), runs < 30 * 700]).toEqual([42, true])
  }))

test('the first result includes every acknowledged command, also if the query is already watched', () =>
  served(async ({ on }) => {
    const { part } = on('b')
    collect(part.watch.shard(0).count())
    for (let count = 1; count < 30; count++) {
      await part.shard(0).add()
      expect((await part.watch.shard(0).count().next()).value).toBe(count)
    }
  }))

test('a subscription ends with its signal, iterator, query error, timeout or client', () =>
  served(async ({ client, pass, sim }) => {
    const stop = new AbortController()
    const { count, zero, text } = client.watch.shard(0)
    const returned = count()
    const all = [
      client.watch.shard(0, { signal: stop.signal }).count(),
      returned,
      zero(),
      text(1),
    ].map(collect)
    await pass(500)
    stop.abort()
    await returned.return?.()
    await pass(500)
    runs = 0
    await client.shard(0).add()
    await pass(500)
    expect(runs).toBe(0)
    for (const id of 'bc') sim.crash(id)
    await expect(count().next()).rejects.toMatchObject({ code: 'TIMEOUT' })
    await client.close()
    await pass(1)
    expect(all).toEqual([
      [0, 'end'],
      [0, 'end'],
      [undefined, 'not zero'],
      ['x', 'end'],
    ])
    expect(() => count()).toThrow('closed')
  }))

test('subscriptions above the memory limit fail, and ended ones free their memory', () =>
  served(async ({ client, eventually, pass }) => {
    const stop = new AbortController()
    const { text } = client.watch.shard(0, { signal: stop.signal })
    const all = Array.from({ length: 68 }, (_, at) => collect(text(1_000_000 + at)))
    await eventually(() => expect(all.flat().length).toBe(68))
    expect(all.flat().filter((one) => one === 'LIMIT_EXCEEDED').length).toBe(1)
    stop.abort()
    await pass(500)
    expect((await client.watch.shard(0).text(999_999).next()).done).toBe(false)
  }))

test('connectStore names a missing store or another partitioning, and skips a host without the store', () =>
  served(async ({ sim, releases, start }) => {
    const { clock, random, dialer } = sim.client('other')
    const connect = (changes: object) =>
      connectStore(release(changes), ['a', 'b', 'c'], { clock, random, dialer })
    await expect(connect({ name: 'new' })).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('no store "new", only counter') as string,
    })
    await expect(connect({ shards: 3 })).rejects.toThrow('has 2 shards, but 3')
    const partitioner = { shards: 2, shardOf: () => 0 }
    await expect(connect({ shards: undefined, partitioner })).rejects.toThrow('another partitioner')
    releases.set('c', release({ name: 'new' }))
    sim.crash('c')
    await Promise.all([connect({ name: 'new' }), start('c')])
  }))

test('a refused call fails alone, and the other calls of its batch run in order', () =>
  served(async ({ client }) => {
    const shard = client.shard(0)
    const deep = JSON.parse('['.repeat(101) + ']'.repeat(101)) as never
    const refused = { reason: { code: 'LIMIT_EXCEEDED' } }
    await shard.add()
    expect(await Promise.allSettled([shard.add(), shard.add(deep), shard.add()])).toMatchObject([
      { value: 2 },
      refused,
      { value: 3 },
    ])
    expect(await Promise.allSettled([shard.add(deep), shard.add(deep)])).toMatchObject([
      refused,
      refused,
    ])
    expect(
      await Promise.allSettled([shard.count(deep), shard.unreadable(), shard.count()]),
    ).toMatchObject([
      refused,
      { reason: { message: expect.stringContaining('cannot be read') } },
      { value: 3 },
    ])
  }))

test('queries wait for a connection without retrying, and continue once a host is back', () =>
  served(async ({ sim, pass, start }) => {
    const { clock, random, dialer } = sim.client('counted')
    // Every attempt reads the clock several times.
    const now = vi.spyOn(clock, 'now')
    const client = await connectStore(release(), ['a', 'b', 'c'], { clock, random, dialer })
    for (const id of ['a', 'b', 'c']) sim.crash(id)
    await pass(1_000)
    now.mockClear()
    const counts = Array.from({ length: 500 }, () => client.shard(0, { timeoutMs: 60_000 }).count())
    await pass(10_000)
    expect(now.mock.calls.length / counts.length).toBeLessThan(120)
    now.mockRestore()
    await start('a', 'b', 'c')
    expect(new Set(await Promise.all(counts))).toEqual(new Set([0]))
    await client.close()
  }))
