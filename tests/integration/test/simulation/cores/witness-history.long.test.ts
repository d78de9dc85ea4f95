// A witness stores no-ops in place of commands. The model has to know of every replica that may do so, or it fails a correct run.
import type { MembershipTarget, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { Group } from './compound-faults.ts'
import { expectService, live, put } from './compound-faults.ts'

const voters = ['a', 'b', 'w']
const withWitness = { voters, witnesses: ['w'] }

function pair(): Group {
  const group = new CoreCluster<unknown>({ consensus: raft(), members: { voters: ['a', 'b'] } })
  group.join('w')
  live(group, 3_000)
  return group
}

function change(group: Group, target: MembershipTarget): void {
  const call = group.changeMembership(group.leader() as NodeId, target)
  live(group, 3_000)
  expect(group.calls.get(call).state).toBe('done')
}

test('a new witness may store no-ops before any replica has applied its change', () => {
  const group = pair()
  for (const id of voters) group.delay(id, { applies: true })
  change(group, withWitness)
  group.propose(group.leader() as NodeId, encodeUtf8('x'))
  live(group, 200)
  expect(group.history.memberships).toHaveLength(1)
  expect(group.replica('w').durable.entries.at(-1)?.kind).toBe('noop')
})

test('a former witness may apply no-ops again after it has lost its disk', () => {
  const group = pair()
  change(group, withWitness)
  put(group, 'x')
  const index = group.history.length
  change(group, { voters: ['a', 'b'] })
  change(group, { voters })
  // The other voter has taken no snapshot for it, and sends the log from its start.
  const leader = group.leader() as NodeId
  group.transfer(leader, leader === 'a' ? 'b' : 'a')
  live(group, 1_000)
  const kinds: string[] = []
  group.watch = (event) => {
    if (event.type !== 'applied' || event.id !== 'w') return
    if (event.entry.index === index) kinds.push(event.entry.kind)
  }
  group.loseDisk('w')
  group.restart('w')
  expectService(group)
  expect(kinds).toEqual(['noop'])
})
