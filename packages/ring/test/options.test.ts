// Each option has its default, its range and its effect, also after a change of members and after a restore.
import { describe, expect, it } from 'vitest'
import * as ring from '../src/index.ts'
import type { Placement, PlacementOptions } from '../src/index.ts'

const code = (name: string): unknown => expect.objectContaining({ code: name })
const keys = Array.from({ length: 60 }, (_, i) => `key-${i}`)
const owners = (placement: Placement): unknown[] => keys.map((key) => placement.locate(key))
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}`)
const stored = (value: unknown): never => JSON.parse(JSON.stringify(value)) as never

/** Six members in three zones; the id begins with the zone. */
const zoned = ['x1', 'x2', 'y1', 'y2', 'z1', 'z2'].map((id) => ({ id, zone: id[0] }))
const zonesOf = (ids: readonly string[]): string =>
  ids
    .map((id) => id.charAt(0))
    .sort()
    .join('')

type Make = (options: PlacementOptions) => Placement
type Restore = (json: never, options?: Pick<PlacementOptions, 'hash'>) => Placement

const algorithms: readonly (readonly [string, Make, Restore, object])[] = [
  [
    'ring',
    (o) => ring.hashRing({ ...o, virtualNodes: 9, hashTags: true }),
    ring.hashRingFrom,
    { virtualNodes: 9, hashTags: true },
  ],
  [
    'table',
    (o) => ring.shardTable({ ...o, shards: 24, replicas: 2 }),
    ring.shardTableFrom,
    { shards: 24, replicas: 2 },
  ],
  ['rendezvous', ring.rendezvous, ring.rendezvousFrom, {}],
  ['jump', ring.jump, ring.jumpFrom, {}],
  ['memento', ring.memento, ring.mementoFrom, {}],
  ['maglev', (o) => ring.maglev({ ...o, tableSize: 101 }), ring.maglevFrom, { tableSize: 101 }],
  ['multi-probe', (o) => ring.multiProbe({ ...o, probes: 3 }), ring.multiProbeFrom, { probes: 3 }],
  ['ketama', ({ hash: _hash, ...o }) => ring.ketama(o), ring.ketamaFrom, {}],
]

describe.each(algorithms)('a %s placement', (kind, make, restore, own) => {
  it('keeps its options after a membership change and after a restore from JSON', () => {
    const hash = ring.xxh32
    const first = make({ members: zoned.slice(0, 5), zones: 'hard', version: 7, hash })
    const next = first.with({ add: zoned.slice(5) })
    const back = restore(stored(next), { hash })
    for (const placement of [next, back]) {
      expect(placement.toJSON()).toMatchObject({ kind, version: 8, zones: 'hard', ...own })
      for (const key of keys) expect(zonesOf(placement.preferenceList(key, 5))).toBe('xyz')
    }
    expect([owners(back), back.fingerprint]).toEqual([owners(next), next.fingerprint])
  })

  it('by default places two replicas in one zone only after every zone has a replica', () => {
    const placement = make({ members: zoned })
    for (const key of keys) {
      const list = placement.preferenceList(key, 9)
      expect([list.slice(0, 3), list.slice(3)].map(zonesOf)).toEqual(['xyz', 'xyz'])
    }
  })

  it('has a fingerprint that depends on its content but not on its version', () => {
    const prints = [
      {},
      { version: 9 },
      { zones: 'hard' as const },
      { members: zoned.slice(1) },
    ].map((options) => make({ members: zoned, ...options }).fingerprint)
    expect(prints.map((print) => prints.indexOf(print))).toEqual([0, 0, 2, 3])
    expect(prints[0]).toMatch(/^[0-9a-f]{16}$/)
  })

  it('refuses to restore JSON with another kind, format or hash', () => {
    const json = make({ members: zoned }).toJSON()
    for (const wrong of [{ kind: 'other' }, { format: 2 }, { hash: 'xxh32' }]) {
      expect(() => restore(stored({ ...json, ...wrong }))).toThrow(code('MALFORMED'))
    }
  })

  it('refuses an invalid version or zone rule', () => {
    for (const wrong of [{ version: 0 }, { zones: ['hard', 'firm'] as never }]) {
      expect(() => make({ members: zoned, ...wrong })).toThrow(code('INVALID_OPTIONS'))
    }
  })
})

it.each(algorithms.slice(0, -1))(
  'a %s placement hashes keys with a custom hash function if one is given',
  (_kind, make) => {
    // It hashes as murmur3 does, except that all keys are the first.
    const hash: ring.KeyHash = {
      name: 'first',
      bits: 32,
      hash: (key) => ring.murmur3.hash(keys.includes(key as string) ? 'key-0' : key),
    }
    const placement = make({ members: zoned, hash })
    const list = make({ members: zoned }).preferenceList('key-0', 3)
    expect(placement.hash).toMatch(/^first/)
    for (const key of keys) {
      expect([placement.locate(key), placement.preferenceList(key, 3)]).toEqual([list[0], list])
    }
    expect(() => make({ members: zoned, hash: ring.crc16 })).toThrow(code('INVALID_OPTIONS'))
  },
)

it('every placement algorithm has the documented default options', () => {
  const members = ['a']
  const common = { version: 1, members: [{ id: 'a', weight: 1, zone: [] }] }
  const soft = { ...common, zones: 'soft' }
  expect(
    [
      ring.hashRing({ members }),
      ring.shardTable({ members }),
      ring.rangeTable({ members }),
      ring.maglev({ members }),
      ring.multiProbe({ members }),
      ring.boundedLoads(ring.jump({ members })),
    ].map((placement) => placement.toJSON()),
  ).toMatchObject([
    { ...soft, hash: 'murmur3', virtualNodes: 160, hashTags: false, tokens: 'random' },
    { ...soft, hash: 'murmur3/tags', shards: 256, replicas: 3 },
    { ...soft, shards: 1_024, replicas: 3, ranges: [[0, '', [0]]] },
    { ...soft, tableSize: 65_537 },
    { ...soft, probes: 21 },
    { ...common, epsilon: 0.25, slots: 4_096 },
  ])
  expect(ring.allocatedTokens().name).toBe('allocated/1')
})

describe('valid ranges:', () => {
  const members: string[] = []
  const empty = ring.jump({ members })

  it.each<[string, number, (value: number) => unknown]>([
    ['the shards option of hashRing', 65_536, (shards) => ring.hashRing({ members, shards })],
    ['the replicas option of shardTable', 64, (replicas) => ring.shardTable({ members, replicas })],
    ['the shards option of rangeTable', 65_536, (shards) => ring.rangeTable({ members, shards })],
    ['the replicas option of rangeTable', 64, (replicas) => ring.rangeTable({ members, replicas })],
    [
      'the virtualNodes option of hashRing',
      65_536,
      (virtualNodes) => ring.hashRing({ members, virtualNodes }),
    ],
    ['the probes option of multiProbe', 256, (probes) => ring.multiProbe({ members, probes })],
    ['the slots option of boundedLoads', 65_536, (slots) => ring.boundedLoads(empty, { slots })],
    [
      'the replicas option of allocatedTokens',
      64,
      (replicas) => ring.allocatedTokens({ replicas }),
    ],
  ])('%s accepts only values from 1 to %i', (_name, most, make) => {
    for (const value of [1, most]) make(value)
    for (const value of [0, most + 1]) expect(() => make(value)).toThrow(code('INVALID_OPTIONS'))
  })

  it('the tableSize option of maglev accepts only primes from the member count up to 5,000,011', () => {
    expect(
      [...ring.maglev({ members: names(3), tableSize: 3 }).table].sort((a, b) => a - b),
    ).toEqual([0, 1, 2])
    ring.maglev({ members, tableSize: 5_000_011 })
    for (const tableSize of [4, 49, 5_000_077]) {
      expect(() => ring.maglev({ members, tableSize })).toThrow(code('INVALID_OPTIONS'))
    }
  })

  it('ids, weights and zones are accepted at their documented limits', () => {
    const zone = ['1', '2', '3', '4']
    const given = [
      { id: '!'.repeat(255), weight: 0.000001, zone },
      { id: '~', weight: 1_000_000, zone },
    ]
    expect(ring.rendezvous({ members: given }).members).toEqual(given)
    for (const weight of [0.00000099, 1_000_001]) {
      expect(() => ring.rendezvous({ members: [{ id: 'a', weight }] })).toThrow(
        expect.objectContaining({ code: 'INVALID_MEMBERSHIP', details: { id: 'a' } }),
      )
    }
  })

  it.each([
    ['shard table', ring.shardTable],
    ['range table', ring.rangeTable],
  ] as const)('a %s accepts at most 1,024 members', (_name, make) => {
    const full = make({ members: names(1_024), shards: 1, replicas: 1 })
    expect(() => full.with({ add: ['more'] })).toThrow(code('LIMIT_EXCEEDED'))
    expect(() => make({ members: names(1_025) })).toThrow(code('LIMIT_EXCEEDED'))
  })
})

it('a membership change applies removals, then new weights, then additions', () => {
  const before = ring.rendezvous({ members: zoned.slice(0, 2) })
  const after = before.with({ remove: ['x1'], reweight: { x2: 3 }, add: [{ id: 'x1', zone: 'y' }] })
  expect(after.members).toEqual([
    { id: 'x1', weight: 1, zone: ['y'] },
    { id: 'x2', weight: 3, zone: ['x'] },
  ])
  for (const change of [
    { remove: ['x1'], reweight: { x1: 2 } },
    { add: [zoned[2]!], reweight: { y1: 2 } },
  ]) {
    expect(() => before.with(change)).toThrow(code('INVALID_MEMBERSHIP'))
  }
})

it.each<[string, ring.ZoneRule[], number]>([
  ['a hard zone rule for regions allows only one replica per region', ['hard'], 2],
  [
    'a hard zone rule for racks allows only one replica per rack, but several per region',
    ['soft', 'hard'],
    3,
  ],
  ['a soft zone rule allows several replicas in the same region and rack', ['soft'], 4],
])('%s', (_title, zones, count) => {
  const paths = ['eu/1', 'eu/1', 'eu/2', 'us/1']
  const members = paths.map((path, i) => ({ id: `m${i}`, zone: path.split('/') }))
  const table = ring.shardTable({ members, zones, shards: 4, replicas: 4 })
  const ranges = ring.rangeTable({ members, zones, replicas: 4 })
  const lists = [
    table.owners(0),
    ring.decodeTable(ring.encodeTable(table)).with({}).owners(0),
    ring.rangeTableFrom(stored(ranges)).with({}).owners(0),
    ring.rangeTable({ members, zones, replicas: 1 }).owners(0, 4),
    ring.decodeRing(ring.encodeRing(ring.hashRing({ members, zones }))).preferenceList('k', 4),
  ]
  expect(lists.map(({ length }) => length)).toEqual(lists.map(() => count))
})

describe('hash tags:', () => {
  it.each([
    ['only the text between the braces of a key is hashed', '{a}b', 'a'],
    ['only the first of two tags is hashed', 'x{a}{b}', 'a'],
    ['a tag runs from the first opening brace to the next closing brace', '}{{a}}', '{a'],
    ['a tag is found in a key with non-ASCII characters', 'é{€}', '€'],
    ['the whole key is hashed if its first tag is empty', '{}{a}', '{}{a}'],
    ['the whole key is hashed if the closing brace is missing', '{a', '{a'],
  ])('if enabled, %s', (_rule, key, tag) => {
    expect(ring.hashTag(key)).toBe(tag)
    for (const hashTags of [true, false]) {
      const hash = ring.murmur3.hash(hashTags ? tag : key)
      const circle = ring.hashRing({ members: names(5), virtualNodes: 8, hashTags })
      const table = ring.hashRing({ members: [], shards: 1_000, hashTags })
      const restored = [
        ring.shardTableFrom(table.toJSON(), { hashTags }),
        ring.decodeTable(ring.encodeTable(table), { hashTags }),
      ]
      for (const given of [key, new TextEncoder().encode(key)]) {
        expect([circle.position(given), table.explain(given).hash]).toEqual([hash, hash])
        expect(circle.locate(given)).toBe(circle.preferenceList(given, 1)[0])
        for (const each of [table, ...restored]) {
          expect(each.shardOf(given)).toBe(Math.floor((hash * 1_000) / 2 ** 32))
        }
      }
      for (const each of [circle, table]) {
        expect(key.slice(...each.explain(key).hashed)).toBe(hashTags ? tag : key)
      }
    }
  })

  it('redisSlotHash and redisSlots map keys with and without a tag by their Redis slot', () => {
    const table = ring.hashRing({ members: [], shards: 16, hash: ring.redisSlotHash })
    const slots = ring.redisSlotsFrom(ring.redisSlots({ members: [], version: 4 }).toJSON())
    for (const key of [...keys, '{key-1}x']) {
      const slot = ring.redisSlot(key)
      expect([table.shardOf(key), slots.shardOf(key)]).toEqual([slot >> 10, slot])
    }
    expect(slots.version).toBe(4)
    expect(() => ring.redisSlotsFrom(table.toJSON())).toThrow(code('MALFORMED'))
  })
})

describe('placements with bounded loads', () => {
  const weighted = [{ id: 'a' }, { id: 'b', weight: 3 }]

  it('derive the capacity of each member from epsilon, the slot count and its weight', () => {
    const base = ring.rendezvous({ members: weighted, version: 5 })
    const made = ring.boundedLoads(base, { epsilon: 0.5, slots: 10 })
    const bounded = ring.boundedLoadsFrom(stored(made), base)
    expect(['a', 'b', 'x'].map((id) => bounded.capacity(id))).toEqual([4, 12, 0])
    expect(bounded.version).toBe(5)
    expect(() => ring.boundedLoadsFrom(stored(made), base.with({}))).toThrow(code('MALFORMED'))
  })

  it.each(['soft', 'hard'] as const)(
    'respect the %s zone rule when a slot overflows from a full member',
    (zones) => {
      const base = ring.hashRing({ members: zoned, zones, virtualNodes: 1 })
      const bounded = ring.boundedLoads(base, { epsilon: 0.01, slots: 60 })
      const twice = ring.boundedLoads(bounded, { epsilon: 0.01, slots: 12 })
      for (const key of keys) {
        const list = bounded.preferenceList(key, 9)
        expect(list).toHaveLength(zones === 'hard' ? 3 : 6)
        expect(zonesOf(twice.preferenceList(key, 9))).toBe(zonesOf(list))
        expect([list[0], zonesOf(list.slice(0, 3))]).toEqual([bounded.locate(key), 'xyz'])
        expect(bounded.preferenceList(key, 2)).toEqual(list.slice(0, 2))
        const taken = bounded.explain(key).candidates.filter((candidate) => candidate.taken)
        expect(taken.map(({ id }) => id).sort()).toEqual(list.slice(0, 3).sort())
      }
    },
  )

  it('stay within the load limit even if all members share one zone under the hard zone rule', () => {
    const members = names(6).map((id) => ({ id, zone: 'x' }))
    const base = ring.hashRing({ members, zones: 'hard', virtualNodes: 1 })
    expect(ring.boundedLoads(base, { epsilon: 0.01, slots: 60 }).stats().peakToMean).toBeCloseTo(
      1.1,
    )
    const tracker = ring.loadTracker(base, { epsilon: 0.01 })
    for (let n = 0; n < 60; n++) tracker.acquire('hot')
    expect(Math.max(...names(6).map((id) => tracker.load(id)))).toBe(11)
  })

  it('report the features of the base placement, except for minimal movement', () => {
    const { supports } = ring.boundedLoads(ring.jump({ members: [] }))
    expect(supports).toEqual({ ...ring.jump({ members: [] }).supports, minimalMovement: false })
  })

  it.each([
    [13, 'the default epsilon', undefined],
    [11, 'an epsilon of 0.1', 0.1],
    [20, 'an epsilon of 1', 1],
  ])('send only %i of 40 requests for a hot key to its owner with %s', (load, _label, epsilon) => {
    const placement = ring.rendezvous({ members: names(4) })
    const tracker = ring.loadTracker(placement, { epsilon })
    const leases = Array.from({ length: 40 }, () => tracker.acquire('hot')!)
    const order = placement.preferenceList('hot', 4)
    expect(tracker.load(order[0]!)).toBe(load)
    const first = [...new Set(leases.map(({ id }) => id))]
    expect(first).toEqual(order.slice(0, first.length))
  })
})

describe('a table of ranges', () => {
  const options = { members: names(3), splits: ['m', 'd', 't'], shards: 5, replicas: 2, version: 3 }
  const table = ring.rangeTable(options)

  it('gives a new range the lowest free id', () => {
    const merged = table.place('d', table.rangeOf('m').owners).merge('d')
    const again = merged.split('x').split('a')
    const shards = [table, merged, again].map(({ ranges }) => ranges.map(({ shard }) => shard))
    expect(shards).toEqual([
      [0, 1, 2, 3],
      [0, 1, 3],
      [0, 4, 1, 3, 2],
    ])
    expect([merged.version, again.version, again.with({}).version]).toEqual([5, 7, 8])
    expect(again.place('x', ['m2', 'm0']).owners(2)).toEqual(['m2', 'm0'])
    expect(again.owners(2, 1)).toEqual(again.rangeOf('x').owners.slice(0, 1))
    expect(ring.rangeTableFrom(stored(again)).toJSON()).toEqual(again.toJSON())
    expect(() => merged.owners(2)).toThrow(code('INVALID_ARGUMENT'))
    expect(() => ring.rangeTable({ ...options, shards: 3 })).toThrow(code('LIMIT_EXCEEDED'))
  })

  it('merges two ranges only if they have the same owners', () => {
    for (const wrong of [['m0'], names(3), ['m0', 'm1', 'm1']]) {
      expect(() => table.place('a', wrong)).toThrow(code('INVALID_ARGUMENT'))
    }
    const left = table.place('a', ['m0', 'm1'])
    expect(left.place('d', ['m1', 'm0']).merge('a').owners(0)).toEqual(['m0', 'm1'])
    const details = { left: ['m0', 'm1'], right: ['m0', 'm2'] }
    expect(() => left.place('d', details.right).merge('a')).toThrow(
      expect.objectContaining({ code: 'CONFLICT', details }),
    )
  })

  it('is not affected when the caller modifies the buffers of its split keys', () => {
    const [first, second] = [Buffer.from('d'), Buffer.from('m')]
    const split = ring.rangeTable({ members: [], splits: [first] }).split(second)
    for (const buffer of [first, second]) buffer.fill('z')
    expect(['a', 'e', 'n'].map((key) => split.shardOf(key))).toEqual([0, 1, 2])
  })

  it.each<[string, Partial<ring.RangeTableJson>]>([
    ['another kind', { kind: 'table' as never }],
    ['another format', { format: 2 as never }],
    ['no range for the first keys', { ranges: [[0, '61', [0]]] }],
    [
      'two ranges with the same start key',
      {
        ranges: [
          [0, '', [0]],
          [1, '', [0]],
        ],
      },
    ],
    [
      'two ranges with the same id',
      {
        ranges: [
          [0, '', [0]],
          [0, '61', [0]],
        ],
      },
    ],
    ['a range id beyond the shard count', { ranges: [[5, '', [0]]] }],
    [
      'ranges with different numbers of replicas',
      {
        ranges: [
          [0, '', [0]],
          [1, '61', [0, 1]],
        ],
      },
    ],
    ['too many replicas', { ranges: [[0, '', [0, 1, 2]]] }],
    ['a duplicate replica', { ranges: [[0, '', [1, 1]]] }],
    ['a replica on an unknown member', { ranges: [[0, '', [3]]] }],
  ])('refuses to restore JSON with %s', (_what, wrong) => {
    expect(() => ring.rangeTableFrom({ ...table.toJSON(), ...wrong })).toThrow(code('MALFORMED'))
  })
})
