// A ring shares its points with the rings that `with()` makes of it, and caches owners once it is in use.
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { encodeRing, hashRing, murmur3, randomTokens } from '../src/index.ts'
import type { KeyHash, TokenAllocator } from '../src/index.ts'
import { cases, ids } from './seeds.ts'

const keys = Array.from({ length: 2_000 }, (_, i) => `key-${i}`)

test.each([
  ['stateless', false],
  ['stateful', true],
])(
  'a %s token allocator that overwrites its arguments does not corrupt a ring',
  (_kind, stateful) => {
    const careless: TokenAllocator = {
      name: 'random',
      stateful,
      allocate(request) {
        request.positions.fill(7)
        request.owners.reverse()
        ;(request.members as unknown[]).reverse()
        return randomTokens.allocate(request)
      },
    }
    const members = ['a', 'b', 'c']
    const ring = hashRing({ members, tokens: careless })
    const grown = ring.with({ add: ['d'] })
    expect(ring.ranges()).toEqual(hashRing({ members }).ranges())
    expect(grown.ranges()).toEqual(hashRing({ members: [...members, 'd'] }).ranges())
  },
)

test('a changed ring equals a new ring with the same members, even if hash positions collide', () => {
  const hash: KeyHash = {
    name: 'few',
    bits: 32,
    hash: (key) => (murmur3.hash(key) & 0xc000_0003) >>> 0,
  }
  fc.assert(
    fc.property(ids(10), fc.nat(10), fc.nat(10), (names, leaving, joining) => {
      const options = { hash, virtualNodes: 8 }
      const add = names.slice(0, joining)
      const members = names.slice(joining)
      const changed = hashRing({ ...options, members }).with({
        add,
        remove: members.slice(0, leaving),
      })
      const rebuilt = hashRing({ ...options, members: changed.members, version: changed.version })
      expect(encodeRing(changed)).toEqual(encodeRing(rebuilt))
      expect(changed.ranges()).toEqual(rebuilt.ranges())
    }),
    cases(200),
  )
})

test('a key has the same owner before and after the ring has filled its cache', () => {
  const ring = hashRing({ members: ['a', 'b', 'c'] })
  const owners = keys.map((key) => ring.preferenceList(key, 1)[0])
  // The cache is filled after 481 of these look-ups.
  expect(keys.map((key) => ring.locate(key))).toEqual(owners)
  expect(keys.map((key) => ring.locate(key))).toEqual(owners)
})
