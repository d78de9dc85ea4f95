// Load balance, measured by exact arc lengths and compared with theory. Nothing is sampled, so no test
// can fail by chance.
import { describe, expect, it } from 'vitest'
import { allocatedTokens, hashRing, multiProbe, shardTable } from '../src/index.ts'

const full = process.env['RING_FULL'] === '1'

describe('random tokens', () => {
  // One member's part of a ring is Beta(V, NV - V), whose relative deviation is the square root
  // of (N - 1) / (NV + 1). Over 20 rings the mean of squares comes close to it.
  it.each([
    [3, 16],
    [3, 160],
    [10, 16],
    [10, 128],
    [10, 256],
    [100, 16],
    [100, 160],
  ])(
    'balance %i members with %i virtual nodes each as evenly as theory predicts',
    (n, virtualNodes) => {
      let squares = 0
      for (let set = 0; set < 20; set++) {
        const members = Array.from({ length: n }, (_, i) => `set${set}-member${i}`)
        const stats = hashRing({ members, virtualNodes }).stats()
        expect(stats.expectedDeviation).toBeCloseTo(Math.sqrt((n - 1) / (n * virtualNodes + 1)), 12)
        squares += stats.standardDeviation ** 2
      }
      const ratio = Math.sqrt(squares / 20) / Math.sqrt((n - 1) / (n * virtualNodes + 1))
      expect(ratio).toBeGreaterThan(n === 3 ? 0.7 : 0.85)
      expect(ratio).toBeLessThan(n === 3 ? 1.3 : 1.15)
    },
  )

  it('give members shares in proportion to their weights', () => {
    const members = Array.from({ length: 40 }, (_, i) => ({ id: `m${i}`, weight: (i % 4) + 1 }))
    const { standardDeviation, peakToMean } = hashRing({ members, virtualNodes: 200 }).stats()
    expect(standardDeviation).toBeLessThan(0.08)
    expect(peakToMean).toBeLessThan(1.25)
  })

  it('give even a member of very low weight a share of the ring', () => {
    const ring = hashRing({ members: [{ id: 'light', weight: 0.001 }, 'heavy'], virtualNodes: 10 })
    expect(ring.ownership().get('light')).toBeGreaterThan(0)
  })
})

describe('allocated tokens', () => {
  // The bound that Cassandra's own test holds its allocator to (CASSANDRA-7032): what a member
  // holds over all replicas is at most 1 + 4 / (V * RF) of the mean, at every size.
  it.each([
    [16, 3, 250],
    [16, 1, 250],
    [8, 3, 100],
    [8, 2, 100],
    [8, 1, 100],
    [4, 3, 100],
    [4, 1, 100],
  ])(
    "keep the peak load within Cassandra's bound with %i virtual nodes and a replication factor of %i",
    (v, replicas, most) => {
      const tokens = allocatedTokens({ replicas })
      let ring = hashRing({ members: ['m-a', 'm-b', 'm-c'], virtualNodes: v, tokens })
      let worst = 0
      for (let n = 4; n <= (full ? most : Math.min(most, 60)); n++) {
        ring = ring.with({ add: [`m${n}`] })
        worst = Math.max(worst, (Math.max(...ring.ownership(replicas).values()) * n) / replicas)
      }
      expect(worst).toBeLessThanOrEqual(1 + 4 / (v * replicas))
    },
  )

  it('balance the load better with 16 virtual nodes than random tokens do with 160', () => {
    const members = Array.from({ length: 40 }, (_, i) => `m${i}`)
    const tokens = allocatedTokens()
    const allocated = hashRing({ members, virtualNodes: 16, tokens }).stats()
    expect(allocated.standardDeviation).toBeLessThan(
      hashRing({ members }).stats().standardDeviation,
    )
  })

  it('give members shares in proportion to their weights', () => {
    const tokens = allocatedTokens()
    const members = Array.from({ length: 12 }, (_, i) => ({ id: `m${i}`, weight: 1 + (i % 3) }))
    const { peakToMean } = hashRing({ members, virtualNodes: 16, tokens }).stats()
    expect(peakToMean).toBeLessThan(1.25)
  })
})

describe('multi-probe hashing', () => {
  it('with 21 probes keeps the peak load within 15% of the mean', () => {
    const members = Array.from({ length: 50 }, (_, i) => `m${i}`)
    const placement = multiProbe({ members })
    expect(placement.stats().peakToMean).toBeLessThan(1.15)
    const counts = new Map<string, number>()
    for (let i = 0; i < 100_000; i++) {
      const id = placement.locate(`key-${i}`)!
      counts.set(id, (counts.get(id) ?? 0) + 1)
    }
    for (const [id, share] of placement.ownership()) {
      const expected = share * 100_000
      expect(Math.abs(counts.get(id)! - expected)).toBeLessThan(6 * Math.sqrt(expected))
    }
  })
})

describe('a table of shards', () => {
  it('balances replicas and leaders to within one shard, for any number of members', () => {
    for (const n of [1, 2, 3, 4, 5, 7, 10, 16, 31, 50, 64, 100, 128]) {
      const members = Array.from({ length: n }, (_, i) => `m${i}`)
      const table = shardTable({ members, shards: Math.max(64, 4 * n) })
      const held = members.map((id) => table.shardsOf(id))
      const holds = held.map((each) => each.holds.length)
      const leads = held.map((each) => each.leads.length)
      expect(Math.max(...holds) - Math.min(...holds)).toBeLessThanOrEqual(1)
      expect(Math.max(...leads) - Math.min(...leads)).toBeLessThanOrEqual(1)
    }
  })

  it('gives each member a number of replicas proportional to its weight, rounded down or up', () => {
    const members = Array.from({ length: 9 }, (_, i) => ({ id: `m${i}`, weight: 1 + i / 4 }))
    const total = members.reduce((sum, { weight }) => sum + weight, 0)
    const table = shardTable({ members, shards: 256 })
    for (const { id, weight } of members) {
      const share = (256 * 3 * weight) / total
      expect(Math.abs(table.shardsOf(id).holds.length - share)).toBeLessThan(1)
    }
  })
})
