// A shard on disk with a tiny cache gives the same responses, log entries, snapshots and indexes as a shard in memory,
// through crashes, migrations and exchanged snapshots. DIFFERENTIAL_SEEDS sets the number of runs, and SOAK_SEED the first.
// With an odd seed, the shard on disk preloads its records.
import { setImmediate } from 'node:timers/promises'
import { createRandom, decodeUtf8 } from '@quorate/core'
import type { Random } from '@quorate/core'
import { SeekingDatabase } from '@quorate/test-support/storage/seeking-database'
import { assert, expect, test } from 'vitest'
import type { Batch } from '../../src/program/batches/batch.ts'
import { callKeysOf } from '../../src/program/calls/call-keys.ts'
import type { DiskRecords } from '../../src/program/disk/disk-records.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import type { ProgramMachine } from '../../src/program/state/machine.ts'
import { entryEncoder } from '../../src/program/store/indexes/index-entries.ts'
import { documentTextForCopy } from '../../src/program/store/records/document-text.ts'
import { documentForCopy } from '../../src/program/store/records/record-document.ts'
import { RecordFeed } from '../../src/program/store/records/record-feed.ts'
import type { KeyScan } from '../../src/program/store/records/record-index.ts'
import { timerRows } from '../../src/program/store/timers/timer-rows.ts'
import { TwinShards, builderOf, linesOf, textsOf } from './twin-shards.ts'

const FIRST = Number(process.env['SOAK_SEED'] ?? 1)
const SEEDS = Array.from(
  { length: Number(process.env['DIFFERENTIAL_SEEDS'] ?? 8) },
  (_, at) => FIRST + at,
)
const [KEYS, STEPS, CRASH_EVERY, EXCHANGE_EVERY] = [900, 4_000, 500, 1_500]
const TEXTS = [
  '',
  'plain',
  'é"\\\n\t',
  '漢字😀',
  '\ud800',
  '\0',
  '[1,"k",{}]',
  '__proto__',
  '7',
  '0',
]
/** The longest key, user name and idempotency key, of a character that JSON escapes as six. */
const LONGEST = '\u0002'.repeat(1_024)
const INDEXES = {
  byCount: ['count', 'bag.plain'],
  byItem: ['list[]', 'count'],
  byAdded: ['added.x', 'bag.first'],
}

interface State {
  count: number
  bag: Record<string, unknown>
  list: unknown[]
  big?: unknown
}
interface Context {
  readonly exists: boolean
  schedule(id: string, delayMs: number, name: string, value: unknown): void
  cancel(id: string): boolean
  task(name: string, args: unknown[], outcome: object): string
  delete(): void
}
type Request = Parameters<Batch['run']>[0]

const commands = {
  set: (state: State, name: string, value: unknown) => void (state.bag[name] = value),
  unset: (state: State, name: string) => delete state.bag[name],
  count: (state: State) => ++state.count,
  push: (state: State, value: unknown) => state.list.push(value),
  shift: (state: State) => state.list.shift(),
  look: (state: State) => Object.keys(state.bag),
  fail(state: State) {
    throw new Error(`refused ${++state.count}`)
  },
  grow: (state: State, length: number) => void (state.big = 'x😀'.repeat(length)),
  many: (state: State, length: number) =>
    void (state.big = Array.from({ length }, (_, at) => at % 3)),
  later(this: Context, _: State, ...timer: Parameters<Context['schedule']>) {
    this.schedule(...timer)
  },
  cancel(this: Context, _: State, id: string) {
    return this.cancel(id)
  },
  task(this: Context, _: State, value: unknown) {
    return this.task('work', [value], { done: 'push' })
  },
  remove(this: Context) {
    this.delete()
  },
}
const queries = {
  all(this: Context, state: State) {
    return [state, this.exists]
  },
}

function release(version: number): Program {
  const initial = { count: 0, bag: {}, list: [], ...(version > 1 && { added: { x: 1 } }) }
  const migrate = (state: State): void => {
    if (state.count === 1 || state.list.length === 1) throw new Error('not migrated')
    state.count *= 10
  }
  return {
    ...programOf({ initial, commands, queries }, 'perKey'),
    version,
    hasContext: true,
    migrations: { ...(version > 1 && { 2: migrate }), ...(version > 2 && { 3: null }) },
    idempotencyWindowMs: 30_000,
    indexes: INDEXES,
  }
}

const sorted = (items: Iterable<unknown>): string[] =>
  Array.from(items, (item) => JSON.stringify(item)).sort()

async function drained<T>(scan: Iterable<T | Promise<void>>): Promise<T[]> {
  const items: T[] = []
  for (const item of scan) {
    if (item instanceof Promise) await item
    else items.push(item)
  }
  return items
}

async function feedOf(machine: ProgramMachine): Promise<string[]> {
  const feed = new RecordFeed(machine, () => 0)
  let text = ''
  while (feed.isScanning) {
    text += feed.read(1e9)
    await feed.loading
  }
  feed.close()
  return text.split('\n').sort()
}

class Run {
  readonly seen = {
    timers: 0,
    unloadedTimers: 0,
    expired: 0,
    replayed: 0,
    slowSnapshots: 0,
    failed: 0,
    incompleteIndexes: 0,
    listedEntries: 0,
    swept: 0,
    rowsAhead: 0,
    exported: 0,
    overtakenLoads: 0,
  }
  readonly #twins: TwinShards
  readonly #random: Random
  readonly #callers: { readonly user: string | undefined; readonly session: string }[] = []
  #seq = 0
  #version = 1
  /** A snapshot on disk that is read while the records change, and the lines that it must have. */
  #slow: { readonly expected: string[]; readonly lines: AsyncIterator<Uint8Array> } | undefined
  /** A sweep on disk that advances while the records change. */
  #sweep: KeyScan | undefined

  constructor(twins: TwinShards, random: Random) {
    this.#twins = twins
    this.#random = random
  }

  async run(): Promise<void> {
    const twins = this.#twins
    for (const user of [undefined, 'kim', 'lou', LONGEST]) {
      const response = await this.#request({ type: 'open', nonce: 1, user })
      this.#callers.push({ user, session: (JSON.parse(response) as { value: string }).value })
    }
    for (let count = 0; count < KEYS; count++) await this.#call('set', 'first', this.#value())
    for (let step = 1; step <= STEPS; step++) {
      twins.nowMs += this.#random.below(60)
      await this.#step()
      if (step % 40 === 0) await this.#readSlowly()
      if (step % 50 === 0) await this.#buildDuringCall()
      if (step % 20 === 0) await this.#sweepDuringCall()
      if (step % 100 === 10) await this.#exportAndImport()
      if (step % 97 === 0) await this.#writeDuringLoad()
      if (step % 125 === 0) await this.#compareIndexes()
      if (step % CRASH_EVERY !== 0) continue
      this.#slow = this.#sweep = undefined
      this.seen.replayed += await twins.crash()
      await this.#compareAll()
      if (step % EXCHANGE_EVERY !== 0) continue
      await twins.exchange(release(++this.#version))
      await twins.append({ ...twins.memory.declaration, type: 'raise' })
      await this.#compareAll()
    }
    await twins.build()
    await this.#compareIndexes()
    await this.#reshard()
  }

  /** Copies the shard on disk into two new shards while commands change it, as a reshard does. */
  async #reshard(): Promise<void> {
    const { disk, memory } = this.#twins
    const added = await TwinShards.of(disk.program, 1, {
      shard: 0,
      shardOf: () => 0,
      isAdded: true,
    })
    const feed = new RecordFeed(disk, () => 0)
    let [piece, rest] = [0, '']
    await added.append({ type: 'receive', token: 'a' })
    do {
      await Promise.all([feed.loading, feed.isScanning && piece % 4 === 0 && this.#step()])
      const lines = (rest + feed.read(20_000)).split('\n')
      rest = lines.pop()!
      const areNew = feed.isScanning || undefined
      const text = lines.map((line) => `${line.slice('0 '.length)}\n`).join('')
      await added.append({ type: 'install', token: 'a', piece: ++piece, areNew }, text)
      if (piece === 50) await added.crash()
    } while (feed.isScanning || feed.backlog > 0)
    feed.close()
    const declared = { version: this.#version, initial: disk.program.initial }
    await added.append({ type: 'own', copy: { token: 'a', pieces: piece }, declared })
    assert.deepEqual(await feedOf(added.disk), await feedOf(memory))
    await added.build()
    const copy = new Run(added, this.#random)
    copy.#version = this.#version
    await copy.#compareAll()
    await copy.#compareIndexes()
    assert.isAbove(copy.seen.listedEntries, 0)
  }

  /** Reads one page of a sweep while a command runs, and migrates the previous page in one batch. */
  async #sweepDuringCall(): Promise<void> {
    const twins = this.#twins
    const { records, program } = twins.disk
    const sweep = (this.#sweep ??= records.keysToSweep(this.#version, program))
    const keys: string[] = []
    let next = sweep.next()
    for (; typeof next.value === 'string'; next = sweep.next()) keys.push(next.value)
    if (next.done === true) this.#sweep = undefined
    await Promise.all([next.value, this.#call('count')])
    const { ahead } = (records as DiskRecords).members
    this.seen.rowsAhead += keys.filter((key) => ahead.get(key) !== undefined).length
    await twins.batch((batch) => keys.map((key) => batch.run({ type: 'migrate', key })))
    this.seen.swept += keys.length
  }

  /** Lists keys, lets commands overtake the listing, and copies the records to other keys in one batch. */
  async #exportAndImport(): Promise<void> {
    const twins = this.#twins
    const keys: string[] = []
    for (const key of twins.disk.records.sortedKeys(this.#key(), 8)!) {
      if (typeof key !== 'string') await key
      else if (keys.push(key) === 8) break
    }
    const [key = ''] = keys
    for (const state of [null, { count: 2, bag: {}, list: [] }])
      await this.#request({ type: 'write', overwrite: true, documents: [{ key, state }] })
    const documents = keys.flatMap((each) => {
      const record = twins.memory.records.get(each)
      const text = twins.equal(({ records }) => documentTextForCopy(each, records))
      assert.strictEqual(text, record?.state && JSON.stringify(documentForCopy(each, record)))
      return text === undefined ? [] : [{ ...JSON.parse(text), key: this.#key() } as object]
    })
    await this.#request({ type: 'write', overwrite: true, documents })
    this.seen.exported += documents.length
  }

  /** Changes, deletes and commits records while an iterator reads them. Later steps evict and read those records. */
  async #writeDuringLoad(): Promise<void> {
    const twins = this.#twins
    const { database, disk } = twins
    if (!(database instanceof SeekingDatabase)) return
    await twins.flush()
    const keys = Array.from({ length: 8 }, () => this.#key())
    database.onSeek = () => setImmediate()
    const loading = disk.records.preload(keys)
    await setImmediate()
    // Changes of cached records are applied without waiting for the iterator.
    for (const key of keys) disk.records.get(key)
    for (const [at, key] of keys.slice(0, 4).entries()) {
      const state = at === 0 ? null : { count: at + 1, bag: {}, list: [] }
      const documents = [{ key, version: this.#version, state }]
      await this.#request({ type: 'write', overwrite: true, documents })
    }
    await Promise.all([twins.flush(), loading])
    database.onSeek = () => undefined
    assert.isAtMost(database.overlappedWritesMax, 1)
    this.seen.overtakenLoads += database.overlappedWritesMax
    for (const key of keys) twins.equal(({ records }) => records.peek(key)[0])
  }

  /** Steps are rare, so that a build lasts through many commands and a crash. */
  async #buildDuringCall(): Promise<void> {
    const { disk, memory } = this.#twins
    await Promise.all([builderOf(disk).step(), builderOf(memory).step(), this.#call('count')])
  }

  /** An index that answers has the entries of what queries see, or of the stored state if the migration fails. */
  async #compareIndexes(): Promise<void> {
    const { disk, memory } = this.#twins
    const states = [...memory.records.keys()]
      .filter((key) => memory.records.has(key))
      .map((key) => {
        const response = memory.answer({ name: 'all', args: [], key })
        const { value } = JSON.parse(response) as { value?: [Record<string, unknown>] }
        const state = value?.[0] ?? { ...memory.program.initial, ...memory.records.get(key)?.state }
        return [key, state] as const
      })
    for (const fields of Object.values(INDEXES)) {
      const encode = entryEncoder(fields)
      const all = states.flatMap(([key, state]) => encode(key, state)).sort()
      const [start = '', end = ''] = [this.#pick(all), this.#pick(all)].sort()
      const [reverse, limit] = [this.#random.below(2) === 0, 1 + this.#random.below(30)]
      const part = all.filter((entry) => start <= entry && entry < end)
      const expected = (reverse ? part.reverse() : part).slice(0, limit)
      for (const { indexes } of [memory.records, disk.records]) {
        const page = await indexes.list({ fields, start, end, reverse, limit })
        if (page === 'building') {
          this.seen.incompleteIndexes++
          continue
        }
        assert.deepEqual(page.keys, expected)
        const whole = await indexes.list({ fields, start: '', end: '\xff', reverse, limit: 1e6 })
        assert.deepEqual(whole, { keys: reverse ? all.toReversed() : all, next: undefined })
        assert.strictEqual(indexes.sizeOf(fields)[0], all.length)
        this.seen.listedEntries += all.length
      }
    }
  }

  async #step(): Promise<unknown> {
    const [twins, random, key] = [this.#twins, this.#random, this.#key()]
    const dice = random.below(1_000)
    if (dice < 200) return this.#call('set', this.#pick(TEXTS), this.#value())
    if (dice < 280) return this.#call('push', this.#value())
    if (dice < 500)
      return this.#call(
        this.#pick(['count', 'shift', 'look', 'fail', 'remove', 'unset']),
        this.#pick(TEXTS),
      )
    if (dice < 620) {
      const name = random.below(20) === 0 ? 'fail' : this.#pick(['push', 'remove'])
      return this.#call('later', this.#pick(['a', 'b']), random.below(40_000), name, this.#value())
    }
    if (dice < 630) return this.#call('cancel', 'a')
    if (dice < 640) return this.#call('task', this.#value())
    // Around the size of a snapshot's line.
    if (dice < 642) return this.#call('grow', 19_000 + random.below(4_000))
    if (dice < 644) return this.#call('many', 4_500 + random.below(1_500))
    if (dice < 840) return twins.equal((machine) => machine.answer({ name: 'all', args: [], key }))
    if (dice < 870)
      return twins.equal(({ records, timers, tasks }) => [
        records.get(key),
        records.size,
        timers.total,
        tasks.size,
      ])
    if (dice < 880) return this.#expireReceipts()
    if (dice < 900) {
      const state = random.below(5) === 0 ? null : { count: random.below(4), bag: {}, list: [] }
      return this.#request({
        type: 'write',
        overwrite: true,
        documents: [{ key, version: this.#version, state }],
      })
    }
    if (dice < 940) return this.#request({ type: 'migrate', key })
    if (dice >= 950) return this.#fireTimers()
    const [due] = twins.equal(({ tasks }) => sorted(tasks.due('work', twins.nowMs, Infinity)))
    const idempotencyKey = JSON.parse(due ?? '""') as string
    return this.#request({ type: 'task', step: 'succeed', idempotencyKey, lease: 'x', result: 1 })
  }

  #call(name: string, ...args: unknown[]): Promise<string> {
    const usual = this.#pick(this.#callers.slice(0, -1))
    const digit = this.#random.below(5) === 0 ? String(this.#random.below(10)) : undefined
    const key = this.#key()
    const caller = key === LONGEST ? this.#callers.at(-1)! : usual
    return this.#request({
      type: 'call',
      ...caller,
      ...(caller.user !== undefined && { bytesMax: 3e6 }),
      idempotencyKey: key === LONGEST ? digit?.padEnd(LONGEST.length, LONGEST) : digit,
      seq: ++this.#seq,
      floor: this.#seq,
      key,
      name,
      args,
    })
  }

  /** The growth of an operator's write is an estimate of the heap, in which replicas may differ. */
  async #request(request: object): Promise<string> {
    const text = JSON.stringify(request)
    const loading = this.#twins.disk.records.preload(callKeysOf([text]))
    if (loading !== undefined) await loading
    return this.#twins.batch((batch) =>
      batch.run(JSON.parse(text) as Request).replace(/,"growth":-?\d+}$/, '}'),
    )
  }

  /** Timers with equal times have no defined order, so the shard on disk chooses. Neither may have one left. */
  async #fireTimers(): Promise<void> {
    const { disk, memory, nowMs } = this.#twins
    this.seen.unloadedTimers = Math.max(this.seen.unloadedTimers, disk.timers.unloaded)
    for (let rounds = 0; disk.timers.wakeAt <= nowMs; rounds++) {
      assert.isBelow(rounds, 1_000, 'rounds until no timer is due')
      await disk.loadDue(nowMs)
      const [due] = disk.timers.due(nowMs, 1)
      if (due === undefined) continue
      assert.strictEqual(disk.timers.nextAt, memory.timers.nextAt)
      await this.#twins.batch((batch) => batch.fire(due.id, due.key))
      this.seen.timers++
    }
    assert.isAbove(memory.timers.nextAt, nowMs)
  }

  async #expireReceipts(): Promise<void> {
    const { disk, memory, nowMs } = this.#twins
    while (disk.callers.nextExpiry <= nowMs) {
      await disk.loadDue(nowMs)
      const ids = [...disk.callers.expired(nowMs)]
      for (const id of ids) {
        const [expiresAt] = memory.callers.get('receipts', id) as readonly [number, string, string]
        assert.isAtMost(expiresAt, nowMs)
      }
      const steps = JSON.stringify(ids.map((id) => ['row', 'receipts', id, null]))
      await this.#twins.append(
        { type: 'page', base: memory.requireLedger().revision },
        `${steps}\n`,
      )
      this.seen.expired += ids.length
    }
    assert.isAbove(memory.callers.nextExpiry, nowMs)
  }

  async #readSlowly(): Promise<void> {
    const { disk, memory } = this.#twins
    if (this.#slow === undefined) {
      const lines = (disk.snapshot() as AsyncIterable<Uint8Array>)[Symbol.asyncIterator]()
      this.#slow = { lines, expected: textsOf(await linesOf(memory.snapshot())) }
      return
    }
    const next = await this.#slow.lines.next()
    assert.strictEqual(next.done ? undefined : decodeUtf8(next.value), this.#slow.expected.shift())
    if (next.done !== true) return
    this.#slow = undefined
    this.seen.slowSnapshots++
  }

  async #compareAll(): Promise<void> {
    const twins = this.#twins
    const { disk, memory } = twins
    assert.deepEqual(
      textsOf(await linesOf(disk.snapshot())),
      textsOf(await linesOf(memory.snapshot())),
    )
    assert.deepEqual(await feedOf(disk), await feedOf(memory))
    assert.deepEqual(
      sorted(await drained(timerRows(disk, undefined))),
      sorted(timerRows(memory, undefined)),
    )
    const keys = [...memory.records.keys()].filter((key) => memory.records.has(key))
    assert.deepEqual(await drained(disk.records.sortedKeys('', 100)!), keys.sort())
    twins.equal(({ tree, callers }) => [
      tree.footprint,
      callers.receiptBytes,
      ...['kim', 'lou', LONGEST, null].map((user) => callers.bytesOf(user)),
    ])
    twins.equal(({ records, timers }) => [
      records.failed.size,
      records.countBehind(this.#version),
      timers.failures.summary.all.length,
    ])
    assert.deepEqual(
      sorted(await drained(disk.records.keysToSweep(this.#version, disk.program))),
      sorted(await drained(memory.records.keysToSweep(this.#version, memory.program))),
    )
    await this.#compareFailed()
    assert.isBelow(Object.keys(disk.state).length, memory.records.size / 2)
  }

  /** The shards may choose different examples. */
  async #compareFailed(): Promise<void> {
    const { disk, memory } = this.#twins
    const failed = [...memory.records.keys()].filter((key) => memory.records.get(key)?.failure)
    assert.deepEqual(
      await drained((disk.records as DiskRecords).members.derivedIds('f')),
      failed.sort(),
    )
    const { size, example } = disk.records.failed
    assert.deepEqual([size, example !== undefined], [failed.length, failed.length > 0])
    if (example === undefined) return
    assert.strictEqual(example.error, memory.records.get(example.key)?.failure?.error)
    this.seen.failed++
  }

  #key(): string {
    const n = this.#random.below(this.#random.below(4) === 0 ? 20 : KEYS)
    if (n <= TEXTS.length) return TEXTS[n] ?? LONGEST
    return n % 3 === 0 ? `${n}` : `${n % 7 === 1 ? TEXTS[n % TEXTS.length] : 'key'}/${n}`
  }

  #value(levels: number = 3): unknown {
    const random = this.#random
    const kind = random.below(levels > 0 ? 7 : 4)
    if (kind === 0) return this.#pick([null, true, false, 0, -1.5e-7, 1.8e21])
    if (kind < 4) return this.#pick(TEXTS).repeat(random.below(4))
    const members = Array.from({ length: random.below(4) }, () => this.#value(levels - 1))
    return kind === 4
      ? members
      : Object.fromEntries(members.map((member) => [this.#pick(TEXTS), member]))
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!
  }
}

test.each(SEEDS)('a shard on disk equals a shard in memory (SOAK_SEED=%i)', async (seed) => {
  const database = seed % 2 === 1 ? new SeekingDatabase() : undefined
  const twins = await TwinShards.of(release(1), seed, undefined, database)
  const run = new Run(twins, createRandom(seed).fork('steps'))
  await run.run()
  const unseen = Object.entries(run.seen).flatMap(([name, count]) => (count === 0 ? [name] : []))
  expect(unseen).toEqual(database === undefined ? ['overtakenLoads'] : [])
})
