// Messages from and to a voter that were sent before it lost its disk, and arrive afterwards.
import { ByteWriter } from '@quorate/core'
import type { ExplorableCore } from '@quorate/sim'
import { CoreCluster } from '@quorate/sim'
import { explorablePaxos } from '@quorate/test-support/paxos/explorable'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { heartbeatReply } from '../edges/edge-bench.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'
import { leader } from '../support/recorded.ts'

test('a late heartbeat reply from before a disk loss does not stop the voter from recovering', () => {
  const group: Group = new CoreCluster({
    consensus: paxos({ quorums: { prepare: 3, accept: 2 } }),
    members: { voters: ['a', 'b', 'c'] },
  })
  group.campaign('a')
  live(group, 200)
  group.advance(100)
  pass(group, group.ids, { held: ['heartbeatReply'] })
  const [late] = group.matching({ from: 'c', to: 'a' })
  group.loseDisk('c')
  loseAll(group)
  group.restart('c')
  // It learns the members and reports its loss, but is not briefed yet.
  for (let beat = 0; beat < 3; beat++) {
    group.advance(100)
    pass(group, group.ids, { held: ['read'] })
  }
  group.step('a', { type: 'receive', from: 'c', message: late!.message })
  pass(group, ['a', 'b'])
  group.recover(10_000)
  expect(statusOf(group, 'c').membership.version).toBe(2)
})

test('a voter that reports a lost disk regains its vote only after answering a later heartbeat', () => {
  const r = leader()
  r.confirm('c', { blank: true, briefed: false })
  r.confirm('c')
  expect(r.status.lastIndex).toBe(0)
  r.until(100)
  expect(r.status.lastIndex).toBe(1)
})

test('the model checker distinguishes a lost disk reported before a heartbeat from a loss reported afterwards', () => {
  const fingerprint = (order: readonly ('report' | 'round')[]): Uint8Array => {
    const members = { voters: ['a', 'b', 'c'] }
    const group: Group = new CoreCluster({ consensus: explorablePaxos(), members })
    group.campaign('a')
    live(group, 200)
    const message = heartbeatReply(statusOf(group, 'a').epoch, 0, { blank: true, briefed: false })
    for (const event of order) {
      if (event === 'round') group.wake('a')
      else group.step('a', { type: 'receive', from: 'c', message })
    }
    const writer = new ByteWriter()
    ;(group.replica('a').running as ExplorableCore).fingerprint(writer)
    return writer.finish()
  }
  expect(fingerprint(['report', 'round'])).not.toEqual(fingerprint(['round', 'report']))
})

test('a replica recovers from a lost disk even if its first entries arrive without the membership', () => {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  live(group, 200)
  group.propose('a', Uint8Array.of(1))
  pass(group, ['a', 'b'])
  loseAll(group)
  // The answer to a replica that knows the members does not name them.
  const pull = { type: 'pull', config: 1, ballot: 0, first: 1, last: 0 } as const
  group.step('b', { type: 'receive', from: 'c', message: pull })
  group.loseDisk('c')
  group.restart('c')
  pass(group, ['b', 'c'])
  // It restarts with a stop-sign that it does not know to be decided.
  for (let beat = 0; group.replica('c').durable.entries.length < 2; beat++) {
    expect(beat).toBeLessThan(20)
    group.advance(100)
    pass(group, group.ids, { held: ['decide', 'prepare', 'answer'] })
  }
  group.crash('c')
  loseAll(group)
  group.recover(20_000)
  expect(statusOf(group, 'c').membership.version).toBe(2)
})

test.each([
  ['all old voters are replaced', 'jk'],
  ['the old leader remains a voter', 'ajk'],
])('a voter that loses its disk while joining regains its vote if %s', (_what, voters) => {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c'] },
  })
  group.campaign('a')
  live(group, 200)
  for (const id of ['j', 'k']) group.join(id)
  group.changeMembership('a', { voters: voters.split('') })
  live(group, 500, ['a', 'b', 'c', 'j'])
  group.loseDisk('j')
  loseAll(group)
  live(group, 300, ['a', 'b', 'c', 'k'])
  expect(statusOf(group, 'a').membership.version).toBe(2)
  group.recover(10_000)
  expect(statusOf(group, 'j').membership.version).toBe(3)
})
