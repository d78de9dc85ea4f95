// Mistakes that a JavaScript program or a JSON configuration can make in options and changes.
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import * as ring from '../src/index.ts'

const members = ['a', 'b', 'c']
const factories = [
  'hashRing',
  'shardTable',
  'rangeTable',
  'jump',
  'ketama',
  'maglev',
  'memento',
  'multiProbe',
  'rendezvous',
] as const

describe.each(factories)('%s', (name) => {
  const create = (options: object) => ({ ...ring })[name]({ members, ...options })

  it('refuses a misspelt option if it is strict, and names the intended one', () => {
    expect(() => create({ verison: 2, strictOptions: true })).toThrow('is "version" meant?')
    expect(() => create({ members: [{ id: 'a', wieght: 2 }], strictOptions: true })).toThrow(
      'is "weight" meant?',
    )
  })

  it("ignores an application's other settings, unless it is strict", () => {
    const settings = { port: 80, host: 'a', nodes: 3, zone: 'east', token: 'secret' }
    const described = members.map((id) => ({ id, url: `redis://${id}` }))
    expect(create({ ...settings, members: described }).fingerprint).toBe(
      create({ strictOptions: true }).fingerprint,
    )
    expect(() => create({ ...settings, strictOptions: true })).toThrow('unknown option "port"')
  })

  it('refuses a malformed change with the remedy', () => {
    const placement = create({})
    const change = (given: unknown) => () => placement.with(given as never)
    expect(change({ add: 'redis4' })).toThrow('write ["redis4"]')
    expect(change({ remove: 'bc' })).toThrow('write ["bc"]')
    expect(change({ delete: ['c'] })).toThrow('is "remove" meant?')
    expect(change({ members: ['d'] })).toThrow('cannot set "members"; use add')
    expect(change(['d'])).toThrow("such as { add: ['d'] }")
  })
})

it.each<[object, string]>([
  [{ vnodes: 40 }, 'virtualNodes'],
  [{ hashtags: true }, 'hashTags'],
  [{ shard: 16 }, 'shards'],
  [{ shards: 16, replica: 1 }, 'replicas'],
  [{ shards: 16, replication_factor: 1 }, 'replicas'],
])('a strict hashRing refuses %j and suggests %s', (options, nearest) => {
  expect(() => ring.hashRing({ members, strictOptions: true, ...options })).toThrow(
    expect.objectContaining({
      code: 'INVALID_OPTIONS',
      details: expect.objectContaining({ nearest }),
    }),
  )
})

it('refuses a string in place of a list of keys or members', () => {
  const placement = ring.hashRing({ members })
  const text = 'ab' as never
  expect(() => ring.rangeTable({ members, splits: text })).toThrow('write ["ab"]')
  expect(() => ring.ringSvg(placement, { highlight: text })).toThrow('write ["ab"]')
  expect(() => ring.diffKeys(placement, placement, text)).toThrow('write ["ab"]')
})

it('hashRing ignores misspelt options, and warns once of each', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const options = { members: members.map((id) => ({ id, wieght: 2 })), vnodes: 40, partitions: 8 }
  for (const placement of [ring.hashRing(options), ring.hashRing(options)])
    expect(placement.fingerprint).toBe(ring.hashRing({ members }).fingerprint)
  expect(warn.mock.calls).toEqual(
    ['virtualNodes', 'shards', 'weight'].map((name) => [
      expect.stringContaining(`is "${name}" meant?`),
    ]),
  )
})
