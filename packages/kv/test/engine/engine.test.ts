// A store on another database: what its engine is asked, for how long streams of changes stay open, and what a
// transaction comes to where the engine can only compare and write.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import { pass, thrownBy, tracked, turn } from '@quorate/test-support/time/turns'
import type { Tracked } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { Feeds } from '../../src/engine/feeds.ts'
import { applyTransaction, foundKey } from '../../src/engine/index.ts'
import type { EngineStore, EngineWatch, Op } from '../../src/engine/index.ts'
import type { KvEvent, KvWatchOptions } from '../../src/index.ts'
import { decodeWatchPage } from '../../src/protocol/watch-page.ts'
import { add, bytes, put, read, remove, rewrite, touch } from '../support/machine.ts'
import { MachineEngine } from '../support/machine-engine.ts'

function open(): { engine: MachineEngine; store: EngineStore } {
  const engine = new MachineEngine()
  return { engine, store: engine.store() }
}

async function keysOf(entries: AsyncIterable<{ keyText(): string }>): Promise<string[]> {
  const keys: string[] = []
  for await (const entry of entries) keys.push(entry.keyText())
  return keys
}

describe('a store on an engine', () => {
  test('passes on the time limit and the signal of each call', async () => {
    const { engine, store } = open()
    const options = { timeoutMs: 1_234, signal: new AbortController().signal }
    await store.put('k', 'v', options)
    await store.get('k', options)
    await keysOf(store.scan(options))
    await store.status(options)
    expect(engine.calls.map(({ call }) => call)).toEqual(['transact', 'get', 'range', 'status'])
    for (const { timeoutMs, signal } of engine.calls) {
      expect([timeoutMs, signal === options.signal]).toEqual([1_234, true])
    }
    expect(engine.calls[0]?.what).toBe('put of "k"')
  })

  test.each([
    [undefined, false],
    ['linearizable', false],
    ['lease', false],
    ['follower', false],
    ['session', false],
    [{ maxStalenessMs: 5_000 }, false],
    ['local', true],
  ] as const)('reads with the consistency %j from any replica: %s', async (consistency, local) => {
    const { engine, store } = open()
    await store.get('k', { consistency })
    await keysOf(store.scan({ consistency }))
    expect(engine.calls.map((called) => called.local)).toEqual([local, local])
  })

  test('refuses a consistency that there is not, and an unknown option', async () => {
    const { engine, store } = open()
    await expect(store.get('k', { consistency: 'stale' as never })).rejects.toThrow(TypeError)
    await expect(store.get('k', { consistency: { maxStalenessMs: -1 } })).rejects.toThrow(
      /maxStalenessMs/,
    )
    expect(engine.calls).toEqual([])
    const unknown = thrownBy(() => engine.store({ callMax: 1 } as object))
    expect(unknown).toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('asks for lifetimes only where the caller does', async () => {
    const { engine, store } = open()
    await store.put('k', 'v', { ttlMs: 5_000 })
    for (const lifetimes of [true, false]) {
      const found = [await store.get('k', { lifetimes })]
      for await (const entry of store.scan({ lifetimes })) found.push(entry)
      expect(found.map((entry) => entry?.ttlMs)).toEqual(
        Array(2).fill(lifetimes ? 5_000 : undefined),
      )
      expect(engine.calls.slice(-2).map((called) => called.lifetimes)).toEqual([
        lifetimes,
        lifetimes,
      ])
    }
  })

  test('reads all pages of a scan at the revision of the first, and later calls at the newest', async () => {
    const { engine, store } = open()
    await store.put('a', 'v')
    const { version } = await store.put('b', 'v')
    engine.calls.length = 0
    await keysOf(store.scan({ pageEntries: 1 }))
    expect(engine.calls.map(({ revision }) => revision).slice(0, 2)).toEqual([undefined, version])
    engine.calls.length = 0
    await store.get('a')
    await store.get('a')
    await keysOf(store.scan())
    expect(engine.calls.map(({ revision }) => revision)).toEqual([undefined, undefined, undefined])
  })

  test('keeps to the operations and bytes of a transaction of the engine', async () => {
    const engine = Object.assign(new MachineEngine(), { opsMax: 2, transactionBytesMax: 1_000 })
    const store = engine.store()
    const steps = ['a', 'b', 'c', 'd', 'e'].map((key) => ({ type: 'put', key, value: '' }) as const)
    await store.batch(steps)
    await store.batch(steps, { atomic: true })
    expect(engine.calls.map(({ body }) => body?.success.length)).toEqual([2, 2, 1, 5])
    await expect(store.put('k', 'v'.repeat(1_000))).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      details: { limit: 1_000 },
    })
  })

  test('has at most callsMax calls under way, and failed ones do not count', async () => {
    const engine = new MachineEngine()
    const store = engine.store({ callsMax: 2 })
    const fail: ((error: Error) => void)[] = []
    engine.before = () => new Promise((_, reject) => fail.push(reject))
    const calls = [store.put('k', 'v'), keysOf(store.scan()), store.get('k')].map((call) =>
      tracked<unknown>(call),
    )
    await turn()
    expect(fail).toHaveLength(2)
    const refused = calls.filter(({ isDone }) => isDone)
    expect(refused).toMatchObject([{ error: { code: 'LIMIT_EXCEEDED', retryable: true } }])
    for (const reject of fail) reject(new QuorateError('OUTCOME_UNKNOWN', 'no answer'))
    await turn()
    expect(calls[0]?.error).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    engine.before = () => {}
    expect(await Promise.all([store.get('k'), store.get('k')])).toEqual([undefined, undefined])
  })

  test('has 65,536 calls under way by default', async () => {
    const { engine, store } = open()
    const never = new Promise<never>(() => {})
    engine.get = () => never
    for (let call = 1; call < 65_536; call++) void store.get('k')
    const [last, refused] = [tracked(store.get('k')), tracked(store.get('k'))]
    await turn()
    expect([last, refused]).toMatchObject([
      { isDone: false },
      { error: { code: 'LIMIT_EXCEEDED' } },
    ])
  })

  test('closes its engine once, ends its locks, and refuses calls from then on', async () => {
    const { engine, store } = open()
    const lock = await store.lock('job')
    expect(store.lifecycle).toBe('open')
    const closing = store.close()
    expect([store.lifecycle, lock?.signal.aborted]).toEqual(['closing', true])
    await Promise.all([closing, store[Symbol.asyncDispose]()])
    expect([store.lifecycle, engine.closes, engine.clock.pending]).toEqual(['closed', 1, 0])
    for (const call of [store.get('k'), store.put('k', 'v'), keysOf(store.watch())]) {
      await expect(call).rejects.toMatchObject({ code: 'CLOSED' })
    }
  })

  test('names the remedy for a backup', async () => {
    const { store } = open()
    await expect(store.backup()[Symbol.asyncIterator]().next()).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringMatching(/on memo .* use memo dump$/),
    })
  })
})

describe('a watch on an engine', () => {
  function watching(
    store: EngineStore,
    options: KvWatchOptions = {},
  ): { events: KvEvent[]; end: Tracked<void>; stop: AbortController } {
    const events: KvEvent[] = []
    const stop = new AbortController()
    const run = async (): Promise<void> => {
      for await (const event of store.watch({ ...options, signal: stop.signal })) events.push(event)
    }
    return { events, end: tracked(run()), stop }
  }

  test('goes on for minutes on one stream, with and without changes, and leaves no timer', async () => {
    const { engine, store } = open()
    const { events, end, stop } = watching(store)
    for (const key of ['a', 'b', 'c']) {
      await turn()
      await store.put(key, 'v')
      await pass(engine.clock, 63_000, 7_000)
    }
    expect(end).toEqual({ isDone: false })
    expect(events.map((event) => event.keyText())).toEqual(['a', 'b', 'c'])
    expect(engine.watches).toHaveLength(1)
    stop.abort()
    await turn()
    expect(end).toEqual({ isDone: true, value: undefined })
    expect([engine.watches[0]?.signal.aborted, engine.clock.pending]).toEqual([true, 0])
  })

  test('begins at the newest revision or at a token, for a key or a prefix', async () => {
    const { engine, store } = open()
    await store.put('k', 'old')
    const [ofKey, ofPrefix] = [{ key: 'k', previous: true }, { prefix: 'k' }].map((options) =>
      watching(store, options),
    )
    await turn()
    for (const key of ['k', 'k2', 'l']) await store.put(key, 'new')
    await turn()
    expect(ofKey?.events.map(({ previous }) => previous?.text())).toEqual(['old'])
    expect(ofPrefix?.events.map((event) => event.keyText())).toEqual(['k', 'k2'])
    const resumed = watching(store, { after: ofPrefix?.events[0]?.token })
    await turn()
    expect(resumed.events.map((event) => event.keyText())).toEqual(['k2', 'l'])
    const asked = engine.watches.map(({ prefix, exact, before }) => [
      decodeUtf8(prefix),
      exact,
      before,
    ])
    expect(asked).toEqual([
      ['k', true, true],
      ['k', false, false],
      ['', false, false],
    ])
  })

  test('lets its stream release what it holds, also where it is left at a change', async () => {
    const { engine, store } = open()
    let streams = 0
    const watch = engine.watch.bind(engine)
    engine.watch = async function* (options) {
      streams++
      try {
        yield* watch(options)
      } finally {
        streams--
      }
    }
    const events = store.watch()[Symbol.asyncIterator]()
    const first = events.next()
    await turn()
    await store.put('k', 'v')
    await first
    expect(streams).toBe(1)
    await events.return?.()
    await turn()
    expect(streams).toBe(0)
  })

  test('ends with the error of its stream', async () => {
    const { engine, store } = open()
    let stream: AbortSignal | undefined
    const next = (): Promise<never> => Promise.reject(new QuorateError('COMPACTED', 'too old'))
    engine.watch = ({ signal }) => {
      stream = signal
      return { [Symbol.asyncIterator]: () => ({ next }) } as never
    }
    await expect(keysOf(store.watch())).rejects.toMatchObject({ code: 'COMPACTED' })
    expect([stream?.aborted, engine.clock.pending]).toEqual([true, 0])
  })
})

describe('a stream between two polls', () => {
  const signal = new AbortController().signal
  const poll: EngineWatch = { after: 1, prefix: bytes(''), exact: false, before: false, signal }

  async function parked(): Promise<{ engine: MachineEngine; feeds: Feeds }> {
    const engine = new MachineEngine()
    const feeds = new Feeds(engine, engine.clock)
    const page = feeds.poll(poll, 100)
    await pass(engine.clock, 100)
    expect(decodeWatchPage(await page)).toEqual({ revision: 1, changes: [] })
    return { engine, feeds }
  }

  test('keeps a change that comes meanwhile', async () => {
    const { engine, feeds } = await parked()
    const { version } = await engine.store().put('k', 'v')
    await turn()
    const page = feeds.poll(poll, 100)
    await pass(engine.clock, 100)
    expect(decodeWatchPage(await page)).toMatchObject({ revision: version, changes: [{}] })
    feeds.close()
  })

  test('is ended after 30 seconds, and with the store', async () => {
    const [idle, closed] = [await parked(), await parked()]
    const hasEnded = ({ engine }: typeof idle): unknown => engine.watches[0]?.signal.aborted
    idle.engine.clock.advance(29_999)
    expect(hasEnded(idle)).toBe(false)
    idle.engine.clock.advance(1)
    closed.feeds.close()
    expect([hasEnded(idle), hasEnded(closed), closed.engine.clock.pending]).toEqual([true, true, 0])
  })

  test('is not kept where the store is closed while a change is on its way to the poll', async () => {
    const { engine, feeds } = await parked()
    await engine.store().put('k', 'v')
    const page = feeds.poll(poll, 100)
    feeds.close()
    await page
    expect([engine.watches[0]?.signal.aborted, engine.clock.pending]).toEqual([true, 0])
  })

  test.each([
    { after: 0 },
    { prefix: bytes('k') },
    { exact: true },
    { before: true },
    { signal: new AbortController().signal },
  ])('is not continued by a poll with another %o', async (other) => {
    const { engine, feeds } = await parked()
    const page = feeds.poll({ ...poll, ...other }, 100)
    await pass(engine.clock, 100)
    await page
    expect(engine.watches).toHaveLength(2)
    feeds.close()
  })
})

describe('a transaction on values that were read', () => {
  const found = new Map([
    [foundKey(bytes('plain')), { version: 3, value: bytes('1'), ttlMs: 0 }],
    [foundKey(bytes('brief')), { version: 4, value: bytes('2'), ttlMs: 500 }],
    [foundKey(bytes('text')), { version: 5, value: bytes('x'), ttlMs: 0 }],
  ])
  const run = (...success: Op[]): ReturnType<typeof applyTransaction> =>
    applyTransaction({ comparisons: [], success, failure: [] }, found, 9)
  const write = (key: string, value: string | undefined, ttlMs: number | 'keep'): object => ({
    key: bytes(key),
    value: value === undefined ? undefined : bytes(value),
    ttlMs,
  })

  test.each([
    ['a put ends a lifetime', [put('brief', 'v')], [write('brief', 'v', 0)]],
    ['a put sets one', [put('plain', 'v', 1)], [write('plain', 'v', 1)]],
    ['a rewrite keeps one', [rewrite('brief', 'v')], [write('brief', 'v', 'keep')]],
    ['a sum keeps one', [add('brief', 5)], [write('brief', '7', 'keep')]],
    ['a sum makes none', [add('plain', 5)], [write('plain', '6', 0)]],
    ['a touch keeps the value', [touch('brief', 70)], [write('brief', '2', 70)]],
    ['a delete has no value', [remove('brief')], [write('brief', undefined, 0)]],
    ['a key is written once', [put('new', '1', 70), add('new', 1)], [write('new', '2', 70)]],
    ['absent keys stay so', [touch('new', 70), remove('new'), read('plain')], []],
  ])('%s', (_, ops, writes) => {
    expect(run(...ops).writes).toEqual(writes)
  })

  test('shows its own writes with the given revision, and the others with theirs', () => {
    expect(run(put('new', 'v'), read('new'), read('plain')).results).toMatchObject([
      { type: 'put' },
      { found: { version: 9 } },
      { found: { version: 3 } },
    ])
  })

  test.each([
    [4, true, 'yes'],
    [3, false, 'no'],
  ])('compares with version %d', (version, succeeded, key) => {
    const comparisons = [{ on: 'version', key: bytes('brief'), relation: '=', version }] as const
    const body = { comparisons, success: [put('yes', '')], failure: [put('no', '')] }
    expect(applyTransaction(body, found, 9)).toMatchObject({
      succeeded,
      writes: [write(key, '', 0)],
    })
  })

  test('refuses to increment what is no integer', () => {
    expect(thrownBy(() => run(add('text', 1)))).toMatchObject({ code: 'INVALID_ARGUMENT' })
  })
})

test('an engine gets each value in a buffer of its own', async () => {
  const engine = new MachineEngine()
  const put = { type: 'put', key: 'k', value: new Uint8Array(100) } as const
  await engine.store().transact({ do: [put, put, put] })
  const ops = engine.calls[0]?.body?.success
  expect(ops?.map((op) => 'value' in op && op.value.buffer.byteLength)).toEqual([100, 100, 100])
})
