// Both algorithms with disks that are slower than several heartbeats, late results, and faults that overlap.
// COMPOUND_SEED repeats one random run, COMPOUND_SEEDS sets how many are run from it on.
import type { CallId, ConsensusFactory, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from './compound-faults.ts'
import { CompoundRun, expectService, live, liveUntil, put } from './compound-faults.ts'
import { seedsOf } from './random-steps.ts'

const three = ['a', 'b', 'c']
const five = [...three, 'd', 'e']
const seeds = seedsOf('COMPOUND', 20)

/** Whether a new group commits a write within 20 s, where each sync takes so long and serves all waiting batches. */
function writesWith(group: Group, syncMs: number): boolean {
  const syncs = new Map<NodeId, { readonly until: number; readonly batches: number }>()
  let call: CallId | undefined
  while (group.now < 20_000) {
    group.advance(50)
    for (const [id, { until, batches }] of syncs) {
      if (until > group.now) continue
      syncs.delete(id)
      group.persist(id, batches)
    }
    for (let [flight] = group.messages; flight; [flight] = group.messages) group.deliver(flight)
    const leader = group.leader()
    if (leader !== undefined) call ??= group.propose(leader, encodeUtf8('x'))
    if (call !== undefined && group.calls.get(call).state === 'done') return true
    for (const id of group.ids) {
      const batches = group.replica(id).pending.length
      if (batches > 0 && !syncs.has(id)) syncs.set(id, { until: group.now + syncMs, batches })
    }
  }
  return false
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft({ hibernateAfterMs: 0 })],
  ['paxos', paxos({ hibernateAfterMs: 0 })],
])('%s', (_name, consensus) => {
  const groupOf = (voters: readonly NodeId[]): Group =>
    new CoreCluster({ consensus, members: { voters } })

  test('elects a leader where a sync takes most of an election timeout', () => {
    expect(writesWith(groupOf(three), 700)).toBe(true)
  })

  test('elects the only voter where a sync takes several election timeouts', () => {
    expect(writesWith(groupOf(['a']), 3_000)).toBe(true)
  })

  test('elects another voter where the disk of a candidate does not answer', () => {
    const group = groupOf(three)
    while (group.replica('a').pending.length === 0) {
      group.wake('a')
      for (let [flight] = group.messages; flight; [flight] = group.messages) group.deliver(flight)
    }
    for (let beats = 0; beats < 100; beats++) {
      group.advance(100)
      for (const flight of group.matching()) group.deliver(flight)
      group.stabilize(['b', 'c'])
    }
    expect(['b', 'c']).toContain(group.leader())
  })

  test('answers no stale lease read after a transfer that timed out while its target campaigned', () => {
    const group = groupOf(three)
    live(group, 3_000)
    const old = group.leader() as NodeId
    const [target, third] = three.filter((id) => id !== old) as [NodeId, NodeId]
    const transfer = group.transfer(old, target)
    group.persist(old)
    for (const flight of group.matching({ to: target })) group.deliver(flight)
    group.persist(target)
    expect(group.replica(target).running.status().role).toBe('candidate')
    // The target is paused with its requests in flight, while the third voter goes on confirming the old leader.
    group.partition([old, third], [target])
    for (const flight of group.matching({ from: target, to: old })) group.drop(flight)
    for (let beats = 0; beats < 12; beats++) {
      group.wake(old)
      group.stabilize([old, third])
    }
    expect(group.rejection(transfer)).toBe('TIMEOUT')
    group.partition([old], [target, third])
    group.stabilize()
    expect(group.leader()).toBe(target)
    const write = group.propose(target, encodeUtf8('new'))
    group.stabilize()
    expect(group.calls.get(write).state).toBe('done')
    expect(group.calls.get(group.read(old, 'lease')).state).toBe('open')
    group.heal()
    expectService(group)
  })

  test('keeps an entry that was committed with a copy which its voter has dropped after damage', () => {
    const group = groupOf(five)
    live(group, 3_000)
    const leader = group.leader() as NodeId
    const [damaged, holder] = five.filter((id) => id !== leader) as [NodeId, NodeId]
    put(group, 'x')
    put(group, 'y')
    const { index } = group.snapshot(leader)
    group.snapshot(holder)
    // The voter stores with the next entry that the earlier ones are committed.
    live(group, 1_000)
    group.partition([leader, damaged, holder])
    for (const id of [leader, holder]) group.delay(id, { applies: true })
    const call = group.propose(leader, encodeUtf8('z'))
    for (const flight of group.matching()) group.deliver(flight)
    for (const id of [damaged, holder]) group.persist(id)
    for (const flight of group.matching()) group.deliver(flight)
    group.damage(damaged, index)
    group.restart(damaged)
    // The leader's own copy completes the quorum, and the snapshot replaces the damaged log.
    liveUntil(group, () => group.replica(damaged).durable.snapshot !== undefined)
    expect(group.replica(damaged).durable.entries).toEqual([])
    group.delay(leader, {})
    expect(group.calls.get(call).state).toBe('done')

    for (const id of [leader, holder, damaged]) group.crash(id)
    for (const flight of group.matching()) group.drop(flight)
    group.restart(damaged)
    group.heal()
    live(group, 20_000)
    expect(group.leader(), 'three voters without the entry').toBeUndefined()
    for (const id of [leader, holder]) group.restart(id)
    expectService(group)
  })

  test('keeps what a leader committed between damage that passed and new damage', () => {
    const group = groupOf(three)
    live(group, 3_000)
    const old = group.leader() as NodeId
    const [twice, behind] = three.filter((id) => id !== old) as [NodeId, NodeId]
    put(group, 'x')
    put(group, 'y')
    // It records the loss with the next epoch that it sees, and can read its log again at the next start.
    group.crash(old)
    group.damage(twice, group.history.length - 1)
    group.restart(twice)
    const { hardState } = group.replica(twice).durable
    liveUntil(group, () => group.replica(twice).durable.hardState !== hardState)
    for (const id of [twice, behind]) group.crash(id)
    for (const flight of group.matching()) group.drop(flight)
    group.replica(twice).faulty = []
    for (const id of [old, twice]) group.restart(id)
    group.replica(old).running.avoidLeading?.(true)
    live(group, 10_000)
    expect(group.leader()).toBe(twice)
    group.restart(behind)
    live(group, 2_000)
    group.crash(behind)
    put(group, 'z')

    group.crash(old)
    group.damage(twice, group.history.length)
    for (const id of [twice, behind]) group.restart(id)
    group.replica(twice).running.avoidLeading?.(true)
    live(group, 20_000)
    expect(group.leader(), 'two voters without the entry').toBeUndefined()
    group.restart(old)
    expectService(group)
  })

  test('survives late results, repeated damage, and a lost disk beside it', () => {
    for (const seed of seeds) {
      const run = new CompoundRun(consensus, seed % 2 === 0 ? three : five, seed)
      expect(
        () => run.run(120),
        `COMPOUND_SEED=${seed}, seeds ${seeds[0]} to ${seed}`,
      ).not.toThrow()
    }
  })
})
