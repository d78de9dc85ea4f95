// A replica whose log names only members that have since been removed, in a group that keeps sending heartbeats.
import type { ConsensusFactory, NodeId } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from '../simulation/cores/compound-faults.ts'
import { live, put } from '../simulation/cores/compound-faults.ts'

const founders = ['a', 'b', 'c']
const successors = ['d', 'e', 'f']
const options = { hibernateAfterMs: 0 }

function change(group: Group, voters: readonly NodeId[]): void {
  const call = group.changeMembership(group.leader() as NodeId, { voters })
  live(group, 3_000)
  expect(group.calls.get(call).state).toBe('done')
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft(options)],
  ['paxos', paxos(options)],
])('%s', (_name, consensus) => {
  /** A group whose founders are all gone. Their entries fill many messages. */
  function moved(): Group {
    const limits = { messageBytesMax: 8 }
    const group: Group = new CoreCluster({ consensus, members: { voters: founders }, limits })
    live(group, 3_000)
    for (let count = 0; count < 8; count++) put(group, `command ${count}`)
    for (const id of successors) group.join(id)
    change(group, successors)
    for (const id of founders) group.crash(id)
    put(group, 'moved')
    return group
  }

  test.each<[string, (group: Group, id: NodeId) => void]>([
    ['a damaged log', (group, id) => group.damage(id, 2)],
    ['an empty disk', (group, id) => group.loseDisk(id)],
  ])('the current members repair %s', (_fault, fail) => {
    const group = moved()
    const id = successors.find((each) => each !== group.leader()) as NodeId
    fail(group, id)
    group.restart(id)
    live(group, 15_000)
    expect(group.replica(id).appliedIndex).toBe(group.history.length)
  })
})
