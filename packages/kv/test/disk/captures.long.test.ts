// A capture of an on-disk shard keeps its state in the database, and leaves nothing behind.
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Op } from '../../src/machine/command.ts'
import type { CapturedEntries } from '../../src/machine/keyspace.ts'
import { Twins } from '../support/disk-shard.ts'
import { put, remove } from '../support/machine.ts'

const keyOf = (number: number): string => `key ${String(number).padStart(6, '0')}`
const long = (text: string): string => text.padEnd(50_000)
const open = (): Promise<Twins> => Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
const kept = (twins: Twins): string[] => twins.records().filter((key) => /^kv\/0\/\w+\/u/.test(key))

async function commit(
  twins: Twins,
  count: number,
  op: (key: string, at: number) => Op,
): Promise<void> {
  await twins.run(Array.from({ length: count }, (_, at) => op(keyOf(at), at)))
  await twins.flush()
  await setImmediate()
}

async function valuesOf(entries: CapturedEntries): Promise<string[]> {
  const values: string[] = []
  await entries.scan(
    '',
    undefined,
    (_, { value }) => values.push(new TextDecoder().decode(value).trim()) > 0,
  )
  return values
}

test('a capture keeps one version of each long value without reading it', async () => {
  const twins = await open()
  await commit(twins, 3, (key) => put(key, long('first')))
  const { entries } = twins.shard.capture()
  twins.database.readBytes = 0
  for (const text of ['a', 'b', 'c']) await commit(twins, 3, (key) => put(key, long(text)))
  expect(twins.database.readBytes).toBeLessThan(5_000)
  expect(twins.values()).toHaveLength(6)
  expect(await valuesOf(entries)).toEqual(['first', 'first', 'first'])
})

test.each([0, 1])(
  'releasing capture %d of two frees only what the other does not need',
  async (first) => {
    const twins = await open()
    await commit(twins, 2, (key) => put(key, long('a')))
    const captures = [twins.shard.capture().entries]
    await commit(twins, 1, (key) => put(key, long('b')))
    captures.push(twins.shard.capture().entries)
    await commit(twins, 2, (key) => remove(key))
    captures[first]!.release()
    await setImmediate()
    expect(twins.values()).toHaveLength(2)
    expect(await valuesOf(captures[1 - first]!)).toEqual([first === 0 ? 'b' : 'a', 'a'])
    captures[1 - first]!.release()
    await setImmediate()
    expect([twins.values(), kept(twins)]).toEqual([[], []])
  },
)

test.each(['release', 'crash'])(
  'overwritten data is deleted and compacted after a %s',
  async (end) => {
    const twins = await open()
    const fill = async (text: string): Promise<void> => {
      for (const part of 'abc')
        await commit(twins, 800, (key) => put(part + key, text.padEnd(2_000)))
    }
    await fill('old')
    const { entries } = twins.shard.capture()
    await fill('new')
    expect(new Set(await valuesOf(entries))).toEqual(new Set(['old']))
    using compactRange = vi.spyOn(Object.getPrototypeOf(twins.database), 'compactRange')
    if (end === 'crash') await twins.crash()
    else entries.release()
    await setImmediate()
    expect([twins.values().length, kept(twins)]).toEqual([2_400, []])
    expect(compactRange).toHaveBeenLastCalledWith('kv/0/', 'kv/0/~', expect.anything())
    await twins.expectEqual()
  },
)

test('a pin whose key is damaged does not delete a live value', async () => {
  const twins = await open()
  await commit(twins, 2, (key) => put(key, long('a')))
  twins.shard.capture()
  await commit(twins, 1, (key) => remove(key))
  const pin = kept(twins).at(-1)!
  twins.database.values.set(pin.replace(/0$/, '1'), twins.database.values.get(pin)!)
  await twins.crash()
  await setImmediate()
  expect(twins.values()).toHaveLength(1)
  await twins.expectEqual()
})

test('a lost before-image fails the read with STORAGE_CORRUPT', async () => {
  const twins = await open()
  await commit(twins, 1, (key) => put(key, 'old'))
  const { entries } = twins.shard.capture()
  await commit(twins, 1, (key) => put(key, 'new'))
  twins.database.values.delete(kept(twins).at(-1)!)
  await expect(valuesOf(entries)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
})

test('a reader skips a bulk load that followed its capture', async () => {
  const twins = await open()
  await twins.run([put('a', 'first'), put('z', 'last')])
  const { entries } = twins.shard.capture()
  for (let part = 0; part < 8; part++)
    await commit(twins, 1_024, (key) => put(`b${part}${key}`, 'new'))
  const keys = vi.spyOn(twins.database, 'keys')
  expect(await valuesOf(entries)).toEqual(['first', 'last'])
  expect(keys.mock.calls.length).toBeLessThanOrEqual(12)
})

test('a commit between the two lists of a range read does not change its result', async () => {
  const twins = await open()
  await commit(twins, 2, (key) => put(key, 'old'))
  const keys = twins.database.keys.bind(twins.database)
  twins.database.keys = (range) => ({ all: async () => setImmediate(await keys(range).all()) })
  const reading = valuesOf(twins.shard.capture().entries)
  await commit(twins, 2, (key) => remove(key))
  expect(await reading).toEqual(['old', 'old'])
})
