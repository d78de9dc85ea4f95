// A host that is about to leave, or whose disk is full, is not elected again while others can lead,
// whatever priority its replicas have.
import type { ConsensusFactory, NodeId, Replica } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import { createHost, jsonCodec, typedStateMachine } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import type { SettlingClock } from '@quorate/test-support/time/settling-clock'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'

const IDS = ['a', 'b', 'c']

type Algorithm = (options: { readonly priority: number }) => ConsensusFactory

const algorithms: readonly (readonly [string, Algorithm])[] = [
  ['raft', (options) => raft(options) as ConsensusFactory],
  ['paxos', (options) => paxos(options) as ConsensusFactory],
]

function counter() {
  let total = 0
  return typedStateMachine({
    command: jsonCodec<number>(),
    result: jsonCodec<number>(),
    query: jsonCodec<null>(),
    answer: jsonCodec<number>(),
    apply: (by) => (total += by),
    ask: () => total,
    snapshot: () => [new TextEncoder().encode(`${total}`)],
    async restore(chunks) {
      let text = ''
      for await (const chunk of chunks) text += new TextDecoder().decode(chunk)
      total = Number(text)
    },
  })
}

interface Member {
  readonly host: Host
  readonly replica: Replica
  readonly machine: ReturnType<typeof counter>
}

/** A group in which `a` has the highest priority, and which has elected it. */
async function group(
  clock: SettlingClock,
  algorithm: Algorithm,
): Promise<ReadonlyMap<NodeId, Member>> {
  const network = memoryNetwork({ clock })
  const members = new Map<NodeId, Member>()
  for (const id of IDS) {
    const storage = memoryStorage()
    const host = await createHost({ id, clock, transport: network.transport(), storage })
    const machine = counter()
    const replica = await host.createReplica({
      group: 'g',
      consensus: algorithm({ priority: id === 'a' ? 2 : 1 }),
      stateMachine: machine,
      members: { voters: IDS },
    })
    members.set(id, { host, replica, machine })
  }
  for (let tries = 0; members.get('a')?.replica.consensus().role !== 'leader'; tries++) {
    expect(tries).toBeLessThan(100)
    await clock.advance(100)
  }
  return members
}

test.each(algorithms)(
  '%s: others lead while a drained host is still there',
  async (_, algorithm) => {
    const clock = settlingClock()
    const members = await group(clock, algorithm)
    const { host, replica } = members.get('a') as Member
    const drained = host.drain()
    await clock.advance(2_000)
    await drained
    const epochs = new Set<number>()
    let applied = 0
    for (let second = 0; second < 20; second++) {
      const { machine, replica: b } = members.get('b') as Member
      void machine
        .on(b)
        .propose(1, { forward: true })
        .then((total) => (applied = total))
      await clock.advance(1_000)
      expect(replica.consensus().role).toBe('follower')
      epochs.add(replica.consensus().epoch)
    }
    expect(applied).toBe(20)
    expect(epochs.size).toBe(1)
    const closed = Promise.all([...members.values()].map((member) => member.host.close()))
    await clock.advance(10_000)
    await closed
  },
)

test.each(algorithms)(
  '%s: a replica that is opened after a drain follows',
  async (_, algorithm) => {
    const clock = settlingClock()
    const members = await group(clock, algorithm)
    const { host: drained } = members.get('a') as Member
    await Promise.all([drained.drain(), clock.advance(2_000)])
    for (const [id, { host }] of members) {
      await host.createReplica({
        group: 'later',
        consensus: algorithm({ priority: id === 'a' ? 2 : 1 }),
        stateMachine: counter(),
        members: { voters: IDS },
      })
    }
    await clock.advance(8_000)
    expect(drained.replica('later')?.consensus().leader).toMatch(/^[bc]$/)
  },
)
