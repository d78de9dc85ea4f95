// A key shard is fenced with a new epoch at the end of a move, unless another leader of the map has cancelled the move.
import { NO_CHANGE, encodeChange } from '@quorate/cluster/internal'
import { decodeUtf8 } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { Gate } from '@quorate/test-support/time/gate'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'

const ids = ['a', 'b', 'c', 'd', 'e']
const managed = {
  mapHosts: ['a', 'd'],
  intervalMs: 100,
  replaceAfterMs: 500,
  ranges: false,
} as const
let still: StillHosts
let kv: HostedKv

/** Starts a paused store of one shard, whose map is led by a. */
async function start(voters: readonly string[]): Promise<void> {
  still = new StillHosts(...ids)
  const replicas = voters.length
  const partitioner = rangeTable({ members: ids, splits: [], replicas }).place('k', voters)
  kv = await still.store('a', { partitioner, managed })
  for (const id of ids.slice(1)) await still.store(id, { partitioner, managed })
  await still.run(kv.admin.pause())
  await lead('a')
}

const hostOf = (id: string): Host => still.hosts.get(id) as Host

function replicaOf(host: string, group: string): Replica {
  return hostOf(host).replica(group) as Replica
}

async function lead(host: string): Promise<void> {
  const { leader = host } = replicaOf(host, 'kv-map').consensus()
  if (leader !== host) await still.run(replicaOf(leader, 'kv-map').transferLeadership(host))
}

const wait = (ms: number): Promise<void> => pass(still.clock, ms, 100)

async function until(holds: () => boolean): Promise<void> {
  for (let n = 0; n < 300 && !holds(); n++) await pass(still.clock, 10, 10)
  expect(holds()).toBe(true)
}

test('a removal that follows its cancellation gives the shard no new epoch', async () => {
  await start(['b', 'c', 'e'])
  const [former, next] = [replicaOf('a', 'kv-map'), replicaOf('d', 'kv-map')]
  const shard = replicaOf('b', 'kv-0')
  const { leader = 'b' } = shard.consensus()
  if (leader !== 'b') await still.run(replicaOf(leader, 'kv-0').transferLeadership('b'))
  const [removals, proposals] = [new Gate(), new Gate()]
  const changeMembership = shard.changeMembership.bind(shard)
  shard.changeMembership = async (target, options) => {
    if (target.voters.length === 2) await removals.pass()
    return changeMembership(target, options)
  }
  const plan = { type: 'plan', shard: 0, epoch: 1, to: ['b', 'c'], reason: 'a test' } as const
  await still.run(former.propose(encodeChange(plan)))
  await until(() => removals.waiting > 0)
  // d commits nothing until a has the reply, and gives the move up meanwhile.
  hostOf('d').reachable = (id) => id !== 'c'
  const propose = next.propose.bind(next)
  next.propose = async (command, options) => {
    if (decodeUtf8(command) === JSON.stringify(NO_CHANGE)) throw new Error('not committed')
    await proposals.pass()
    return propose(command, options)
  }
  await lead('d')
  await until(() => proposals.waiting > 0)
  removals.open()
  await wait(500)
  proposals.open()
  await wait(500)
  expect(shard.consensus().membership.voters).toEqual(['b', 'c'])
  const { shards } = await still.run(kv.admin.placement())
  expect(shards[0]).toMatchObject({ epoch: 1, voters: ['b', 'c', 'e'] })
  expect((await still.run(kv.status())).shards[0]?.epoch).toBe(1)
})
