// The voter whose log a proposer adopts loses its disk after its promise. What it accepts afterwards is another log, and
// must not be adopted in place of the promised one.
import type { NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass } from '../support/group.ts'

/** Lets a voter prepare, after all leases have ended. */
function prepare(group: Group, id: NodeId, among: readonly NodeId[]): void {
  group.advance(1_300)
  loseAll(group)
  group.wake(id)
  pass(group, among)
  group.wake(id)
  group.persist(id)
}

function find(group: Group, from: NodeId, type: PaxosMessage['type']): PaxosMessage {
  const [flight] = group.matching({ from, to: 'd', where: (m) => m.type === type })
  if (flight === undefined) throw new TypeError(`no ${type} is on its way`)
  return flight.message
}

test.each([
  ['a fetch request', 'pull'],
  ['a repeated prepare', 'prepare'],
] as const)(
  'an acceptor that lost its disk after promising sends no stale entries in response to %s',
  (_what, request) => {
    const group: Group = new CoreCluster({
      consensus: paxos(),
      members: { voters: ['a', 'b', 'c', 'd', 'e'] },
    })
    const toD = (from: NodeId, message: PaxosMessage): void => {
      group.step('d', { type: 'receive', from, message })
      group.persist('d')
    }
    group.campaign('a')
    live(group, 50)
    group.propose('a', encodeUtf8('never decided'))
    const old = find(group, 'a', 'accept')

    // Only b knows that b, c and d have decided another entry.
    prepare(group, 'b', ['b', 'c', 'd'])
    pass(group, ['b', 'c', 'd'])
    const call = group.propose('b', encodeUtf8('acknowledged'))
    pass(group, ['b', 'c', 'd'], { held: ['decide'] })
    expect(group.calls.get(call)).toMatchObject({ state: 'done' })
    group.crash('b')

    // The first promise of d is lost, and the second has no entries: e has to request them.
    prepare(group, 'e', ['c', 'd', 'e'])
    const prepared = find(group, 'e', 'prepare')
    toD('e', prepared)
    for (const flight of group.matching({ from: 'd' })) group.drop(flight)
    pass(group, ['d', 'e'])
    pass(group, ['c', 'e'])
    const pull = find(group, 'e', 'pull')
    loseAll(group)

    // The message of the first leader shows d its group, then a ballot, and then an entry.
    group.loseDisk('d')
    group.restart('d')
    toD('a', old)
    pass(group, ['a', 'd'])
    toD('a', old)
    toD('a', old)
    toD('e', prepared)
    if (request === 'pull') {
      loseAll(group)
      toD('e', pull)
    }
    pass(group, ['d', 'e'])

    // The cluster checks that no other entry is decided in its place.
    const ids = ['a', 'c', 'd', 'e']
    live(group, 5_000, ids)
    const leader = ids.find((id) => group.replica(id).running.status().role === 'leader') as string
    expect(leader).toBeDefined()
    const later = group.propose(leader, encodeUtf8('later'))
    live(group, 2_000, ids)
    expect(group.calls.get(later)).toMatchObject({ state: 'done' })
    expect(new Set(ids.map((id) => group.replica(id).running.status().commitIndex)).size).toBe(1)
  },
)
