// A shard on disk accepts whatever a shard in memory accepts, and its costs do not grow with the number of its records
// or users. Every step also compares the two shards.
import { expect, test } from 'vitest'
import type { Batch } from '../../src/program/batches/batch.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import { planWrites } from '../../src/program/store/records/record-admin.ts'
import { timerRows } from '../../src/program/store/timers/timer-rows.ts'
import { STATE_DEPTH_MAX } from '../../src/json/values.ts'
import { KEY_BYTES_MAX } from '../../src/program/state/placement.ts'
import { TwinShards, linesOf, textsOf } from './twin-shards.ts'

interface State {
  value: unknown
}
interface Context {
  schedule(id: string, delayMs: number, name: string, value: unknown): void
  task(name: string, args: unknown[]): string
}

const commands = {
  set: (state: State, value: unknown) => void (state.value = value),
  echo: (_: State, value: unknown) => value,
  nest(state: State, levels: number) {
    let parent: State = state
    for (let level = 0; level < levels; level++) parent = parent.value = { value: null }
  },
  later(this: Context, _: State, id: string, delayMs: number) {
    this.schedule(id, delayMs, 'set', 'fired')
  },
  task(this: Context, _: State, name: string) {
    this.task(name, [name])
  },
}
const program: Program = {
  ...programOf({ initial: { value: null }, commands }, 'perKey'),
  hasContext: true,
  idempotencyWindowMs: 30_000,
}
/** The longest user name and idempotency key that `hostStore` accepts. */
const OPTION_LENGTH_MAX = 1_024
const LARGE = 'x'.repeat(250_000)
const KEYS = Array.from({ length: 60 }, (_, at) => `key-${at}`)

async function run(twins: TwinShards, request: object): Promise<{ value?: unknown }> {
  const text = JSON.stringify(request)
  const parsed = (): Parameters<Batch['run']>[0] => JSON.parse(text) as never
  return JSON.parse(await twins.batch((batch) => batch.run(parsed()))) as object
}

/** Opens a session. The returned function calls a command in it. */
async function sessionOf(twins: TwinShards, user?: string) {
  const { value: session } = await run(twins, { type: 'open', nonce: 1, user })
  let seq = 0
  return (key: string, name: string, args: unknown[], options?: object) =>
    run(twins, { type: 'call', session, user, seq: ++seq, floor: seq, key, name, args, ...options })
}

async function expectEqualSnapshots({ disk, memory }: TwinShards): Promise<void> {
  expect(textsOf(await linesOf(disk.snapshot()))).toEqual(textsOf(await linesOf(memory.snapshot())))
}

/** A restarted shard whose records are far larger than its cache, and have timers that are due together. */
async function withLargeRecords(): Promise<TwinShards> {
  const twins = await TwinShards.of(program, 1)
  const call = await sessionOf(twins)
  for (const key of KEYS) {
    await call(key, 'set', [LARGE])
    await call(key, 'later', ['timer', 60_000])
  }
  await twins.flush()
  await twins.crash()
  return twins
}

const cached = ({ disk }: TwinShards): number => Object.keys(disk.state).length

test.each([
  ['control characters', '\u0002', 1],
  ['quotes', '"', 1],
  ['backslashes', '\\', 1],
  ['characters that database keys escape', '}', 1],
  ['lone surrogates', '\ud800', 3],
  ['characters of three bytes', '\uffff', 3],
])('the longest names of %s are stored, replayed and restored', async (_, unit, unitBytes) => {
  const twins = await TwinShards.of(program, 1)
  const key = unit.repeat(KEY_BYTES_MAX / unitBytes)
  const name = unit.repeat(OPTION_LENGTH_MAX)
  const call = await sessionOf(twins, name)
  const accepted = async (command: string, args: unknown[], options?: object): Promise<void> =>
    expect(await call(key, command, args, { bytesMax: 1e9, ...options })).not.toHaveProperty(
      'error',
    )
  await accepted('echo', [unit.repeat(170_000)], { idempotencyKey: name })
  await accepted('set', [{ [name]: unit.repeat(170_000) }])
  await accepted('nest', [STATE_DEPTH_MAX - 10])
  await accepted('later', [name.slice(0, 256), Number.MAX_SAFE_INTEGER - twins.nowMs])
  await expectEqualSnapshots(twins)
  await accepted('task', [name.slice(0, 256)])
  for (const step of [() => twins.crash(), () => twins.exchange(program), () => twins.crash()]) {
    await step()
    await expectEqualSnapshots(twins)
    expect(twins.equal(({ callers }) => callers.bytesOf(name))).toBeGreaterThan(170_000)
  }
  const expired = twins.equal(({ callers }) => [...callers.expired(twins.nowMs + 3_600_000)])
  expect(expired).toEqual([JSON.stringify([key, name, name])])
})

test('due timers load no more records than the cache holds, and each fires once', async () => {
  const twins = await withLargeRecords()
  const { disk, memory } = twins
  twins.nowMs += 60_000
  let fired = 0
  while (disk.timers.wakeAt <= twins.nowMs) {
    await disk.loadDue(twins.nowMs)
    const due = [...disk.timers.due(twins.nowMs, KEYS.length)]
    expect(due.length).toBeLessThanOrEqual(1)
    for (const { id, key } of due) await twins.batch((batch) => batch.fire(id, key))
    fired += due.length
  }
  expect([fired, memory.timers.total]).toEqual([KEYS.length, 0])
})

test.each(['timers', 'records'])(
  'a scan of %s lets the cache evict what it has read',
  async (what) => {
    const twins = await withLargeRecords()
    const { disk } = twins
    const sizes: number[] = []
    for (const item of what === 'timers'
      ? timerRows(disk, undefined)
      : disk.records.keysToSweep(2, disk.program)) {
      if (item instanceof Promise) await item
      else sizes.push(cached(twins))
    }
    expect(sizes).toHaveLength(KEYS.length)
    expect(Math.max(...sizes)).toBeLessThan(12)
  },
)

test('a request to delete large records loads only some of them, and leaves the rest to its sender', async () => {
  const twins = await withLargeRecords()
  const documents = KEYS.map((key) => ({ key, state: null }))
  const request = { type: 'write', documents, overwrite: true, resendsRest: true } as const
  const { outcomes } = planWrites(twins.disk, request)
  expect(new Set(outcomes)).toEqual(new Set(['deleted']))
  expect(cached(twins)).toBeLessThan(12)
})

test('a replay of short entries does not hold all the large records that they change', async () => {
  const twins = await withLargeRecords()
  const before = twins.database.afterCrash()
  const call = await sessionOf(twins)
  for (const key of KEYS) await call(key, 'later', ['other', 60_000])
  const sizes: number[] = []
  twins.database = before
  await twins.crash(() => twins.disk.onRecord(() => sizes.push(cached(twins))))
  expect(sizes.length).toBeGreaterThanOrEqual(KEYS.length)
  expect(Math.max(...sizes)).toBeLessThan(0.75 * KEYS.length)
})

test("a command does not rewrite the list of its record's charged users", async () => {
  const twins = await TwinShards.of(program, 1)
  const limited = { bytesMax: 1e9 }
  const calls = []
  for (let user = 1; user <= 200; user++) {
    calls.push(await sessionOf(twins, `${user}`))
    await calls.at(-1)!('room', 'set', ['x'.repeat(8 * user)], limited)
  }
  await twins.flush()
  const list = (): unknown => [...twins.database.values].find(([key]) => /\/dc/.test(key))![1]
  const before = list()
  await calls[0]!('room', 'set', ['x'.repeat(2_000)], limited)
  await twins.flush()
  expect(list()).toBe(before)
  // Equal charges shrink in the same order on both shards.
  await calls[1]!('room', 'set', ['x'.repeat(800)], limited)
  await expectEqualSnapshots(twins)
})
