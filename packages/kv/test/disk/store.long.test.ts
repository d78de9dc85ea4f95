// Stores with a database: restarts, moves, damage, hosts of both kinds, and directories that do not belong together.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { rangeTable } from '@quorate/ring'
import { ClassicLevel } from 'classic-level'
import { kvContract } from '@quorate/test-support/kv/contract/contract'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { HostedKv, KvDatabase } from '../../src/index.ts'
import { storeOf } from '../../src/create-kv.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { recorded } from '../support/recorded.ts'

const patient = { timeoutMs: 120_000 }
const snapshots = { everyEntries: 8, keepEntries: 2 }
const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
const KEYS = Array.from({ length: 40 }, (_, at) => `key ${at}`)
const valueOf = (key: string): string => key.repeat(30)

kvContract('embedded, in LevelDB', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-level-'))
  const databases: ClassicLevel[] = []
  const cluster = await testCluster({
    kvOf(id) {
      const database = new ClassicLevel(join(directory, id))
      databases.push(database)
      return { database, databaseCacheBytes: 100_000 }
    },
  })
  return {
    store: cluster.kv('a'),
    other: cluster.kv('b'),
    async close() {
      await cluster.close()
      await Promise.all(databases.map((database) => database.close()))
      rmSync(directory, { recursive: true })
    },
  }
})

/** A cluster whose hosts have the databases of a map; a host without one keeps its keys in memory. */
async function onDisk(
  options: ClusterOptions = {},
  ids: readonly string[] = ['a', 'b', 'c'],
): Promise<{ cluster: TestCluster; databases: Map<string, FakeDatabase> }> {
  const databases = new Map(ids.map((id) => [id, new FakeDatabase()]))
  const cluster = await testCluster({
    shards: 1,
    ...options,
    kv: { snapshots, ...options.kv },
    kvOf: (id) => (databases.has(id) ? { database: databases.get(id), databaseCacheBytes: 0 } : {}),
  })
  onTestFinished(() => cluster.close())
  for (const key of KEYS) await cluster.kv('a').put(key, valueOf(key), patient)
  return { cluster, databases }
}

/** Waits until the replicas of a host have all keys, and compares their values. */
async function expectKeys(kv: HostedKv): Promise<void> {
  const machines = (): ReturnType<ReturnType<typeof storeOf>['served']> => storeOf(kv).served()
  const count = (): number => machines().reduce((sum, one) => sum + one.machine.info().keys, 0)
  await eventually(() => count() === KEYS.length)
  for (const key of KEYS) {
    const entry = await kv.get(key, { ...patient, consistency: 'local' })
    expect(entry?.text()).toBe(valueOf(key))
  }
}

describe('hosts', () => {
  test('all restart from their databases, and a watch resumes', async () => {
    const { cluster } = await onDisk()
    const first = await cluster.kv('a').get('key 0', patient)
    expect(cluster.kv('a').replica(0)?.consensus().firstIndex).toBeGreaterThan(20)
    for (const id of cluster.ids) await cluster.kill(id)
    for (const id of cluster.ids) await cluster.start(id)
    await expectKeys(cluster.kv('b'))
    const history = storeOf(cluster.kv('b')).replica(0)?.machine.history
    expect(history?.compacted).toBeLessThan(first?.version ?? 0)
  })

  test('one changes from memory to a database, and is rebuilt in memory from those on disk', async () => {
    const { cluster, databases } = await onDisk({}, ['a', 'b'])
    await cluster.kill('c')
    databases.set('c', new FakeDatabase())
    await expectKeys((await cluster.start('c')).kv)
    expect(databases.get('c')?.under('kv/0/').length).toBeGreaterThan(KEYS.length / 2)
    await cluster.kill('c')
    cluster.replaceDisk('c')
    databases.delete('c')
    await expectKeys((await cluster.start('c', { rejoin: true })).kv)
    const [compared] = await cluster.kv('a').admin.compareReplicas(patient)
    expect(compared?.replicas.map(({ result }) => result)).toEqual(['equal', 'equal', 'equal'])
  })

  test('a shard that moves away is deleted from the database', async () => {
    const ids = ['a', 'b', 'c', 'd']
    const { cluster, databases } = await onDisk({ spare: ['d'], kv: { managed } }, ids)
    const { kv } = await cluster.start('d')
    await kv.admin.join('d', patient)
    await kv.admin.move(0, 'c', 'd', patient)
    await expectKeys(kv)
    // Closing waits for the end of the deletion.
    await eventually(() => cluster.hosts.get('c')?.host.stores('kv-0') === false)
    await cluster.kv('c').close()
    expect(databases.get('c')?.under('kv/')).toEqual(['kv/next/0', 'kv/owner'])
  })

  test('ranges are split and merged', async () => {
    const partitioner = rangeTable({ members: ['a', 'b', 'c'], splits: [], replicas: 3 })
    const { cluster } = await onDisk({ kv: { managed, partitioner } })
    const kv = cluster.kv('a')
    const isSettled = async (ranges: number): Promise<boolean> => {
      // A shard without a range stays for as long as its sessions do.
      const { shards } = await kv.admin.placement()
      const isBusy = shards.some((one) => one.handover ?? one.forgetting)
      return !isBusy && shards.filter((one) => one.range).length === ranges
    }
    await kv.admin.split('key 2', patient)
    await eventually(() => isSettled(2))
    await expectKeys(kv)
    await kv.admin.merge('key 1', patient)
    await eventually(() => isSettled(1))
    await expectKeys(kv)
  })

  test('a leader with a damaged value stops, and another one answers', async () => {
    const { cluster, databases } = await onDisk()
    const leader = await cluster.leader(0)
    const database = databases.get(leader) as FakeDatabase
    const failures: Error[] = []
    cluster.kv(leader).on('replicaFailed', ({ error }) => failures.push(error))
    for (const key of database.under('kv/0/')) database.values.set(key, new Uint8Array(9))
    const entry = await cluster.kv(leader).get('key 0', { timeoutMs: 30_000 })
    expect(entry?.text()).toBe(valueOf('key 0'))
    expect(failures).toMatchObject([{ code: 'STORAGE_CORRUPT' }])
  })

  test('the state of a log that a repair has dropped is deleted at the next start', async () => {
    const { cluster, databases } = await onDisk({ kv: { managed } })
    await recorded(cluster, 'c', 'whole')
    await cluster.kill('c')
    await cluster.loseGroup('c', 'kv-0')
    const stale = databases.get('c')?.afterCrash() as FakeDatabase
    for (const id of ['a', 'b']) await cluster.kill(id)
    databases.set('c', stale)
    await cluster.start('c')
    expect(stale.under('kv/0/')).toEqual([])
    for (const id of ['a', 'b']) await cluster.start(id)
    await expectKeys(cluster.kv('c'))
  })
})

describe('a database and a log that do not belong together', () => {
  test.each([
    ['no database', (): undefined => undefined, /has its keys in a database/],
    ['an empty one', (): FakeDatabase => new FakeDatabase(), /another database/],
    ['that of another host', (other: FakeDatabase) => other.afterCrash(), /database of host a/],
  ])('%s is refused', async (_, choose, message) => {
    const { cluster, databases } = await onDisk()
    await cluster.kill('c')
    const database = choose(databases.get('a') as FakeDatabase)
    const started = cluster.start('c', { database, databaseCacheBytes: undefined })
    await expect(started).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringMatching(message),
    })
    await expectKeys((await cluster.start('c')).kv)
  })

  test('a host whose log and database were deleted recovers without rejoin', async () => {
    const { cluster, databases } = await onDisk()
    await cluster.kill('c')
    databases.set('c', new FakeDatabase())
    await expect(cluster.start('c')).rejects.toThrow('restart it to recover from its peers')
    cluster.replaceDisk('c')
    await expectKeys((await cluster.start('c')).kv)
    const [compared] = await cluster.kv('a').admin.compareReplicas(patient)
    expect(compared?.replicas.map(({ result }) => result)).toEqual(['equal', 'equal', 'equal'])
  })

  test('without its log a database is kept, unless the host rejoins', async () => {
    const { cluster, databases } = await onDisk()
    await cluster.kill('c')
    cluster.replaceDisk('c')
    const keys = databases.get('c')?.under('kv/')
    await expect(cluster.start('c')).rejects.toThrow(/not those of its log/)
    expect(databases.get('c')?.under('kv/')).toEqual(keys)
    await expectKeys((await cluster.start('c', { rejoin: true })).kv)
  })

  test('a database that is in use is refused', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'quorate-level-'))
    const first = new ClassicLevel(directory)
    onTestFinished(async () => {
      await first.close()
      rmSync(directory, { recursive: true })
    })
    await first.open()
    const second = testCluster({
      hosts: ['a'],
      replicas: 1,
      kv: { database: new ClassicLevel(directory) },
    })
    await expect(second).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
  })

  test.each([
    [{ database: './state' as unknown as KvDatabase }, /ClassicLevel/],
    [{ databaseCacheBytes: 1 }, /needs a database/],
    [{ database: new FakeDatabase(), databaseCacheBytes: -1 }, /non-negative/],
  ])('wrong options are refused: %#', async (kv, message) => {
    await expect(testCluster({ hosts: ['a'], replicas: 1, kv })).rejects.toThrow(message)
  })
})
