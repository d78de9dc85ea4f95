// A replica with a damaged log is opened again on a host that stays connected, while its group hibernates.
import type { ConsensusFactory, NodeId, Replica } from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import { createHost } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'

type Algorithm = (options: { priority: number; hibernateAfterMs: number }) => ConsensusFactory

test.each<[string, Algorithm]>([
  ['raft', raft],
  ['paxos', paxos],
])('%s repairs it where the readable part names only former members', async (_name, algorithm) => {
  const clock = settlingClock()
  const network = memoryNetwork()
  const disk = memoryDisk()
  const founders = ['a', 'b', 'c']
  const hosts = new Map<NodeId, Host>()
  const replica = (id: NodeId): Replica => hosts.get(id)?.replica('g') as Replica
  const open = async (id: NodeId): Promise<readonly string[]> => {
    const stateMachine = listMachine()
    await hosts.get(id)?.createReplica({
      group: 'g',
      consensus: algorithm({ priority: ['a', 'd'].includes(id) ? 2 : 1, hibernateAfterMs: 2_000 }),
      stateMachine,
      members: founders.includes(id) ? { voters: founders } : undefined,
    })
    return stateMachine.list
  }
  const settled = (call: Promise<unknown>): Promise<unknown> =>
    Promise.all([call, clock.advance(8_000)])
  for (const id of [...founders, 'd', 'e']) {
    const storage = memoryStorage(id === 'c' ? { disk } : {})
    const random = createRandom(1).fork(id)
    hosts.set(id, await createHost({ id, clock, random, storage, transport: network.transport() }))
    await open(id)
  }
  await clock.advance(8_000)
  await settled(replica('a').propose(encodeUtf8('before')))
  const first = replica('c').consensus().lastIndex + 1
  await settled(replica('a').changeMembership({ voters: ['c', 'd', 'e'] }))
  for (const id of ['a', 'b']) await settled(replica(id).close())
  await settled(replica('d').propose(encodeUtf8('after')))

  await settled(replica('c').close())
  disk.damage('g', { first, last: replica('d').consensus().lastIndex })
  const list = await open('c')
  expect(replica('c').consensus().membership.voters).toEqual(founders)
  await clock.advance(8_000)
  expect(list).toEqual(['before', 'after'])
})
