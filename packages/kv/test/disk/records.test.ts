// The layers below a shard on disk: the options and errors of the database, its records, and the memory that shards share.
import { createRandom, systemClock } from '@quorate/core'
import { Batch, CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import type { Generation } from '@quorate/runtime/internal'
import { describe, expect, test, vi } from 'vitest'
import { openDiskShards } from '../../src/disk/disk-shards.ts'
import type { DiskShards, DiskShardsOptions } from '../../src/disk/disk-shards.ts'
import { EntryCache } from '../../src/disk/entry-cache.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { Twins, received } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { Log, bytes, put, touch } from '../support/machine.ts'

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('the database', () => {
  test('is asked to sync each batch, with text for keys and bytes for values', async () => {
    const fake = new FakeDatabase()
    const spies = (['batch', 'getSync', 'clear', 'keys'] as const).map((of) => vi.spyOn(fake, of))
    const database = new CheckedDatabase(fake)
    await database.write([])
    database.get('a')
    await database.clear('a', 'b')
    await database.keys('a', 'b')
    const encodings = { keyEncoding: 'utf8', valueEncoding: 'view' }
    const range = { gte: 'a', lt: 'b', keyEncoding: 'utf8' }
    expect(spies.map(({ mock }) => mock.calls)).toEqual([
      [[[], { ...encodings, sync: true }]],
      [['a', encodings]],
      [[range]],
      [[range]],
    ])
  })

  test.each<[keyof FakeDatabase, (database: CheckedDatabase) => unknown]>([
    ['open', (database) => database.open()],
    ['getSync', (database) => database.get('a')],
    ['batch', (database) => database.write([])],
    ['clear', (database) => database.clear('a', 'b')],
    ['keys', (database) => database.keys('a', 'b')],
  ])('gives STORAGE_FAILED with the reason if %s fails', async (method, call) => {
    const cause = new Error('it failed', { cause: new Error('EIO') })
    const fail = (): never => {
      throw cause
    }
    const database = new CheckedDatabase(Object.assign(new FakeDatabase(), { [method]: fail }))
    await expect(Promise.resolve(database).then(call)).rejects.toMatchObject({
      code: 'STORAGE_FAILED',
      message: expect.stringContaining('EIO'),
      cause,
    })
  })
})

describe('generations', () => {
  async function opened(database = new FakeDatabase(), shard = 0, store = 'kv') {
    const records = new ShardStorage(new CheckedDatabase(database), store, shard)
    const root = await records.open()
    records.claim()
    await records.writing
    return {
      records,
      database,
      state: root?.state.uint8(),
      /** Writes a new generation without a root. */
      async fill(): Promise<void> {
        records.fill(records.newGeneration(), new Batch())
        await records.writing
      },
      /** Commits a new generation. */
      async commit(state = 0): Promise<Generation> {
        const generation = records.newGeneration()
        records.commit(generation, new Batch(), Uint8Array.of(state))
        await records.writing
        return generation
      },
    }
  }

  function idsIn(database: FakeDatabase): number[] {
    const names = new Set(database.under('kv/0/').map((key) => key.split('/')[2] as string))
    return [...names].map((name) => Number.parseInt(name.slice(1), 36))
  }

  test('survive a crash only if they were committed', async () => {
    const { database, fill, commit } = await opened()
    await commit(7)
    await fill()
    expect(idsIn(database)).toEqual([1, 2])
    const next = await opened(database.afterCrash())
    expect([next.state, idsIn(next.database), (await next.commit()).id]).toEqual([7, [1], 3])
  })

  test('continue after the root if the next number is missing', async () => {
    const { database, commit } = await opened()
    await commit()
    database.values.delete('kv/next/0')
    expect((await opened(database)).records.newGeneration().id).toBe(2)
  })

  test.each(['crash', 'drop'])(
    'get unused numbers after a %s if the next number is damaged',
    async (event) => {
      const { records, database, fill, commit } = await opened()
      await commit(7)
      await fill()
      if (event === 'drop') await records.destroy()
      database.values.get('kv/next/0')![0]! ^= 1
      const next = await opened(database)
      expect(next.state).toBe(event === 'drop' ? undefined : 7)
      const { id } = await next.commit(8)
      expect(id).toBeGreaterThan(2)
      const later = await opened(database)
      expect([later.state, later.records.newGeneration().id]).toEqual([8, id + 1])
    },
  )

  test('that are written before the replica has started stay', async () => {
    const database = new FakeDatabase()
    const records = new ShardStorage(new CheckedDatabase(database), 'kv', 0)
    await records.open()
    records.fill(records.newGeneration(), new Batch())
    records.claim()
    await records.writing
    expect(idsIn(database)).toEqual([1])
  })

  test('that are replaced stay until their captures are released, or until a restart', async () => {
    const { records, database, commit } = await opened()
    await commit()
    const release = records.hold()
    await commit()
    expect(idsIn(database)).toEqual([1, 2])
    expect(idsIn((await opened(database.afterCrash())).database)).toEqual([2])
    release()
    await settled()
    expect(idsIn(database)).toEqual([2])
  })

  test.each(['crash', 'drop'])(
    'from before a %s are not reused, and go although a power loss has undone each clear',
    async (event) => {
      const { records, database, fill, commit } = await opened()
      vi.spyOn(database, 'clear').mockResolvedValue()
      await commit()
      await fill()
      if (event === 'drop') await records.destroy()
      await (await opened(database)).commit()
      expect(idsIn(database)).toEqual([1, 2, 3])
      expect(idsIn((await opened(database.afterCrash())).database)).toEqual([3])
    },
  )

  test('without a commit go also if they cannot be listed', async () => {
    const { database, fill } = await opened()
    await fill()
    vi.spyOn(database, 'keys').mockReturnValue({ all: () => Promise.reject(new Error('damaged')) })
    await opened(database)
    expect(idsIn(database)).toEqual([])
  })

  test('of other shards and stores stay when a shard is opened or destroyed', async () => {
    const database = new FakeDatabase()
    for (const other of [await opened(database, 10), await opened(database, 1, 'kv2')])
      await other.commit()
    const before = new Map(database.values)
    const { records, commit } = await opened(database, 1)
    expect(database.under('kv/root/')).toEqual(['kv/root/1', 'kv/root/10'])
    await commit()
    await records.destroy()
    database.values.delete('kv/next/1')
    expect(database.values).toEqual(before)
  })

  test('report a failed write at once, and fail each later read with it', async () => {
    const { records, database, commit } = await opened()
    records.onFailure = vi.fn<() => void>()
    database.beforeWrite = () => Promise.reject(new Error('EIO'))
    await commit()
    expect(records.onFailure).toHaveBeenCalledOnce()
    expect(() => records.read('key')).toThrow(expect.objectContaining({ code: 'STORAGE_FAILED' }))
  })

  test('are closed after the current write, without a later one or a report', async () => {
    const { records, database, fill } = await opened()
    const onFailure = vi.fn<() => void>()
    records.onFailure = onFailure
    let finish = (): void => {}
    const finished = new Promise<void>((resolve) => (finish = resolve))
    database.beforeWrite = () => finished
    for (let round = 0; round < 2; round++) {
      void fill()
      await settled()
    }
    const closed = records.close().then(() => idsIn(database))
    await settled()
    finish()
    expect(await closed).toEqual([1])
    expect(() => records.read('key')).toThrow(expect.objectContaining({ code: 'CLOSED' }))
    expect(onFailure).not.toHaveBeenCalled()
  })
})

test('the cache keeps two quarters of its bytes of entries, and none of a shard that has left', () => {
  const cache = new EntryCache(400)
  const [a, b] = [cache.join(), cache.join()]
  const kept = (): number[] =>
    [a, b].flatMap(({ old, young }) => [...old.keys(), ...young.keys()].map(Number))
  cache.add(a, '1', null, 101)
  cache.add(b, '2', null, 100)
  expect(kept()).toEqual([1, 2])
  cache.add(b, '3', null, 1)
  expect(kept()).toEqual([2, 3])
  cache.leave(b)
  cache.add(b, '4', null, 1)
  expect(kept()).toEqual([])
})

describe('the shards of a store', () => {
  async function started(options: DiskShardsOptions, logs = new Set<string>()) {
    const host = {
      id: 'a',
      cluster: 'c',
      stores: (group: string) => logs.has(group),
      stored: () => [...logs],
      clock: systemClock(),
      random: createRandom(1),
    }
    const mark = {
      exists: logs.size > 0,
      hasToken: logs.size > 0,
      names: (token: string) => logs.has(`token ${token}`),
      create: async (token: string) => void logs.add(`token ${token}`),
      remove: async (token: string) => void logs.delete(`token ${token}`),
    }
    const context = { host, name: 'kv', group: (shard: number) => `kv-${shard}`, mark }
    return (await openDiskShards(context, options)) as DiskShards
  }

  /** Opens shard 0 and puts values into it. */
  async function filled(shards: DiskShards, ...lengths: number[]) {
    const log = new Log()
    const session = log.open()
    for (const [at, length] of lengths.entries())
      log.run(session, at + 1, [put(`key ${at}`, 'v'.repeat(length))])
    const durable = (await shards.open({ shard: 0 })).durable()
    for (const [at, payload] of log.payloads.entries())
      await durable.apply([{ index: at + 1, payload }])
    await settled()
    return durable
  }

  // A quarter of the cache is for changes, in equal parts.
  test.each([
    [undefined, 128, 0, 262_144],
    [800_000, 4, 0, 50_000],
    [800_000, 4, 2, 100_000],
  ])(
    'with a cache of %s and %d shards, of which %d are closed, write changes at %d bytes',
    async (databaseCacheBytes, count, closed, limit) => {
      const written: boolean[] = []
      for (const length of [limit - 1000, limit]) {
        const database = new FakeDatabase()
        const shards = await started({ database, databaseCacheBytes })
        for (let shard = 1; shard < count; shard++) await shards.open({ shard })
        for (let shard = 1; shard <= closed; shard++) await shards.close(shard)
        await filled(shards, length, 1)
        written.push(database.under('kv/0/').length > 0)
      }
      expect(written).toEqual([false, true])
    },
  )

  test.each([
    [true, 9],
    [false, 0],
  ])('a shard whose log is there: %s, opens again at index %d', async (hasLog, index) => {
    const logs = new Set<string>()
    const shards = await started({ database: new FakeDatabase() }, logs)
    const before = await filled(shards, 100)
    await before.flush(9)
    if (hasLog) logs.add('kv-0')
    const shard = await shards.open({ shard: 0 })
    expect([shard.durable().appliedIndex, shard.info().keys]).toEqual([index, Number(hasLog)])
    expect(() => before.apply([])).toThrow(expect.objectContaining({ code: 'CLOSED' }))
  })

  test('all are closed together, and a start deletes only those without a log', async () => {
    const [database, logs] = [new FakeDatabase(), new Set<string>()]
    const shards = await started({ database }, logs)
    const all = [await shards.open({ shard: 2 }), await shards.open({ shard: 12 })]
    for (const shard of all) await shard.durable().flush(1)
    await shards.closeAll()
    for (const shard of all) expect(() => shard.durable().apply([])).toThrow(/closed/)
    await started({ database }, logs.add('kv-12'))
    expect([database.under('kv/root/'), database.under('kv/2/')]).toEqual([['kv/root/12'], []])
  })

  test.each([[0], [1], [10], [2], [9], [0, 1, 10, 2, 9]].map((dropped) => ({ dropped })))(
    'a start deletes the records of shards $dropped, whose deletion a loss of power has undone',
    async ({ dropped }) => {
      const database = new FakeDatabase(['kv-2/0/1', 'kv2/0/1'].map((key) => [key, bytes('v')]))
      const logs = new Set<string>()
      const shards = await started({ database }, logs)
      logs.add('kv-2-0').add('kv2-1').add('kv-disk-00000009')
      for (const shard of [0, 1, 2, 9, 10]) {
        await (await shards.open({ shard })).durable().flush(1)
        database.values.set(`kv/${shard}/000000000001`, bytes('v'))
        if (!dropped.includes(shard)) logs.add(`kv-${shard}`)
      }
      vi.spyOn(database, 'clear').mockResolvedValue()
      for (const shard of dropped) await shards.drop(shard)
      const kept = database
        .under('')
        .filter((key) => !dropped.some((shard) => key.startsWith(`kv/${shard}/`)))
      const found = database.afterCrash()
      await started({ database: found }, logs)
      expect(found.under('')).toEqual(kept)
    },
  )

  // LevelDB does not verify what it lists, and one damaged key ends a list early.
  test('a start keeps the records of a shard whose root is not listed', async () => {
    const [database, logs] = [new FakeDatabase(), new Set<string>()]
    await (await filled(await started({ database }, logs), 100)).flush(2)
    const before = database.under('')
    vi.spyOn(database, 'keys').mockReturnValue({ all: () => Promise.resolve([]) })
    await started({ database }, logs.add('kv-0'))
    expect(database.under('')).toEqual(before)
  })

  test('a start goes on if the records of other shards cannot be deleted', async () => {
    const [database, logs] = [new FakeDatabase(), new Set<string>()]
    await (await filled(await started({ database }, logs), 100)).flush(2)
    database.values.set('kv/1/g1/kstale', bytes('v'))
    const damage = Object.assign(new Error('a damaged block'), { code: 'LEVEL_CORRUPTION' })
    vi.spyOn(database, 'clear').mockRejectedValue(damage)
    const shard = await (await started({ database }, logs.add('kv-0'))).open({ shard: 0 })
    await shard.durable().flush(2)
    expect(shard.info().keys).toBe(1)
  })

  test('a rejoin without the record in the log empties the database, also of stored groups', async () => {
    const database = new FakeDatabase()
    await (await filled(await started({ database }), 100)).flush(2)
    const logs = Object.assign(new Set<string>(), { has: (group: string) => group === 'kv-0' })
    await started({ database, rejoin: true }, logs)
    expect(database.under('kv/')).toEqual(['kv/next/0', 'kv/owner'])
  })
})

describe('a shard', () => {
  test('commits after 4,096 commands, and counts anew from there', async () => {
    const twins = await Twins.open({ cacheBytes: 1e9 })
    await twins.flush()
    const batch = vi.spyOn(twins.database, 'batch')
    const commits: number[] = []
    for (const commands of [4_096, 1, 100]) {
      for (let at = 0; at < commands; at++) await twins.run([put('key', 'v')])
      await settled()
      commits.push(batch.mock.calls.length)
    }
    expect(commits).toEqual([0, 1, 1])
  })

  test('keeps values of up to 512 bytes in their entry, and does not copy a longer one', async () => {
    const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
    await twins.run([put('short', 'v'.repeat(512)), put('long', 'v'.repeat(513))])
    await twins.flush()
    const before = twins.values()
    await twins.run([touch('long', 1_000), put('other', 'v')])
    await twins.flush()
    expect([before.length, twins.values()]).toEqual([1, before])
  })

  test('answers from the old state during a restore, and after one that fails', async () => {
    const twins = await Twins.open()
    await twins.run([put('key', 'old'.repeat(100))])
    const get = encodeQuery({ type: 'get', keys: [bytes('key')] })
    const old = twins.durable.query(get)
    twins.log.run(1, 2, [put('key', 'new'.repeat(100))])
    const answers: unknown[] = []
    async function* broken(): AsyncGenerator<Uint8Array> {
      for await (const block of received(twins.log.machine.snapshot())) {
        yield block
        answers.push(twins.durable.query(get))
      }
      throw new Error('the donor is gone')
    }
    await expect(twins.durable.restore(broken())).rejects.toThrow(/donor/)
    await twins.durable.flush(2)
    expect(answers.length).toBeGreaterThan(0)
    for (const answer of [...answers, twins.durable.query(get)]) expect(answer).toEqual(old)
  })
})
