// Leader logic that all algorithms share: heartbeat rounds, leases, process pauses and hibernation.
import { describe, expect, test } from 'vitest'
import type { Heartbeating, Hibernating, Stalling, Transfer } from '../src/internal.ts'
import { outbox } from '../src/algorithm/index.ts'
import {
  abandonTransfer,
  beginRound,
  endHibernation,
  hibernate,
  isIdle,
  leaseHolds,
  noteConfirmed,
  noticeStall,
  pendingReads,
  renewLease,
  renounceLease,
  startHeartbeats,
  surrenderLease,
} from '../src/internal.ts'

/** A leader of two peers at 1,000 ms, with an election timeout of 100 ms. */
class Leader implements Heartbeating, Stalling, Hibernating {
  role = 'leader'
  now = 1_000
  wakeAt = 1_000
  options = {
    electionTimeoutMs: 100,
    heartbeatIntervalMs: 10,
    clockDriftMax: 0.1,
    hibernateAfterMs: 50,
  }
  round = 3
  confirmedRound = 0
  rounds: { round: number; at: number }[] = []
  transfer: undefined
  change: undefined
  log = { lastIndex: 7, stableIndex: 7 }
  reads = pendingReads()
  peers = [
    { match: 7, heardAt: 990, hibernating: false },
    { match: 7, heardAt: 995, hibernating: false },
  ]
  leaseUntil = Number.NEGATIVE_INFINITY
  leaseAfterRound = 0
  stalled = false
  stalledAt = Number.NEGATIVE_INFINITY
  busyAt = 900
  heartbeatAt = 1_000
  hibernating = false
  readonly marks: string[] = []

  markShared(name: string): void {
    this.marks.push(name)
  }
}

test('a heartbeat round that a quorum has answered confirms all earlier rounds', () => {
  const r = new Leader()
  startHeartbeats(r)
  for (const now of [1_003, 1_005, 1_013]) {
    r.now = now
    beginRound(r)
  }
  // Of all groups at the same times, whenever a round began in between.
  expect(r.heartbeatAt).toBe(1_020)
  expect(noteConfirmed(r, 2)).toBe(true)
  expect({ until: r.leaseUntil, rounds: r.rounds }).toEqual({
    until: 1_095,
    rounds: [{ round: 3, at: 1_013 }],
  })
  expect([noteConfirmed(r, 2), noteConfirmed(r, 1)]).toEqual([false, false])
})

describe('a lease', () => {
  test('lasts for one election timeout, minus clock drift, from the time the heartbeat was sent', () => {
    const r = new Leader()
    renewLease(r, 1, 990)
    expect(r.leaseUntil).toBe(1_080)
    renewLease(r, 2, 980)
    expect(r.leaseUntil).toBe(1_080)
    expect(leaseHolds(r)).toBe(true)
    r.now = 1_080
    expect(leaseHolds(r)).toBe(false)
  })

  test('can be renewed only by heartbeat rounds that start after the last call of surrenderLease', () => {
    const r = new Leader()
    renewLease(r, 1, 990)
    surrenderLease(r)
    renewLease(r, 3, 999)
    expect(leaseHolds(r)).toBe(false)
    renewLease(r, 4, 1_000)
    expect(leaseHolds(r)).toBe(true)
  })

  test('is never renewed after renounceLease, even if surrenderLease is called afterwards', () => {
    const r = new Leader()
    renounceLease(r)
    surrenderLease(r)
    renewLease(r, 1_000, 1_000)
    expect(leaseHolds(r)).toBe(false)
  })
})

describe('after a process pause:', () => {
  test('a leader gives a silent peer more time to respond, but only once', () => {
    const r = new Leader()
    renewLease(r, 1, 1_000)
    r.now = 1_010
    expect(noticeStall(r)).toBe(false)
    expect(leaseHolds(r)).toBe(true)
    r.now = 5_000
    expect(noticeStall(r)).toBe(false)
    expect(r.peers.map(({ heardAt }) => heardAt)).toEqual([4_950, 4_950])
    ;[r.now, r.wakeAt] = [9_000, 5_010]
    const [first] = r.peers
    if (first !== undefined) first.heardAt = 5_001
    noticeStall(r)
    expect(r.peers.map(({ heardAt }) => heardAt)).toEqual([8_950, 4_950])
  })

  test('a follower postpones its election, but not twice in a row', () => {
    const r = new Leader()
    r.role = 'follower'
    const late = (ms: number): boolean => {
      r.wakeAt = r.now - ms
      return noticeStall(r)
    }
    expect([late(50), late(51), late(51), late(0), late(51)]).toEqual([
      false,
      true,
      false,
      false,
      true,
    ])
  })
})

describe('a group hibernates', () => {
  test('only if it is idle and every member has the whole log', () => {
    expect(isIdle(new Leader(), 7)).toBe(true)
    expect(isIdle(new Leader(), 6)).toBe(false)
    const changes: readonly Partial<Leader>[] = [
      { busyAt: 951 },
      { log: { lastIndex: 7, stableIndex: 6 } },
      { peers: [{ match: 6, heardAt: 990, hibernating: false }] },
      { peers: [{ match: 7, heardAt: 900, hibernating: false }] },
      { options: { ...new Leader().options, hibernateAfterMs: 0 } },
    ]
    for (const change of changes) expect(isIdle(Object.assign(new Leader(), change), 7)).toBe(false)
  })

  test('only after every member has agreed to hibernate', () => {
    const r = new Leader()
    expect(hibernate(r)).toBe(false)
    for (const p of r.peers) p.hibernating = true
    expect(hibernate(r)).toBe(true)
    expect(r.heartbeatAt).toBe(Number.POSITIVE_INFINITY)
    r.now = 60_000
    expect(endHibernation(r)).toBe(true)
    expect(r.peers[0]).toEqual({ match: 7, heardAt: 60_000, hibernating: false })
    expect([endHibernation(r), r.busyAt]).toEqual([false, 60_000])
  })
})

test('a group with a pending read, leadership transfer or membership change is not idle', () => {
  for (const work of [{ reads: { size: 1 } }, { transfer: {} }, { change: {} }]) {
    expect(isIdle(Object.assign(new Leader(), work), 7)).toBe(false)
  }
})

test('a lease is valid only at a leader that is not transferring leadership', () => {
  const holds = [{}, { role: 'follower' }, { transfer: {} }].map((fields) =>
    leaseHolds(Object.assign(new Leader(), { leaseUntil: 2_000 }, fields)),
  )
  expect(holds).toEqual([true, false, false])
})

test('a re-elected leader gets a new lease even if it renounced its previous lease', () => {
  const r = new Leader()
  beginRound(r)
  r.confirmedRound = 3
  renounceLease(r)
  startHeartbeats(r)
  beginRound(r)
  expect([noteConfirmed(r, 1), leaseHolds(r), r.rounds]).toEqual([true, true, []])
})

test('a leader that gets no responses remembers only its last 1,024 heartbeat rounds', () => {
  const r = new Leader()
  for (let count = 0; count < 1_100; count++) beginRound(r)
  expect([r.rounds.length, r.rounds.at(-1)?.round]).toEqual([1_024, r.round])
})

test("a timer that fires more than one heartbeat interval late ends the leader's lease", () => {
  const r = new Leader()
  renewLease(r, 1, 1_000)
  r.now = 1_011
  noticeStall(r)
  expect([leaseHolds(r), ...r.peers.map(({ heardAt }) => heardAt)]).toEqual([false, 990, 995])
})

test.each([
  ['and rejects the call that is waiting for it', 7, [{ id: 7, code: 'UNAVAILABLE', leader: 'a' }]],
  ['without rejecting anything if no call is waiting', undefined, []],
])('abandonTransfer ends a leadership transfer %s', (_, id, rejected) => {
  const out = outbox<never>()
  const transfer: Transfer = { id, to: 'b', chosen: false, deadline: 2_000, told: true }
  const fields = {
    id: 'a',
    leader: 'a',
    out,
    transfer,
    handOverAfter: 0,
    peers: [],
    progress: new Map(),
    event() {},
  }
  const { role, now, options, round, leaseUntil, leaseAfterRound, change } = new Leader()
  const state = {
    role,
    now,
    options,
    round,
    leaseUntil,
    leaseAfterRound,
    change,
    markShared() {},
    ...fields,
  }
  abandonTransfer(state)
  expect(state.transfer).toBeUndefined()
  expect(out.take(undefined, false).rejected).toMatchObject(rejected)
})
