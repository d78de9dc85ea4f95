// A damaged log that becomes readable again at the next start, after its replica has stored a lower decided index.
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'

test('a replica keeps a decided stop-sign when its damaged log becomes readable again', () => {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters: ['a', 'b', 'c'] } })
  const write = (): void => {
    group.propose('a', Uint8Array.of(1))
    live(group, 200)
  }
  group.campaign('a')
  live(group, 200)
  write()
  for (const id of ['a', 'b']) group.snapshot(id)
  write()
  group.join('l')
  group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['l'] })
  live(group, 200)
  write()
  group.damage('c', 2)
  group.restart('c')
  group.refill('c')
  pass(group, ['a', 'b', 'c'])
  group.fetchSnapshot('c')
  group.persist('c')
  expect(group.replica('c').durable.snapshot?.index).toBe(1)
  group.crash('c')
  loseAll(group)
  group.replica('c').faulty = []
  group.recover(10_000)
  expect(statusOf(group, 'c').membership.version).toBe(2)
})
