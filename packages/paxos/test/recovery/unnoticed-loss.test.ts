// The leader of a hibernating group fails while its host keeps running. No connection closes, so only a call
// reveals the failure.
import type { NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosOptions } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live } from '../support/group.ts'

const voters: readonly NodeId[] = ['a', 'b', 'c']

/** A group whose leader `a` has just sent the heartbeats that begin hibernation. */
function idle(options: PaxosOptions = {}): Group {
  const group: Group = new CoreCluster({
    consensus: paxos({ ...options, hibernateAfterMs: 500 }),
    members: { voters, learners: ['l'] },
  })
  group.campaign('a')
  while (group.matching({ where: (m) => m.type === 'heartbeat' && m.hibernate }).length === 0) {
    group.stabilize()
    group.advance(10)
  }
  return group
}

test('a follower read is answered if the leader crashes just as the group starts to hibernate', () => {
  const group = idle()
  group.crash('a')
  const read = group.read('b')
  live(group, 5_000)
  expect(group.calls.get(read).state).toBe('done')
})

test('a quorum read is answered if the leader crashes just as the group starts to hibernate', () => {
  const group = idle({ quorumReads: true })
  // Only `c` gets this entry. It cannot lead during a state transfer, and the read waits for the entry.
  group.propose('a', Uint8Array.of(1))
  group.stabilize(['a', 'c'])
  group.drop(group.matching({ to: 'b', where: ({ type }) => type === 'accept' })[0]!)
  group.crash('a')
  group.refill('c')
  const read = group.read('b')
  live(group, 5_000)
  expect(group.calls.get(read).state).toBe('done')
})

test('a read at a learner wakes the voters of a hibernating group whose leader has crashed', () => {
  const group = idle()
  live(group, 1_000)
  group.crash('a')
  const read = group.read('l')
  live(group, 5_000)
  expect(group.calls.get(read).state).toBe('done')
})
