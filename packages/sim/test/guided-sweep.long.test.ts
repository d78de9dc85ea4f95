// Guided sweeps: what counts as a pair, that a variation keeps the beginning of its run, and that each run can be repeated.
import { describe, expect, it } from 'vitest'
import type { ConsensusFactory } from '@quorate/core'
import type { SimulateOptions, SimulationResult, Variation } from '../src/index.ts'
import { guidedSweep, registerMap, registerWorkload, simulate } from '../src/index.ts'
import { RunCoverage } from '../src/run/coverage.ts'
import { watchedConsensus } from '../src/run/watched-core.ts'
import { toy } from './fixtures/toy.ts'

/** The toy, with a mark for each role that a replica takes and for each start. */
function marking(): ConsensusFactory {
  return watchedConsensus(toy(), ({ tracer }) => {
    let role = 'follower'
    return {
      created: () => tracer.mark('start'),
      stepping() {},
      stepped(core) {
        if (core.status().role !== role) tracer.mark((role = core.status().role))
      },
      threw() {},
    }
  })
}

const options: Omit<SimulateOptions, 'seed'> = {
  consensus: marking(),
  stateMachine: registerMap,
  workload: registerWorkload(),
  faults: ['crash', 'partition'],
  durationMs: 4_000,
  members: 3,
  groups: 1,
  clients: 1,
  limits: {},
}

describe('the coverage of a run', () => {
  it('pairs the marks of one host within a second, in their order', () => {
    const coverage = new RunCoverage()
    coverage.hit('x', 'a', 0)
    coverage.hit('y', 'b', 10)
    coverage.hit('z', 'a', 1_000)
    coverage.hit('z', 'a', 1_001)
    coverage.hit('y', 'a', 1_002)
    expect(Object.fromEntries(coverage.reached)).toEqual({
      x: { host: 'a', atMs: 0 },
      y: { host: 'b', atMs: 10 },
      z: { host: 'a', atMs: 1_000 },
      'x > z': { host: 'a', atMs: 1_000 },
      'z > y': { host: 'a', atMs: 1_002 },
    })
  })
})

describe('a variation', () => {
  it('keeps every event before its time, and changes later ones', async () => {
    const run = { ...options, faults: undefined, everything: true, record: true, seed: 3 }
    const variations = [{ atMs: 2_000, host: 'h1', seed: 1 }]
    const [original, varied] = [await simulate(run), await simulate({ ...run, variations })]
    const before = ({ recording }: SimulationResult): unknown[] | undefined =>
      recording?.events.filter(({ atMs }) => atMs < 2_000)
    expect(original.setup.plan.filter(({ atMs }) => atMs < 2_000)).not.toEqual([])
    expect(before(varied)).toEqual(before(original))
    expect(varied.traceHash).not.toBe(original.traceHash)
  })
})

describe('a guided sweep', () => {
  it('varies runs where they reached something, and reports what they did not reach', async () => {
    const runs: SimulationResult[] = []
    const onSeed = (run: SimulationResult): void => void runs.push(run)
    const result = await guidedSweep({ ...options, firstSeed: 1, seeds: 30, varied: 1, onSeed })
    expect(result).toMatchObject({ seeds: 30, varied: 10, failures: [] })
    expect(result.kept).toBeLessThan(15)
    expect(result.pairs.get('candidate > leader')).toBeGreaterThan(10)
    const { size } = result.marks
    expect(result.missedPairs).not.toContain('candidate > leader')
    expect(result.pairs.size + result.missedPairs.length).toBe(size * (size - 1))

    const { seed, setup, traceHash } = runs.at(-1) as SimulationResult
    expect(setup.variations).toBeDefined()
    const again = await simulate({ ...options, seed, variations: setup.variations })
    expect(again.traceHash).toBe(traceHash)
  })

  it('names the variations of a run that fails', async () => {
    let runs = 0
    let replayed: readonly Variation[] | undefined
    const { failures } = await guidedSweep({
      ...options,
      firstSeed: 1,
      seeds: 30,
      varied: 1,
      recheck: 0,
      minimiseRuns: 0,
      judge: () => (++runs > 20 ? 'wrong' : undefined),
      replay(_seed, variations) {
        replayed = variations
        return ''
      },
    })
    expect(replayed).toHaveLength(1)
    expect(failures).toEqual([
      expect.stringContaining(`with variations ${JSON.stringify(replayed)} failed`),
    ])
  })

  it('refuses a share that is none', async () => {
    await expect(
      guidedSweep({ ...options, firstSeed: 1, seeds: 1, varied: 50 }),
    ).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })
})
