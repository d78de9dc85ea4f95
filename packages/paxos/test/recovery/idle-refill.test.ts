// State transfers in a group without writes: no further entry comes, and heartbeats stop.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosOptions } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, pass, statusOf } from '../support/group.ts'

/** A group that `a` leads, with one entry that all have applied. */
function idle(options: PaxosOptions = {}): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(options),
    members: { voters: ['a', 'b', 'c'] },
  })
  group.campaign('a')
  live(group, 200)
  group.propose('a', Uint8Array.of(1))
  live(group, 500)
  return group
}

/** Lets time pass while snapshots are taken, and none is fetched. */
function liveFetching(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    pass(group, group.ids)
    for (const id of group.ids) if (group.replica(id).asked) group.snapshot(id)
  }
}

test.each([
  ['the leader', 'lease'],
  ['for bounded staleness', { maxStalenessMs: 60_000 }],
  ['a quorum', 'quorum'],
] as const)('a read that asks %s completes after a state transfer has failed', (_, mode) => {
  const group = idle({ quorumReads: true, readTimeoutMs: 30_000 })
  const refill = group.refill('c')
  for (const flight of group.matching({ from: 'c' })) group.drop(flight)
  const read = group.read('c', mode)
  group.stabilize()
  expect(group.calls.get(read).state).not.toBe('done')
  group.partition(['a', 'b'], ['c'])
  live(group, 12_000)
  expect(group.rejection(refill)).toBe('UNAVAILABLE')
  group.heal()
  live(group, 2_000)
  expect(group.calls.get(read)).toMatchObject({
    state: 'done',
    index: group.replica('c').appliedIndex,
  })
})

test.each([
  ['quorum', 'quorum'],
  ['lease', 'lease'],
  ['bounded staleness', { maxStalenessMs: 60_000 }],
] as const)(
  'a read in mode "%s" completes even if a state transfer starts at the same time',
  (_what, mode) => {
    const group = idle({ readTimeoutMs: 250 })
    group.refill('c')
    const read = group.read('c', mode)
    // The leader's answer arrives before the entry that it adds is decided.
    pass(group, group.ids, { held: ['accept'] })
    liveFetching(group, 1_000)
    expect(group.rejection(read)).toBeUndefined()
    live(group, 500)
    expect(group.calls.get(read)).toMatchObject({
      state: 'done',
      index: group.replica('c').appliedIndex,
    })
  },
)

test('a long snapshot fetch is retried if it fails while the group hibernates', () => {
  const group = idle()
  const refill = group.refill('c')
  liveFetching(group, 25_000)
  expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  group.failFetch('c')
  live(group, 1_000)
  expect(group.calls.get(refill).state).toBe('done')
})

test('a long snapshot fetch that ends while the group hibernates does not depose the leader', () => {
  const group = idle()
  const { epoch } = statusOf(group, 'a')
  const refill = group.refill('c')
  liveFetching(group, 25_000)
  live(group, 5_000)
  expect(group.calls.get(refill).state).toBe('done')
  expect(statusOf(group, 'a')).toMatchObject({ role: 'leader', epoch })
})

test('a long snapshot fetch is retried if it fails during an election', () => {
  const group = idle({ hibernateAfterMs: 0 })
  const refill = group.refill('c')
  liveFetching(group, 25_000)
  group.partition(['a'], ['b'], ['c'])
  liveFetching(group, 1_500)
  group.failFetch('c')
  live(group, 500)
  group.heal()
  live(group, 5_000)
  expect(group.rejection(refill)).toBeUndefined()
  expect(group.calls.get(refill).state).toBe('done')
})

test('a voter that learns of a stop-sign during a snapshot fetch still accepts new entries', () => {
  const group = idle()
  const refill = group.refill('c')
  liveFetching(group, 1_000)
  expect(group.replica('c').wish).toBeDefined()
  const change = group.changeMembership('a', { voters: ['a', 'c'] })
  // No message is lost: `b` only answers first, so the leader has left the membership when `c` does.
  pass(group, ['a', 'b'])
  liveFetching(group, 5_000)
  expect(group.calls.get(change).state).toBe('done')
  const write = group.propose('a', Uint8Array.of(2))
  liveFetching(group, 200)
  expect(group.calls.get(write).state).toBe('done')
  expect(group.calls.get(refill).state).not.toBe('done')
  live(group, 500)
  expect(group.calls.get(refill).state).toBe('done')
  expect(group.replica('c').appliedIndex).toBe(group.replica('a').appliedIndex)
})

test('a voter that lacks entries covered by a pending snapshot still helps complete a membership change', () => {
  const group = idle()
  group.partition(['a', 'b'], ['c'])
  group.propose('a', Uint8Array.of(2))
  pass(group, ['a', 'b'])
  const { index } = group.snapshot('a', 10)
  const change = group.changeMembership('a', { voters: ['a', 'c'] })
  pass(group, ['a', 'b'])
  group.heal()
  const refill = group.refill('c')
  pass(group, group.ids)
  expect(group.replica('c').wish?.snapshot.index).toBe(index)
  expect(statusOf(group, 'c').commitIndex).toBeLessThan(index)
  liveFetching(group, 5_000)
  expect(group.calls.get(change).state).toBe('done')
  expect(group.calls.get(refill).state).not.toBe('done')
  live(group, 500)
  expect(group.calls.get(refill).state).toBe('done')
})

test('a voter that has the entries of an offered snapshot accepts new entries during the fetch', () => {
  const group = idle()
  group.cut('c', 'a')
  const refill = group.refill('c')
  group.propose('a', Uint8Array.of(2))
  live(group, 200)
  const { index } = group.snapshot('a')
  expect(statusOf(group, 'c').commitIndex).toBe(index)
  group.heal()
  // The acknowledgement was lost with the connection, so the leader takes `c` to lack a compacted entry.
  group.step('a', { type: 'peerReachable', peer: 'c' })
  group.crash('b')
  const write = group.propose('a', Uint8Array.of(3))
  liveFetching(group, 5_000)
  expect(group.calls.get(write).state).toBe('done')
  expect(group.calls.get(refill).state).not.toBe('done')
  live(group, 500)
  expect(group.calls.get(refill).state).toBe('done')
})
