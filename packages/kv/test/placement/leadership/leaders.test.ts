// Leadership where some hosts avoid it, here because their disks are nearly full: moves end and
// leaders are spread all the same.
import { afterEach, describe, expect, test } from 'vitest'
import { testCluster } from '../../support/cluster.ts'
import type { TestCluster } from '../../support/cluster.ts'
import { eventually } from '../../support/eventually.ts'

describe('hosts that avoid leading', () => {
  let cluster: TestCluster
  let cramped: readonly string[]

  afterEach(() => cluster.close())

  const open = async (shards: number, balanceLeaders: boolean): Promise<void> => {
    cramped = []
    cluster = await testCluster({
      shards,
      spare: ['d'],
      kv: { managed: { intervalMs: 30, balanceLeaders } },
      spaceLow: (host) => cramped.includes(host),
    })
  }

  /** Has host a lead a group. */
  const leadFromA = async (group: string): Promise<void> => {
    const replicas = [...cluster.hosts.values()].map(({ host }) => host.replica(group))
    await eventually(async () => {
      if (replicas.some((replica) => replica?.consensus().leader === 'a')) return true
      const leading = replicas.find((replica) => replica?.consensus().role === 'leader')
      await leading?.transferLeadership('a').catch(() => {})
      return false
    })
  }

  test('keep no shard from leaving its leader', async () => {
    await open(1, false)
    await cluster.start('d')
    const { admin } = cluster.kv('a')
    await admin.pause()
    await admin.join('d')
    for (const group of ['kv-map', 'kv-0']) await leadFromA(group)
    cramped = ['b', 'c']
    await admin.move(0, 'a', 'd')
    const { shards } = await eventually(
      () => admin.placement(),
      (now) => now.shards[0]?.move === undefined,
    )
    expect(shards[0]?.voters).toEqual(['b', 'c', 'd'])
    await eventually(async () => (await cluster.leader(0)) === 'd')
    await cluster.kv('a').put('k', 'v')
  })

  test('get none, and the others their share', async () => {
    await open(4, true)
    const groups = ['kv-map', 'kv-0', 'kv-1', 'kv-2', 'kv-3']
    await cluster.kv('a').admin.pause()
    for (const group of groups) await leadFromA(group)
    cramped = ['b']
    await cluster.kv('a').admin.resume()
    const spread = async (): Promise<readonly number[]> =>
      (await cluster.kv('a').status()).hosts.map((host) => host.leads)
    const leads = await eventually(spread, ([a, , c]) => a === 2 && c === 2)
    expect(leads).toEqual([2, 0, 2])
  })
})
