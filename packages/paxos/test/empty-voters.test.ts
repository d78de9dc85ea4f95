// A change of members that needs a replica which returns with an empty disk: the stop-sign waits until a leader has
// briefed it, since the next configuration could otherwise elect none that does.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../src/index.ts'
import { a1, leader } from './recorded.ts'
import { accepted, promise } from './edge-bench.ts'
import type { Group } from './group.ts'
import { live } from './group.ts'

test('a change that waits for a voter survives its return with an empty disk', () => {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
  })
  group.campaign('a')
  live(group, 200)
  group.crash('d')
  group.crash('c')
  group.loseDisk('c')
  live(group, 1_100)
  const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
  group.restart('c')
  live(group, 1_000)
  expect(group.calls.get(call)).toMatchObject({ state: 'done' })
  expect(group.leader()).toBeDefined()
})

test.each([
  ['a promise', promise(a1, { blank: true })],
  ['an acceptance', { ...accepted(a1, 0), blank: true }],
])('%s of an empty voter does not renew its earlier briefing', (_, answer) => {
  // The second time, the leader knows it as a voter that has lost its disk before.
  for (const again of [false, true]) {
    const r = leader({ paxos: { promoteLagEntries: 0 } })
    r.commit([1])
    r.confirm('c', { blank: again, decided: 0 })
    if (again) r.now += 1_000
    r.from('c', answer)
    r.change({ voters: ['c'] })
    expect(r.status.lastIndex).toBe(1)
    r.confirm('c', { blank: true })
    expect(r.status.lastIndex).toBe(2)
  }
})
