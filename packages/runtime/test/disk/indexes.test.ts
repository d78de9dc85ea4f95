// How a shard builds, keeps and drops its secondary indexes, in memory and on disk.
import { expect, test, vi } from 'vitest'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import type { ProgramMachine } from '../../src/program/state/machine.ts'
import { indexRangeOf, keyOfEntry } from '../../src/program/store/indexes/index-entries.ts'
import { TwinShards, builderOf, linesOf, textsOf } from './twin-shards.ts'

interface Job {
  status: string
  note?: unknown
}

const BY_STATUS = ['status']
const plain: Program = programOf({ initial: { status: 'new' }, commands: {} }, 'perKey')
const indexed: Program = { ...plain, indexes: { byStatus: BY_STATUS } }
const migrating = (migrate: (job: Job) => unknown): Program => ({
  ...indexed,
  version: 2,
  migrations: { 2: migrate },
})
const keysOf = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `job-${String(at).padStart(4, '0')}`)

function apply(twins: TwinShards, steps: readonly unknown[]): Promise<void> {
  const { revision } = twins.memory.requireLedger()
  return twins.append({ type: 'page', base: revision }, `${JSON.stringify(steps)}\n`)
}

/** Writes records of version 1, or deletes them. */
function put(twins: TwinShards, keys: readonly string[], state?: object): Promise<void> {
  const stepOf = (key: string): unknown[] =>
    state ? ['set', ['state'], key, { version: 1, state }] : ['delete', ['state'], key]
  return apply(twins, keys.map(stepOf))
}

async function filled(program: Program, count: number, state: object = { status: 'new' }) {
  const twins = await TwinShards.of(program, 1)
  await put(twins, keysOf(count), state)
  return twins
}

async function listed(machine: ProgramMachine, status: string, limit = 1e4, fields = BY_STATUS) {
  const range = indexRangeOf(fields, { status })
  const page = await machine.records.indexes.list({ ...range, reverse: false, limit })
  return page === 'building' ? page : page.keys.map((entry) => keyOfEntry(fields, entry))
}

async function expectBoth(twins: TwinShards, status: string, expected: unknown): Promise<void> {
  for (const machine of [twins.memory, twins.disk])
    expect(await listed(machine, status)).toEqual(expected)
}

async function raise(twins: TwinShards, program: Program): Promise<void> {
  await twins.restart(program)
  await twins.append({ ...twins.memory.declaration, type: 'raise' })
}

async function runSteps(machine: ProgramMachine, count: number): Promise<void> {
  for (let step = 0; step < count; step++) await builderOf(machine).step()
}

const isEntryKey = (key: string): boolean => /\/x\w+\/k/.test(key)
const indexRows = ({ database }: TwinShards): string[] =>
  database.under('s1/0/').filter((key) => /^s1\/0\/\w+\/x/.test(key))

test('a new index answers only once it is complete, and changes no snapshot', async () => {
  const twins = await filled(plain, 600)
  const before = textsOf(await linesOf(twins.disk.snapshot()))
  await twins.restart(indexed)
  for (const machine of [twins.memory, twins.disk]) {
    const { indexes } = machine.records
    const progress = new Set<number>()
    while (!indexes.isBuilt) {
      expect(await listed(machine, 'new')).toBe('building')
      progress.add(indexes.sizeOf(BY_STATUS)[2])
      await runSteps(machine, 1)
    }
    expect([...progress]).toEqual([0, 256 / 600, 512 / 600])
    expect(await listed(machine, 'new')).toEqual(keysOf(600))
    expect(textsOf(await linesOf(machine.snapshot()))).toEqual(before)
  }
  const size = twins.equal(({ records }) => records.indexes.sizeOf(BY_STATUS))
  expect(size).toEqual([600, twins.memory.bytes - twins.memory.tree.bytes, 1])
})

test('a build includes the records that are created, changed and deleted while it reads', async () => {
  const twins = await filled(plain, 600)
  await twins.restart(indexed)
  const [model, { disk, memory }] = [new Set(keysOf(600)), twins]
  for (let round = 0; !disk.records.indexes.isBuilt; round++) {
    const near = keysOf(600).filter((_, at) => at % 50 === round)
    const added = near.map((key) => `${key}+`)
    await Promise.all([runSteps(disk, 1), runSteps(memory, 1), put(twins, added, {})])
    await put(twins, near, round % 2 === 0 ? { status: 'done' } : undefined)
    for (const key of added) model.add(key)
    for (const key of near) model.delete(key)
  }
  await twins.build()
  await expectBoth(twins, 'new', [...model].sort())
  const [entries] = twins.equal(({ records }) => records.indexes.sizeOf(BY_STATUS))
  expect(entries).toBe(disk.records.size)
})

test.each(['close', 'crash'])('a build on disk resumes after a %s', async (end) => {
  const twins = await filled(plain, 900)
  await twins.restart(indexed)
  await runSteps(twins.disk, 5)
  if (end === 'close') await twins.restart(indexed)
  else await twins.flush().then(() => twins.crash())
  expect(twins.disk.records.indexes.sizeOf(BY_STATUS)[0]).toBe(512)
  expect(await listed(twins.disk, 'new')).toBe('building')
  const peek = vi.spyOn(twins.disk.records, 'peek')
  await twins.build()
  expect(peek).toHaveBeenCalledTimes(900 - 512)
  await expectBoth(twins, 'new', keysOf(900))
})

test('a complete index on disk survives a crash, and answers while another one is built', async () => {
  const twins = await filled(plain, 300)
  await twins.restart(indexed)
  await twins.build()
  await expect.poll(() => indexRows(twins).length).toBe(2 * 300)
  await put(twins, ['job-0000'], { status: 'done' })
  expect(await twins.crash()).toBe(1)
  const byNote = ['status', 'note']
  await twins.restart({ ...plain, indexes: { renamed: BY_STATUS, byNote } })
  expect(await listed(twins.disk, 'done')).toEqual(['job-0000'])
  expect(await listed(twins.disk, 'done', 1, byNote)).toBe('building')
  await twins.build()
  expect(await listed(twins.disk, 'done', 1, byNote)).toEqual(['job-0000'])
})

test('two builds that have come to different keys both end complete', async () => {
  const twins = await filled(plain, 900)
  await twins.restart(indexed)
  await runSteps(twins.disk, 5)
  const byNote = ['status', 'note']
  await twins.restart({ ...plain, indexes: { byStatus: BY_STATUS, byNote } })
  await put(twins, ['job-0001', 'job-0600'])
  await twins.build()
  for (const fields of [BY_STATUS, byNote]) {
    expect(await listed(twins.disk, 'new', 1e4, fields)).toHaveLength(898)
    expect(twins.equal(({ records }) => records.indexes.sizeOf(fields))[0]).toBe(898)
  }
})

test('a dropped index frees its rows without a further write, and is built again when it returns', async () => {
  const twins = await filled(indexed, 300)
  await twins.flush()
  expect(indexRows(twins)).toHaveLength(2 * 300)
  await twins.restart(plain)
  await expect.poll(() => indexRows(twins)).toEqual([])
  await twins.crash()
  await twins.restart(indexed)
  await expectBoth(twins, 'new', 'building')
  await twins.build()
  await expectBoth(twins, 'new', keysOf(300))
})

test('rows that a root does not list are never used, and are deleted', async () => {
  const twins = await filled(indexed, 10)
  await twins.flush()
  const left = indexRows(twins).map((key) => [key, twins.database.values.get(key)!] as const)
  await twins.restart(plain)
  await put(twins, keysOf(5), { status: 'done' })
  await expect.poll(() => indexRows(twins)).toEqual([])
  // A release without indexes leaves the rows.
  for (const row of left) twins.database.values.set(...row)
  await twins.restart(indexed)
  await expectBoth(twins, 'new', 'building')
  await twins.build()
  await expectBoth(twins, 'done', keysOf(5))
  await expect.poll(() => left.filter(([key]) => twins.database.values.has(key))).toEqual([])
})

test('a missing field has its default, and a new default rebuilds the index', async () => {
  // An index must not copy a state, which may be deeper than any value.
  const note = Array.from({ length: 500 }).reduce((inner) => ({ inner }), {})
  const twins = await filled(indexed, 2, { note })
  await expectBoth(twins, 'new', keysOf(2))
  await apply(twins, [['set', ['state', 'job-0001'], 'removed', ['["status"]']]])
  await expectBoth(twins, 'new', keysOf(1))
  await twins.restart({ ...indexed, initial: { status: 'fresh' } })
  await expectBoth(twins, 'fresh', 'building')
  await twins.build()
  await expectBoth(twins, 'fresh', keysOf(1))
})

test('a build waits for the trial of a new migration, and while a migration blocks a peer', async () => {
  const migrate = vi.fn<(job: Job) => void>()
  const twins = await filled(indexed, 3)
  await twins.restart(migrating(migrate))
  const { indexes } = twins.disk.records
  expect(await builderOf(twins.disk).step()).toBeGreaterThan(0)
  await twins.append({ ...twins.memory.declaration, type: 'raise' })
  expect(await builderOf(twins.disk, { mustWait: () => true }).step()).toBeGreaterThan(0)
  expect([indexes.waitsFor, migrate.mock.calls]).toEqual(['migration', []])
  await twins.build()
  expect([indexes.waitsFor, indexes.isBuilt]).toEqual([undefined, true])
})

test('an old record is indexed as migrated, and leaves no entry although its migration is not repeatable', async () => {
  let runs = 0
  const program = migrating((job) => (job.status = `run ${++runs}`))
  const twins = await filled(indexed, 1)
  await raise(twins, program)
  await twins.build()
  expect(await listed(twins.memory, 'run 1')).toEqual(keysOf(1))
  await twins.restart(program)
  expect(await listed(twins.disk, 'run 2')).toEqual(keysOf(1))
  await twins.build()
  await apply(twins, [['set', ['state', 'job-0000', 'state'], 'note', 1]])
  await expectBoth(twins, 'run 2', 'building')
  // The pending key is saved.
  await twins.restart(program)
  expect(await listed(twins.disk, 'run 2')).toBe('building')
  await twins.build()
  await apply(twins, [['set', ['state'], 'job-0000', { version: 2, state: { status: 'done' } }]])
  await expectBoth(twins, 'done', keysOf(1))
  expect(twins.equal(({ records }) => records.indexes.sizeOf(BY_STATUS))[0]).toBe(1)
  await twins.flush()
  await expect.poll(() => indexRows(twins).length).toBe(2)
})

test('a record whose migration throws is indexed as stored, until the migration is corrected', async () => {
  const twins = await filled(indexed, 1)
  await raise(
    twins,
    migrating(() => JSON.parse('broken')),
  )
  await twins.build()
  await expectBoth(twins, 'new', keysOf(1))
  await twins.restart(migrating((job) => (job.status = 'fixed')))
  await expectBoth(twins, 'new', 'building')
  await twins.build()
  await expectBoth(twins, 'fixed', keysOf(1))
})

test('a migration that was stopped at its time limit does not run again', async () => {
  const migrate = vi.fn<(job: Job) => void>()
  const twins = await filled(indexed, 1)
  await raise(twins, migrating(migrate))
  const builder = builderOf(twins.disk, { wasStopped: () => true })
  while (builder.dueInMs() === 0) await builder.step()
  expect([await listed(twins.disk, 'new'), migrate.mock.calls]).toEqual([keysOf(1), []])
})

test('a step of a build reads a limited number of bytes, and caches no record', async () => {
  const twins = await filled(plain, 12, { status: 'new', note: 'x'.repeat(300_000) })
  await twins.restart(indexed)
  await runSteps(twins.disk, 2)
  expect(twins.disk.records.indexes.sizeOf(BY_STATUS)[0]).toBe(4)
  expect(Object.keys(twins.disk.state)).toEqual([])
})

test('a build pauses while disk space is low, and resumes after a write has failed', async () => {
  const twins = await filled(plain, 600)
  await twins.restart(indexed)
  await runSteps(twins.disk, 2)
  await twins.flush()
  twins.state.isSpaceLow = () => true
  expect(await builderOf(twins.disk).step()).toBeGreaterThan(0)
  expect(twins.disk.records.indexes.waitsFor).toBe('disk space')
  twins.state.isSpaceLow = () => false
  twins.database.beforeWrite = () => Promise.reject(new Error('ENOSPC'))
  await twins.build()
  await expect(twins.flush()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  await twins.crash()
  expect(twins.disk.records.indexes.sizeOf(BY_STATUS)[0]).toBe(256)
  await twins.build()
  await expectBoth(twins, 'new', keysOf(600))
})

test('a range that serves as a queue is read from disk only once', async () => {
  const twins = await filled(indexed, 5)
  twins.cacheBytes = 1e6
  await twins.restart(indexed)
  expect(await listed(twins.disk, 'new', 20)).toEqual(keysOf(5))
  const read = vi.spyOn(twins.database, 'keys')
  for (let round = 0; round < 3; round++) {
    await put(twins, keysOf(300), { status: 'new' })
    await twins.flush()
    expect(await listed(twins.disk, 'new', 20)).toEqual(keysOf(20))
    await put(twins, keysOf(300), { status: 'done' })
    expect(await listed(twins.disk, 'new', 20)).toEqual([])
  }
  expect(read.mock.calls.filter(([{ gte }]) => isEntryKey(gte))).toEqual([])
})

test('a change during a read from disk reaches the cached range', async () => {
  const twins = await filled(indexed, 3)
  twins.cacheBytes = 1e6
  await twins.restart(indexed)
  const reading = listed(twins.disk, 'new')
  await put(twins, ['job-0001'], { status: 'done' })
  await reading
  expect(await listed(twins.disk, 'new')).toEqual(['job-0000', 'job-0002'])
})

test.each([
  ['a range that is slow to read is compacted', isEntryKey, 1],
  ['nothing is compacted if all reads are slow', () => true, 0],
])('%s', async (_, isSlow, compactions) => {
  const twins = await filled(indexed, 3)
  await twins.restart(indexed)
  const { database } = twins
  const keys = database.keys.bind(database)
  let [nowMs, reads] = [0, 0]
  twins.state.now = () => nowMs
  database.keys = (range) => {
    if (isSlow(range.gte)) nowMs += 50
    if (isEntryKey(range.gte)) reads++
    return keys(range)
  }
  const compact = vi.spyOn(database, 'compactRange')
  expect(await listed(twins.disk, 'new', 20)).toEqual(keysOf(3))
  // Closing waits for a check that has begun.
  await expect.poll(() => reads).toBeGreaterThan(1)
  await twins.restart(indexed)
  await expect.poll(() => compact.mock.calls.length).toBe(compactions)
  expect(await listed(twins.disk, 'new')).toEqual(keysOf(3))
})
