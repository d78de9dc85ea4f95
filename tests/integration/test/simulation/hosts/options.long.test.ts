// Quorums, zones, witnesses, priorities and the other options in combination, on whole hosts with changes, transfers and restarts.
// SIM_SEEDS and SIM_FIRST_SEED choose more, or other, runs for each shape of group.
import { describe, expect, it } from 'vitest'
import { sampled, sampledCases } from '../sample.ts'
import type { Drawn } from './options.ts'
import { drawnOptions, settingsOfShape, shapes } from './options.ts'
import { sweepOf } from './sweep.ts'

const seeds = Number(process.env.SIM_SEEDS ?? sampled(40))
/** The faults that every two values of options have to meet. */
const OPERATIONS = ['membership', 'transfer', 'crash'] as const

function pairsOf(values: readonly (readonly [string, unknown])[]): string[] {
  return values.flatMap(([name, value], at) =>
    values
      .slice(at + 1)
      .filter(([other]) => other !== name)
      .map(([other, its]) => `${name} ${String(value)}, ${other} ${String(its)}`),
  )
}

describe.each(sampledCases(['raft', 'paxos'] as const))('%s', (algorithm) => {
  const values = Object.entries<readonly unknown[]>(drawnOptions[algorithm]).flatMap(
    ([name, all]) => all.map((value) => [name, value] as const),
  )
  const own = shapes.filter((shape) => shape.algorithm === algorithm)

  it.each(own.map((shape) => [shape.name, shape] as const))(
    'keeps its promises in groups of %s.',
    { timeout: 3_600_000 },
    async (name, shape) => {
      const missing = new Set(
        pairsOf([...values, ...OPERATIONS.map((kind) => ['fault', kind] as const)]),
      )
      let drawn: Drawn = {}
      const result = await sweepOf(
        algorithm,
        {
          ...settingsOfShape(shape, (ofRun) => (drawn = ofRun)),
          onSeed({ faults }) {
            const met = OPERATIONS.filter((kind) => kind in faults).map(
              (kind) => ['fault', kind] as const,
            )
            for (const pair of pairsOf([...Object.entries(drawn), ...met])) missing.delete(pair)
          },
        },
        seeds,
        `options.long.test.ts -t "${algorithm} keeps its promises in groups of ${name}\\."`,
      )
      expect(result.failures).toEqual([])
      expect(result.committed).toBeGreaterThan(0)
      // Other seeds than the usual ones may miss a pair by chance.
      expect(process.env.SIM_FIRST_SEED === undefined && seeds >= 40 ? [...missing] : []).toEqual(
        [],
      )
    },
  )
})
