// A shard on disk: what it reads, when it waits, what a restart keeps, and what damage does.
import { encodeUtf8 } from '@quorate/core'
import { sealedPut } from '@quorate/runtime/internal'
import { describe, expect, test, vi } from 'vitest'
import type { Change } from '../../src/machine/change.ts'
import type { Op } from '../../src/machine/command.ts'
import { encodeQuery, timedQuery } from '../../src/machine/query.ts'
import type { ReplicaMachine } from '../../src/machine/shard-machine.ts'
import { Twins, digest, received } from '../support/disk-shard.ts'
import { EVERYTHING, bytes, put, remove, touch } from '../support/machine.ts'

const LONG = 'x'.repeat(10_000)

function each(count: number, op: (key: string) => Op): Op[] {
  return Array.from({ length: count }, (_, at) => op(`key ${at}`))
}

/** A hundred long values, all on disk. */
async function filled(options: Parameters<typeof Twins.open>[0] = {}): Promise<Twins> {
  const twins = await Twins.open(options)
  await twins.run(each(100, (key) => put(key, LONG, 1_000_000)))
  await twins.flush()
  await twins.crash()
  twins.database.readBytes = 0
  return twins
}

function changesOf(machine: ReplicaMachine, after: number): Change[] {
  const all: Change[] = []
  machine.history.read(after, (changes) => all.push(...changes) > 0)
  return all
}

describe('reads', () => {
  test.each([false, true])(
    'a scan shows commands applied while it reads the disk, reverse: %s',
    async (reverse) => {
      const twins = await filled()
      const query = encodeQuery({ type: 'range', ...EVERYTHING, reverse, keysOnly: true, limit: 3 })
      const answer = twins.durable.query(query)
      await twins.run([
        remove('key 0'),
        remove('key 1'),
        remove('key 99'),
        put('a', 'v'),
        put('z', 'v'),
      ])
      expect(await answer).toEqual(twins.log.machine.query(query))
    },
  )

  test.each([false, true])(
    'a scan reads its long values without blocking, and shows changes made meanwhile, reverse: %s',
    async (reverse) => {
      const twins = await filled()
      const { database } = twins
      const getMany = vi.fn<(keys: string[]) => Promise<unknown>>(async (keys) => {
        await twins.run([put('key 0', `new ${LONG}`), put('key 99', 'short')])
        database.readBytes = 0
        return keys.map((key) => database.values.get(key))
      })
      Object.assign(database, { supports: {}, getMany })
      const query = encodeQuery({ type: 'range', ...EVERYTHING, reverse, limit: 10 })
      expect(await twins.durable.query(query)).toEqual(twins.log.machine.query(query))
      expect(database.readBytes).toBe(0)

      getMany.mockImplementation((keys) => Promise.resolve(keys.map(() => bytes('damaged'))))
      await expect(twins.durable.query(query)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    },
  )

  test('a scan continues beyond more expired keys than its limit', async () => {
    const twins = await filled()
    await twins.run([put('z', 'v')])
    const query = timedQuery(encodeQuery({ type: 'range', ...EVERYTHING, limit: 1 }), 1e15)
    expect(await twins.durable.query(query)).toEqual(twins.log.machine.query(query))
  })

  test('a scan that a restore overtakes answers from the restored state', async () => {
    const twins = await Twins.open({ cacheBytes: 1e9 })
    await twins.run([put('old', 'v')])
    await twins.flush()
    let resume = (): void => {}
    const resumed = new Promise<void>((resolve) => (resume = resolve))
    vi.spyOn(twins.database, 'keys').mockImplementationOnce((range) => ({
      all: () => resumed.then(() => twins.database.keys(range).all()),
    }))
    const query = encodeQuery({ type: 'range', ...EVERYTHING, keysOnly: true })
    const answer = twins.durable.query(query)
    twins.log.run(1, 2, [put('new', 'v')])
    await twins.durable.restore(received(twins.log.machine.snapshot()))
    const flushed = twins.flush()
    resume()
    await flushed
    expect(await answer).toEqual(twins.log.machine.query(query))
  })

  test('a scan of keys and the search for the middle read no value', async () => {
    const { durable, database } = await filled()
    for (const type of ['range', 'sent'] as const) {
      await durable.query(encodeQuery({ type, ...EVERYTHING, keysOnly: true }))
    }
    await durable.query(encodeQuery({ type: 'middle' }))
    expect(database.readBytes).toBeLessThan(LONG.length * 2)
  })

  test.each([
    ['removes', remove],
    ['touches', (key: string) => touch(key, 5)],
  ])('a command that %s more than the history keeps reads no value', async (_, op) => {
    const twins = await filled({ history: { bytesMax: 500_000 } })
    await twins.run(each(100, op))
    expect(twins.database.readBytes).toBeLessThan(LONG.length * 50)
    expect(twins.shard.history.compacted).toBeGreaterThanOrEqual(
      twins.log.machine.history.compacted,
    )
    expect(twins.shard.history.bare).toBe(twins.log.machine.history.bare)
    await twins.expectEqual()
  })

  test('an entry in the cache is read once, and one that the cache has dropped is read again', async () => {
    const get = encodeQuery({ type: 'get', keys: [bytes('short')] })
    const readAgain = async (cacheBytes: number): Promise<number> => {
      const twins = await filled({ cacheBytes })
      await twins.run([put('short', 'v')])
      await twins.flush()
      const { durable, database } = twins
      await durable.query(get)
      await durable.query(encodeQuery({ type: 'get', keys: [bytes('key 8')] }))
      database.readBytes = 0
      await durable.query(get)
      return database.readBytes
    }
    expect(await readAgain(1_000_000)).toBe(0)
    expect(await readAgain(0)).toBeGreaterThan(0)
  })
})

describe('history', () => {
  test('stores each long value once, also after its key is overwritten', async () => {
    const twins = await filled()
    const storedValues = (): number =>
      [...twins.database.values.values()].reduce((sum, { length }) => sum + length, 0) / LONG.length
    expect(storedValues()).toBeLessThan(101)
    await twins.run(each(50, (key) => put(key, 'y'.repeat(LONG.length))))
    await twins.flush()
    expect(storedValues()).toBeLessThan(151)
    await twins.crash()
    const letters = changesOf(twins.shard, 0).map(({ value }) => value?.at(-1) ?? 0)
    expect(String.fromCharCode(...letters)).toBe('x'.repeat(100) + 'y'.repeat(50))
  })

  test('it has values whose records are deleted', async () => {
    const twins = await filled()
    const after = twins.shard.revision
    await twins.run([touch('key 1', 9)])
    await twins.run([remove('key 1')])
    await twins.flush()
    const value = encodeUtf8(LONG)
    const lengths = changesOf(twins.shard, after).map((one) => [one.value, one.before?.value])
    expect(lengths).toEqual([
      [value, value],
      [undefined, value],
    ])
  })

  test('it outlives a restart, and each of its records is written once', async () => {
    const twins = await Twins.open()
    for (let round = 0; round < 30; round++) await twins.run(each(10, (key) => put(key, LONG)))
    await twins.flush()
    const before = new Set(twins.records())
    await twins.crash()
    await twins.flush()
    const keysOf = (machine: ReplicaMachine): unknown =>
      changesOf(machine, 0).map(({ revision, key, value }) => [revision, key, value?.length])
    expect(twins.shard.history.compacted).toBe(0)
    expect(keysOf(twins.shard)).toEqual(keysOf(twins.log.machine))
    // The marker of the batch since the restart.
    expect(twins.records().filter((key) => !before.has(key))).toHaveLength(1)
  })

  test.each([{ changesMax: 5 }, { bytesMax: 400 }])(
    'a short one of %j outlives restarts too',
    async (history) => {
      const twins = await Twins.open({ history })
      const shown = (machine: ReplicaMachine): unknown => [
        machine.history.compacted,
        changesOf(machine, 0).map(({ revision, key, value }) => [revision, key, value]),
      ]
      for (let round = 0; round < 4; round++) {
        await twins.run(each(2, (key) => put(key, `${round}`)))
        const changed = twins.shard.revision
        await twins.run([remove('absent')])
        await twins.flush()
        await twins.crash()
        expect(shown(twins.shard)).toEqual(shown(twins.log.machine))
        // Previous values are not saved.
        expect(twins.shard.history.bare).toBe(changed)
      }
    },
  )
})

describe('writes', () => {
  test.each([
    ['4,096 commands', 4_097, 'v'],
    ['8 MiB', 10, 'v'.repeat(1_000_000)],
  ])('a restart replays no more than %s', async (_, commands, value) => {
    const twins = await Twins.open({ cacheBytes: 1e9 })
    for (let at = 0; at < commands; at++) await twins.run([put('key', value)])
    await twins.shard.close()
    await twins.crash()
    expect(twins.durable.appliedIndex).toBeGreaterThanOrEqual(commands - 1)
    await twins.expectEqual()
  })

  test('commands go on during a write, and wait once the next one is due', async () => {
    const twins = await filled()
    let finish = (): void => {}
    const finished = new Promise<void>((resolve) => (finish = resolve))
    twins.database.beforeWrite = () => finished
    await twins.run([put('a', LONG)])
    await twins.run([put('b', LONG)])
    const payload = twins.log.command(1, 100, [put('c', LONG)])
    const waiting = twins.durable.apply([{ index: twins.log.payloads.length + 1, payload }])
    expect(waiting).toBeInstanceOf(Promise)
    await twins.expectEqual()
    finish()
    await waiting
    expect(twins.shard.info().keys).toBe(103)
  })

  test('a restore writes while it reads', async () => {
    const twins = await filled()
    const before = twins.records().length
    await twins.durable.restore(received(twins.log.machine.snapshot()))
    expect(twins.records().length).toBeGreaterThan(before + 80)
  })

  test('a snapshot that was never read holds nothing after the next flush', async () => {
    const twins = await filled()
    twins.durable.snapshot()
    await twins.run(each(100, remove))
    await twins.flush()
    expect(twins.records().length).toBeLessThan(50)
  })

  test('no root is written after a write has failed', async () => {
    const twins = await filled()
    const { database } = twins
    await twins.run([put('a', LONG)])
    let writes = 0
    database.beforeWrite = () =>
      writes++ === 0 ? Promise.reject(new Error('EIO')) : Promise.resolve()
    const applied = twins.run([put('b', LONG)])
    await expect(twins.flush()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    await applied
    expect(() => twins.durable.apply([])).toThrow(/EIO/)
    await twins.crash()
    await twins.expectEqual()
  })
})

describe('damage', () => {
  const ways: Record<
    string,
    (values: Map<string, Uint8Array>, key: string, other: string) => void
  > = {
    'a changed bit': (values, key) =>
      values.set(
        key,
        (values.get(key) as Uint8Array).map((byte, at) => byte ^ Number(at === 3)),
      ),
    'a missing record': (values, key) => values.delete(key),
    'an empty record': (values, key) => values.set(key, new Uint8Array(0)),
    'the bytes of another record': (values, key, other) =>
      values.set(key, values.get(other) as Uint8Array),
  }

  test.each(Object.keys(ways))('%s is found in every record, and stops the shard', async (way) => {
    const twins = await Twins.open()
    await twins.run(each(14, (key) => put(key, key.length < 6 ? LONG : 'short', 1_000)))
    await twins.flush()
    const sound = twins.database
    const records = twins.records()
    for (const [at, key] of records.entries()) {
      twins.database = sound.afterCrash()
      ways[way]?.(twins.database.values, key, records.at(at - 1) as string)
      const readAll = async (): Promise<void> => {
        await twins.crash()
        const { shard, durable } = twins
        // Timers call these, and nothing would catch an error.
        expect([shard.nextExpiryMs, shard.dueBy(1e9, 100)]).toHaveLength(2)
        await Promise.resolve()
          .then(() => digest(shard.snapshot()))
          .catch(() => {})
        await durable.apply([])
      }
      await expect(readAll()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    }
  })

  // LevelDB does not verify keys and filters: with a wrong bit in one it finds what the key held earlier, if anything.
  test.each(['updated', 'deleted', 'created'])(
    'a get refuses the earlier record of a key that was %s',
    async (key) => {
      const twins = await Twins.open()
      await twins.run([put('updated', 'old'), put('deleted', 'old')])
      await twins.flush()
      const [earlier, current] = [twins.database.afterCrash(), twins.database.values]
      await twins.run([put('updated', 'new'), remove('deleted'), put('created', 'new')])
      await twins.flush()
      vi.spyOn(twins.database, 'getSync').mockImplementation((name) =>
        name.endsWith(key) ? earlier.getSync(name) : current.get(name),
      )
      const get = encodeQuery({ type: 'get', keys: [bytes(key)] })
      expect(() => twins.durable.query(get)).toThrow(
        expect.objectContaining({ code: 'STORAGE_CORRUPT' }),
      )
    },
  )

  test.each([0, 1, 2])(
    'a start refuses a database that has skipped batch %d of four',
    async (skipped) => {
      const twins = await Twins.open({ history: { bytesMax: 0 } })
      for (let batch = 0; batch < 4; batch++) {
        await twins.run([put(`key ${batch}`, 'v')])
        if (batch === skipped) vi.spyOn(twins.database, 'batch').mockResolvedValueOnce()
        await twins.flush()
      }
      await expect(twins.crash()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    },
  )

  test('the format of a later release is refused, and nothing is deleted', async () => {
    const twins = await filled()
    const records = twins.records()
    await twins.database.batch([sealedPut('kv/root/0', Uint8Array.of(99))])
    await expect(twins.crash()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    expect(twins.records()).toEqual(records)
  })
})
