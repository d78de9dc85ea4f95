// The statistics, explanations and move plans of placements, checked on examples small enough to calculate by hand.
import { describe, expect, it } from 'vitest'
import type { MemberOptions, ShardTable, TokenAllocator } from '../src/index.ts'
import {
  diff,
  diffKeys,
  hashRing,
  jump,
  ketama,
  md5Ketama,
  memento,
  mementoFrom,
  rendezvous,
  ringSvg,
  shardTable,
  shardTableFrom,
  xxh32,
} from '../src/index.ts'

const invalid: unknown = expect.objectContaining({ code: 'INVALID_ARGUMENT' })
const EIGHTH = 2 ** 29

/** A ring whose members have their points at the given eighths of the circle. */
function ringAt(eighths: Readonly<Record<string, readonly number[]>>, version = 1) {
  const tokens: TokenAllocator = {
    name: 'given',
    stateful: false,
    allocate: ({ member }) => Uint32Array.from(eighths[member.id]!, (at) => at * EIGHTH),
  }
  return hashRing({ members: Object.keys(eighths), virtualNodes: 2, tokens, version })
}

/** A table with the given rows of indexes into the members. */
function tableOf(
  members: readonly (string | MemberOptions)[],
  owners: number[][],
  version = 1,
): ShardTable {
  const replicas = owners[0]!.length
  const json = shardTable({ members, shards: owners.length, replicas, version }).toJSON()
  return shardTableFrom({ ...json, owners })
}

describe('a ring', () => {
  const ring = ringAt({ a: [1, 2], b: [3, 7], c: [4, 5] })

  it('computes ownership shares and statistics from the lengths of its arcs', () => {
    const arc = (owner: string, after: number, end: number, eighths: number): unknown => {
      return { owner, start: after * EIGHTH + 1, end: end * EIGHTH, length: eighths * EIGHTH }
    }
    expect(ring.ranges()).toEqual([
      arc('a', 7, 2, 3),
      arc('b', 2, 3, 1),
      arc('c', 3, 5, 2),
      arc('b', 5, 7, 2),
    ])
    expect(ring.ranges('c')).toEqual([arc('c', 3, 5, 2)])
    expect([...ring.ownership().values()]).toEqual([3 / 8, 3 / 8, 2 / 8])
    expect([...ring.ownership(2).values()]).toEqual([5 / 8, 1, 3 / 8])
    expect(() => ring.ownership(0)).toThrow(invalid)
    expect(ring.stats()).toEqual({
      members: 3,
      peakToMean: 9 / 8,
      lowToMean: 6 / 8,
      standardDeviation: Math.sqrt(2) / 8,
      expectedDeviation: Math.sqrt(2 / 7),
    })
  })

  it('explains the owner of a key by its hash and the next point on the ring', () => {
    for (let i = 0; i < 40; i++) {
      const { hash, point, shard, candidates } = ring.explain(`key-${i}`)
      const next = [1, 2, 3, 4, 5, 7].find((at) => at * EIGHTH >= hash) ?? 1
      expect([hash, point, shard]).toEqual([ring.position(`key-${i}`), next * EIGHTH, undefined])
      expect(candidates.map(({ id }) => id)).toEqual(ring.preferenceList(`key-${i}`, 3))
    }
  })

  it('can be compared with another ring by diff(), which lists the moved arcs', () => {
    const plan = diff(ring, ringAt({ a: [1, 3], b: [6, 7], c: [4, 5] }, 4))
    const moves = [{ start: 2 * EIGHTH + 1, end: 3 * EIGHTH, from: 'b', to: 'a', share: 1 / 8 }]
    const certificate = { moved: 1 / 8, lowerBound: 1 / 8, needless: 1 / 8 }
    expect(plan).toEqual({ from: 1, to: 4, moves, certificate })
    const swapped = diff(ring, ringAt({ c: [1, 2], b: [3, 7], a: [4, 5] }))
    expect(swapped.moves.map(({ start }) => start)).toEqual([0, 3 * EIGHTH + 1, 7 * EIGHTH + 1])
    expect(swapped.certificate).toEqual({ moved: 5 / 8, lowerBound: 1 / 8, needless: 5 / 8 })
  })

  it('cannot be compared with a ring that hashes keys differently', () => {
    for (const options of [{ hash: xxh32 }, { hashTags: true }]) {
      expect(() => diff(ring, hashRing({ members: [], ...options }))).toThrow(invalid)
    }
  })

  it('is drawn at the requested size, but at least 80 pixels wide', () => {
    const box = (size?: number, legend?: boolean): string | undefined =>
      /viewBox="0 0 ([^"]+)"/.exec(ringSvg(ring, { size, legend }))?.[1]
    expect([box(), box(200, false), box(10, false)]).toEqual(['510 320', '200 200', '80 80'])
  })
})

describe('a shard table', () => {
  it('lists the shards that each member holds and leads', () => {
    const table = tableOf(
      ['a', 'b', { id: 'c', weight: 2 }],
      [
        [0, 1],
        [1, 2],
        [2, 0],
        [1, 0],
      ],
    )
    expect(['a', 'b', 'x'].map((id) => table.shardsOf(id))).toEqual([
      { holds: [0, 2, 3], leads: [0] },
      { holds: [0, 1, 3], leads: [1, 3] },
      { holds: [], leads: [] },
    ])
    expect(table.stats()).toMatchObject({ peakToMean: 1.5, lowToMean: 0.5, standardDeviation: 0.5 })
    for (const shard of [-1, 4, 0.5]) expect(() => table.leader(shard)).toThrow(invalid)
    expect(table.owners(2, 1)).toEqual(['c'])
    const { candidates } = table.explain('key')
    expect(candidates.map(({ taken, because }) => `${taken} ${because.split(' ')[0]}`)).toEqual([
      'true leads',
      'true holds',
      'false next',
    ])
  })

  const paths = { a: 'eu/1', b: 'eu/1', c: 'eu/2', d: 'us/1' }
  const members = Object.entries(paths).map(([id, path]) => ({ id, zone: path.split('/') }))

  it('reports a violation for each zone that two replicas share, outermost zone first', () => {
    const table = tableOf(members, [
      [0, 3],
      [1, 0],
      [2, 0],
    ])
    const kind = 'shared-zone'
    expect(table.violations).toEqual([
      { kind, shard: 1, level: 0, zone: 'eu', members: ['b', 'a'] },
      { kind, shard: 1, level: 1, zone: 'eu/1', members: ['b', 'a'] },
      { kind, shard: 2, level: 0, zone: 'eu', members: ['c', 'a'] },
    ])
    expect(diff(table.with({}), table).violations).toEqual(table.violations)
    expect(diff(table, table.with({})).violations).toEqual([])
  })

  it.each([
    [
      'one missing replica if three replicas need distinct zones and only two zones exist',
      3,
      1,
      'zones',
    ],
    [
      'two missing replicas if four replicas need distinct zones and only two zones exist',
      4,
      2,
      'zones',
    ],
    [
      'too few members as the cause if five replicas are requested from four members',
      5,
      3,
      'members',
    ],
  ])('reports %s', (_what, replicas, missing, because) => {
    expect(shardTable({ members, shards: 1, replicas, zones: 'hard' }).violations).toEqual([
      { kind: 'missing-replicas', shard: 0, missing, because },
    ])
  })
})

describe('a move plan', () => {
  it('lists the replicas that move and the leaders that change', () => {
    const ids = ['a', 'b', 'c']
    const before = tableOf(
      ids,
      [
        [0, 1],
        [1, 2],
        [2, 0],
      ],
      3,
    )
    const plan = diff(
      before,
      tableOf(
        ids,
        [
          [1, 0],
          [1, 0],
          [2, 0],
        ],
        5,
      ),
    )
    expect(plan).toMatchObject({
      from: 3,
      to: 5,
      moves: [{ shard: 1, from: 'c', to: 'a' }],
      leaders: [{ shard: 0, from: 'a', to: 'b' }],
    })
    expect(() => diff(before, shardTable({ members: ids, shards: 3, hashTags: false }))).toThrow(
      invalid,
    )
    expect(() => plan.batches({ perMember: 1, total: 0 })).toThrow(invalid)
  })

  it('counts moves as needless if they worsen the spread over zones', () => {
    const members = ['x1', 'x2', 'y1', 'y2'].map((id) => ({ id, zone: id[0] }))
    const before = tableOf(members, [
      [0, 2],
      [1, 3],
    ])
    const { certificate } = diff(
      before,
      tableOf(members, [
        [0, 1],
        [2, 3],
      ]),
    )
    expect(certificate).toMatchObject({ moved: 2, lowerBound: 0, needless: 2 })
    expect([...certificate.prices.keys()]).toEqual(['x1', 'x2', 'y1', 'y2'])
  })

  it('lists an added replica as a move without a source, and a dropped replica as a move without a target', () => {
    const one = shardTable({ members: ['a'], shards: 1 })
    const two = one.with({ add: ['b'] })
    expect(diff(one, two).moves).toEqual([{ shard: 0, from: undefined, to: 'b' }])
    expect(diff(two, one).moves).toEqual([{ shard: 0, from: 'b', to: undefined }])
  })

  it('pairs each replica with a replacement in the same zone when several replicas of a shard move', () => {
    const members = ['x1', 'x2', 'y1', 'y2'].map((id) => ({ id, zone: id[0] }))
    const { moves } = diff(tableOf(members, [[0, 2]]), tableOf(members, [[3, 1]]))
    expect(moves.map(({ from, to }) => `${from} ${to}`).sort()).toEqual(['x1 x2', 'y1 y2'])
  })

  it.each([
    [
      'is split into batches with at most one move from or to each member if perMember is 1',
      { perMember: 1 },
      [2, 1, 1, 1],
    ],
    [
      'is split into batches with at most three moves from or to each member if perMember is 3',
      { perMember: 3 },
      [4, 1],
    ],
    ['stays in one batch if no member exceeds the perMember limit', { perMember: 9 }, [5]],
    [
      'is split into batches of at most two moves if the total limit is 2',
      { perMember: 9, total: 2 },
      [2, 2, 1],
    ],
  ])('%s', (_title, limit, sizes) => {
    const before = tableOf(['a', 'b'], [[0], [0], [0], [0], [1]])
    const plan = diff(before, tableOf(['a', 'b'], [[1], [1], [1], [1], [0]]))
    expect(plan.batches(limit).map(({ length }) => length)).toEqual(sizes)
  })
})

const keys = Array.from({ length: 200 }, (_, i) => `key-${i}`)

it('diffKeys counts the moved keys for each pair of source and target member', () => {
  const before = rendezvous({ members: ['a', 'b', 'c'] })
  const after = before.with({ reweight: { a: 3 } })
  const { flows, moved, needless } = diffKeys(before, after, keys)
  const count = (from: string): number =>
    keys.filter((key) => before.locate(key) === from && after.locate(key) === 'a').length
  expect([moved, needless]).toEqual([count('b') + count('c'), 0])
  expect(new Set(flows)).toEqual(
    new Set(['b', 'c'].map((from) => ({ from, to: 'a', keys: count(from) }))),
  )
})

it("jump appends a new member's bucket, whereas memento reuses the most recently freed bucket", () => {
  const line = jump({ members: ['c', 'b'] }).with({ add: ['a'] })
  expect(line.buckets).toEqual(['b', 'c', 'a'])
  expect(line.with({ remove: ['c', 'a'] }).buckets).toEqual(['b'])
  const whole = memento({ members: ['a', 'b', 'c', 'd'] })
  const holes = whole.with({ remove: ['a'] }).with({ remove: ['c'] })
  expect(holes.with({ add: ['x'] }).toJSON().buckets).toEqual([null, 'b', 'x', 'd'])
  const back = mementoFrom(whole.with({ remove: ['c', 'a'] }).toJSON())
  expect(back.with({ add: ['x'] }).toJSON().buckets).toEqual(['x', 'b', null, 'd'])
  expect(back.with({ remove: ['b', 'd'], add: ['x'] }).toJSON().buckets).toEqual(['x'])
})

it('ketama returns the hash, ring position and owner of a key', () => {
  const ring = ketama({ members: ['a:1', 'b:1'] })
  const points = keys.map((key) => ring.point(key)!)
  expect(points).toMatchObject(
    keys.map((key) => ({ hash: md5Ketama.hash(key), owner: ring.locate(key) })),
  )
  for (const { hash, position } of points) expect((position - hash) >>> 0).toBeLessThan(2 ** 28)
  expect(ketama({ members: [] }).point('key')).toBeUndefined()
})

it('a placement without members reports the statistics of a perfect balance', () => {
  const even = { peakToMean: 1, lowToMean: 1, standardDeviation: 0, expectedDeviation: 0 }
  const none = { members: [] }
  for (const placement of [hashRing(none), shardTable(none), rendezvous(none)]) {
    expect(placement.stats()).toEqual({ members: 0, ...even })
  }
})
