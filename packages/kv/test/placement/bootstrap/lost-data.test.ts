// Hosts that have lost their data: what they may have promised before counts for nothing, also after
// their next start, and they found what is new as any other host does.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const members = ['a', 'b', 'c']
const partitioner = rangeTable({ members, splits: [], replicas: 3 })
const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const

describe('a host that has lost its data', () => {
  let cluster: TestCluster
  /** How b has started its replicas since the loss. */
  let started: string[]

  beforeEach(async () => {
    started = []
    const onReplica = (host: string, event: string): void =>
      void (host === 'b' && /^(found|join) kv-\d/.test(event) && started.push(event))
    cluster = await testCluster({ kv: { partitioner, managed }, onReplica })
  })
  afterEach(() => cluster.close())

  /** Splits the range at a key, and resolves once both parts are served. */
  const split = async (id: string, at: string, count: number): Promise<void> => {
    const { admin } = cluster.kv(id)
    await admin.split(at)
    await eventually(
      () => admin.placement(),
      ({ shards }) =>
        shards.length === count &&
        shards.every(({ range, forgetting }) => range && forgetting === undefined),
    )
  }
  /** Has a host lead a group, which it can once it has been readmitted. */
  const lead = async (id: string, group: string): Promise<void> => {
    await eventually(async () => {
      const replicas = [...cluster.hosts.values()].map(({ host }) => host.replica(group))
      const leader = replicas.find((replica) => replica?.consensus().role === 'leader')
      if (leader?.id === id) return true
      await leader?.transferLeadership(id, { timeoutMs: 500 }).catch(() => {})
      return false
    })
  }

  test('has no vote at its next start either, if no leader has reached it before', async () => {
    await split('a', 'm', 2)
    await cluster.kill('c')
    await cluster.kv('a').put('z', 'v', { timeoutMs: 20_000 })
    await cluster.kill('a')
    await cluster.kill('b')
    cluster.replaceDisk('b')
    started = []
    await cluster.start('b', { rejoin: true })
    await cluster.kill('b')
    // c has not seen the write, and b has forgotten it.
    const { kv } = await cluster.start('b')
    await cluster.start('c')
    await expect(kv.get('z', { timeoutMs: 1_500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect((await kv.get('z', { timeoutMs: 20_000 }))?.text()).toBe('v')
    // It has heard of the second shard only now.
    await eventually(() => kv.replica(1) !== undefined)
    expect(new Set(started)).toEqual(new Set(['join kv-0', 'join kv-1']))
  })

  test('founds the shards that are made after it has come back', async () => {
    await cluster.kv('a').put('z', 'v')
    for (const id of ['b', 'c']) {
      await cluster.kill(id)
      cluster.replaceDisk(id)
      await cluster.start(id, { rejoin: true })
      for (const group of ['kv-map', 'kv-0']) await lead(id, group)
    }
    await split('a', 'm', 2)
    expect((await cluster.kv('a').get('z'))?.text()).toBe('v')
    // Nothing of the loss is left on the disk, so that the next start is like any other.
    for (const id of ['b', 'c']) {
      await eventually(() => cluster.kv(id).identity.status().state === 'member')
    }
  })
})
