// Only so many ranges are transferred at a time. Those that cannot go on must leave room for the others, whose keys
// may be served by no shard until their transfer ends.
import type { Partitioner } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'
import { decodeCommand } from '../../../src/machine/command.ts'
import { readRequest } from '../../../src/protocol/wire.ts'

/** Moves the only replica of each shard to a host, where it stays. */
async function place(
  kv: HostedKv,
  partitioner: Partitioner,
  hosts: readonly string[],
): Promise<void> {
  await kv.admin.pause()
  for (const [shard, to] of hosts.entries()) {
    const [from = ''] = partitioner.owners(shard)
    if (from !== to) await kv.admin.move(shard, from, to)
  }
  await eventually(async () => (await kv.admin.placement()).shards.every(({ move }) => !move))
}

test('a range is split while the splits of two earlier ones wait for a host', async () => {
  const members = ['a', 'b']
  const partitioner = rangeTable({ members, splits: ['g', 'p'], replicas: 1 })
  const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const
  await using cluster = await testCluster({ hosts: members, kv: { partitioner, managed } })
  const kv = cluster.kv('a')
  await place(kv, partitioner, ['b', 'b', 'a'])
  await kv.put('z', 'v')
  await cluster.kill('b')
  for (const at of ['c', 'k', 't']) await kv.admin.split(at)
  const { shards } = await eventually(
    () => kv.admin.placement(),
    (now) => now.shards[5]?.range !== undefined,
  )
  expect(shards.map(({ handover }) => handover?.to).slice(0, 3)).toEqual([3, 4, undefined])
  expect((await kv.get('z'))?.text()).toBe('v')
})

test('keys that no shard serves do not wait for two ranges that are copied slowly', async () => {
  const members = ['a', 'b']
  const partitioner = rangeTable({ members, splits: ['g', 'p'], replicas: 1 })
  const managed = {
    intervalMs: 20,
    balanceLeaders: false,
    ranges: false,
    moveBytesPerSecond: 1,
  } as const
  let hasYielded = false
  await using cluster: TestCluster = await testCluster({
    hosts: members,
    kv: { partitioner, managed },
    onDone(_, request) {
      const asked = readRequest(request.subarray(4))
      if (asked.kind !== 'command' || decodeCommand(asked.payload).type !== 'yield') return
      if (!hasYielded) cluster.network.cut('b')
      hasYielded = true
    },
  })
  const kv = cluster.kv('a')
  await place(kv, partitioner, ['a', 'a', 'b'])
  for (const key of ['d', 'e', 'f', 'l', 'm', 'n']) await kv.put(key, new Uint8Array(200_000))
  await kv.put('z', 'v')
  await kv.admin.split('t')
  await eventually(() => hasYielded)
  for (const at of ['c', 'k']) await kv.admin.split(at)
  await cluster.kill('a')
  cluster.network.heal('b')
  const restarted = (await cluster.start('a')).kv
  expect((await restarted.get('z'))?.text()).toBe('v')
  const { shards } = await restarted.admin.placement()
  expect(shards.map(({ handover }) => handover?.to).slice(0, 3)).toEqual([4, 5, undefined])
})
