// How a shard on disk reads its records for a migration, and where the migration resumes.
import { expect, test, vi } from 'vitest'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import { TwinShards } from './twin-shards.ts'

/** The order of the keys differs from the order of their rows. */
const KEYS = Array.from({ length: 400 }, (_, at) => `key-${(at * 37) % 400}`)

function release(version: number, initial: object = { count: 0 }): Program {
  const migrations = version > 1 ? { 2: (state: { count: number }) => void state.count++ } : {}
  return { ...programOf({ initial, commands: {}, queries: {} }, 'perKey'), version, migrations }
}

function put(twins: TwinShards, keys: readonly string[], state: object | null): Promise<string> {
  const documents = keys.map((key) => ({ key, state }))
  const request = JSON.stringify({ type: 'write', overwrite: true, documents })
  return twins.batch((batch) => batch.run(JSON.parse(request) as never).slice(0, 10))
}

async function deployed(program: Program): Promise<TwinShards> {
  const twins = await TwinShards.of(release(1), 1)
  // A page of 16 KiB has about 30 of these records.
  twins.cacheBytes = 131_072
  await put(twins, KEYS, { count: 0, text: 'x'.repeat(500) })
  await twins.restart(program)
  return twins
}

async function switched(program: Program): Promise<TwinShards> {
  const twins = await deployed(program)
  const { declaration } = twins.memory
  await twins.append(program.version > 1 ? { ...declaration, type: 'raise' } : declaration)
  return twins
}

function migrate(twins: TwinShards, keys: readonly string[]): Promise<unknown> {
  return twins.batch((batch) => keys.map((key) => batch.run({ type: 'migrate', key })))
}

/** Migrates each page of a pass. Returns its keys, and the number of pages before the first key and in all. */
async function sweep(
  twins: TwinShards,
): Promise<{ keys: string[]; before: number; pages: number }> {
  const { records, version, program } = twins.disk
  const result = { keys: [] as string[], before: 0, pages: 0 }
  const page: string[] = []
  for (const key of records.keysToSweep(version, program)) {
    if (typeof key === 'string') {
      page.push(key)
      result.keys.push(key)
      continue
    }
    result.pages++
    if (result.keys.length === 0) result.before++
    await key
    await migrate(twins, page.splice(0))
  }
  await migrate(twins, page)
  return result
}

test('a migration looks up no key, and leaves no record in the cache', async () => {
  const twins = await switched(release(2))
  const gets = vi.spyOn(twins.database, 'getSync')
  expect((await sweep(twins)).keys).toEqual(KEYS)
  expect(gets.mock.calls.filter(([key]) => /\/[kK][^/]*$/.test(key))).toEqual([])
  expect([twins.disk.records.countBehind(2), Object.keys(twins.disk.state)]).toEqual([0, []])
})

test('a shard without a cache still migrates many records in each step', async () => {
  const twins = await switched(release(2))
  twins.cacheBytes = 0
  await twins.crash()
  const { keys, pages } = await sweep(twins)
  expect(keys).toEqual(KEYS)
  expect(pages).toBeLessThan(20)
})

test('no pass reads a row before the shard has switched, or after its migration', async () => {
  expect((await sweep(await deployed(release(2)))).pages).toBe(0)
  const twins = await switched(release(2))
  await sweep(twins)
  await twins.restart(release(2))
  expect((await sweep(twins)).pages).toBe(0)
})

test.each([
  ['a migration', release(2)],
  ['the addition of a default field', release(1, { count: 0, added: 1 })],
])('%s resumes where a replica has last applied it, also after a crash', async (_, program) => {
  const whole = await sweep(await switched(program))
  const twins = await switched(program)
  // The replica follows another leader, whose commands also update two later records.
  const early = [KEYS[350]!, KEYS[399]!]
  await migrate(twins, [...KEYS.slice(0, 302), ...early])
  await twins.flush()
  await twins.crash()
  const { keys, before } = await sweep(twins)
  expect(keys).toEqual(KEYS.slice(302).filter((key) => !early.includes(key)))
  expect(whole.pages).toBeGreaterThan(8)
  expect(before).toBeLessThanOrEqual(2)
})

test('a pass also finds the records before the position at which it resumes', async () => {
  const twins = await switched(release(2))
  await migrate(twins, KEYS.slice(100, 300))
  expect((await sweep(twins)).keys).toEqual([...KEYS.slice(300), ...KEYS.slice(0, 100)])
})

test('a row that was read ahead is not used after a write, even if the write began during the read', async () => {
  const twins = await deployed(release(1))
  const [during, after, deleted] = KEYS as [string, string, string]
  const reading = twins.disk.records.scan().next().value
  await Promise.all([put(twins, [during], { count: 7 }), reading])
  await put(twins, [after], { count: 8 })
  await put(twins, [deleted], null)
  const counts = [during, after, deleted].map(
    (key) => twins.disk.records.get(key)?.state?.['count'],
  )
  expect(counts).toEqual([7, 8, undefined])
})
