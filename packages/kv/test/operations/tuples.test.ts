// Tuple keys: their order, their stored format, and their use in every call.
import fc from 'fast-check'
import { collect } from '@quorate/test-support/kv/contract/context'
import { describe, expect, test } from 'vitest'
import { encodeUtf8, flatKey } from '@quorate/core'
import { compareBytes } from '@quorate/core/internal'
import { rangeTable } from '@quorate/ring'
import { inspectBackup, jsonCodec, keyParts } from '../../src/index.ts'
import { keyNeed, prefixNeed, rangeNeed } from '../../src/users/rights.ts'
import type { KeyPart, KvEntry } from '../../src/index.ts'
import { openBank } from '../support/bank.ts'
import { TwoShards } from '../support/served-shards.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const text = fc.string({
  unit: fc.constantFrom(...'\0\x01\x02\x03\x04 /0a\uffff'.split(''), '😀'),
  maxLength: 3,
})
const tuple = fc.array(
  fc.oneof(text, fc.double({ noNaN: true }), fc.integer({ min: -2, max: 11 })),
  { minLength: 1, maxLength: 3 },
)
const bytesOf = (parts: readonly KeyPart[]): Uint8Array => encodeUtf8(flatKey(parts))
const partsOf = async (entries: AsyncIterable<KvEntry<unknown>>): Promise<KeyPart[][]> =>
  (await collect(entries)).map(({ key }) => keyParts(key))

function compareParts(a: KeyPart, b: KeyPart): number {
  if (typeof a === 'number' && typeof b === 'number') return Number(a > b) - Number(a < b)
  if (typeof a === 'string' && typeof b === 'string')
    return compareBytes(encodeUtf8(a), encodeUtf8(b))
  const rank = (part: KeyPart): number => (part === '' ? 0 : typeof part === 'number' ? 1 : 2)
  return rank(a) - rank(b)
}

test('tuples sort part by part, and decode to their parts', () => {
  fc.assert(
    fc.property(tuple, tuple, (a, b) => {
      const orders = a.slice(0, b.length).map((part, at) => compareParts(part, b[at]!))
      const expected = orders.find((order) => order !== 0) ?? a.length - b.length
      expect(Math.sign(compareBytes(bytesOf(a), bytesOf(b)))).toBe(Math.sign(expected))
      expect(keyParts(bytesOf(a))).toEqual(a.map((part) => (part === 0 ? 0 : part)))
    }),
    { seed, numRuns: 2_000 },
  )
})

test('the stored format does not change', () => {
  expect(flatKey(['a\x01', 42, -1])).toBe('a\x031\x01\x02c045000000000000\x01\x02400fffffffffffff')
})

test.each(['\x02', '\x03', 'a\0', '\x02fff8000000000000', Uint8Array.of(0xff)])(
  'keyParts refuses %j',
  (key) => {
    expect(() => keyParts(key)).toThrow(expect.objectContaining({ code: 'MALFORMED' }))
  },
)

test.each([Number.NaN, null, undefined, true, 1n, ['a']])('a part %s is refused', async (part) => {
  const { kv } = new TwoShards(false)
  await expect(kv.put(['a', part as never], '')).rejects.toThrow(/must be a string or a number/)
})

test('a string key cannot reach a deeper tuple of its view, and errors show tuples', async () => {
  const { kv } = new TwoShards(false)
  await kv.put(['u', 'ada', 7], 'secret')
  const users = kv.at(['u']).at('', jsonCodec())
  for (const key of [flatKey(['ada', 7]), []])
    await expect(users.get(key)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await expect(users.get(['ada', 7])).rejects.toThrow('["u","ada",7]')
})

describe.each([false, true])('with sorted ranges: %s', (ranged) => {
  test('a tuple prefix selects whole parts, and a view of it takes strings too', async () => {
    const { kv } = new TwoShards(ranged)
    for (const key of [['u'], ['u', 10], ['u', 9], ['u', -1.5], ['u', 'ada'], ['u2', 1]])
      await kv.put(key, '1')
    const view = kv.at(['u'], jsonCodec<number>())
    expect(await partsOf(view.scan())).toEqual([[-1.5], [9], [10], ['ada']])
    expect(await partsOf(kv.scan({ prefix: ['u'], start: ['u', 0], end: ['u', 10] }))).toEqual([
      ['u', 9],
    ])
    expect((await view.get('ada'))?.value).toBe(1)
    expect(await view.increment([9])).toBe(2)
    await view.batch([{ type: 'put', key: [3, 'x'], value: 3 }])
    await view.transact({
      if: [{ key: [3, 'x'], value: 3 }],
      do: [{ type: 'delete', key: [3, 'x'] }],
    })
    await view.atomically(async (tx) => tx.put([10], (await tx.get([9])) ?? 0))
    expect((await kv.get(['u', 10]))?.text()).toBe('2')
    expect(await kv.deleteRange({ prefix: ['u'] })).toBe(4)
    expect(await partsOf(kv.scan())).toEqual([['u'], ['u2', 1]])
  })

  test.each([{ prefix: [] }, { end: [] }, { end: [''] }])(
    'deleteRange refuses the empty bound %j',
    async (bounds) => {
      const { kv } = await new TwoShards(ranged).fill('a')
      await expect(kv.deleteRange(bounds)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    },
  )
})

describe('outside reads and writes', () => {
  const hex = (key: string): string => Buffer.from(key).toString('hex')

  test('ranges start, split and merge at tuples', async () => {
    const partitioner = rangeTable({ members: ['a'], replicas: 1, splits: [['u', 5]] })
    const { fleet, kv } = await openBank('a', { partitioner })
    const shards = (): number => new Set([4, 5, 10].map((id) => kv.shardOf(['u', id]))).size
    expect(shards()).toBe(2)
    await fleet.run(kv.admin.split(['u', 10]))
    await fleet.pass(5_000)
    expect(shards()).toBe(3)
    await fleet.run(kv.admin.merge(['u', 9]))
    await fleet.pass(5_000)
    expect(kv.shardOf(['u', 10])).toBe(kv.shardOf(['u', 5]))
  })

  test('a tuple names the same lock as its last part does in a view', async () => {
    const { fleet, kv } = await openBank()
    const lock = await fleet.run(kv.lock(['u', 7, 'mail']))
    expect(keyParts(lock.name)).toEqual(['u', 7, 'mail'])
    expect(await fleet.run(kv.at(['u', 7]).lock('mail', { waitMs: 0 }))).toBeUndefined()
    await fleet.run(lock.release())
  })

  test('a restore selects whole parts', async () => {
    const { fleet, kv } = await openBank()
    for (const name of ['u', 'u2']) await fleet.run(kv.put([name, 1], ''))
    const chunks = await fleet.run(collect(kv.backup({ compress: false })))
    async function* source(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    await fleet.run(kv.deleteRange({ prefix: 'u' }))
    expect((await inspectBackup(source, { prefix: ['u'] })).entries).toBe(1)
    await fleet.run(kv.restore(source, { prefix: ['u'] }))
    expect(await fleet.run(partsOf(kv.scan({ prefix: 'u' })))).toEqual([['u', 1]])
  })

  test('a permission covers whole parts, and an empty tuple grants nothing', async () => {
    const { fleet, kv } = await openBank()
    const password = { id: 'p', hash: 'h' }
    await fleet.run(kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password }))
    const grant = (prefix: KeyPart[]): Promise<unknown> =>
      fleet.run(kv.admin.changeUsers({ type: 'grant', name: 'root', prefix, rights: ['read'] }))
    await expect(grant([])).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    await grant(['u'])
    expect((await fleet.run(kv.admin.users()))[0]?.grants[1]?.prefix).toBe(hex('u\x01'))
    expect([
      prefixNeed('read', ['u']),
      keyNeed('read', ['u', 'a']),
      rangeNeed('read', ['u'], ['u', 'a']),
    ]).toMatchObject([
      { start: 'u\x01', end: 'u\x02' },
      { start: 'u\x01a' },
      { start: 'u', end: 'u\x01a' },
    ])
  })
})
