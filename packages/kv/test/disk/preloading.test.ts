// Single reads of a large database are preloaded through an iterator, which must never change their results.
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { decodeUtf8 } from '@quorate/core'
import { Batch, CheckedDatabase, ShardStorage, Table } from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import { SeekingDatabase } from '@quorate/test-support/storage/seeking-database'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { ClassicLevel } from 'classic-level'
import { describe, expect, test, vi } from 'vitest'
import { encodeBatch } from '../../src/machine/command-batch.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { Twins } from '../support/disk-shard.ts'
import { bytes, put, remove } from '../support/machine.ts'

const keysOf = (length: number): string[] => Array.from({ length }, (_, at) => `key${1_000 + at}`)

/** A table with the value `old` under each key. */
async function tableIn(database: KvDatabase, keys: readonly string[], old = 'old') {
  const records = new ShardStorage(new CheckedDatabase(database), 'kv', 0)
  const generation = records.newGeneration()
  const table = new Table(records, generation, 'k')
  const write = async (changed: readonly string[], value: string | undefined): Promise<void> => {
    for (const key of changed) table.set(key, value === undefined ? undefined : bytes(value), true)
    const batch = new Batch()
    table.save(batch)
    records.commit(generation, batch, bytes('root'))
    await records.writing
  }
  await write(keys, old)
  return {
    records,
    table,
    write,
    preload: (wanted: readonly string[]) =>
      records.preloader.load(wanted.map((key) => table.lookupOf(key))),
    get(key: string): string | undefined {
      const value = table.get(key)
      return value && decodeUtf8(value)
    },
  }
}

/** Holds the next seek back until the returned function is called. */
function holdSeeks(database: SeekingDatabase): () => void {
  let release!: () => void
  const held = new Promise<void>((resolve) => (release = resolve))
  database.onSeek = () => held
  return release
}

describe('a table', () => {
  test('loads of one turn share an iterator, and spare present and absent keys their gets', async () => {
    const database = new SeekingDatabase()
    const { preload, get } = await tableIn(database, ['a', 'c'])
    database.resetCounts()
    await Promise.all([preload(['a', 'b']), preload(['c', 'd'])])
    expect(preload(['a', 'b'])).toBeUndefined()
    expect(['a', 'b', 'c', 'd'].map(get)).toEqual(['old', undefined, 'old', undefined])
    expect(database).toMatchObject({ iterators: 1, gets: 0 })
  })

  test.each([
    ['changes', 'a', 'new'],
    ['deletes', 'a', undefined],
    ['adds', 'b', 'new'],
  ])('a write that %s a row replaces it during and after its load', async (_, key, value) => {
    for (const isDuringLoad of [true, false]) {
      const database = new SeekingDatabase()
      const { preload, write, get } = await tableIn(database, ['a', 'c'])
      const release = holdSeeks(database)
      const loading = preload([key, 'c'])
      await setImmediate()
      if (isDuringLoad) await write([key], value)
      release()
      await loading
      if (!isDuringLoad) await write([key], value)
      database.resetCounts()
      expect([get('c'), database.gets, get(key)]).toEqual(['old', 0, value])
    }
  })

  test('a row that is loaded while its write is in flight is dropped when that write ends', async () => {
    const database = new SeekingDatabase()
    const { records, table, write, get } = await tableIn(database, ['a'])
    const lookup = table.lookupOf('a')
    database.beforeWrite = async () => records.preloader.load([lookup])
    await write(['a'], 'new')
    expect([database.seeks, get('a')]).toEqual([3, 'new'])
  })

  test('an iterator overlaps at most one write, and a long load lets writes and short loads pass', async () => {
    const [database, keys] = [new SeekingDatabase(), keysOf(500)]
    const { preload, write } = await tableIn(database, ['a', ...keys])
    database.onSeek = () => setImmediate()
    const ended: string[] = []
    const long = preload(keys)?.then(() => ended.push('long'))
    await preload(['a'])?.then(() => ended.push('short'))
    for (const value of ['1', '2', '3']) await write(['b'], value)
    ended.push('writes')
    await long
    expect([ended, database.overlappedWritesMax]).toEqual([['short', 'writes', 'long'], 1])
  })

  test.each(['flipped', 'missing', 'older', 'without its mirror'])(
    'a preloaded row that is %s stops the shard when it is read',
    async (fault) => {
      const database = new SeekingDatabase()
      const { records, preload, write, get } = await tableIn(database, ['a'])
      const { values } = database
      const [mirror, name] = database.under('kv/0/').filter((key) => /\/k[^/]+$/i.test(key))
      const older = values.get(name!)!
      await write(['a'], 'new')
      if (fault === 'flipped') values.get(name!)![5]! ^= 1
      else if (fault === 'older') values.set(name!, older)
      else values.delete(fault === 'missing' ? name! : mirror!)
      await preload(['a'])
      database.resetCounts()
      expect(() => get('a')).toThrow(expect.objectContaining({ code: 'STORAGE_CORRUPT' }))
      expect([database.gets, records.preloads]).toEqual([0, false])
    },
  )

  test('a failed iterator leaves the reads to getSync', async () => {
    const database = new SeekingDatabase()
    const { preload, get } = await tableIn(database, ['a'])
    database.onSeek = () => Promise.reject(new Error('input/output error'))
    await preload(['a'])
    database.resetCounts()
    expect([get('a'), database.gets]).toEqual(['old', 2])
  })

  test('a key in an unreadable file of LevelDB is not taken for absent', async () => {
    const directory = temporaryDirectory()
    const level = directory.own(new ClassicLevel(directory.path))
    await level.open()
    const { preload, get, write } = await tableIn(level, ['a', 'b'])
    const getSync = vi.spyOn(level, 'getSync')
    await preload(['a', 'absent'])
    expect([get('a'), get('absent'), getSync.mock.calls.length]).toEqual(['old', undefined, 0])

    // A start moves the rows from LevelDB's log to a table file.
    await level.close().then(() => level.open())
    await level.close()
    for (const name of readdirSync(directory.path).filter((file) => file.endsWith('.ldb'))) {
      const path = join(directory.path, name)
      writeFileSync(path, new Uint8Array(statSync(path).size))
    }
    await level.open()
    // Seeks reach this key instead, and report no error.
    await write(['z'], 'new')
    await preload(['b'])
    expect(() => get('b')).toThrow(expect.objectContaining({ code: 'STORAGE_CORRUPT' }))
  })

  test('a load ends after 1 MiB, and rows that nobody reads are dropped after 8 MiB', async () => {
    const [database, keys] = [new SeekingDatabase(), keysOf(100)]
    const { preload, get } = await tableIn(database, keys, 'v'.repeat(100_000))
    const preloadedOf = (wanted: readonly string[]): number =>
      wanted.filter((key) => {
        database.resetCounts()
        return get(key)?.length === 100_000 && database.gets === 0
      }).length
    await preload(keys)
    expect(preloadedOf(keys)).toBe(11)
    for (const key of keys) await preload([key])
    expect([preloadedOf(keys.slice(0, 16)), preloadedOf(keys.slice(-40))]).toEqual([0, 40])
  })

  test('a range in which a seek has stepped over deleted keys is left to getSync for a while', async () => {
    const database = new SeekingDatabase()
    const { records, preload, get } = await tableIn(database, ['a', 'z'])
    let nowMs = 0
    records.preloader.now = () => nowMs
    database.onSeek = (key) => key.endsWith('/kb') && (nowMs += 10)
    const getsOf = async (key: string): Promise<number> => {
      await preload([key])
      database.resetCounts()
      get(key)
      return database.gets
    }
    expect([await getsOf('b'), await getsOf('c'), await getsOf('z')]).toEqual([0, 2, 0])
    nowMs += 10_000
    expect(await getsOf('c')).toBe(0)
  })

  test('no further load waits while 1,024 lookups are pending', async () => {
    const { preload, get } = await tableIn(new SeekingDatabase(), ['a'])
    const loading = preload(keysOf(1_024))
    expect([preload(['a']), get('a')]).toEqual([undefined, 'old'])
    await loading
    await expect(preload(['a'])).resolves.toBeUndefined()
  })

  test('closing ends a load, and waits for its iterator', async () => {
    const [database, keys] = [new SeekingDatabase(), keysOf(100)]
    const { records, preload } = await tableIn(database, keys)
    const release = holdSeeks(database)
    const loading = preload(keys)
    await setImmediate()
    const closing = records.close().then(() => 'closed')
    expect(await Promise.race([closing, setImmediate('open')])).toBe('open')
    release()
    await Promise.all([closing, loading])
    expect(database.seeks).toBe(3)
  })
})

describe('a shard of keys', () => {
  const KEYS = keysOf(600)
  const getOf = (...keys: string[]): Uint8Array =>
    encodeQuery({ type: 'get', keys: keys.map(bytes) })

  /** Every second value is long. The history is short, because a start caches the keys in it. */
  async function restarted(): Promise<[Twins, SeekingDatabase]> {
    const twins = await Twins.open({
      cacheBytes: 50_000_000,
      database: new SeekingDatabase(),
      history: { bytesMax: 200_000 },
    })
    await twins.run(KEYS.map((key, at) => put(key, key.padEnd(at % 2 === 0 ? 10 : 600))))
    await twins.run([put('last', 'x'.repeat(199_700))])
    await twins.flush()
    await twins.crash()
    const database = twins.database as SeekingDatabase
    database.resetCounts()
    return [twins, database]
  }

  test('cold commands and queries make no get, and commands keep their order', async () => {
    const [twins, database] = await restarted()
    const { log, durable } = twins
    const query = getOf(KEYS[0]!, KEYS[1]!, 'absent')
    expect(await durable.query(query)).toEqual(log.machine.query(query))

    const session = log.open()
    const commandOf = (key: string, at: number): Uint8Array =>
      log.command(session, at + 1, [at % 3 === 0 ? remove(key) : put(key, `${at}`)])
    const commands = [...KEYS.slice(2), 'new', ...KEYS.slice(2, 20)].map(commandOf)
    const batch = encodeBatch({ timeMs: log.timeMs, payloads: commands.splice(0, 100) })
    const expected = [batch, ...commands].map((payload) => log.raw(payload))
    const entries = log.payloads.map((payload, at) => ({ index: at + 1, payload }))
    const results = await durable.apply(entries.slice(-expected.length - 1))
    expect([results.slice(1), database.gets]).toEqual([expected, 0])
    await twins.expectEqual()
  })

  test('keys that were read or written wait for no iterator, also after a commit', async () => {
    const [twins, database] = await restarted()
    await twins.durable.query(getOf(KEYS[0]!))
    await twins.run([put(KEYS[2]!, 'written')])
    await twins.flush()
    const release = holdSeeks(database)
    const cold = twins.durable.query(getOf(KEYS[4]!))
    await setImmediate()
    database.resetCounts()
    await twins.run([put(KEYS[2]!, 'again')])
    const query = getOf(KEYS[0]!, KEYS[2]!)
    expect(twins.durable.query(query)).toEqual(twins.log.machine.query(query))
    expect(database).toMatchObject({ iterators: 0, seeks: 0 })
    release()
    expect(await cold).toEqual(twins.log.machine.query(getOf(KEYS[4]!)))
  })

  test('a small database is read with gets, until it has grown', () => {
    const database = Object.assign(new SeekingDatabase(), { mebibytes: 6_143 })
    const checked = new CheckedDatabase(database)
    expect(checked.prefersSeeks).toBe(false)
    database.mebibytes = 6_144
    expect(Array.from({ length: 5_000 }, () => checked.prefersSeeks).at(-1)).toBe(true)
  })
})
