// The list of jobs that a shard map and the reports of hosts give.
import { mapOf, voters } from '@quorate/test-support/cluster/follower'
import { expect, test } from 'vitest'
import type { JobReport } from '../src/hosts/administration.ts'
import { jobsOf } from '../src/sets/jobs.ts'

const idle: JobReport = { applied: [], replicas: 4, rebuilding: 0, copied: [], stuck: [] }
const move = { id: 7, to: ['a', 'b', 'd'], reason: 'why' }
const at = (index: number): JobReport => ({ ...idle, applied: [[7, index]] })

test.each([
  ['waiting for host d', 0, {}],
  ['running', 0, { d: undefined }],
  ['starting the replica', 0, { d: idle }],
  ['copying the data', 0.1, { d: at(0) }],
  ['applied 5 of 10 entries', 0.7, { d: at(5) }],
  ['changing the voters', 0.95, { d: at(10) }],
])('a move reports the step "%s"', (step, progress, target) => {
  const reports = new Map(Object.entries({ a: at(10), ...target }))
  expect(jobsOf(mapOf(1, { move }), { reports, shards: [] })).toEqual([
    { kind: 'move', subject: 'shard 0', detail: 'c → d: why', step, progress },
  ])
})

test('lists the map, sets, rebuilding hosts and stuck drains', () => {
  const shards = [{ epoch: 1, voters, move: { ...move, dead: 'c' } }]
  const sets = [{ id: 1, kind: 'topics', name: 't', group: '', shards }]
  const stuck = Object.entries({ 'shard map': 'slow', 'drain of host b': 'no host' })
  const reports = new Map([['a', { ...idle, rebuilding: 1, stuck }]])
  expect(
    jobsOf({ ...mapOf(1), sets, map: { hosts: voters, move } }, { reports, shards: [] }),
  ).toMatchObject([
    { kind: 'move', subject: 'shard map', stuck: 'slow' },
    { kind: 'repair', subject: 'shard 0 of topics "t"' },
    { kind: 'repair', subject: 'host a', progress: 0.75 },
    { subject: 'drain of host b', stuck: 'no host' },
  ])
})

test('the cleanup after an offline recovery is a repair', () => {
  const jobs = jobsOf(mapOf(1, { forgetting: 0 }), { reports: new Map(), shards: [] })
  expect(jobs).toMatchObject([{ kind: 'repair', subject: 'shard 0' }])
})
