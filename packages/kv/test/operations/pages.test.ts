// `page` and its cursors, and how entries and events are printed.
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { jsonCodec } from '../../src/index.ts'
import type { KvView, PageOptions } from '../../src/index.ts'
import { TwoShards } from '../support/served-shards.ts'

async function pagesOf(kv: KvView, options: PageOptions): Promise<string[][]> {
  const pages: string[][] = []
  let cursor: string | undefined
  do {
    const page = await kv.page({ ...options, cursor })
    pages.push(page.entries.map((entry) => entry.keyText()))
    cursor = page.cursor
    expect(cursor ?? 'last').toMatch(/^[\w-]+$/)
  } while (cursor !== undefined)
  return pages
}

describe.each([false, true])('with sorted ranges: %s', (ranged) => {
  test('pages cover a view once in either direction, and the last page has no cursor', async () => {
    const { kv } = await new TwoShards(ranged).fill('a', 'l', 'l>>>?', 'lz', 'lé', 'z')
    const view = kv.at('l')
    expect(await pagesOf(view, { limit: 1 })).toEqual([[''], ['>>>?'], ['z'], ['é']])
    expect(await pagesOf(view, { limit: 2, reverse: true })).toEqual([
      ['é', 'z'],
      ['>>>?', ''],
    ])
    expect(await pagesOf(kv, { start: 'lz' })).toEqual([['lz', 'lé', 'z']])
    expect(await pagesOf(kv, { prefix: 'none' })).toEqual([[]])
  })

  test('a cursor of another range reveals no key outside the bounds', async () => {
    const { kv } = await new TwoShards(ranged).fill('a', 'b', 'l1', 'y', 'z')
    for (const reverse of [false, true]) {
      const { cursor } = await kv.page({ limit: 1, reverse })
      const { entries } = await kv.page({ prefix: 'l', reverse, cursor })
      expect(entries.map((entry) => entry.keyText())).toEqual(['l1'])
    }
  })
})

test.each([
  { cursor: 'x' },
  { cursor: 'kA' },
  { cursor: 7 },
  { cursor: 'k'.repeat(10_001) },
  { limit: 0 },
  { limit: 1.5 },
])('malformed options are refused (%#)', async (options) => {
  const { kv } = new TwoShards(false)
  await expect(kv.page(options as PageOptions)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('an undecodable value on the next page does not fail this page', async () => {
  const { kv } = await new TwoShards(false).fill('b')
  await kv.put('a', '1')
  const page = await kv.at('', jsonCodec()).page({ limit: 1, cursor: null })
  expect(page).toMatchObject({ entries: [{ value: 1 }], cursor: expect.any(String) })
})

test('entries and events serialize with readable keys and values', async () => {
  const { kv } = new TwoShards(false)
  const view = kv.at('u/', jsonCodec<object>())
  const watch = view.watch({ previous: true })
  await view.put(['a', 1], { n: 1 })
  await view.put(['a', 1], { n: 2 })
  await kv.put('text', 'é')
  await kv.put(Uint8Array.of(0xff), Uint8Array.of(0xfe))
  const entries = [await view.get(['a', 1]), ...(await kv.getMany(['text', Uint8Array.of(0xff)]))]
  const version = expect.any(Number)
  expect(JSON.parse(JSON.stringify(entries))).toEqual([
    { key: ['a', 1], value: { n: 2 }, version },
    { key: 'text', value: 'é', version },
    { key: { base64: '/w==' }, value: { base64: '/g==' }, version },
  ])
  expect(inspect(entries[1])).toBe(`{ key: 'text', value: 'é', version: ${entries[1]?.version} }`)
  expect({ ...entries[1]! }.keyText()).toBe('text')
  for await (const event of watch) {
    if (event.previous === undefined) continue
    expect(JSON.parse(JSON.stringify(event))).toMatchObject({
      type: 'put',
      key: ['a', 1],
      previous: { key: ['a', 1], value: { n: 1 } },
    })
    break
  }
})
