// Definitions of indexes, and the requests and cursors that read them, are validated and bounded.
import { encodeUtf8 } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { entryEncoder } from '@quorate/runtime/internal'
import { expect, test } from 'vitest'
import { defineStore } from '../../src/index.ts'
import { cursorsOf, planOf, shardsWith } from '../../src/store/keys/each-plan.ts'
import { checkedEachRange } from '../../src/store/keys/key-range.ts'
import { checkedEach } from '../../src/store/remote/untrusted.ts'
import { testStore } from '../../src/store/testing/test-store.ts'

const perKey = { tenant: '', score: 0, tags: ['x'], owner: { id: '' }, dueAt: null }
const define = (options: object) => defineStore({ name: 'a', perKey, commands: {}, ...options })
const INDEX = { fields: ['tenant', 'score'], where: { tenant: 'a' }, range: {} }
const received = (range: object, isOrdered = true) =>
  checkedEach(encodeUtf8(`${JSON.stringify(range)}\n{}`), isOrdered)[0]

/** The inputs that `attempt` does not refuse with `code`. */
async function accepted<Input>(
  inputs: readonly Input[],
  code: string,
  attempt: (input: Input) => unknown,
): Promise<Input[]> {
  const outcomes = await Promise.allSettled(inputs.map(async (input) => attempt(input)))
  return inputs.filter(
    (_, at) => (outcomes[at] as { reason?: { code: string } }).reason?.code !== code,
  )
}

test('defineStore refuses indexes that could never find a record', async () => {
  const lists = [
    [],
    'score',
    [1],
    ['a', 'a'],
    ['a[]', 'b[]'],
    'abcdefghi'.split(''),
    ['a.b.c.d.e'],
    ['tags'],
    ['owner'],
    ['score[]'],
    ['tags.id'],
  ]
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`i${at}`, ['score']]))
  const wrong = [
    ...[null, [['score']], many, { '': ['score'] }, ...lists.map((one) => ({ one }))].map(
      (indexes) => ({ indexes }),
    ),
    { indexes: {}, perKey: [] },
    { indexes: {}, perKey: undefined, initial: {} },
  ]
  expect(await accepted<object>(wrong, 'INVALID_OPTIONS', define)).toEqual([])
  expect(() => define({ indexes: { one: ['tags'] } })).toThrow("write 'tags[]'")
  const fields = ['tags[]', 'owner.id', 'dueAt', 'dueAt.day', 'optional']
  expect(define({ indexes: { one: fields, renamed: fields } }).name).toBe('a')
})

test('each refuses options that could widen a selection, or that do not fit the index', async () => {
  const indexes = { one: ['tenant', 'score'] } as const
  const store = testStore(
    defineStore({ name: 'a', perKey, indexes, commands: {}, queries: { get: () => 1 } }),
  )
  const read = (options: object) =>
    store
      .each({ index: 'one', where: { tenant: 'a' }, ...options })
      .get()
      .next()
  const values = [undefined, {}, { gt: '' }, ['a'], Number.NaN, Infinity, new Date(0), 1n]
  const bounds = [null, 1, [], { eq: 1 }, { gt: null }, { gt: Number.NaN }, { gt: 1, lt: 'a' }]
  const wrong = [
    ...[undefined, 'other', 'toString', 1].map((index) => ({ index })),
    ...[undefined, null, [], 'a', new Map([['tenant', 'a']]), { score: 1 }].map((where) => ({
      where,
    })),
    ...values.map((tenant) => ({ where: { tenant } })),
    ...[null, [], { tenant: { gt: 'a' } }].map((range) => ({ range })),
    ...bounds.map((score) => ({ range: { score } })),
    ...['', 'key', ['key'], 1].map((after) => ({ after })),
    ...[0, 1.5, '1'].map((limit) => ({ limit })),
    { reverse: 'false' },
  ]
  expect(await accepted<object>(wrong, 'INVALID_ARGUMENT', read)).toEqual([])
  expect(await read({ range: { score: { gt: undefined } } })).toMatchObject({ done: true })
})

test('a host rebuilds a remote request from its valid fields', async () => {
  const forged = { within: { start: '' }, index: { ...INDEX, start: '' }, limit: 5 }
  expect(received(forged)).toEqual({ prefix: '', limit: 5, reverse: false, index: INDEX })
  expect(received({ ...forged, reverse: true }, false)).toEqual({ prefix: '', limit: 5 })
  const wrong = [
    ...[null, 1, {}, { ...INDEX, fields: [{}] }, { ...INDEX, fields: [] }].map((index) => ({
      index,
    })),
    { index: { ...INDEX, where: JSON.parse('{"__proto__":"a"}') as object } },
    { index: INDEX, limit: 4_097 },
    { index: INDEX, prefix: 'x'.repeat(1_025) },
    { reverse: true, after: 'x'.repeat(1_025) },
  ]
  expect(await accepted<object>(wrong, 'INVALID_ARGUMENT', (one) => planOf(received(one)))).toEqual(
    [],
  )
})

test('the cursor of the longest entry is accepted, and a damaged or foreign cursor is not', async () => {
  const fields = 'abcdefgh'.split('')
  const planAfter = (after?: string) =>
    planOf(checkedEachRange({ index: { fields, where: {} }, after }))
  const cursors = ['\uffff', '\0'].map((character) => {
    const state = Object.fromEntries(fields.map((field) => [field, character.repeat(300)]))
    const entry = entryEncoder(fields)('ä'.repeat(512), state)[0]!
    const cursor = cursorsOf(planAfter())(entry)
    expect([planAfter(cursor).after, encodeURIComponent(cursor)]).toEqual([entry, cursor])
    return cursor
  })
  const mark = cursors[0]!.split('.')[0]!
  const foreign = cursorsOf(planOf(received({ index: INDEX })))('entry')
  const wrong = [
    foreign,
    cursors[0]!.replace(/.(?=.{9}$)/, (old) => (old === 'A' ? 'B' : 'A')),
    ...['', 'A', 'AA A', 'AA==', 'A'.repeat(20_000)].map((end) => `${mark}.${end}`),
  ]
  expect(await accepted(wrong, 'INVALID_ARGUMENT', planAfter)).toEqual([])
})

test('a cursor is refused after a change of where, but not of the range', () => {
  const entry = entryEncoder(INDEX.fields)('key', { tenant: 'a', score: 3 })[0]!
  const after = cursorsOf(planOf(received({ index: INDEX })))(entry)
  const resume = (change: object) => planOf(received({ index: { ...INDEX, ...change }, after }))
  expect(resume({ range: { score: { gt: 5 } } }).after).toBe(entry)
  for (const where of [{ tenant: 'ab' }, {}, { tenant: 'a', score: 3 }])
    expect(() => resume({ where })).toThrow('the same index and where')
})

test('an error names the field of where that does not fit the index', () => {
  for (const field of ['tenat', 'score'])
    expect(() => planOf(received({ index: { ...INDEX, where: { [field]: 1 } } }))).toThrow(
      `[tenant, score] without a gap, got "${field}"`,
    )
})

test('only a complete hash tag selects one shard, and only if the partitioner uses tags', () => {
  const table = hashRing({ shards: 4 })
  expect(shardsWith('x{acme}/', table, undefined)).toEqual([table.shardOf('x{acme}/17')])
  for (const prefix of ['', '{acme', '{}{acme}'])
    expect(shardsWith(prefix, table, undefined)).toHaveLength(4)
  const byLength = { shards: 4, shardOf: (key: { length: number }) => key.length % 4 }
  expect(shardsWith('{acme}', byLength, undefined)).toHaveLength(4)
})
