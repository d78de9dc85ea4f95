// Edge cases with many pending reads.
import { expect } from 'vitest'
import type { RaftState } from '../../src/state/state.ts'
import { append, Bench } from './edge-bench.ts'
import type { Scenario, ScenarioContext } from '../scenarios/scenarios.ts'

const acknowledged = { ok: true, index: 1, hint: 0, hintTerm: 0, blank: 0 } as const

/** What the replica is that the reads wait at; a new leader does not know yet what is committed. */
const places = ['follower', 'new leader', 'leader'] as const

/** How many waiting reads a replica looks at while so many arrive, and then while time passes. */
function looksAt(
  { tracer }: ScenarioContext,
  reads: number,
  place: (typeof places)[number],
): readonly [number, number] {
  const bench = new Bench(tracer)
  if (place === 'follower') bench.from('b', append(1, [0, 0], []))
  else bench.lead()
  if (place === 'leader') bench.from('b', { type: 'appendReply', term: 1, id: 1, ...acknowledged })
  const { reads: waiting } = Reflect.get(bench.core, 'r') as RaftState
  let looked = 0
  const forwarded = new (class extends Map<number, never> {
    override *values(): MapIterator<never> {
      for (const value of super.values()) {
        looked++
        yield value
      }
    }
  })()
  const led = new Proxy(waiting.led, {
    get(target, key): unknown {
      if (typeof key === 'string' && /^\d/.test(key)) looked++
      return Reflect.get(target, key)
    },
  })
  Object.assign(waiting, { forwarded, led })
  for (let id = 1; id <= reads; id++) bench.step({ type: 'read', id, mode: 'quorum' })
  const arriving = looked
  for (let tick = 0; tick < 5; tick++) {
    bench.now += 50
    bench.step({ type: 'tick' })
  }
  expect(waiting.size).toBe(reads)
  return [arriving, looked - arriving]
}

export const readEdges: Readonly<Record<string, Scenario>> = {
  'the work per step does not grow with the number of pending reads'(context) {
    for (const place of places) {
      const [fewArrive, fewWait] = looksAt(context, 100, place)
      const [manyArrive, manyWait] = looksAt(context, 1_000, place)
      // Those that come look at a fixed number of the others each.
      expect(fewArrive).toBeGreaterThan(0)
      expect(manyArrive).toBeLessThan(11 * fewArrive)
      // While they wait, each is given the round that confirms it, once.
      expect(manyWait - fewWait).toBeLessThanOrEqual(1_000 - 100)
    }
  },
}
