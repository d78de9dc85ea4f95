// A failed host that led a shard returns, and does not know yet that it was replaced. The members that it reports must not
// end the repair: the map would name it, and the group the new host.
import type { ConsensusFactory } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { decodeAdmin } from '../../../src/protocol/admin.ts'
import { readRequest } from '../../../src/protocol/wire.ts'

/** Raft that keeps in `sleeping` the host that leads the shard while it hibernates: such a leader does not step down. */
function hibernating(sleeping: Set<string>): ConsensusFactory {
  const sound = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, hibernateAfterMs: 300 })
  return {
    ...sound,
    // Its host does not watch the followers, as in release 0.3.0.
    electionTimeoutMs: undefined,
    create(init) {
      if (init.group !== 'kv-0') return sound.create(init)
      const mark = (name: string): void => {
        if (name === 'raft/hibernation/asleep') sleeping.add(init.id)
        if (name === 'raft/hibernation/leader-woken') sleeping.delete(init.id)
      }
      return sound.create({ ...init, tracer: { ...init.tracer, mark } })
    },
  }
}

test('a repair that has changed the voters is not cancelled by the answer of a deposed leader', async () => {
  const hosts = ['a', 'b', 'c', 'd', 'e']
  const partitioner = hashRing({ members: hosts, shards: 1, replicas: 3 })
  const [old = '', ...staying] = partitioner.owners(0)
  const [mapHost = '', target = ''] = hosts.filter((id) => !partitioner.owners(0).includes(id))
  const voters = [...staying, target].toSorted()
  const sleeping = new Set<string>()
  const consensus = hibernating(sleeping)
  const managed = {
    intervalMs: 20,
    replaceAfterMs: 500,
    balanceLeaders: false,
    mapHosts: [mapHost],
  }
  let isReplaced = false
  let hasAnswered = false
  await using cluster: TestCluster = await testCluster({
    hosts,
    kv: { partitioner, consensus, managed },
    onDone(host, request) {
      const asked = readRequest(request.subarray(4))
      if (asked.kind !== 'admin') return
      const order = decodeAdmin(asked.payload)
      hasAnswered ||= isReplaced && host === old && order.op === 'group'
      if (isReplaced || order.op !== 'membership') return
      isReplaced =
        cluster.kv(host).replica(0)?.consensus().membership.voters.includes(target) === true
      if (isReplaced) for (const id of voters) cluster.network.cut(mapHost, id)
    },
  })
  const { admin } = cluster.kv(mapHost)
  await admin.cordon(mapHost)
  await eventually(async () => {
    if ((await cluster.leader(0)) !== old) await admin.transferLeader(0, old)
    return sleeping.has(old)
  })
  for (const id of hosts) if (id !== old) cluster.network.cut(old, id)
  await eventually(() => isReplaced)
  await cluster.kill(mapHost)
  for (const id of voters) cluster.network.cut(mapHost, id)
  cluster.network.heal(mapHost, old)
  const { kv } = await cluster.start(mapHost)
  await eventually(() => hasAnswered)
  cluster.network.heal()
  const { shards } = await eventually(
    () => kv.admin.placement(),
    (now) => now.shards[0]?.move === undefined,
  )
  expect(shards[0]?.voters).toEqual(voters)
})
