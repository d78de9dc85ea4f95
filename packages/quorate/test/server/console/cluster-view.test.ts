// The console's verdict on a cluster of three hosts whose one shard names host a as its leader.
import type { HostStatus, KvStatus } from '@quorate/kv'
import { expect, it } from 'vitest'
import { overviewOf } from '../../../src/membership/overview.ts'
import { clusterViewOf } from '../../../src/server/console/cluster-view.ts'

function viewOf(up: readonly string[], ofA: Partial<HostStatus> = {}, replaceAfterMs?: number) {
  const voters = ['a', 'b', 'c']
  const counts = {
    appliedIndex: 1,
    commitIndex: 1,
    lastIndex: 1,
    sessions: 0,
    requests: 0,
    epoch: 1,
    term: 1,
    keys: 0,
    bytes: 0,
  }
  const replicas = up.map(
    (host) => ({ ...counts, host, role: host === 'a' ? 'leader' : 'follower' }) as const,
  )
  const status: KvStatus = {
    name: 'kv',
    cluster: 'test',
    mapVersion: 1,
    hosts: voters.map((id) => ({
      id,
      reachable: up.includes(id),
      suspect: false,
      address: undefined,
      leads: 0,
      replicas: 1,
      ...(id === 'a' && ofA),
    })),
    shards: [
      {
        ...counts,
        shard: 0,
        group: 'kv-0',
        leader: 'a',
        voters,
        owners: voters,
        learners: [],
        underReplicated: up.length < 3,
        replicas,
      },
    ],
  }
  return clusterViewOf({ status, overview: overviewOf(status, undefined) }, new Map(), {
    consensus: 'raft',
    storage: 'fs',
    replaceAfterMs,
  })
}

it('does not count a frozen host as a leader', () => {
  expect(viewOf(['a', 'b', 'c'])).toMatchObject({ leaderless: [], findings: [] })
  const { leaderless, findings } = viewOf(['b', 'c'])
  expect(leaderless).toEqual([0])
  expect(findings.map(({ text }) => text)).toContain('No leader in 1 of 1 shards')
})

it('reports a lost quorum first, even if the leader responds', () => {
  expect(viewOf(['a']).findings[0]).toMatchObject({
    level: 'unavailable',
    text: 'No quorum in 1 of 1 shards',
  })
})

it.each([
  [undefined, 'once a host has been unreachable for 5 min'],
  [8_000, 'once a host has been unreachable for 8 s'],
  [Number.MAX_SAFE_INTEGER, 'Automatic repair is off'],
])('says when the repair starts if replaceAfterMs is %s', (replaceAfterMs, advice) => {
  const { findings } = viewOf(['a', 'b'], {}, replaceAfterMs)
  expect(findings.find(({ text }) => text.startsWith('Under-replicated'))?.advice).toContain(advice)
})

it.each([
  [{ usedBytes: 85, quotaBytes: 100 }, 'notice', 'Host a uses 85% of its quota'],
  [{ usedBytes: 100, quotaBytes: 100 }, 'degraded', 'Host a is at its quota and refuses new data'],
  [{ spaceLow: true }, 'degraded', 'Disk space is low on host a'],
  [{ clockOffsetMs: -3_000 }, 'notice', 'The clock of host a is off by 3 s'],
])('reports %j', (host, level, text) => {
  expect(viewOf(['a', 'b', 'c'], host).findings).toMatchObject([{ level, text }])
})
