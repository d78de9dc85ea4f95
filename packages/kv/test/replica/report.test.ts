// The status of a store where not all hosts answered the one that was asked: what the others say of
// them counts.
import { expect, test } from 'vitest'
import { statusOf } from '../../src/replica/report.ts'
import type { HostReport, ReplicaReport } from '../../src/replica/report.ts'

/** What one host says of shard 0. */
function reportOf(host: string, leader: string | undefined, term: number): HostReport {
  const role = leader === host ? 'leader' : 'follower'
  const replica = {
    shard: 0,
    host,
    role,
    leader,
    term,
    voters: ['a', 'b', 'c'],
    appliedIndex: term,
  }
  return { host, address: undefined, replicas: [replica as unknown as ReplicaReport] }
}

test.each([
  ['by itself', [reportOf('a', 'c', 2), reportOf('c', 'c', 2)], 'c'],
  ['by one that follows it', [reportOf('a', undefined, 2), reportOf('b', 'c', 2)], 'c'],
  ['by none that has heard of a newer term', [reportOf('a', 'c', 1), reportOf('b', undefined, 2)]],
  [
    'not where it answers that it does not lead',
    [reportOf('a', 'c', 2), reportOf('c', undefined, 2)],
  ],
])('a leader is named %s', (_, reports, leader?: string) => {
  const status = statusOf({
    name: 'kv',
    cluster: 'x',
    mapVersion: 1,
    hosts: ['a', 'b', 'c'],
    suspects: new Set(),
    reports,
    replicas: 3,
    shards: [{ shard: 0, epoch: 1, leader: undefined, members: ['a', 'b', 'c'] }],
    ranged: false,
    group: (shard) => `kv-${shard}`,
  })
  expect(status.shards[0]?.leader).toBe(leader)
})
