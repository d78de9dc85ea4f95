// storeAdmin behaves alike on a host, on a remote client and on testStore.
import { describe, expect, test } from 'vitest'
import {
  connectStore,
  defineStore,
  hostStore,
  serveStores,
  storeAdmin,
  withTasks,
} from '../../src/index.ts'
import type {
  ClientOf,
  ExportedRecord,
  RecordWrite,
  ServeStoresOptions,
  TransferProgress,
} from '../../src/index.ts'
import { testStore } from '../../src/testing.ts'
import { listenerOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()

const orders = defineStore({
  name: 'orders',
  shards: 2,
  perKey: { isBroken: true, runs: 0 },
  commands: {
    start(_order, delayMs: number) {
      this.schedule('t', delayMs, 'run')
    },
    run(order) {
      if (order.isBroken) throw new Error('broken')
      order.runs++
    },
    mail() {
      this.task('mail', [], { id: 'mail', attempts: 1 })
    },
  },
  // The names of the operator's functions remain free.
  queries: { getRecord: (order) => order.runs },
})

interface Subject {
  readonly store: ClientOf<typeof orders>
  /** Lets due timers and tasks run. */
  readonly settle: () => Promise<void>
}
type Scenario = (subject: Subject) => Promise<void>
type Policies = Pick<ServeStoresOptions, 'allowAdmin' | 'allowRecords'>

/** A task that fails with what `storeAdmin` says about its client. */
const withMail = withTasks(orders, {
  mail() {
    storeAdmin(this.use(orders))
  },
})

const many = (length: number): RecordWrite[] =>
  Array.from({ length }, (_, runs) => ({ key: ['acme', runs], state: { isBroken: true, runs } }))

async function all(exported: AsyncIterable<ExportedRecord>): Promise<ExportedRecord[]> {
  const records: ExportedRecord[] = []
  for await (const record of exported) records.push(record)
  return records.sort((one, other) => (one.key < other.key ? -1 : 1))
}

function onCluster(scenario: Scenario, policies?: Policies): Promise<void> {
  return simulated(
    async (cluster) => {
      const store = hostStore(cluster, withMail)
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster), ...policies })
      return store
    },
    async ({ on, sim, pass }) => {
      const { clock, random, dialer } = sim.client('client')
      const store = policies
        ? await connectStore(orders, 'a', { clock, random, dialer })
        : on('a').part
      await scenario({ store, settle: () => pass(3_000) })
    },
  )
}

const subjects: Record<string, (scenario: Scenario) => Promise<void>> = {
  hostStore: (scenario) => onCluster(scenario),
  connectStore: (scenario) =>
    onCluster(scenario, { allowAdmin: () => true, allowRecords: () => true }),
  testStore(scenario) {
    const store = testStore(withMail)
    return scenario({ store, settle: () => store.advance(3_000).catch(() => {}) })
  },
}

describe.each(Object.entries(subjects))('storeAdmin of %s', (_, run) => {
  test('lists, retries, dismisses and cancels timers and tasks', () =>
    run(async ({ store, settle }) => {
      const admin = storeAdmin(store)
      for (const key of ['a', 'b', 'c']) await store.key(key).start(0)
      await store.key(['later', 1]).start(3_600_000)
      await settle()
      const first = await admin.listTimers({ state: 'failed', limit: 2 })
      const rest = await admin.listTimers({ state: 'failed', after: first.next })
      const failure = { id: 't', name: 'run', error: expect.stringContaining('broken') as string }
      expect([...first.rows, ...rest.rows]).toMatchObject([failure, failure, failure])

      await expect(admin.dismissFailures({ id: undefined })).rejects.toThrow('all: true')
      await expect(admin.dismissFailures({ id: 't' })).rejects.toThrow('several failures')
      await expect(admin.dismissFailures({ all: true, kye: 'a' } as never)).rejects.toThrow('kye')
      await admin.putRecord({ key: 'a', state: { isBroken: false, runs: 0 } }, { overwrite: true })
      expect(await admin.retryFailures({ id: 't', key: 'a' })).toEqual({ count: 1, skipped: 0 })
      await settle()
      expect(await store.key('a').getRecord()).toBe(1)
      expect(await admin.dismissFailures({ all: true })).toEqual({ count: 2, skipped: 0 })

      await expect(admin.cancelTimer('t')).rejects.toThrow('needs the key')
      const cancel = (): Promise<boolean> => admin.cancelTimer('t', { key: ['later', 1] })
      expect([await cancel(), await cancel()]).toEqual([true, false])

      await store.key('a').mail()
      await settle()
      expect((await admin.listTimers()).rows).toMatchObject([
        { kind: 'task', canRetry: true, error: expect.stringContaining('storeAdmin needs') },
      ])
    }))

  test('reads, corrects and deletes records, unless they have changed', () =>
    run(async ({ store }) => {
      const admin = storeAdmin(store)
      expect(await admin.getRecord('k')).toBeUndefined()
      expect(await admin.putRecord({ key: 'k', state: { isBroken: false, runs: 5 } })).toBe(
        'created',
      )
      const read = (await admin.getRecord<{ runs: number }>('k'))!
      expect(read).toMatchObject({ key: 'k', version: 1, state: { runs: 5 } })
      await store.key('k').run()
      const edit = { state: { isBroken: false, runs: 0 } }
      await expect(admin.putRecord({ ...read, ...edit })).rejects.toThrow('read it again')
      await expect(admin.putRecord({ key: 'k', ...edit })).rejects.toThrow('overwrite: true')
      await expect(admin.deleteRecord('k', { etag: read.etag })).rejects.toThrow('read it again')
      expect(await admin.putRecord({ ...(await admin.getRecord('k'))!, ...edit })).toBe('replaced')

      for (const state of [{ at: new Map() }, 5, undefined]) {
        const write = admin.putRecord({ key: 'k', state } as never, { overwrite: true })
        await expect(write).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
      }
      const aborted = admin.deleteRecord('k', { signal: AbortSignal.abort() })
      await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' })
      expect(await store.key('k').getRecord()).toBe(0)
      expect([await admin.deleteRecord('k'), await admin.deleteRecord('k')]).toEqual([true, false])
    }))

  test('exports and imports records with their timers, and reports the progress', () =>
    run(async ({ store }) => {
      const admin = storeAdmin(store)
      const source = testStore(orders)
      await storeAdmin(source).importRecords(many(30))
      await source.key(['acme', 3]).start(3_600_000)
      await source.key('other').start(3_600_000)
      const exported = storeAdmin(source).exportRecords({ prefix: ['acme'] })
      const created = { records: 30, created: 30, replaced: 0, unchanged: 0 }
      expect(await admin.importRecords(exported, { dryRun: true })).toEqual(created)
      expect(await all(admin.exportRecords())).toEqual([])

      const last: Record<string, unknown> = {}
      const onProgress = ({ phase, ...rest }: TransferProgress): void => void (last[phase] = rest)
      expect(await admin.importRecords(exported, { onProgress })).toEqual(created)
      expect(await all(admin.exportRecords({ onProgress }))).toEqual(await all(exported))
      const done = { records: 30, progress: 1 }
      expect(last).toEqual({ check: { records: 30 }, write: done, export: done })
      expect((await admin.listTimers()).rows).toMatchObject([{ id: 't', state: 'waiting' }])
      expect(await admin.importRecords(exported)).toMatchObject({ unchanged: 30 })

      const edited = await admin.importRecords(async function* () {
        for await (const record of admin.exportRecords({ forEdit: true }))
          yield { ...record, state: { ...record.state, isBroken: false } }
      })
      expect(edited).toMatchObject({ replaced: 30 })
    }))

  test('an import that is refused names the record, and writes nothing', () =>
    run(async ({ store }) => {
      const admin = storeAdmin(store)
      await admin.putRecord({ key: 'old', state: { runs: 1 } })
      const changed = { key: 'old', state: { runs: 2 } }
      const refused: readonly (readonly [unknown, string, string])[] = [
        [changed, 'CONFLICT', 'overwrite: true'],
        [{ key: 'old', state: null }, 'INVALID_ARGUMENT', '"state" must be'],
        [{ key: 'new', state: { at: new Date(0) } }, 'INVALID_ARGUMENT', 'state.at (Date)'],
        [{ key: 'new', state: {}, version: 2 }, 'INVALID_ARGUMENT', 'deploy version 2'],
        [many(1)[0], 'INVALID_ARGUMENT', 'the same key'],
        [null, 'INVALID_ARGUMENT', '"key" must be'],
      ]
      for (const [record, code, text] of refused)
        await expect(admin.importRecords([...many(3), record as never])).rejects.toMatchObject({
          code,
          message: expect.stringContaining(text) as string,
          details: { index: 3, hasWritten: false },
        })
      const [used, shared] = [many(3).values(), many(3).values()]
      for (const source of [used, () => shared, 7 as never])
        await expect(admin.importRecords(source)).rejects.toThrow(/twice.*nothing was written/)
      const aborted = admin.importRecords(many(3), { signal: AbortSignal.abort() })
      await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' })
      expect(await all(admin.exportRecords())).toMatchObject([{ key: 'old', state: { runs: 1 } }])
      expect(await admin.importRecords([changed], { overwrite: true })).toMatchObject({
        replaced: 1,
      })
    }))
})

test('a remote client is refused without allowAdmin and allowRecords', () =>
  onCluster(async ({ store }) => {
    const admin = storeAdmin(store)
    const calls = [
      () => admin.listTimers(),
      () => admin.cancelTimer('t', { key: 'k' }),
      () => admin.retryFailures({ all: true }),
      () => admin.dismissFailures({ all: true }),
      () => admin.getRecord('k'),
      () => admin.putRecord({ key: 'k', state: {} }),
      () => admin.deleteRecord('k'),
      () => admin.importRecords(many(1)),
      () => all(admin.exportRecords()),
    ]
    for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  }, {}))

test("the client of a test's user has no admin", () => {
  expect(() => storeAdmin(testStore(orders).as('ann'))).toThrow('storeAdmin needs')
})

test('a store without perKey has timers by shard, and no records', async () => {
  const jobs = defineStore({
    name: 'jobs',
    shards: 2,
    initial: {},
    commands: {
      start() {
        this.schedule('t', 1_000, 'start')
      },
    },
  })
  const store = testStore(jobs)
  const admin = storeAdmin(store)
  await Promise.all([store.shard(0).start(), store.shard(1).start()])
  await expect(admin.cancelTimer('t')).rejects.toThrow('key or shard')
  expect(await admin.cancelTimer('t', { shard: 1 })).toBe(true)
  expect((await admin.listTimers()).rows).toMatchObject([{ shard: 0, state: 'waiting' }])
  await expect(admin.getRecord('k')).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
})
