// The target of a leadership transfer. Choosing a voter that cannot lead would leave the group without a
// leader for a while.
import type { NodeId } from '@quorate/core'
import { expect } from 'vitest'
import type { PaxosMessage } from '../../src/wire/messages.ts'
import {
  Bench,
  accept,
  accepted,
  ballot,
  heartbeatReply,
  promise,
  pulled,
  stopSign,
} from './edge-bench.ts'
import type { Scenario, ScenarioContext } from '../scenarios/scenarios.ts'

/** A leader whose followers have all that there is, and say that they are wished as leaders so much. */
function leaderOf(
  { tracer }: ScenarioContext,
  priorities: Readonly<Record<NodeId, number>>,
  starved: readonly NodeId[] = [],
): Bench {
  const bench = new Bench(tracer)
  bench.lead()
  const { epoch } = bench.core.status()
  bench.from('c', promise(epoch))
  for (const id of ['b', 'c']) {
    bench.from(id, accepted(epoch, 0))
    bench.from(id, heartbeatReply(epoch, 1, { priority: priorities[id] ?? 1, starved }))
  }
  return bench
}

export const transferEdges: Readonly<Record<string, Scenario>> = {
  'a campaign requested by a removed leader does not override the leases of acceptors'({ tracer }) {
    const bench = new Bench(tracer)
    const [b1, b3] = [ballot(1, 'b'), ballot(3, 'b')]
    bench.from('b', pulled(b1, 0, 1, [stopSign(1, b1, { voters: ['a', 'b'] }, 2)], 2))
    bench.persisted()
    for (let n = 0; n < 2; n++) {
      bench.from('b', { ...accept(b3, [1, b1], []), config: 2 } as PaxosMessage)
      bench.persisted()
    }
    expect(bench.core.status()).toMatchObject({ leader: 'b', epoch: b3 })
    // It misses b for a moment, which may have a lease all the same.
    expect(bench.tick().send[0]?.message.type).toBe('ask')
    const { sendAfterPersist } = bench.from('c', { type: 'takeOver', config: 2, ballot: b1 })
    expect(sendAfterPersist.map(({ message }) => message)).toMatchObject([
      { type: 'prepare', accepted: b3, transfer: false },
    ])
  },

  'a leadership transfer without a named target chooses a voter whose priority is above 0'(
    context,
  ) {
    for (const target of ['b', 'c']) {
      const bench = leaderOf(context, { b: 0, c: 0, [target]: 1 })
      const { send } = bench.step({ type: 'transferLeadership', id: 1, to: undefined })
      expect(send.filter(({ message }) => message.type === 'takeOver')).toMatchObject([
        { to: target },
      ])
    }
  },

  'a leader does not transfer leadership to a better connected voter whose priority is 0'(context) {
    for (const [priority, asked] of [
      [0, 0],
      [1, 1],
    ] as const) {
      const bench = leaderOf(context, { b: priority }, ['c'])
      const { epoch } = bench.core.status()
      // c is not heard any more, and asks b for a leader.
      let takeOvers = 0
      for (let round = 2; round < 20; round++) {
        const { send } = bench.tick()
        takeOvers += send.filter(({ message }) => message.type === 'takeOver').length
        bench.from('b', heartbeatReply(epoch, round, { priority, starved: ['c'] }))
      }
      expect(Math.min(1, takeOvers)).toBe(asked)
    }
  },
}
