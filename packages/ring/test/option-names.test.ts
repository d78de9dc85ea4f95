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

  it('refuses a misspelt option, and names the intended one', () => {
    expect(() => create({ verison: 2 })).toThrow('is "version" meant?')
    expect(() => create({ members: [{ id: 'a', wieght: 2 }] })).toThrow('is "weight" meant?')
  })

  it('refuses an unknown option, but not the further properties of a member', () => {
    const described = members.map((id) => ({ id, url: `redis://${id}` }))
    expect(create({ members: described }).fingerprint).toBe(
      create({ strictOptions: true }).fingerprint,
    )
    expect(() => create({ port: 80 })).toThrow('unknown option "port"')
    expect(() => create({ strictOptions: false })).toThrow('no longer supported')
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
])('hashRing refuses %j and suggests %s', (options, nearest) => {
  expect(() => ring.hashRing({ members, ...options })).toThrow(
    expect.objectContaining({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('delete the option instead of correcting it'),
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

it('the functions that take a placement refuse misspelt options', () => {
  const placement = ring.hashRing({ members })
  const options = { epsilom: 1, replica: 2, titel: '' } as never
  expect(() => ring.boundedLoads(placement, options)).toThrow('is "epsilon" meant?')
  expect(() => ring.loadTracker(placement, options)).toThrow('is "epsilon" meant?')
  expect(() => ring.allocatedTokens(options)).toThrow('is "replicas" meant?')
  expect(() => ring.ringSvg(placement, options)).toThrow('is "title" meant?')
})

it('a table without members equals one with an empty list, but a ring needs its members', () => {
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

it('an error names the mistake in a list of members, a weight or a comparison', () => {
  expect(() => ring.hashRing(members as never)).toThrow('takes options such as { members:')
  expect(() => ring.hashRing({ members: [{ id: 'a', weight: '2' as never }] })).toThrow('got "2"')
  const placement = ring.rendezvous({ members }) as never
  expect(() => ring.diff(placement, placement)).toThrow('use diffKeys')
})
