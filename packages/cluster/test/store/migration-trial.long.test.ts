// The trial of a migration on all records of a host, before any shard switches.
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

/** Shard 0 has the first 100 records, shard 1 the other 300, and shard 2 is unused. */
const RECORDS = 400
const release = (changes: object = {}) =>
  defineStore({
    name: 'issues',
    partitioner: {
      shards: 3,
      shardOf: (key) => Number(Number(key) >= 100) + Number(Number(key) >= RECORDS),
    },
    perKey: { count: 0 },
    commands: { add: (issue, amount: number) => (issue.count += amount) },
    ...changes,
  })

/** Fails for the last `count` records. */
const failing = (count: number, migrationFailuresMax?: number): object => ({
  version: 2,
  migrationFailuresMax,
  migrations: {
    2(issue: { count: number }) {
      if (issue.count > RECORDS - count) throw new Error('typo')
    },
  },
})

interface Scene extends World<object> {
  readonly deploy: (hosts: string, changes: object) => Promise<void>
  readonly add: (key: number, amount: number) => Promise<number>
  readonly versions: () => number[]
}

function scene(scenario: (scene: Scene) => Promise<void>): Promise<void> {
  const changes = new Map<string, object>()
  return simulated(
    (cluster) => hostStore(cluster, release(changes.get(cluster.host.id))),
    async (world) => {
      const { part } = world.on('c')
      const add: Scene['add'] = (key, amount) => part.key(`${key}`).add(amount)
      await Promise.all(Array.from({ length: RECORDS }, (_, key) => add(key, key + 1)))
      await scenario({
        ...world,
        add,
        versions: () => [0, 1, 2].map((shard) => machineOf(part, shard).version),
        async deploy(hosts, next) {
          for (const id of hosts) {
            changes.set(id, next)
            world.sim.crash(id)
            await world.start(id)
            await world.pass(5_000)
          }
        },
      })
    },
  )
}

test.each([
  [201, 200, '"199", "200"'],
  [1, undefined, '"399"'],
])(
  '%i failures with a tolerance of %s stop the first host, and no shard switches',
  (count, tolerated, keys) =>
    scene(async ({ on, deploy, add, versions, status }) => {
      await deploy('a', failing(count, tolerated))
      expect(on('a').cluster.hasCaughtUp()).toBe(false)
      expect((await status('c'))?.store?.problems.join()).toContain(
        `${count} of 400 records that were tried, such as ${keys}`,
      )
      await deploy('b', failing(count, tolerated))
      for (const id of 'ab')
        for (const replica of on('c').cluster.host.replicas())
          if (replica.consensus().role === 'leader') await replica.transferLeadership(id)
      expect([await add(399, 1), await add(RECORDS, 1)]).toEqual([401, 1])
      await deploy('ab', {})
      expect([versions(), on('a').cluster.hasCaughtUp()]).toEqual([[1, 1, 1], true])
    }),
)

test('a deployment continues with as many failures as migrationFailuresMax allows', () =>
  scene(async ({ on, deploy, status, eventually }) => {
    await deploy('a', failing(200, 200))
    expect(on('a').cluster.hasCaughtUp()).toBe(true)
    await deploy('b', failing(200, 200))
    await eventually(async () => expect((await status('c'))?.store?.records?.failed).toBe(200))
  }))

test('the failure of a migration that expects a default explains when defaults are added', () =>
  scene(async ({ deploy, status }) => {
    const migrations = { 2: (issue: { tags: string[] }) => void issue.tags.push('old') }
    await deploy('a', { version: 2, perKey: { count: 0, tags: [] }, migrations })
    expect((await status('c'))?.store?.problems.join()).toContain(
      '"tags", get their defaults after',
    )
  }))

test('a host whose trial has failed counts toward no majority, until the record is corrected', () =>
  scene(async ({ deploy, add, versions, pass, eventually }) => {
    await deploy('b', failing(1))
    await add(399, -1)
    await deploy('a', failing(1))
    expect(versions()).toEqual([1, 1, 0])
    await pass(40_000)
    await eventually(() => expect(versions()).toEqual([2, 2, 0]))
  }))
