// The options of `each` through HTTP, the CLI and `testStore`, compared with a host's own client.
import { testStore } from '@quorate/cluster/testing'
import { memoryStorage } from '@quorate/storage-memory'
import { afterAll, expect, it } from 'vitest'
import { defineStore, openStore, storeAdmin } from '../../src/index.ts'
import { runInProcess } from './in-process.ts'

type Group = string | number | boolean | null
const items = defineStore({
  name: 'items',
  shards: 3,
  perKey: { group: null as Group, rank: 0 },
  indexes: { byGroup: ['group', 'rank'] },
  commands: {
    put: (item, group: Group, rank: number) => void Object.assign(item, { group, rank }),
  },
  queries: {
    rank: (item) => item.rank,
    fragile(item) {
      if (item.rank === 2) throw new Error('broken')
      return item.rank
    },
  },
})
const store = await openStore({
  storage: memoryStorage(),
  shards: 1,
  clients: 0,
  http: true,
  stores: [items],
})
afterAll(() => store.close())
const local = testStore(items)
const RECORDS = {
  a: [7, 3],
  b: [7, 1],
  c: [7, 2],
  '{t}d': ['7', 1],
  '{t}e': [null, 1],
  f: ['é&+', 1],
} as const
for (const [key, [group, rank]] of Object.entries(RECORDS))
  for (const client of [store.use(items), local]) await client.key(key).put(group, rank)

interface Body {
  entries: { key: string }[]
  next?: string
  error: { message: string; cursor: string }
}
const textsOf = (options: object): [string, string][] =>
  Object.entries(options).map(([name, value]) => [
    name,
    typeof value === 'string' ? value : JSON.stringify(value),
  ])

async function http(options: object, query = 'rank'): Promise<Body> {
  const parameters = new URLSearchParams(textsOf(options)).toString()
  const response = await fetch(`${store.httpAddress}/v1/stores/items/${query}?each&${parameters}`)
  return (await response.json()) as Body
}

function cli(options: object, query = 'rank'): Promise<string> {
  const flags = textsOf(options).map(
    ([name, text]) => `--${name}${text === 'true' ? '' : `=${text}`}`,
  )
  return runInProcess(['stores', 'each', 'items', query, ...flags], store.clientAddress!)
}

async function cliLines(options: object): Promise<{ key: string; cursor?: string }[]> {
  const lines = (await cli({ ...options, json: true })).split('\n')
  return lines.map((line) => JSON.parse(line) as { key: string })
}

const index = 'byGroup'
const SEVEN = { index, where: { group: 7 } } as const

it.each([
  [SEVEN, 'b c a'],
  [{ index, where: { group: '7' } }, '{t}d'],
  [{ index, where: { group: null } }, '{t}e'],
  [{ index, where: { group: 'é&+' } }, 'f'],
  [{ ...SEVEN, range: { rank: { gte: 2 } }, reverse: true }, 'a c'],
  [{ index, where: {}, prefix: '{t}' }, '{t}e {t}d'],
  [{ ...SEVEN, limit: 2 }, 'b c'],
  [{ reverse: true, limit: 3 }, '{t}e {t}d f'],
  [{ reverse: true, after: 'c' }, 'b a'],
])('every interface reads %j as %s', async (options, expected) => {
  const lists: { key: string }[][] = [(await http(options)).entries, await cliLines(options)]
  for (const client of [store.use(items), local, local.as('ada')]) {
    const list = []
    for await (const [key] of client.each(options as never).rank()) list.push({ key })
    lists.push(list)
  }
  for (const list of lists) expect(list.map(({ key }) => key).join(' ')).toBe(expected)
})

it('a cursor of HTTP, the CLI or testStore continues the list in the others', async () => {
  const first = { ...SEVEN, limit: 1 }
  const results = local.each(first).rank()
  await results.next()
  const [line] = await cliLines(first)
  const note = /--after (\S+)/.exec(await cli(first))?.[1]
  for (const after of [(await http(first)).next, line?.cursor, note, results.cursor]) {
    expect((await http({ ...first, after })).entries).toEqual([{ key: 'c', value: 2 }])
    expect(await cliLines({ ...first, after, tuple: true })).toMatchObject([{ key: 'c' }])
  }
})

it('testStore builds a new index after an upgrade, and indexes an old record as migrated', async () => {
  const first = { name: 'old', perKey: { n: 0 }, queries: { n: ({ n }: { n: number }) => n } }
  const old = testStore(defineStore({ ...first, commands: {} }))
  for (const [key, n] of Object.entries({ a: 1, b: 3 }))
    await storeAdmin(old).putRecord({ key, state: { n } })
  const next = await old.upgrade(
    defineStore({
      ...first,
      commands: {},
      version: 2,
      migrations: { 2: (record: { n: number }) => void (record.n *= -1) },
      indexes: { byN: ['n'] },
    }),
  )
  await storeAdmin(next).putRecord({ key: 'c', version: 1, state: { n: 2 } })
  const results = []
  for await (const result of next.each({ index: 'byN' }).n()) results.push(result.join())
  expect(results).toEqual(['b,-3', 'c,-2', 'a,-1'])
})

it('the failure of a query gives the cursor that skips its record', async () => {
  const { next } = await http(SEVEN, 'fragile')
  const { cursor } = (await http({ ...SEVEN, after: next }, 'fragile')).error
  expect(await cli(SEVEN, 'fragile')).toContain(`for the key c; add --after ${cursor} to continue`)
  expect(await cli({ ...SEVEN, after: cursor }, 'fragile')).toBe('a 3')
})

it.each([
  [{ where: { group: 7 } }, /where needs an index: add (--)?index/],
  [{ index, where: 'group=7' }, /where must be a JSON object, such as/],
  [{ index, range: '[1]' }, /range must be a JSON object, such as/],
  [{ index, where: '{"group":9007199254740993}' }, /string/],
  [{ index: 'byRank' }, /byGroup/],
  [{ index, where: { rank: 1 } }, /group/],
  [{ ...SEVEN, after: 'b' }, /cursor/],
])('HTTP and the CLI refuse %j, and name the remedy', async (options, remedy) => {
  expect((await http(options)).error.message).toMatch(remedy)
  expect(await cli(options)).toMatch(remedy)
})
