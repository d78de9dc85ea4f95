// The syncs of writes that are far apart, on three hosts with file storage. Each also stores the commit index.
import { createRandom } from '@quorate/core'
import type { ConsensusFactory, Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, switchable } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { createWires } from '@quorate/test-support/runtime/wires'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'

const VOTERS = ['a', 'b', 'c']
const stateless: StateMachine = {
  apply: (commands) => commands.map(() => new Uint8Array(0)),
  query: () => new Uint8Array(0),
  snapshot: () => [],
  restore: () => Promise.resolve(),
}

test.each<[string, ConsensusFactory]>([
  ['Raft', raft()],
  ['Paxos', paxos()],
  ['switchable', switchable(raft(), paxos())],
])('a write after a pause needs one sync on each host under %s', async (_, consensus) => {
  const clock = settlingClock()
  const wires = createWires(clock)
  const hosts: Host[] = []
  const replicas: Replica[] = []
  const syncs: string[] = []
  for (const id of VOTERS) {
    const fs = crashFs()
    fs.hook = ({ name, path }) => {
      if (name === 'datasync') syncs.push(`${id} ${path.endsWith('/meta') ? 'meta' : 'log'}`)
    }
    const platform = { fs, pace: () => Promise.resolve(), newStore: () => new Uint8Array(16) }
    const storage = fsStorageOn(platform, '/data', { segmentBytes: 65_536, ringBytes: 65_536 })
    const random = createRandom(1).fork(id)
    const host = await createHost({ id, clock, random, storage, transport: wires.transport(id) })
    hosts.push(host)
    const members = { voters: VOTERS }
    replicas.push(
      await host.createReplica({ group: 'g', consensus, stateMachine: stateless, members }),
    )
  }
  await clock.advance(5_000)
  const leader = replicas.find((replica) => replica.consensus().role === 'leader')!

  for (let write = 0; write < 3; write++) {
    syncs.length = 0
    const proposed = leader.propose(Uint8Array.of(write))
    await clock.advance(20)
    await proposed
    expect(syncs.toSorted()).toEqual(['a log', 'b log', 'c log'])
    await clock.advance(1_500)
  }
  await Promise.all([...hosts.map((host) => host.close()), clock.advance(2_000)])
})
