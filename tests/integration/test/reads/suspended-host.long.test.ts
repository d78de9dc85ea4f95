// A host whose machine was suspended: its monotonic clock has not counted that time, its wall clock has, and
// what it knew by then is out of date.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterEach, expect, test } from 'vitest'

const times = { electionTimeoutMs: 1_500, heartbeatIntervalMs: 25 }
const algorithms = [
  ['raft', raft(times)],
  ['paxos', paxos(times)],
] as const
let cluster: TestCluster

afterEach(() => cluster.close())

test.each(algorithms)(
  'a leader does not answer by the lease that it had before (%s)',
  async (_, consensus) => {
    let suspended = ''
    let frozenMs = 0
    let missedMs = 0
    cluster = await testCluster({
      shards: 1,
      kv: { consensus },
      monotonic: (host, now) => {
        if (host !== suspended) return now()
        return missedMs === 0 ? frozenMs : now() - missedMs
      },
    })
    const leader = await cluster.leader(0)
    const [other] = cluster.ids.filter((id) => id !== leader) as [string]
    await cluster.kv(leader).put('k', 'old')
    expect((await cluster.kv(leader).get('k', { consistency: 'lease' }))?.text()).toBe('old')
    frozenMs = performance.now()
    suspended = leader
    cluster.network.cut(leader)
    await cluster.kv(other).put('k', 'new', { timeoutMs: 60_000 })
    missedMs = performance.now() - frozenMs
    const reading = cluster.kv(leader).get('k', { consistency: 'lease', timeoutMs: 60_000 })
    await new Promise((resolve) => setImmediate(resolve))
    cluster.network.heal(leader)
    expect((await reading)?.text()).toBe('new')
  },
)

test.each(algorithms)(
  'a follower does not take its state for a fresh one (%s)',
  async (_, consensus) => {
    const offsets: Record<string, number> = {}
    cluster = await testCluster({
      shards: 1,
      kv: { consensus },
      wallOffsetMs: (host) => offsets[host] ?? 0,
    })
    const leader = await cluster.leader(0)
    const [follower] = cluster.ids.filter((id) => id !== leader) as [string]
    const store = cluster.kv(follower)
    await store.put('k', 'old')
    while ((await store.get('k', { consistency: 'local' }))?.text() !== 'old');
    const consistency = { maxStalenessMs: 600_000 }
    expect((await store.get('k', { consistency }))?.text()).toBe('old')
    cluster.network.cut(follower)
    await cluster.kv(leader).put('k', 'new', { timeoutMs: 60_000 })
    offsets[follower] = 3_600_000
    const reading = store.get('k', { consistency, timeoutMs: 60_000 })
    await new Promise((resolve) => setImmediate(resolve))
    cluster.network.heal(follower)
    expect((await reading)?.text()).toBe('new')
  },
)
