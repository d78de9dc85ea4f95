// Edge cases for pending reads: large numbers of them, and membership changes while they wait.
import type { CallId, Effects } from '@quorate/core'
import { expect } from 'vitest'
import type { PaxosMessage } from '../../src/wire/messages.ts'
import type { PaxosState } from '../../src/state/state.ts'
import { Bench, accept, ballot, entriesOf, pulled, stopSign } from './edge-bench.ts'
import type { Scenario, ScenarioContext } from '../scenarios/scenarios.ts'

const b1 = ballot(1, 'b')

/** A map that counts how many of its values are looked at. */
class CountingMap<V> extends Map<number, V> {
  looked = 0;

  override *values(): MapIterator<V> {
    for (const value of super.values()) {
      this.looked++
      yield value
    }
  }
}

/** How many waiting reads a replica looks at while so many arrive, and then some entries are decided. */
function looksAt({ tracer }: ScenarioContext, reads: number, quorumReads: boolean): number {
  const bench = new Bench(tracer, { paxos: { quorumReads } })
  bench.from('b', accept(b1, [0, 0], []))
  bench.persisted()
  const state = Reflect.get(bench.core, 'r') as PaxosState
  const forwarded = new CountingMap<never>()
  const inspections = new CountingMap<never>()
  Object.assign(state.reads, { forwarded })
  Object.assign(state, { inspections })
  for (let id = 1; id <= reads; id++) bench.step({ type: 'read', id, mode: 'quorum' })
  for (let index = 1; index <= 10; index++) {
    bench.from('b', accept(b1, [index - 1, b1], entriesOf(index, b1), { decided: index }))
    bench.persisted()
  }
  expect(forwarded.size + inspections.size).toBe(reads)
  return forwarded.looked + inspections.looked
}

/** How many waiting reads a leader looks at while so many arrive, and then while time passes. */
function looksAtLeader({ tracer }: ScenarioContext, reads: number): readonly [number, number] {
  const bench = new Bench(tracer)
  bench.lead()
  const state = Reflect.get(bench.core, 'r') as PaxosState
  let looked = 0
  const led = new Proxy(state.reads.led, {
    get(target, key): unknown {
      if (typeof key === 'string' && /^\d/.test(key)) looked++
      return Reflect.get(target, key)
    },
  })
  Object.assign(state.reads, { led })
  for (let id = 1; id <= reads; id++) bench.step({ type: 'read', id, mode: 'quorum' })
  const arriving = looked
  for (let tick = 0; tick < 5; tick++) {
    bench.now += 50
    bench.step({ type: 'tick' })
  }
  expect(state.reads.size).toBe(reads)
  return [arriving, looked - arriving]
}

export const readEdges: Readonly<Record<string, Scenario>> = {
  'the work of a follower per step does not grow with the number of pending reads'(context) {
    for (const quorumReads of [false, true]) {
      const few = looksAt(context, 100, quorumReads)
      const many = looksAt(context, 1_000, quorumReads)
      // Those that come look at a fixed number of the others each.
      expect(few).toBeGreaterThan(0)
      expect(many).toBeLessThan(11 * few)
    }
  },

  'the work of a leader per step does not grow with the number of pending reads'(context) {
    const [fewArrive, fewWait] = looksAtLeader(context, 100)
    const [manyArrive, manyWait] = looksAtLeader(context, 1_000)
    expect(fewArrive).toBeGreaterThan(0)
    expect(manyArrive).toBeLessThan(11 * fewArrive)
    // While they wait, each is given the round that confirms it, once.
    expect(manyWait - fewWait).toBeLessThanOrEqual(1_000 - 100)
  },

  'several pending reads are answered once each when the membership changes'({ tracer }) {
    const bench = new Bench(tracer, { paxos: { quorumReads: true } })
    bench.from('b', accept(b1, [0, 0], []))
    bench.persisted()
    const all: Effects<PaxosMessage>[] = []
    for (const id of [7, 8, 9]) all.push(bench.step({ type: 'read', id, mode: 'quorum' }))
    // From here on this replica is the only voter, so that its own log is a quorum.
    all.push(bench.from('b', pulled(b1, 0, 1, [stopSign(1, b1, { voters: ['a'] }, 2)], 2)))
    all.push(bench.persisted())
    const answered = all.flatMap(({ reads }) => reads.map(({ id }): CallId => id))
    expect(answered.toSorted((a, b) => a - b)).toEqual([7, 8, 9])
  },

  "a quorum read uses a voter's latest reported log length, even if the log has shrunk"({
    tracer,
  }) {
    const bench = new Bench(tracer, { paxos: { quorumReads: true } })
    bench.from('b', accept(b1, [0, 0], []))
    bench.persisted()
    const asked = bench.step({ type: 'read', id: 1, mode: 'quorum' }).send[0]?.message
    const token = asked?.type === 'inspect' ? asked.token : 0
    const answer = (length: number): PaxosMessage => {
      return { type: 'inspected', config: 1, ballot: b1, token, length, blank: false }
    }
    for (const from of ['b', 'c']) expect(bench.from(from, answer(3)).reads).toEqual([])
    bench.now += 300
    const again = bench
      .step({ type: 'tick' })
      .send.filter(({ message }) => message.type === 'inspect')
    expect(again.map(({ to }) => to)).toEqual(['b', 'c'])
    expect(bench.from('c', answer(0)).reads).toEqual([{ id: 1, index: 0 }])
  },
}
