// The operator's access to records, and internal queries, on simulated hosts.
import { expect, test, vi } from 'vitest'
import { BackupJob } from '../../src/backup/job.ts'
import { writeBackup } from '../../src/backup/backup.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { connectStore, defineStore, hostStore, serveStores, storeAdmin } from '../../src/index.ts'
import type { BackupSection, Cluster, RemoteStoreOptions } from '../../src/index.ts'
import { recordsOfBackup } from '../../src/store/records/backup-records.ts'
import { connectByName } from '../../src/store/remote/connect-store.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import { RECORDS } from '../../src/store/section-import.ts'
import { tagged } from '../../src/store/tags.ts'
import { testStore } from '../../src/testing.ts'
import { listenerOf, machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const TIMEOUT_MS = 30_000
const countersOf = (internal: 'raw'[]) =>
  defineStore({
    name: 'counters',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (counter) => ++counter.count },
    queries: { raw: (counter) => counter.count },
    internal,
  })
const counters = countersOf(['raw'])

function partsOf({ sim }: World<unknown>): RemoteStoreOptions {
  const { clock, random, dialer } = sim.client('client')
  return { clock, random, dialer }
}

const hosting = (internalOn: string) => async (cluster: Cluster) => {
  const store = hostStore(cluster, internalOn.includes(cluster.host.id) ? counters : countersOf([]))
  await serveStores({
    cluster,
    stores: [store],
    listener: listenerOf(cluster),
    allowAdmin: () => true,
  })
  return store
}

test.each(['raft', 'paxos'])('with %s, edits that race with commands lose no update', (algorithm) =>
  simulated(
    hosting('abc'),
    async ({ on, sim }) => {
      const counter = on('a').part.key('k', { timeoutMs: TIMEOUT_MS })
      const { records } = gatewayOf(on('b').part)
      await counter.add()
      let conflicts = 0
      const edit = async (): Promise<void> => {
        for (let edits = 0; edits < 5;) {
          const { document } = await records({ op: 'get', key: 'k' }, TIMEOUT_MS)
          const state = { count: Number(document!.state!['count']) + 100 }
          const write = { documents: [{ ...document!, state }], overwrite: false }
          const { outcomes } = await records({ op: 'write', ...write }, TIMEOUT_MS)
          if (outcomes[0] === 'replaced') edits++
          else conflicts++
        }
      }
      const add = async (): Promise<void> => {
        for (let count = 0; count < 20; count++) await counter.add()
      }
      await Promise.all([edit(), add()])
      expect(await on('a').cluster.admin.verify({ restore: false })).toMatchObject([
        { problems: [] },
      ])
      sim.crash('b')
      expect([await counter.raw(), conflicts > 0]).toEqual([521, true])
    },
    algorithm,
  ),
)

test('every document of a request is written, although a shard takes only one at a time', () =>
  simulated(hosting('abc'), async ({ on }) => {
    const { part } = on('a')
    await part.key('k2').add()
    for (const id of 'abc')
      vi.spyOn(machineOf(on(id).part).records, 'needsPause', 'get').mockReturnValue(true)
    const documents = [1, 2, 3].map((count) => ({ key: `k${count}`, state: { count } }))
    const write = { op: 'write', documents, overwrite: false } as const
    const { outcomes } = await gatewayOf(part).records(write, TIMEOUT_MS)
    expect(outcomes).toMatchObject(['created', { code: 'CONFLICT' }, 'created'])
    expect(await Promise.all(documents.map(({ key }) => part.key(key).raw()))).toEqual([1, 1, 3])
  }))

test('a server that authorizes only timers refuses access to records', () =>
  simulated(hosting('abc'), async (world) => {
    const { client } = await connectByName('counters', 'a', partsOf(world))
    await expect(storeAdmin(client).getRecord('k')).rejects.toThrow('allowRecords')
  }))

test.each([
  ['gateway', 'd'],
  ['executor', 'abc'],
])('an internal query is refused if only the %s knows that it is internal', (_, internalOn) =>
  simulated(hosting(internalOn), async (world) => {
    await world.on('a').part.key('k').add()
    await world.start('d')
    const own = world.on('d').part
    const remote = (await connectStore(counters, 'd', partsOf(world))) as typeof own
    expect(await own.key('k').raw()).toBe(1)
    expect((await own.watch.key('k').raw().next()).value).toBe(1)
    await expect(remote.key('k').raw()).rejects.toThrow('internal query')
    await expect(remote.watch.key('k').raw().next()).rejects.toThrow('internal query')
    expect(gatewayOf(world.on(internalOn[0]!).part).description.queries).toEqual([])
  }),
)

test('testStore runs an internal query only for its own client', async () => {
  const store = testStore(counters)
  expect((await store.watch.key('k').raw().next()).value).toBe(0)
  // @ts-expect-error -- the type of a remote client has no internal queries
  const { raw } = store.as('ann').key('k')
  await expect((raw as () => Promise<number>)()).rejects.toThrow('internal query')
})

test('the records of a backup leave out a superseded snapshot and deleted keys', async () => {
  const snapshot = (state: object) => [
    tagged(RECORDS.begin),
    tagged(RECORDS.data, Buffer.from(`${JSON.stringify([[0, 'state', state]])}\n`)),
  ]
  const record = { version: 1, state: {} }
  const section = {
    name: 'store-counters',
    async *export() {
      yield* snapshot({ ghost: record, kept: record })
      yield* snapshot({ deleted: { version: 1 }, kept: record })
      yield tagged(RECORDS.end)
      return { counts: {}, manifest: { version: 3 } }
    },
  } as unknown as BackupSection
  const origin = { cluster: 'test', store: 'test', shards: 0 }
  const source = () => writeBackup({ origin, sections: [section], required: [] }, new BackupJob({}))
  const job = new BackupJob({})
  const contents = await verifyBackup(source, job)
  const read = await recordsOfBackup({ source, job, contents }, 'counters', '')
  const keys: string[] = []
  for await (const { key } of read()) keys.push(key)
  expect(keys).toEqual(['kept'])
})
