// A host that has lost its disk records that alone, before any other host has answered: options of an
// algorithm that need other members must not keep it from starting.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test } from 'vitest'

const members = ['a', 'b', 'c']
const partitioner = rangeTable({ members, splits: [], replicas: 3 })
const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const
const timing = { electionTimeoutMs: 150, heartbeatIntervalMs: 25 }
const quorums = { prepare: 2, accept: 2 }

test.each([
  { what: 'raft that never campaigns', rest: raft(timing), own: raft({ ...timing, priority: 0 }) },
  {
    what: 'paxos that never prepares',
    rest: paxos(timing),
    own: paxos({ ...timing, priority: 0 }),
  },
  {
    what: 'paxos with quorums for three',
    rest: paxos({ ...timing, quorums }),
    own: paxos({ ...timing, quorums }),
  },
])('a host with $what rejoins with an empty disk', async ({ rest, own }) => {
  const cluster = await testCluster({ kv: { partitioner, managed, consensus: rest } })
  try {
    await cluster.kv('a').put('k', 'v', { timeoutMs: 20_000 })
    await cluster.kill('b')
    cluster.replaceDisk('b')
    const { kv } = await cluster.start('b', { rejoin: true, consensus: own })
    expect((await kv.get('k', { timeoutMs: 20_000 }))?.text()).toBe('v')
  } finally {
    await cluster.close()
  }
})
