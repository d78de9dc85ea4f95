// What a shard of records on disk does with damage, deleted records and replaced tables.
import { encodeUtf8 } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { CHECKSUM_BYTES } from '../../src/disk/checked-database.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import { FAILURES_ID, newFailureLog } from '../../src/program/store/timers/stored-timers.ts'
import { timerRows } from '../../src/program/store/timers/timer-rows.ts'
import { TwinShards, linesOf, textsOf } from './twin-shards.ts'

const program: Program = programOf(
  {
    initial: { text: '' },
    commands: {},
    queries: { text: (state: { text: string }) => state.text },
  },
  'perKey',
)
const KEYS = Array.from({ length: 40 }, (_, at) => `key-${at}`)

const TASK = { name: 'send', args: [], task: { idempotencyKey: 'only', at: 0, started: 0 } }
const FAILED_WORK = { [FAILURES_ID]: newFailureLog({ id: { at: 0, name: 'add', error: 'typo' } }) }
const TIMER = { at: 0, name: 'add', args: [] }

/** @param membersOf - the other members of a key's record */
function write(
  twins: TwinShards,
  textOf: (key: string) => string | undefined,
  membersOf: (key: string) => object | undefined = () => undefined,
): Promise<void> {
  const steps = KEYS.map((key) => {
    const text = textOf(key)
    return text === undefined
      ? ['delete', ['state'], key]
      : ['set', ['state'], key, { version: 1, state: { text }, ...membersOf(key) }]
  })
  const { revision } = twins.memory.requireLedger()
  return twins.append({ type: 'page', base: revision }, `${JSON.stringify(steps)}\n`)
}

async function restarted(): Promise<TwinShards> {
  const twins = await TwinShards.of(program, 1)
  await write(twins, (key) => `text of ${key}.`)
  await twins.flush()
  expect(await twins.crash()).toBe(0)
  return twins
}

test('a restart reads no record, and any key can be asked for', async () => {
  const { disk } = await restarted()
  expect([disk.records.size, Object.keys(disk.state)]).toEqual([KEYS.length, []])
  expect(disk.records.get('key-7')?.state).toEqual({ text: 'text of key-7.' })
  expect(disk.records.get('é'.repeat(200_000))).toBeUndefined()
})

test.each(['flipped', 'missing'])(
  'a %s row gives an error, and refuses every later batch',
  async (fault) => {
    const twins = await restarted()
    const { values } = twins.database
    const [name, row] = [...values].find(([, value]) =>
      Buffer.from(value).includes('text of key-7.'),
    )!
    if (fault === 'missing') values.delete(name)
    else row[row.length - 6]! ^= 1
    expect(twins.disk.answer({ name: 'text', args: [], key: 'key-7' })).toContain('STORAGE_CORRUPT')
    expect(() => twins.disk.records.checkSound()).toThrow('delete the database and the log')
    await expect(write(twins, () => 'later')).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  },
)

test.each([
  ['its row', /^s1\/0\/\w+\/r/, 'is missing'],
  ['the mirror of its row', /^s1\/0\/\w+\/R/, 'does not match its mirror'],
])('a snapshot fails if any record lacks %s', async (_, pattern, message) => {
  for (const at of [0, 7, KEYS.length - 1]) {
    const { database, disk } = await restarted()
    const names = database.under('s1/0/').filter((name) => pattern.test(name))
    expect(names).toHaveLength(KEYS.length)
    database.values.delete(names[at]!)
    await expect(linesOf(disk.snapshot())).rejects.toThrow(message)
  }
})

test.each([
  ['ordinary text', 'text'],
  ['characters of several bytes', 'é€😀\ud800"\\\n'],
  ['a string that ends like an item', '}],[1,'],
  ['arrays that look like items', [[1, 'key-0', {}], [1, 'key-8', {}], []]],
  ['a value that takes several lines', Array.from({ length: 9_000 }, (_, at) => [1, `${at}`])],
])('a snapshot with %s fills the tables with the rows that commands write', async (_, other) => {
  const twins = await TwinShards.of(program, 1)
  const text = 'x'.repeat(4_000)
  await write(
    twins,
    () => text,
    (key) => (key.endsWith('7') ? { state: { text, other }, timers: { id: TIMER } } : undefined),
  )
  const stored = async (): Promise<unknown> => {
    await twins.flush()
    const { database, disk } = twins
    const rows = database.under('s1/0/').filter((name) => name.includes('/rsn'))
    expect(rows).toHaveLength(KEYS.length)
    const values = rows.map((name) => database.values.get(name)!.subarray(CHECKSUM_BYTES))
    return [textsOf(values), disk.tree.footprint, disk.timers.total]
  }
  const written = await stored()
  const lines = await linesOf(twins.memory.snapshot())
  expect(lines.length).toBeGreaterThan(2)
  await twins.disk.restore(lines)
  expect(await stored()).toEqual(written)
  expect(textsOf(await linesOf(twins.disk.snapshot()))).toEqual(textsOf(lines))
})

test('a snapshot reads on after rows that exactly fill a page of 4 MiB', async () => {
  const twins = await restarted()
  const writeFirst = async (length: number): Promise<number> => {
    await write(twins, (key) => (key === 'key-0' ? 'x'.repeat(length) : key))
    await twins.flush()
    const [name, row] = [...twins.database.values].find(([, value]) => value.length > length)!
    return name.length + row.length
  }
  const overhead = (await writeFirst(4_000_000)) - 4_000_000
  expect(await writeFirst(4_194_304 - overhead)).toBe(4_194_304)
  await twins.crash()
  const chunks: Uint8Array[] = []
  for await (const chunk of twins.disk.snapshot()) chunks.push(chunk)
  expect(Buffer.concat(chunks).includes('key-39')).toBe(true)
})

test('deleting most of the records compacts the shard', async () => {
  const twins = await restarted()
  const compact = vi.spyOn(twins.database, 'compactRange')
  await write(twins, () => 'x'.repeat(200_000))
  await twins.flush()
  expect(compact).not.toHaveBeenCalled()
  await write(twins, () => undefined)
  await twins.flush()
  await expect.poll(() => compact.mock.calls.length).toBe(1)
  expect(twins.database.under('s1/0/').length).toBeLessThan(4)
})

test('pinnedBytes counts the records with tasks or failed work, through commits, a restart and a restore', async () => {
  const twins = await restarted()
  const timers: Record<string, object> = {
    'key-1': { id: TASK },
    'key-2': FAILED_WORK,
    'key-3': { id: TIMER },
  }
  async function pinnedWith(length: number): Promise<number> {
    await write(
      twins,
      () => 'x'.repeat(length),
      (key) => ({ timers: timers[key] }),
    )
    await twins.flush()
    return twins.disk.records.pinnedBytes
  }
  const [small, large] = [await pinnedWith(0), await pinnedWith(10_000)]
  // Two records, and two bytes for each character.
  expect(large - small).toBeCloseTo(40_000, -2)
  expect(twins.memory.records.pinnedBytes).toBe(0)
  await twins.crash()
  expect(twins.disk.records.pinnedBytes).toBe(large)
  await twins.exchange(program)
  expect(twins.disk.records.pinnedBytes).toBe(large)
  delete timers['key-1']
  expect(await pinnedWith(10_000)).toBeLessThan(0.6 * large)
  await write(twins, () => undefined)
  await twins.flush()
  expect(twins.disk.records.pinnedBytes).toBe(0)
})

test('records whose migration has failed leave the heap, unless they have tasks or failed work', async () => {
  const twins = await restarted()
  const timers: Record<string, object> = { 'key-1': { id: TASK }, 'key-2': FAILED_WORK }
  await write(
    twins,
    () => 'x'.repeat(10_000),
    (key) => ({ failure: { error: 'typo' }, timers: timers[key] ?? { id: TIMER } }),
  )
  for (const step of [() => twins.flush(), () => twins.crash(), () => twins.exchange(program)]) {
    await step()
    const { records, state, timers: queue, tasks } = twins.disk
    await expect.poll(() => Object.keys(state)).toEqual(['key-1', 'key-2'])
    expect([records.failed.size, records.failed.example?.error]).toEqual([KEYS.length, 'typo'])
    expect([queue.total, queue.wakeAt, tasks.size]).toEqual([0, Infinity, 1])
  }
})

test('the example of a failed migration is replaced when its record is repaired', async () => {
  const twins = await restarted()
  const failed = ['key-5', 'key-7', 'key-10', 'key-30']
  await write(
    twins,
    () => '',
    (key) =>
      failed.includes(key) ? { failure: { error: key }, timers: { id: TIMER } } : undefined,
  )
  await twins.flush()
  const { records, timers } = twins.disk
  // In key order from the first example on, and then from the beginning.
  for (const key of failed) {
    await expect.poll(() => records.failed.example).toEqual({ key, error: key })
    const base = twins.memory.requireLedger().revision
    await twins.append({ type: 'page', base }, `[["delete",["state","${key}"],"failure"]]\n`)
  }
  expect([records.failed.size, records.failed.example, timers.total]).toEqual([0, undefined, 4])
})

test.each([
  ['failed', 'key-2'],
  ['running', 'key-1'],
] as const)('a listing of %s work reads no record that has only timers', async (state, key) => {
  const twins = await restarted()
  const running = { ...TASK, task: { ...TASK.task, lease: 'lease' } }
  const timers: Record<string, object> = { 'key-1': { id: running }, 'key-2': FAILED_WORK }
  await write(
    twins,
    () => 'x'.repeat(10_000),
    (each) => ({ timers: timers[each] ?? { id: TIMER } }),
  )
  await twins.flush()
  const { readBytes } = twins.database
  const keys: unknown[] = []
  for (const row of timerRows(twins.disk, undefined, state)) {
    if (row instanceof Promise) await row
    else if (row.state === state) keys.push(row.key)
  }
  expect(keys).toEqual([key])
  expect(twins.database.readBytes - readBytes).toBeLessThan(10_000)
})

test.each([
  ['an unknown format', '[0,"format",99],[0,"timers",{"id":7}]'],
  ['no format', '[0,"timers",{"id":7,"\\u0000quorate.failures":7}]'],
  ['an unknown format of records', '[0,"format",99],[0,"state",{"key":{"timers":{"id":7}}}]'],
])('a snapshot with %s is refused before its timers are read', async (_, items) => {
  const { memory, disk } = await restarted()
  for (const machine of [memory, disk]) {
    const restoring = machine.restore([encodeUtf8(`[${items}]\n`)])
    await expect(restoring).rejects.toMatchObject({ code: 'STATE_MACHINE_FAILED' })
    expect(machine.records.has('key-7')).toBe(true)
  }
})

test('a scan of replaced records fails, and does not stop the shard', async () => {
  const twins = await restarted()
  const scan = twins.disk.records.scan()
  await twins.disk.restore(twins.memory.snapshot())
  await twins.flush()
  await expect(scan.next().value).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  expect(twins.disk.records.has('key-7')).toBe(true)
})
