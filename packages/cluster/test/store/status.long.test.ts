// The status of a custom store through a deployment, and of groups that the cluster does not manage.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { PlacedSet, SetStatus } from '../../src/index.ts'
import type { StoreReport } from '../../src/sets/store-report.ts'
import { withStoreStatus } from '../../src/sets/store-status.ts'
import { simulated } from '../support/world.ts'

const release = (changes: object = {}) =>
  defineStore({
    name: 'board',
    initial: { score: 0 },
    commands: { add: (state) => ++state.score },
    ...changes,
  })

function broken(): never {
  throw new Error('no such field')
}

test('the status shows code and state versions, a failed migration and a shard that no host can run', () => {
  let current = release()
  return simulated(
    (cluster) => hostStore(cluster, current),
    async ({ sim, on, start, pass, status }) => {
      async function deploy(next: typeof current, hosts: string): ReturnType<typeof status> {
        current = next
        for (const id of hosts) {
          sim.crash(id)
          await start(id)
          await pass(3_000)
        }
        return status('c')
      }
      await on('a').part.shard(0).add()
      const failing = release({ version: 2, migrations: { 2: broken } })
      expect((await deploy(failing, 'a'))?.store).toMatchObject({
        hosts: [2, 1, 1].map((version) => ({ version })),
        shards: [{ version: 1, leader: expect.any(String) }],
        problems: [],
      })
      const failed = await deploy(failing, 'b')
      expect(failed?.store?.problems[0]).toMatch(/^shard 0 on host a: .*no such field/)
      expect(failed?.unavailable).toEqual([])
      const migrated = await deploy(release({ version: 2, migrations: { 2: null } }), 'ab')
      expect(migrated?.store).toMatchObject({ shards: [{ version: 2 }], problems: [] })
      expect(await deploy(release(), 'ab')).toMatchObject({
        unavailable: [0],
        store: {
          problems: [expect.stringContaining('no reachable replica of shard 0 runs version 2')],
        },
      })

      const { host } = on('b').cluster
      await replicate(host, {
        group: 'loose',
        consensus: raft(),
        voters: ['b'],
        initial: {},
        commands: {},
      })
      expect((await on('a').cluster.status()).omittedGroups).toEqual(['loose'])
    },
  )
})

test('a cluster with users hides the error of a migration', () => {
  const [kind, name] = ['store-board', 'board']
  const set: PlacedSet = {
    id: 1,
    kind,
    name,
    group: 'g',
    shards: [{ epoch: 1, voters: ['a', 'b'] }],
  }
  const failure = { shards: [0], cause: 'secret' }
  const store = {
    name,
    version: 2,
    commands: 0,
    queries: 0,
    errors: 0,
    replicas: [[0, 1, 9]],
    failure,
  } as const
  const reportOf = (own: StoreReport) => ({ kinds: [kind], leads: new Map(), stores: [own] })
  const earlier = { ...store, version: 1, failure: undefined }
  const reports = new Map(Object.entries({ a: reportOf(store), b: reportOf(earlier) }))
  const status = withStoreStatus({ unavailable: [] } as unknown as SetStatus, set, reports, true)
  expect(status.store?.problems).toEqual([expect.stringContaining("see the host's log")])
  expect(JSON.stringify(status)).not.toContain('secret')
})
