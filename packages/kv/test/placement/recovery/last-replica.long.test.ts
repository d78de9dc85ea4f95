// Repair of a key shard after recovery from quorum loss, while the shard map still lists the lost hosts as voters.
import { encodeChange } from '@quorate/cluster/internal'
import type { Replica } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../../src/index.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const first = ['a', 'b', 'c']

interface Started {
  readonly still: StillHosts
  readonly kv: Kv
  readonly replica: (host: string, group: string) => Replica
}

async function started(voters: string[], mapHosts: string[]): Promise<Started> {
  const table = rangeTable({ members: ids, splits: [], replicas: voters.length })
  const managed = { mapHosts, intervalMs: 200, replaceAfterMs: 600, balanceLeaders: false }
  const options = { partitioner: table.place('k', voters), managed }
  const still = new StillHosts(...ids)
  const kv = await still.store('f', options)
  for (const id of ids.slice(0, -1)) await still.store(id, options)
  await still.run(kv.put('k', 'v'))
  return { still, kv, replica: (host, group) => still.hosts.get(host)?.replica(group) as Replica }
}

/** Gives a group the membership that `planQuorumLoss` would. */
async function recover(
  { still, replica }: Started,
  group: string,
  survivor: string,
  lost: readonly string[],
): Promise<void> {
  const last = replica(survivor, group)
  await still.run(last.readBarrier('quorum'))
  const { leader = survivor } = last.consensus()
  if (leader !== survivor) await still.run(replica(leader, group).transferLeadership(survivor))
  await still.run(last.readBarrier('quorum'))
  await still.run(last.changeMembership({ voters: [survivor] }))
  for (const id of lost) still.network.cut(id)
}

test('a recovered shard regains its replicas while the lost hosts stay down', async () => {
  const cluster = await started(first, ['f'])
  const { still, kv, replica } = cluster
  await recover(cluster, 'kv-0', 'a', ['b', 'c'])
  await pass(still.clock, 12_000, 100)
  const voters = ['a', 'd', 'e']
  expect(replica('a', 'kv-0').consensus().membership.voters).toEqual(voters)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters })
})

test.each([
  { voters: first, to: ['b', 'c', 'd'], lost: ['b', 'c'] },
  { voters: ['a'], to: ['a', 'd', 'e'], lost: ['a', 'e'] },
])('the survivor is kept if it is a destination of a move to $to', async ({ voters, to, lost }) => {
  const cluster = await started(voters, ['f'])
  const { still, kv, replica } = cluster
  await still.run(kv.admin.transferLeader(0, to[0] as string))
  const plan = encodeChange({ type: 'plan', shard: 0, epoch: 1, to, reason: '' })
  await still.run(replica('f', 'kv-map').propose(plan))
  await pass(still.clock, 50, 10)
  // The move has changed the voters, and the map has not recorded it.
  await still.run(replica(to[0] as string, 'kv-0').changeMembership({ voters: to }))
  await recover(cluster, 'kv-0', 'd', lost)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters, move: { to } })
  await pass(still.clock, 8_000, 100)
  expect(replica('d', 'kv-0')).toBeDefined()
  expect((await still.run(kv.get('k')))?.text()).toBe('v')
})
