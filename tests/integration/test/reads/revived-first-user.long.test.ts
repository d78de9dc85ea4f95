// The first user can stay in the log of one leader of the map while reads show no users, and be decided much later.
// A host that has promised to check its clients has to keep that promise for as long.
import type { NodeId, Replica } from '@quorate/core'
import type { HostedKv, KvUserChange } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { lossyPaxos } from './lossy-paxos.ts'
import type { Losses } from './lossy-paxos.ts'

const ROOT: KvUserChange = {
  type: 'add',
  name: 'root',
  admin: true,
  password: { id: 'p1', hash: 'x' },
}
const mapHosts = ['a', 'b', 'c']
const partitioner = hashRing({ members: ['d'], shards: 1, replicas: 1 })

test('a host that is cut off checks its clients after a first user that is decided late', async () => {
  const still = new StillHosts(...mapHosts, 'd')
  const losses: Losses = { entries: false }
  const options = { partitioner, managed: { mapHosts }, consensus: lossyPaxos('kv-map', losses) }
  const stores = new Map<NodeId, HostedKv>()
  for (const id of [...mapHosts, 'd']) stores.set(id, await still.store(id, options))
  const kvOf = (id: NodeId): HostedKv => stores.get(id) as HostedKv
  const mapOf = (id: NodeId): Replica => still.hosts.get(id)?.replica('kv-map') as Replica
  const leader = (except?: NodeId): NodeId =>
    mapHosts.find((id) => id !== except && mapOf(id).consensus().role === 'leader') as NodeId
  const wait = (ms: number): Promise<void> => pass(still.clock, ms, 100)
  await still.run(kvOf('d').put('k', 'v'))
  // Otherwise the second leader proposes to replace the first, and that entry is adopted in place of the user.
  await still.run(kvOf('d').admin.pause())
  await wait(1_000)

  // The user stays in the log of the first leader.
  const first = leader()
  losses.entries = true
  const added = kvOf(first).admin.changeUsers(ROOT, { timeoutMs: 300 })
  await expect(still.run(added)).rejects.toMatchObject({ code: 'TIMEOUT' })

  // The second one confirms a map without users.
  losses.host = first
  await wait(40_000)

  // The third one adopts the log of the first.
  still.network.cut('d')
  Object.assign(losses, { host: leader(first), entries: false })
  await wait(32_000)
  expect(await still.run(kvOf(first).admin.users())).toHaveLength(1)
  const read = kvOf('d').forCaller(undefined).get('k')
  await expect(still.run(read)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})
