// The lease of a leader, apart from any algorithm.
import { expect, test } from 'vitest'
import type { Leasing } from '../src/algorithm/lease.ts'
import { leaseHolds, renewLease, renounceLease } from '../src/algorithm/lease.ts'

test('renounceLease ends a lease immediately and permanently', () => {
  const leader: Leasing = {
    role: 'leader',
    now: 0,
    options: { electionTimeoutMs: 1_000, clockDriftMax: 0.1 },
    round: 1,
    transfer: undefined,
    leaseUntil: Number.NEGATIVE_INFINITY,
    leaseAfterRound: 0,
  }
  renewLease(leader, 1, 0)
  expect(leaseHolds(leader)).toBe(true)
  renounceLease(leader)
  expect(leaseHolds(leader)).toBe(false)
  renewLease(leader, 2, 0)
  expect(leaseHolds(leader)).toBe(false)
})
