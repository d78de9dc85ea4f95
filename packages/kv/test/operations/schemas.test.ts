// Views with the schemas of Zod, Valibot and ArkType.
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import type { KvSchema, KvView } from '../../src/index.ts'
import { TwoShards } from '../support/served-shards.ts'

const store = (): KvView => new TwoShards(false).kv
const schemas: Record<string, KvSchema<{ age: number }>> = {
  zod: z.object({ age: z.number().min(0) }),
  valibot: v.object({ age: v.pipe(v.number(), v.minValue(0)) }),
  arktype: type({ age: 'number >= 0' }),
}

test.each(Object.entries(schemas))(
  'a schema of %s validates writes and reads',
  async (_, schema) => {
    const kv = store()
    const users = kv.at('u/', schema)
    await users.put('ada', { age: 36 })
    expect((await kv.get('u/ada'))?.text()).toBe('{"age":36}')
    const invalid = {
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('age: '),
      details: { issues: expect.anything() },
    }
    await expect(users.put('ada', { age: -1 })).rejects.toMatchObject(invalid)
    await expect(kv.atomically((tx) => tx.put(users, 'ada', { age: -1 }))).rejects.toMatchObject(
      invalid,
    )
    await expect(
      users.at('a').batch([{ type: 'put', key: 'da', value: { age: -1 } }]),
    ).rejects.toMatchObject(invalid)
    expect((await users.get('ada'))?.value).toEqual({ age: 36 })
    await kv.put('u/bob', '{"age":"old"}')
    await expect(users.get('bob')).rejects.toMatchObject({
      code: 'MALFORMED',
      details: { key: 'u/bob', issues: expect.anything() },
    })
  },
)

test('a write stores the output, with defaults and without unknown properties', async () => {
  const kv = store()
  let ids = 0
  const events = kv.at(
    'e/',
    z.object({ id: z.number().default(() => ++ids), at: z.coerce.date<Date>() }),
  )
  const given = { at: new Date(0), password: 'secret' }
  await events.put('1', given)
  expect((await kv.get('e/1'))?.text()).toBe('{"id":1,"at":"1970-01-01T00:00:00.000Z"}')
  const { value } = (await events.get('1'))!
  expect(value).toEqual({ id: 1, at: new Date(0) })
  expectTypeOf(value).toEqualTypeOf<{ id: number; at: Date }>()
})

test.each<[string, KvSchema, unknown]>([
  ['a date that is not coerced', z.date(), new Date(0)],
  ['a transform that would apply twice', z.number().transform((euros) => euros * 100), 1],
  ['a Map', z.any(), { a: new Map([[1, 2]]) }],
  ['an unchecked date', z.any(), [new Date(0)]],
  ['NaN', z.any(), Number.NaN],
  ['a bigint', z.bigint(), 1n],
  ['undefined', z.any(), undefined],
  ['an asynchronous schema', z.string().refine(async () => true), ''],
])('%s is refused, and nothing is written', async (_, schema, value) => {
  const kv = store()
  await expect(kv.at('a', schema).put('', value)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
  expect(await kv.count()).toBe(0)
})

test('an increment is refused only towards a bound of the schema', async () => {
  const stock = store().at('s/', z.int().min(0))
  expect(await stock.increment('tea', 2)).toBe(2)
  const refused = { code: 'INVALID_ARGUMENT' }
  await expect(stock.increment('tea', -3)).rejects.toMatchObject(refused)
  await expect(stock.atomically((tx) => tx.increment('tea', -3))).rejects.toMatchObject(refused)
  expect((await stock.get('tea'))?.value).toBe(2)
})

test('a put of an object without a schema or codec names the remedy', async () => {
  await expect(store().put('a', {} as never)).rejects.toThrow(/kv\.at\('prefix\/', schema\)/)
})

test.each<[string, KvSchema]>([
  ['valibot', v.pipe(v.union([v.date(), v.string()]), v.toDate())],
  ['arktype', type('Date | string.date.parse')],
])('a date of %s is read back as a date', async (_, schema) => {
  const dates = store().at('d/', schema)
  await dates.put('a', new Date(0))
  expect((await dates.get('a'))?.value).toEqual(new Date(0))
})

test('an object cannot be compared by value, which a default would keep from ever matching', async () => {
  const users = store().at('u/', z.object({ role: z.string().default('guest') }))
  await expect(users.compareAndSet('ada', { value: {} }, {})).rejects.toThrow(/compare the version/)
})

test('an error quotes user input briefly, and without control characters', async () => {
  const numbers = store().at('n/', v.number())
  const input = `\x1b[2J\n${'x'.repeat(100_000)}`
  await expect(numbers.put('a', input as never)).rejects.toMatchObject({
    message: expect.stringMatching(/^\P{Cc}{50,300}$/u),
  })
})

const isHttps = (text: string): boolean => new URL(text).protocol === 'https:'

test.each<[number, KvSchema, KvSchema]>([
  [3, z3.array(z3.string().refine(isHttps)), z3.any().refine(async () => true)],
  [4, z.array(z.string().refine(isHttps)), z.any().refine(async () => true)],
])(
  'throwing checks of Zod %i report their error, and leak no rejection',
  async (_, schema, asynchronous) => {
    const kv = store()
    const links = kv.at('l/', schema)
    const message = expect.stringContaining('Invalid URL')
    await expect(links.put('a', ['x', 'y'])).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message,
      cause: { code: 'ERR_INVALID_URL' },
    })
    await kv.put('l/a', '["x","y"]')
    await expect(links.get('a')).rejects.toMatchObject({ code: 'MALFORMED', message })
    await links.put('a', ['https://a.example'])
    await expect(links.put('a', [1])).rejects.toThrow(/0: .*string/)
    await expect(kv.at('a', asynchronous).put('', 1)).rejects.toThrow('must be synchronous')
  },
)

/** Reveals its content only through `toJSON`. */
class Opaque {
  readonly #json: () => unknown
  constructor(json: () => unknown) {
    this.#json = json
  }
  toJSON(): unknown {
    return this.#json()
  }
}

class Account {
  readonly #hash: string | undefined
  constructor(hash: string | undefined) {
    this.#hash = hash
  }
  get hash(): string | undefined {
    return this.#hash
  }
}

const opaque = (show: (text: string) => string) =>
  z.string().transform((text) => new Opaque(() => show(text)))
const withFields = (json: unknown, fields: object): object =>
  Object.assign(new Opaque(() => json), fields)
const user = z.object({ hash: z.string().optional() })

test.each<[string, KvSchema, unknown]>([
  ['a redacted secret', z.object({ token: opaque(() => '<redacted>') }), { token: 'secret' }],
  ['a masked number', opaque((text) => `****${text.slice(-4)}`), '12345678'],
  ['an omitted field', user.transform((fields) => withFields({}, fields)), { hash: 'h' }],
  [
    'a field that equals ignores',
    user.transform((fields) => withFields({}, { ...fields, equals: () => true })),
    { hash: 'h' },
  ],
  ['a private field', user.transform(({ hash }) => new Account(hash)), { hash: 'h' }],
  [
    'a rounded amount',
    z.coerce.number().transform((amount) => withFields(amount.toFixed(2), { amount })),
    1.234,
  ],
  ['a plain object with toJSON', z.any(), { hash: 'h', toJSON: () => ({}) }],
])('a write that would lose %s is refused', async (_, schema, value) => {
  const kv = store()
  await expect(kv.at('a', schema).put('', value)).rejects.toThrow('not be read back unchanged')
  expect(await kv.count()).toBe(0)
})

function decimal(source: string, method = 'equals'): object {
  const json = `${Number(source)}`
  return withFields(json, { source, [method]: (other: Opaque) => other.toJSON() === json })
}

function moment(source: string): object {
  return withFields(new Date(source).toJSON(), { source, valueOf: () => Date.parse(source) })
}

function tree(name: string): object {
  const root = withFields(name, { name })
  return Object.assign(root, { child: { root } })
}

test.each<[string, KvSchema, unknown, unknown]>([
  ['a URL', z.string().transform((text) => new URL(text)), 'HTTP://a.example', 'http://a.example/'],
  [
    'a Buffer',
    z.any().transform((data: number[]) => Buffer.from(data)),
    [1],
    { type: 'Buffer', data: [1] },
  ],
  ['a private id', opaque((text) => text.toLowerCase()), 'AB-1', 'ab-1'],
  ['a private decimal', opaque((text) => `${Number(text)}`), '1.50', '1.5'],
  ['a fallback', opaque((text) => (text === 'tea' ? text : 'other')), 'other', 'other'],
  [
    'a derived instance',
    z.object({}).transform(() => ({ kind: new Opaque(() => 'user') })),
    {},
    { kind: 'user' },
  ],
  ['a decimal with equals', z.string().transform((text) => decimal(text)), '1.50', '1.5'],
  ["a library's date", z.string().transform(moment), '1970-01-01', new Date(0)],
  ['a decimal with eq', z.string().transform((text) => decimal(text, 'eq')), '-0', '0'],
  [
    "a library's duration",
    z.any().transform((source: unknown) => withFields('PT1M30S', { source })),
    90_000,
    'PT1M30S',
  ],
  [
    'a model with an id for each instance',
    user.transform((fields) => withFields(fields, { ...fields, id: Symbol() })),
    { hash: 'h' },
    { hash: 'h' },
  ],
  [
    'a set that is written sorted',
    z.array(z.string()).transform((tags) => withFields(tags.toSorted(), { tags: new Set(tags) })),
    ['b', 'a'],
    ['a', 'b'],
  ],
  ['an instance with a cycle', z.string().transform(tree), 'a', 'a'],
])('%s is stored through its toJSON', async (_, schema, value, json) => {
  const view = store().at('a', schema)
  await view.put('', value)
  expect(JSON.stringify((await view.get(''))?.value)).toBe(JSON.stringify(json))
})

test('trustToJSON stores a value whose toJSON omits a cache, and keeps the other checks', async () => {
  class Page {
    text: string
    cache: string | undefined
    constructor(text: string) {
      this.text = text
    }
    toJSON(): object {
      return { text: this.text }
    }
  }
  const schema = z
    .instanceof(Page)
    .or(z.object({ text: z.string() }).transform(({ text }) => new Page(text)))
  const page = Object.assign(new Page('hi'), { cache: '<p>hi</p>' })
  const [kv, options] = [store(), { trustToJSON: true }]
  await expect(kv.at('p/', schema).put('a', page)).rejects.toThrow('{ trustToJSON: true }')
  await kv.at('p/', schema, options).at('nested/').put('a', page)
  expect((await kv.at('p/', schema).get('nested/a'))?.value).toStrictEqual(new Page('hi'))
  await expect(kv.at('d', z.any(), options).put('', new Date(0))).rejects.toThrow('unchanged')
  expect(() => kv.at('p/', schema, { trustToJson: true } as never)).toThrow('"trustToJSON" meant')
})
