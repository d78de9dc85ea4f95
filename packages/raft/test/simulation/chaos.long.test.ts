// Many seeds of chaos, in groups of different shapes. A failure prints its seed; running with
// RAFT_SEED repeats one, RAFT_SEEDS makes more of them.
import { firstFailure, tight, withoutOne } from '@quorate/test-support/sim/chaos'
import { describe, expect, test } from 'vitest'
import type { ChaosOptions } from './chaos.ts'
import { chaos } from './chaos.ts'

function expectAll(options: Omit<ChaosOptions, 'seed' | 'steps'>): void {
  const failure = firstFailure('RAFT', (seed) => chaos({ ...options, seed, steps: 1_500 }))
  expect(failure).toBeUndefined()
}

const lost = { wiped: true, commitQuorum: withoutOne } as const
/** The other one of two knows what was lost only where it has led. */
const lostOfTwo = {
  ...lost,
  members: { voters: ['a', 'c'] },
  wiped: 'while a leads',
  mayEnd: true,
} as const

describe('a group stays safe and recovers from random faults with', () => {
  test.each<[string, Omit<ChaosOptions, 'seed' | 'steps'>]>([
    ['three voters', {}],
    [
      'three voters (pre-vote and check-quorum off)',
      { raft: { preVote: false, checkQuorum: false } },
    ],
    ['five voters', { members: { voters: ['a', 'b', 'c', 'd', 'e'] } }],
    ['membership changes', { changes: true }],
    ['membership changes that include witnesses', { changes: true, witnesses: true }],
    [
      'a member that is removed and added again without its data',
      { members: { voters: ['a', 'b', 'c', 'd', 'e'] }, returning: true },
    ],
    [
      'a member that is removed, wiped and added again (pre-vote and check-quorum off)',
      { returning: true, raft: { preVote: false, checkQuorum: false } },
    ],
    [
      'a member that loses its disk at any moment',
      { members: { voters: ['a', 'b', 'c', 'd', 'e'] }, wiped: true, commitQuorum: withoutOne },
    ],
    [
      'one of three voters losing its disk at any moment (pre-vote and check-quorum off)',
      { wiped: true, raft: { preVote: false, checkQuorum: false }, commitQuorum: withoutOne },
    ],
    ['one of two voters losing its disk at any moment', lostOfTwo],
    [
      'one of two voters losing its disk at any moment (pre-vote and check-quorum off)',
      { ...lostOfTwo, raft: { preVote: false, checkQuorum: false } },
    ],
    ['membership changes and a member that loses its disk', { changes: true, ...lost }],
    ['a witness', { members: { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'] } }],
    [
      'a witness that is removed, added and given other roles',
      { members: { voters: ['a', 'b', 'w'], witnesses: ['w'] }, changes: true },
    ],
    ['very low resource limits', { limits: tight }],
    ['hibernation', { raft: { hibernateAfterMs: 300 } }],
    ['priorities and leadership transfer', { raft: { priority: 3 } }],
    [
      'five voters, a commit quorum of two and an election quorum of four',
      {
        members: { voters: ['a', 'b', 'c', 'd', 'e'] },
        raft: { commitSlack: 1 },
        commitQuorum: (voters) => Math.max(1, Math.floor(voters / 2)),
      },
    ],
  ])('%s', (_name, options) => expectAll(options))
})
