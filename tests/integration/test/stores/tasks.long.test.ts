// The result of every task is applied exactly once through kills, a move, a migration and a restore.
// The seed chooses the simulated hosts that keep their records on disk.
import { createCluster, hostStore } from '@quorate/cluster'
import type { HostStoreOptions } from '@quorate/cluster'
import { sleep } from '@quorate/core/internal'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { hostsOnDisk } from '@quorate/test-support/storage/hosts-on-disk'
import { describe, expect, test } from 'vitest'
import { seedsOf } from './deployment.ts'
import { processHosts } from './process-hosts.ts'
import { simulatedHosts } from './simulated-hosts.ts'
import { taskAnswers, taskRelease } from './task-releases.ts'
import type { Job } from './task-releases.ts'
import { TASK_HOSTS, TaskSchedule, checkJobs } from './task-schedule.ts'

const TIMING = { electionTimeoutMs: 1_500, heartbeatIntervalMs: 500 }
/** Seeds in which a shard moves away from the host that is migrating it. */
const MOVED_MIGRATOR: Record<string, number> = { raft: 177, paxos: 78 }
/** Less than a record with its jobs, so that every record without a task is evicted. */
const CACHE_BYTES = 1_024
const SYNC_MS = 2

describe.each([raft(TIMING), paxos(TIMING)])('$name', (consensus) => {
  test.each([...new Set([...seedsOf('TASK_SEEDS', 200), MOVED_MIGRATOR[consensus.name]!])])(
    'on simulated hosts, each task has exactly one outcome (SOAK_SEED=%i)',
    async (seed) => {
      const isKept = seed === MOVED_MIGRATOR[consensus.name]
      const onDisk = isKept ? [] : hostsOnDisk(seed)
      const databases = new Map<string, FakeDatabase>()
      const { driver, finish } = await simulatedHosts({
        seed,
        consensus,
        hosts: TASK_HOSTS,
        async open(host, version) {
          const cluster = await createCluster({
            host,
            consensus,
            members: TASK_HOSTS,
            intervalMs: 2_000,
          })
          let disk: HostStoreOptions = {}
          if (onDisk.includes(host.id)) {
            const database = databases.get(host.id)?.afterCrash() ?? new FakeDatabase()
            database.beforeWrite = () => sleep(host.clock, SYNC_MS)
            databases.set(host.id, database)
            disk = { database, databaseCacheBytes: CACHE_BYTES }
          }
          const stores = (['initial', 'perKey'] as const).map((form) =>
            hostStore(
              cluster,
              taskRelease(form, version, (ms) => sleep(host.clock, ms)),
              form === 'perKey' ? disk : {},
            ),
          )
          return { cluster, answer: taskAnswers(cluster, cluster, stores) }
        },
      })
      expect(
        await finish(new TaskSchedule(driver, seed, !isKept).run(!isKept && seed % 4 !== 0)),
      ).toBe(true)
    },
  )

  test.each(seedsOf('TASK_PROCESS_SEEDS', 3))(
    'on processes, each task has exactly one outcome (SOAK_SEED=%i)',
    { tags: ['soak'] },
    async (seed) => {
      const { processes } = await processHosts('task-process.ts', TASK_HOSTS, consensus.name)
      await expect(new TaskSchedule(processes, seed).run()).resolves.toBeUndefined()
    },
  )
})

test('the checker rejects a lost task, and a missing, repeated or foreign outcome', () => {
  expect(() => checkJobs({}, ['job'])).toThrow('tasks were lost')
  for (const outcomes of [[], ['done k', 'done k'], ['done other'], ['failed k']]) {
    const job = {
      plan: 'plain',
      idempotencyKey: 'k',
      outcomes,
      visits: 1,
      steps: [0],
    } satisfies Job
    expect(() => checkJobs({ job }, [])).toThrow('the outcomes of job')
  }
})

test('the checker rejects a repeated idempotent command, and steps out of order', () => {
  const job: Job = {
    plan: 'plain',
    idempotencyKey: 'k',
    outcomes: ['done k'],
    visits: 1,
    steps: [],
  }
  expect(() => checkJobs({ job: { ...job, visits: 2 } }, [])).toThrow('the visits of job')
  for (const steps of [
    [1, 0],
    [1, 1],
  ])
    expect(() => checkJobs({ job: { ...job, steps } }, [])).toThrow('the steps of job')
})
