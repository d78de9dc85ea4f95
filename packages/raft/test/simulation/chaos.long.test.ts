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

describe('every promise holds, and the group works again afterwards', () => {
  test.each<[string, Omit<ChaosOptions, 'seed' | 'steps'>]>([
    ['three voters', {}],
    [
      'three voters without pre-vote and check-quorum',
      { raft: { preVote: false, checkQuorum: false } },
    ],
    ['five voters', { members: { voters: ['a', 'b', 'c', 'd', 'e'] } }],
    ['members that change', { changes: true }],
    ['members that change, some of them witnesses', { changes: true, witnesses: true }],
    [
      'a member that comes back without its data',
      { members: { voters: ['a', 'b', 'c', 'd', 'e'] }, returning: true },
    ],
    [
      'a member that comes back without its data, without pre-vote and check-quorum',
      { returning: true, raft: { preVote: false, checkQuorum: false } },
    ],
    [
      'a member that loses its disk at any moment',
      { members: { voters: ['a', 'b', 'c', 'd', 'e'] }, wiped: true, commitQuorum: withoutOne },
    ],
    [
      'a member of three that loses its disk at any moment, without pre-vote and check-quorum',
      { wiped: true, raft: { preVote: false, checkQuorum: false }, commitQuorum: withoutOne },
    ],
    ['one of two that loses its disk at any moment', lostOfTwo],
    [
      'one of two that loses its disk at any moment, without pre-vote and check-quorum',
      { ...lostOfTwo, raft: { preVote: false, checkQuorum: false } },
    ],
    ['members that change, one of which loses its disk', { changes: true, ...lost }],
    ['a witness', { members: { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'] } }],
    [
      'a witness that comes, goes and is given other roles',
      { members: { voters: ['a', 'b', 'w'], witnesses: ['w'] }, changes: true },
    ],
    ['tight limits', { limits: tight }],
    ['a group that sleeps when idle', { raft: { hibernateAfterMs: 300 } }],
    ['priorities and leadership transfer', { raft: { priority: 3 } }],
    [
      'five voters of which two commit and four elect',
      {
        members: { voters: ['a', 'b', 'c', 'd', 'e'] },
        raft: { commitSlack: 1 },
        commitQuorum: (voters) => Math.max(1, Math.floor(voters / 2)),
      },
    ],
  ])('%s', (_name, options) => expectAll(options))
})
