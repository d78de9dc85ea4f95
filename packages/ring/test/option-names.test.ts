// Mistakes that a JavaScript program or a JSON configuration can make in options and changes.
import { describe, expect, it } from 'vitest'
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

  it('refuses a misspelt option and suggests the correct name', () => {
    expect(() => create({ verison: 2 })).toThrow('is "version" meant?')
    expect(() => create({ members: [{ id: 'a', wieght: 2 }] })).toThrow('is "weight" meant?')
  })

  it('refuses an unknown option, but accepts extra properties on a member', () => {
    const described = members.map((id) => ({ id, url: `redis://${id}` }))
    expect(create({ members: described }).fingerprint).toBe(
      create({ strictOptions: true }).fingerprint,
    )
    expect(() => create({ port: 80 })).toThrow('unknown option "port"')
    expect(() => create({ strictOptions: false })).toThrow('no longer supported')
  })

  it('refuses a malformed membership change and suggests a correction', () => {
    const placement = create({})
    const change = (given: unknown) => () => placement.with(given as never)
    expect(change({ add: 'redis4' })).toThrow('write ["redis4"]')
    expect(change({ remove: 'bc' })).toThrow('write ["bc"]')
    expect(change({ delete: ['c'] })).toThrow('is "remove" meant?')
    expect(change({ members: ['d'] })).toThrow('cannot set "members"; use add')
    expect(change(['d'])).toThrow("such as { add: ['d'] }")
  })
})

it.each<[string, string, object]>([
  ['vnodes', 'virtualNodes', { vnodes: 40 }],
  ['hashtags', 'hashTags', { hashtags: true }],
  ['shard', 'shards', { shard: 16 }],
  ['replica', 'replicas', { shards: 16, replica: 1 }],
  ['replication_factor', 'replicas', { shards: 16, replication_factor: 1 }],
])('hashRing refuses the unknown option "%s" and suggests "%s"', (_, nearest, options) => {
  expect(() => ring.hashRing({ members, ...options })).toThrow(
    expect.objectContaining({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('delete the option instead of correcting it'),
      details: expect.objectContaining({ nearest }),
    }),
  )
})

it('a string is refused where a list of keys or members is expected', () => {
  const placement = ring.hashRing({ members })
  const text = 'ab' as never
  expect(() => ring.rangeTable({ members, splits: text })).toThrow('write ["ab"]')
  expect(() => ring.ringSvg(placement, { highlight: text })).toThrow('write ["ab"]')
  expect(() => ring.diffKeys(placement, placement, text)).toThrow('write ["ab"]')
})

it('the functions that take a placement refuse misspelt options', () => {
  const placement = ring.hashRing({ members })
  const options = { epsilom: 1, replica: 2, titel: '' } as never
  expect(() => ring.boundedLoads(placement, options)).toThrow('is "epsilon" meant?')
  expect(() => ring.loadTracker(placement, options)).toThrow('is "epsilon" meant?')
  expect(() => ring.allocatedTokens(options)).toThrow('is "replicas" meant?')
  expect(() => ring.ringSvg(placement, options)).toThrow('is "title" meant?')
})

it('the members option may be omitted for a table, but not for a ring', () => {
  const none = { members: [] }
  expect(ring.hashRing({ shards: 8 }).toJSON()).toEqual(
    ring.hashRing({ ...none, shards: 8 }).toJSON(),
  )
  expect(ring.rangeTable({ splits: ['m'] }).toJSON()).toEqual(
    ring.rangeTable({ ...none, splits: ['m'] }).toJSON(),
  )
  expect(ring.redisSlots({}).toJSON()).toEqual(ring.redisSlots(none).toJSON())
  expect(() => ring.hashRing({} as never)).toThrow('members must be an array')
})

it('the error messages for common mistakes in arguments explain what is wrong', () => {
  expect(() => ring.hashRing(members as never)).toThrow('takes options such as { members:')
  expect(() => ring.hashRing({ members: [{ id: 'a', weight: '2' as never }] })).toThrow('got "2"')
  const placement = ring.rendezvous({ members }) as never
  expect(() => ring.diff(placement, placement)).toThrow('use diffKeys')
})
