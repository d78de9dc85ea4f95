// A read at a witness: linearizable, as at any replica, or refused; never the empty state that it keeps.
import { isQuorateError } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, jsonCodec, typedStateMachine } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, test } from 'vitest'

const IDS = ['a', 'b', 'w']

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

function leaderOf(replicas: readonly Replica[]): Promise<Replica> {
  return new Promise((resolve) => {
    for (const replica of replicas) {
      if (replica.consensus().role === 'leader') resolve(replica)
      replica.on('leadership', ({ role }) => role === 'leader' && resolve(replica))
    }
  })
}

test.each(['quorum', 'lease', { maxStalenessMs: 10_000 }] as const)(
  'a read at a witness does not miss what was acknowledged before it began: %j',
  async (mode) => {
    const network = memoryNetwork()
    const consensus = raft({ electionTimeoutMs: 240, heartbeatIntervalMs: 40 })
    const hosts = await Promise.all(
      IDS.map((id) => createHost({ id, transport: network.transport(), storage: memoryStorage() })),
    )
    try {
      const members = await Promise.all(
        hosts.map(async (host) => {
          const machine = counter()
          const replica = await host.createReplica({
            group: 'g',
            consensus,
            stateMachine: machine,
            members: { voters: IDS, witnesses: ['w'] },
          })
          return { replica, machine }
        }),
      )
      const leader = await leaderOf(members.map(({ replica }) => replica))
      const at = (id: string) => {
        const member = members.find(({ replica }) => replica.id === id) as (typeof members)[number]
        return member.machine.on(member.replica)
      }
      expect(await at(leader.id).propose(5)).toBe(5)
      const refused = (error: unknown): string => {
        if (isQuorateError(error)) return error.code
        throw error
      }
      const seen = await at('w').query(null, { mode }).catch(refused)
      expect([5, 'NOT_SUPPORTED', 'NOT_LEADER']).toContain(seen)
    } finally {
      await Promise.all(hosts.map((host) => host.close()))
    }
  },
)
