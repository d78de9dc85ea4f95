// What the status, readiness and the quota show of an index while hosts deploy and build it.
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import type { LocalSets } from '../../src/sets/local-sets.ts'
import { readinessRuleOf } from '../../src/sets/readiness.ts'
import { simulated } from '../support/world.ts'

const RECORDS = 40
const release = (changes: object = {}) =>
  defineStore({
    name: 'jobs',
    shards: 2,
    perKey: { status: '' },
    commands: { set: (job, status: string) => void (job.status = status) },
    ...changes,
  })
const indexed = { indexes: { byStatus: ['status'] } }
const setsOf = (cluster: Cluster): LocalSets =>
  (cluster as Cluster & { localSets: LocalSets }).localSets

test('a host is strictly ready once it has built its indexes, and the status and the quota count them', () => {
  let current = release()
  let isSpaceLow = false
  return simulated(
    (cluster) => {
      const { host } = cluster
      const health = host.health.bind(host)
      const low = { code: 'SPACE_LOW', message: 'the disk is nearly full' } as const
      host.health = () => (isSpaceLow ? { ...health(), reasons: [low] } : health())
      return hostStore(cluster, current)
    },
    async ({ sim, on, start, pass, eventually, status }) => {
      const keys = Array.from({ length: RECORDS }, (_, at) => `job-${at}`)
      await Promise.all(keys.map((key) => on('a').part.key(key).set('new')))
      await pass(3_000)
      const plain = await status('c')
      expect(plain?.store).not.toHaveProperty('indexes')
      current = release(indexed)

      // Host b moves its applied entries to disk when it takes a snapshot, or when it closes.
      isSpaceLow = true
      await on('b').part.close()
      sim.crash('b')
      await start('b')
      await eventually(async () =>
        expect((await status('c'))?.store).toMatchObject({
          problems: [expect.stringContaining('host b has paused the build of index "byStatus"')],
          indexes: [
            {
              hosts: ['b'],
              isAvailable: false,
              builds: [{ host: 'b', progress: 0, waitsFor: 'disk space' }],
            },
          ],
        }),
      )
      expect((await on('c').cluster.status()).operations).toEqual([
        {
          kind: 'index',
          subject: 'index "byStatus" of store "jobs"',
          host: 'b',
          step: 'waiting for disk space',
          progress: 0,
        },
      ])
      await eventually(() =>
        expect(readinessRuleOf(on('b').cluster)?.evaluate()).toMatchObject({
          ready: true,
          reasons: [{ code: 'JOINING', message: expect.stringContaining('building the indexes') }],
        }),
      )
      isSpaceLow = false
      await eventually(() => expect(on('b').cluster.hasCaughtUp()).toBe(true))

      const usedBytes = setsOf(on('a').cluster).quota.bytesOn('a')
      sim.crash('a')
      await start('a')
      await eventually(() => expect(on('a').cluster.hasCaughtUp()).toBe(true))
      await pass(3_000)
      const { indexes: [index] = [], problems } = (await status('c'))!.store!
      expect([index, problems]).toEqual([
        {
          name: 'byStatus',
          fields: ['status'],
          hosts: ['a', 'b'],
          entries: RECORDS,
          bytes: expect.any(Number),
          isAvailable: true,
          builds: [],
        },
        [],
      ])
      expect(index!.bytes).toBeGreaterThan(50 * RECORDS)
      expect(setsOf(on('a').cluster).quota.bytesOn('a')).toBe(usedBytes + index!.bytes)
      expect(setsOf(on('b').cluster).quota.bytesOn('b')).toBe(0)
    },
    'raft',
    {},
    undefined,
    { onDisk: ['b'] },
  )
})
