// A leader of Paxos answers reads before a quorum has accepted its log. An entry that only an earlier leader has can
// therefore still be decided, such as the cancellation of a move, which makes the new host delete its replica.
import type { NodeId, Replica } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { lossyPaxos } from './lossy-paxos.ts'
import type { Losses } from './lossy-paxos.ts'

const ids = ['a', 'b', 'c', 'd', 'e']
const mapHosts = ['a', 'd', 'e']
const partitioner = rangeTable({ members: ids, splits: [], replicas: 1 }).place('k', ['b'])
const managed = { mapHosts, intervalMs: 200, replaceAfterMs: 600, ranges: false } as const

test('a cancellation that a later leader of the map decides deletes no voter', async () => {
  const still = new StillHosts(...ids)
  const losses: Losses = { entries: false }
  const options = { partitioner, managed, consensus: lossyPaxos('kv-map', losses) }
  const stores = new Map<NodeId, HostedKv>()
  for (const id of ids) stores.set(id, await still.store(id, options))
  const kv = stores.get('b') as HostedKv
  const hostOf = (id: NodeId): Host => still.hosts.get(id) as Host
  const mapOf = (id: NodeId): Replica => hostOf(id).replica('kv-map') as Replica
  const leaders = (): NodeId[] => mapHosts.filter((id) => mapOf(id).consensus().role === 'leader')
  const wait = (ms: number): Promise<void> => pass(still.clock, ms, 50)
  await still.run(kv.admin.pause())
  await still.run(kv.put('k', 'v'))

  // The first leader does not reach c. Its cancellation stays in its own log.
  const first = leaders()[0] as NodeId
  hostOf(first).reachable = (id) => id !== 'c'
  await wait(1_500)
  await still.run(kv.admin.move(0, 'b', 'c'))
  losses.entries = true
  await wait(500)
  const { lastIndex, commitIndex } = mapOf(first).consensus()
  expect(lastIndex).toBeGreaterThan(commitIndex)

  // The second one continues the move.
  losses.host = first
  await wait(3_000)
  const second = leaders().find((id) => id !== first)
  expect(second).toBeDefined()

  // The third one adopts the log of the first.
  Object.assign(losses, { host: second, entries: false })
  hostOf(first).reachable = () => true
  await wait(3_000)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters: ['b'] })
  const { voters } = (kv.replica(0) as Replica).consensus().membership
  expect(voters.filter((id) => !hostOf(id).stores('kv-0'))).toEqual([])
  expect((await still.run(kv.get('k')))?.text()).toBe('v')
})
