// The result of a membership change when the replica that began it learns of its success late.
import { expect, test, vi } from 'vitest'
import type { Membership, NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import { live, loseAll, statusOf } from '../support/group.ts'

test('a membership change returns the requested membership even if a later change has followed', () => {
  const group = new CoreCluster<PaxosMessage>({
    consensus: paxos({ hibernateAfterMs: 0 }),
    members: { voters: ['a', 'b', 'c', 'd'] },
  })
  group.campaign('a')
  live(group, 500)
  const core = group.replica('a').running
  const step = core.step.bind(core)
  const results: Membership[] = []
  vi.spyOn(core, 'step').mockImplementation((input, now) => {
    const effects = step(input, now)
    // As a driver reads it.
    for (const { membership } of effects.completed)
      results.push(membership ?? core.status().membership)
    return effects
  })
  const first = { voters: ['a', 'b', 'c'], learners: ['d'] }
  const call = group.changeMembership('a', first)
  for (let steps = 0; statusOf(group, 'a').membership.version === 1; steps++) {
    expect(steps).toBeLessThan(1_000)
    for (const id of group.ids) group.persist(id)
    const [flight] = group.messages
    if (flight !== undefined) group.deliver(flight)
  }
  loseAll(group)
  group.partition(['a'], ['b', 'c', 'd'])
  live(group, 8_000)
  const second = group.changeMembership(group.leader() as NodeId, { voters: ['a', 'b', 'c'] })
  live(group, 3_000)
  expect([call, second].map((id) => group.calls.get(id).state)).toEqual(['open', 'done'])

  group.heal()
  live(group, 5_000)
  expect(results).toMatchObject([{ ...first, version: 2 }])
})
