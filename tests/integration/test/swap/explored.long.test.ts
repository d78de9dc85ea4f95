// Every order of the events of a swap in a small group, from the moment at which the seal is appended.
import type { ConsensusFactory } from '@quorate/core'
import { explore } from '@quorate/sim'
import type { ExploreOptions } from '@quorate/sim'
import { explorablePaxos } from '@quorate/test-support/paxos/explorable'
import { explorableRaft } from '@quorate/test-support/raft/explorable'
import { explorableSwitchable } from '@quorate/test-support/runtime/explorable'
import { describe, expect, test } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'
import { electA, requestSwap, statusOf } from './cores.ts'

const BOUNDS: readonly [string, Partial<ExploreOptions<unknown>>][] = [
  ['two voters and a crash', { members: { voters: ['a', 'b'] }, persistAtOnce: true, crashes: 1 }],
  [
    'two voters, a crash and a timeout',
    { members: { voters: ['a', 'b'] }, persistAtOnce: true, crashes: 1, timeouts: 1 },
  ],
  [
    'two voters, separate writes and a read',
    { members: { voters: ['a', 'b'] }, reads: 1, timeouts: 1 },
  ],
  ['three voters, a crash and a timeout', { persistAtOnce: true, crashes: 1, timeouts: 1 }],
]

describe.each<[string, ConsensusFactory, ConsensusFactory]>([
  ['paxos', explorableRaft(), explorablePaxos()],
  ['raft', explorablePaxos(), explorableRaft()],
])('a swap to %s', (to, first, second) => {
  test.for(sampledCases(BOUNDS))(
    'is safe in every order with %s',
    { timeout: 600_000 },
    ([name, bounds]) => {
      let sealIndex = 0
      const result = explore({
        consensus: explorableSwitchable(first, second),
        members: { voters: ['a', 'b', 'c'] },
        timeouts: 0,
        proposals: 1,
        epochMax: Infinity,
        messagesMax: bounds.members ? 6 : 4,
        statesMax: 400_000,
        prepare(cores) {
          electA(cores)
          requestSwap(cores, to)
          expect(statusOf(cores, 'a').algorithmChange?.stage).toBe('switching')
          sealIndex = statusOf(cores, 'a').lastIndex
        },
        ...bounds,
      })
      console.log(`to ${to}, ${name}: ${result.states} states`)
      expect(result.counterexample).toBeUndefined()
      expect(result.complete).toBe(true)
      // With four messages in flight, three Raft cores start and apply the seal, but commit nothing after it.
      const afterSeal = bounds.members === undefined && to === 'raft' ? 0 : 1
      expect(result.committedMax).toBeGreaterThanOrEqual(sealIndex + afterSeal)
    },
  )
})
