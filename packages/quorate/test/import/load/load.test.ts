// Loading: keys come out as the template says, the last record of a key wins, bad ones are told of or left
// out, and an early end says how to go on.
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createRandom, flatKey } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import type { SourceItem, SourceRecord } from '../../../src/import/files/source-record.ts'
import { compileEntry } from '../../../src/import/load/entries.ts'
import type { EntryOptions } from '../../../src/import/load/entries.ts'
import { LeftOut, leftOutPath } from '../../../src/import/load/left-out.ts'
import { loadRecords } from '../../../src/import/load/load.ts'
import type { LoadOptions } from '../../../src/import/load/load.ts'
import { RepeatedKeys } from '../../../src/import/load/repeated-keys.ts'
import { compileTemplate, compileTupleTemplate } from '../../../src/import/load/template.ts'

function recordOf(fields: Record<string, unknown>, number = 7): SourceRecord {
  const text = JSON.stringify(fields)
  return { number, line: number, fields, value: text, text }
}

describe('compileTemplate', () => {
  const record = recordOf({ country: 'PL', id: 12, ok: true, list: [], none: null, empty: '' })
  it('fills in fields and the number', () => {
    expect(compileTemplate('city/{country}/{id}-{ok}/{#}')(record)).toBe('city/PL/12-true/7')
  })
  it('finds names in any letter case, where that leaves one', () => {
    expect(compileTemplate('{Country}/{ID}')(record)).toBe('PL/12')
    expect(() => compileTemplate('{ID}')(recordOf({ id: 1, Id: 2 }))).toThrow('no field "ID"')
    expect(compileTemplate('{Id}')(recordOf({ id: 1, Id: 2 }))).toBe('2')
    expect(compileTemplate('{größe in}')(recordOf({ 'Gro\u0308ße\u00a0in': 3 }))).toBe('3')
  })
  it('takes bytes that are no text', () => {
    expect(compileTemplate('{key}')(recordOf({ key: { base64: '/wA=' } }))).toEqual(
      Buffer.of(255, 0),
    )
    expect(compileTemplate('a{key}')(recordOf({ key: { base64: '/w==' } }))).toEqual(
      Buffer.from('a\xff', 'latin1'),
    )
  })
  it.each([
    ['{missing}', 'it has no field "missing"; there is country, id, ok, list, none, empty'],
    ['{toString}', 'it has no field "toString"'],
    ['{__proto__}', 'it has no field "__proto__"'],
    ['{list}', 'its field "list" holds no text, number or boolean'],
    ['{none}', 'its field "none" holds null'],
    ['user/{empty}', 'it has nothing in "empty", of which its key is made'],
  ])('refuses %s', (template, message) => {
    expect(() => compileTemplate(template)(record)).toThrow(message)
  })
  it('follows a path unless a field has that name, and suggests nested fields', () => {
    const nested = recordOf({ _id: { $oid: 'x' }, a: { b: 1, 'c.d': [5] }, 'a.b': 2 })
    expect(compileTemplate('{_id.$oid}/{a.b}/{A.c.d.0}')(nested)).toBe('x/2/5')
    for (const template of ['{_id}', '{_id.oid}', '{_id.constructor}'])
      expect(() => compileTemplate(template)(nested)).toThrow(' _id.$oid')
  })
  it('refuses an open brace', () => {
    expect(() => compileTemplate('a{b')).toThrow('brace')
    expect(() => compileTemplate('a}b')).toThrow('brace')
  })
})

describe('compileTupleTemplate', () => {
  it('makes strings of quoted fields and numbers of the others', () => {
    const keyOf = compileTupleTemplate('["n", 1, "{text}", "{empty}", "{id}", {id}, {#}]')
    expect(keyOf(recordOf({ text: '","\x01', empty: '', id: '12' }))).toBe(
      flatKey(['n', 1, '","\x01', '', '12', 12, 7]),
    )
  })
  it.each(['', '1,5', '0x10', '9007199254740993'])('refuses the number %j', (id) => {
    expect(() => compileTupleTemplate('[{#},{id}]')(recordOf({ id }))).toThrow('must be a number')
  })
  it.each(['a/{id}', '[]', '[[{id}]]'])('refuses the template %s', (template) => {
    expect(() => compileTupleTemplate(template)).toThrow('must be a JSON array')
  })
})

it('RepeatedKeys counts exactly until it is full, and then a lower bound', () => {
  const repeated = new RepeatedKeys(100)
  for (let at = 0; at < 250; at++) repeated.add(Uint8Array.of(at % 100))
  expect(repeated).toMatchObject({ count: 150, isExact: true })
  for (const key of [200, 200, 1]) repeated.add(Uint8Array.of(key))
  expect(repeated).toMatchObject({ count: 151, isExact: false })
})

describe('compileEntry', () => {
  const entryOf = (options: EntryOptions, fields: Record<string, unknown>): unknown => {
    const { key, value, ttlMs } = compileEntry(options)(recordOf(fields))
    return [Buffer.from(key).toString(), Buffer.from(value).toString(), ttlMs]
  }
  it('makes the value of the record or of a field, and takes lifetimes', () => {
    expect(entryOf({ key: 'k' }, { a: 1 })).toEqual(['k', '{"a":1}', undefined])
    expect(entryOf({ key: '{a}', value: 'b', ttl: 'c' }, { a: 1, b: 'x', c: '500' })).toEqual([
      '1',
      'x',
      500,
    ])
  })
  it('keeps all digits of large integers', () => {
    expect(entryOf({ key: '{a}', value: 'a' }, { a: 1e21 })).toEqual([
      '1000000000000000000000',
      '1000000000000000000000',
      undefined,
    ])
  })
  it('refuses a table without the column of lifetimes', () => {
    const row: SourceRecord = { ...recordOf({ id: '1', ttl: '5' }), isRow: true }
    expect(() => compileEntry({ key: '{id}', ttl: 'tttl' })(row)).toThrow('no field "tttl"')
    expect(compileEntry({ key: '{id}', ttl: 'tttl' })(recordOf({ id: 1 })).ttlMs).toBeUndefined()
  })
  it('knows the lifetimes of lines that scan has written', () => {
    const line = { key: 'a', value: 'b', version: 3, ttlMs: 900 }
    expect(entryOf({ key: '{key}', value: 'value' }, line)).toEqual(['a', 'b', 900])
    const lost = { ...line, key: 'M\ufffdller' }
    expect(entryOf({ key: '{key}', value: 'value' }, lost)).toEqual(['M\ufffdller', 'b', 900])
    expect(entryOf({ key: '{key}', value: 'value' }, { ...line, more: 1 })).toEqual([
      'a',
      'b',
      undefined,
    ])
  })
  it.each<[EntryOptions, Record<string, unknown>, string]>([
    [{ key: '{a}' }, { a: 'x'.repeat(4_097) }, 'its key has 4097 bytes; a key has at most 4096'],
    [
      { key: 'k' },
      { a: 'ü'.repeat(600_000) },
      'its value has 1200008 bytes; a value has at most 1040384',
    ],
    [{ key: '{a}' }, { a: '\ud83d' }, 'lone surrogate'],
    [{ key: '{a}' }, { a: 'M\ufffdller' }, 'its key holds U+FFFD'],
    [{ key: 'k', value: 'a' }, { a: { base64: 'AA==', type: 'x' } }, 'its field "a" holds no text'],
    [{ key: 'k', value: 'a' }, { a: { base64: 'AAAAA' } }, 'its field "a" holds no text'],
    [{ key: 'k', ttl: 'a' }, { a: -1 }, 'its field "a" holds no number of milliseconds from 1'],
  ])('refuses what a host would refuse: %j', (options, fields, message) => {
    expect(() => compileEntry(options)(recordOf(fields))).toThrow(message)
  })
})

async function* items(all: Iterable<SourceItem>): AsyncGenerator<SourceItem> {
  yield* all
}

const options: LoadOptions = {
  entryOf: compileEntry({ key: '{k}', value: 'v' }),
  inFlight: 16,
  timeoutMs: 1_000,
  onBad: ({ problem }) => {
    throw new Error(problem)
  },
}

/** A store whose writes end in another order than they began. */
function slowStore(seed: number, failAt?: string) {
  const random = createRandom(seed)
  const stored = new Map<string, string>()
  const state = { stored, underWay: 0, most: 0 }
  const put = async (key: unknown, value: unknown): Promise<{ version: number }> => {
    state.most = Math.max(state.most, ++state.underWay)
    for (let turns = random.below(8); turns > 0; turns--) {
      await new Promise((resolve) => setImmediate(resolve))
    }
    state.underWay--
    if (String(value) === failAt) throw new Error('refused')
    stored.set(String(key), String(value))
    return { version: 1 }
  }
  return { ...state, state, put }
}

describe('loadRecords', () => {
  const log = (count: number, keys: number): SourceRecord[] =>
    Array.from({ length: count }, (_, at) =>
      recordOf({ k: `k${at % keys}`, v: `v${at + 1}` }, at + 1),
    )

  it('leaves the last record of each key, whichever write ends first', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const store = slowStore(seed)
      const done = await loadRecords(store, items(log(200, 5)), options)
      expect(done).toMatchObject({ read: 200, acknowledged: 200, skipped: 0, next: 201 })
      expect(Object.fromEntries(store.stored), `seed ${seed}`).toEqual(
        Object.fromEntries([0, 1, 2, 3, 4].map((key) => [`k${key}`, `v${196 + key}`])),
      )
      expect(store.state.most).toBeGreaterThan(1)
      expect(store.state.most).toBeLessThanOrEqual(16)
    }
  })

  it('keeps to the bytes under way', async () => {
    const store = slowStore(1)
    await loadRecords(store, items(log(50, 50)), { ...options, inFlightBytesMax: 10 })
    expect(store.stored.size).toBe(50)
    expect(store.state.most).toBeLessThanOrEqual(3)
  })

  it('ends with the first failure, and goes on from there with the same outcome', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const all = log(100, 7)
      const store = slowStore(seed, 'v50')
      const failure = await loadRecords(store, items(all), options).catch((error: unknown) => error)
      expect(failure).toMatchObject({ cause: new Error('refused') })
      const { next } = (failure as { progress: { next: number } }).progress
      expect(next).toBeLessThanOrEqual(50)
      expect(store.state.underWay).toBe(0)
      const again = slowStore(seed)
      for (const [key, value] of store.stored) again.stored.set(key, value)
      await loadRecords(again, items(all), { ...options, from: next })
      expect(again.stored.get('k1'), `seed ${seed}`).toBe('v100')
      expect(again.stored.size).toBe(7)
    }
  })

  it('ends where it is interrupted, after the writes under way', async () => {
    const controller = new AbortController()
    const store = slowStore(3)
    const done = await loadRecords(store, items(log(100, 100)), {
      ...options,
      signal: controller.signal,
      onProgress: ({ acknowledged }) => acknowledged === 20 && controller.abort(),
    })
    expect(done.next).toBe(done.read + 1)
    expect(store.stored.size).toBe(done.read)
    expect(done.read).toBeLessThan(100)
  })

  it('leaves out what is no record, in a file that can be loaded once it is put right', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'quorate-load-'))
    try {
      const path = join(folder, 'a.skipped.csv')
      const said: string[] = []
      const leftOut = new LeftOut(path, (line) => void said.push(line), 2)
      leftOut.startWith({ separator: ';', quotes: true, names: ['k', 'v;w'] })
      const bad = { number: 2, line: 3, problem: 'it has 1 cell', text: 'x', isFatal: false }
      const done = await loadRecords(
        slowStore(1),
        items([...log(1, 1), bad, recordOf({ k: 1 }, 3)]),
        {
          ...options,
          onBad: () => {},
          onLeftOut: (record) => leftOut.add(record),
        },
      )
      expect(done).toMatchObject({ acknowledged: 1, skipped: 2, next: 4 })
      expect(leftOut.close()).toBe(path)
      expect(await readFile(path, 'utf8')).toBe('\uFEFF\nk;"v;w"\nx\n{"k":1}\n')
      expect(said).toEqual([
        'line 3 is left out: it has 1 cell',
        'line 3 is left out: it has no field "v"; there is k',
      ])
    } finally {
      await rm(folder, { recursive: true })
    }
  })

  it('leaves out each bad record once, also where a load is continued', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const all = log(100, 100).map((record): SourceItem => {
        const { number, line, text } = record
        const isBad = number % 3 === 0
        return isBad ? { number, line, text, problem: 'bad', isFatal: false } : record
      })
      const leftOut: number[] = []
      const skipping = {
        ...options,
        onBad: () => {},
        onLeftOut: ({ number }: { readonly number: number }) => void leftOut.push(number),
      }
      const failure = await loadRecords(slowStore(seed, 'v50'), items(all), skipping).catch(
        (error: unknown) => error,
      )
      const { next } = (failure as { progress: { next: number } }).progress
      await loadRecords(slowStore(seed), items(all), { ...skipping, from: next })
      expect(leftOut, `seed ${seed}`).toEqual(Array.from({ length: 33 }, (_, at) => 3 * at + 3))
    }
  })

  it('goes on with the same record where it ends before that was reached', async () => {
    const controller = new AbortController()
    controller.abort()
    const { signal } = controller
    const done = await loadRecords(slowStore(1), items(log(9, 9)), { ...options, from: 7, signal })
    expect(done).toMatchObject({ acknowledged: 0, next: 7 })
  })

  it('names that file after the one that it comes from', () => {
    expect(['a.csv', 'a.json', 'dir/b.ndjson.gz', '-', '/c'].map(leftOutPath)).toEqual([
      'a.skipped.csv',
      'a.skipped.ndjson',
      'dir/b.skipped.ndjson',
      'input.skipped.txt',
      '/c.skipped',
    ])
  })
})
