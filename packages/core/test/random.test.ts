// The generator: pinned to known values so that a seed means the same for ever.
import { describe, expect, it } from 'vitest'
import { createRandom } from '@quorate/core'
import { randomSeed } from '@quorate/core/internal'

const take = (seed: number, count: number): number[] => {
  const random = createRandom(seed)
  return Array.from({ length: count }, () => random.uint32())
}

describe('createRandom', () => {
  it('gives the same values for the same seed, and different values for another seed', () => {
    expect(take(7, 50)).toEqual(take(7, 50))
    expect(take(7, 50)).not.toEqual(take(8, 50))
  })

  it('returns the pinned sequence of values for a seed', () => {
    expect(take(1, 4)).toMatchInlineSnapshot(`
      [
        393288148,
        2174103013,
        3814759091,
        2092745082,
      ]
    `)
    expect(createRandom(1).fork('net').uint32()).toMatchInlineSnapshot(`1960674179`)
  })

  it('forks a generator that depends only on the seed and the label, not on earlier draws', () => {
    const one = createRandom(3)
    const two = createRandom(3)
    for (let drawn = 0; drawn < 100; drawn++) two.uint32()
    expect(one.fork('disk').uint32()).toBe(two.fork('disk').uint32())
    expect(one.fork('disk').uint32()).not.toBe(one.fork('net').uint32())
  })

  it('passes a chi-square test of uniformity over 16 cells', () => {
    const random = createRandom(42)
    const cells = Array.from({ length: 16 }, () => 0)
    for (let drawn = 0; drawn < 160_000; drawn++) {
      const cell = random.below(16)
      cells[cell] = (cells[cell] as number) + 1
    }
    const chiSquare = cells.reduce((sum, count) => sum + (count - 10_000) ** 2 / 10_000, 0)
    // 15 degrees of freedom: above 44.3 has a probability of 1e-4; the seed is fixed.
    expect(chiSquare).toBeLessThan(44.3)
  })

  it('returns integers below the requested bound', () => {
    const random = createRandom(9)
    for (const bound of [1, 2, 3, 1000, 2 ** 31 + 1, 2 ** 32]) {
      for (let drawn = 0; drawn < 200; drawn++) {
        const value = random.below(bound)
        expect(value).toBeGreaterThanOrEqual(0)
        expect(value).toBeLessThan(bound)
      }
    }
    expect(() => random.below(0)).toThrow('bound')
    expect(() => createRandom(-1)).toThrow('seed')
    expect(() => createRandom(0.5)).toThrow('seed')
  })

  it('gives fractions from 0 to below 1', () => {
    const random = createRandom(5)
    const drawn = Array.from({ length: 1_000 }, () => random.fraction())
    expect(Math.min(...drawn)).toBeGreaterThanOrEqual(0)
    expect(Math.max(...drawn)).toBeLessThan(1)
  })
})

describe('randomSeed', () => {
  it('returns different seeds over 1,000 calls', () => {
    // Two equal words are possible by chance.
    expect(new Set(Array.from({ length: 1_000 }, randomSeed)).size).toBeGreaterThan(997)
  })

  it('returns a seed that createRandom accepts', () => {
    const seed = randomSeed()
    expect(() => createRandom(seed)).not.toThrow()
  })
})

describe('a random source', () => {
  it('has no modulo bias if the bound does not divide 2^32', () => {
    const random = createRandom(1)
    const drawn = Array.from({ length: 3_000 }, () => random.below(3 * 2 ** 30))
    // A third is expected, and the remainder of a division would give half.
    expect(drawn.filter((value) => value < 2 ** 30).length).toBeLessThan(1_150)
  })

  it('consumes one 32-bit value for each bounded integer or fraction', () => {
    const random = createRandom(1)
    expect([random.below(1_000), random.fraction()]).toEqual([148, 2_174_103_013 / 2 ** 32])
  })

  it('made by fork() can be recreated from its own seed', () => {
    const fork = createRandom(0xffffffff).fork('x')
    expect(createRandom(fork.seed).uint32()).toBe(fork.uint32())
    expect(createRandom(0).fork('x').seed).not.toBe(fork.seed)
  })

  it('refuses a seed or bound that is not a 32-bit integer', () => {
    expect(() => createRandom(2 ** 32)).toThrow('seed')
    expect(() => createRandom(1).below(1.5)).toThrow('bound')
    expect(new Set(Array.from({ length: 4 }, randomSeed)).size).toBeGreaterThan(1)
  })
})
