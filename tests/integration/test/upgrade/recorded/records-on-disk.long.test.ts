// The data that release 0.8.0 has stored opens: records on disk in every state, scheduled backups and repeated recoveries.
import { cpSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createCluster, hostStore, untilCaughtUp } from '@quorate/cluster'
import { raft } from '@quorate/raft'
import { prometheusMetrics } from '@quorate/runtime'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { ClassicLevel } from 'classic-level'
import { defineStore, recoverStore, storeAdmin } from 'quorate'
import type { StoreOptions } from 'quorate'
import { describe, expect, test } from 'vitest'
import { accountsOf, expectAll, expectContents, servedAccounts, statesOf } from './disk-accounts.ts'
import type { Notes, Subject } from './disk-accounts.ts'
import { DAY_MS, HOUR_MS, Recording, allReady, closeAll } from './recording.ts'
import { hasXz, quorate, times } from './recording.ts'
import type { RunningStore } from './recording.ts'

const WRITTEN_AT_MS = Date.UTC(2027, 0, 8, 12)
const SCHEDULED_BACKUP = '20270108T120007Z-f6116717a937deeb7f8fb80ec787ac43.qbk'

async function unpack(name: string, ...more: string[]) {
  const recording = await Recording.unpack('0.8.0', [name, `${name}.json`, ...more], WRITTEN_AT_MS)
  return { recording, data: recording.path(name), notes: recording.notes(name) as Notes }
}

const withAccounts = (recording: Recording, shards = 2): StoreOptions => ({
  shards,
  clients: 0,
  stores: [servedAccounts(shards)],
  endUsers: recording.endUsers(['accounts']),
})

const subjectOf = (store: RunningStore, shards = 2): Subject => ({
  store,
  accounts: store.use(accountsOf(shards)),
})

/** Host a has all its data in memory, b its records on disk, and c its keys too. They share a process, so leaders need patience. */
const memberOptions = (recording: Recording, id: string): StoreOptions => ({
  ...withAccounts(recording),
  secret: 'sixteen bytes or more',
  consensus: raft({ electionTimeoutMs: 4_000 }),
  records: id === 'a' ? 'memory' : 'disk',
  state: id === 'c' ? 'disk' : 'memory',
})

async function openThree(recording: Recording, name: string) {
  const hosts = await recording.openThree(name, (id) => memberOptions(recording, id))
  await allReady(hosts)
  return hosts
}

function copyOf(recording: Recording, name: string): string {
  const copy = recording.newPath()
  cpSync(recording.path(name), copy, { recursive: true })
  return copy
}

const setOf = async ({ kv }: RunningStore) => (await kv.status(PATIENT)).sets?.[0]

/** The replicas in memory and on disk must be equal. */
async function expectEqualReplicas({ kv }: RunningStore): Promise<void> {
  await eventually(async () => {
    const results = await kv.cluster!.admin.verify({ restore: false, ...PATIENT })
    const problems = results.flatMap((result) => result.problems)
    expect(problems.filter(({ result }) => result !== 'unknown')).toEqual([])
    const isCompared = results.some(
      ({ name, checked }) => name.includes('accounts') && checked >= 2,
    )
    return problems.length === 0 && isCompared
  })
}

describe.skipIf(!hasXz)('data of 0.8.0', () => {
  test('a closed host remembers that its records are on disk, and can return to memory', async () => {
    const { recording, data, notes } = await unpack('closed')
    const options = { data, ...withAccounts(recording) }
    const store = await recording.open(options)
    await expectAll(subjectOf(store), notes)
    await store.close()
    await expectContents(subjectOf(await recording.open({ ...options, records: 'memory' })), notes)
  })

  test('a killed host, its backup and its export keep everything', async () => {
    const { recording, data, notes } = await unpack('killed', 'killed.qbk', 'killed.ndjson')
    const options = { data, ...withAccounts(recording), records: 'disk', state: 'disk' } as const
    await expectAll(subjectOf(await recording.open(options)), notes)
    const inMemory = await recording.restore('killed.qbk', withAccounts(recording))
    await expectAll(subjectOf(inMemory), notes, 'backup')
    const onDisk = { ...withAccounts(recording, 3), records: 'disk' } as const
    await expectAll(subjectOf(await recording.restore('killed.qbk', onDisk), 3), notes, 'backup')
    const imported = await recording.open({ data: recording.newPath(), ...onDisk })
    await quorate(imported, 'stores', 'import', 'accounts', recording.path('killed.ndjson'))
    await expectAll(subjectOf(imported, 3), notes, 'export')
  })

  test('a host that was killed during a migration finishes it, and retries the failed records', async () => {
    const COUNT = 3_000
    const recording = await Recording.unpack('0.8.0', ['migrating'], WRITTEN_AT_MS)
    const orders = defineStore({
      name: 'orders',
      shards: 2,
      version: 2,
      perKey: { price: 0, rung: [] as number[] },
      migrationFailuresMax: 2,
      migrations: {
        2(order: { price: number }) {
          // The record `mended` has failed too.
          if (this.key === 'broken') throw new Error('no currency')
          Object.assign(order, { price: order.price * 100, isEarly: false })
        },
      },
      commands: { ring: (order) => void order.rung.push(order.price) },
      queries: { price: (order) => order.price },
    })
    const data = recording.path('migrating')
    const store = await recording.open({ data, records: 'disk', shards: 1, stores: [orders] })
    const client = store.use(orders)
    const admin = storeAdmin(client)
    await expect.poll(async () => (await setOf(store))?.store?.records?.migrating).toBe(0)
    await expect.poll(async () => (await admin.listTimers(PATIENT)).rows).toEqual([])
    expect(await client.key('mended', PATIENT).price()).toBe(700)
    await expect(client.key('broken', PATIENT).price()).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
    })
    expect(await admin.getRecord('broken', PATIENT)).toMatchObject({
      version: 1,
      state: { price: 7, rung: [] },
      failure: expect.stringContaining('no currency') as unknown,
    })
    const early = await times(COUNT, async (n) => {
      const record = await admin.getRecord(`订单/${n}`, PATIENT)
      const { isEarly, ...state } = record!.state as { isEarly?: boolean }
      const expected = { price: 100 * n, rung: n % 100 === 0 ? [100 * n] : [] }
      expect([n, record?.version, state]).toEqual([n, 2, expected])
      return isEarly
    })
    expect((await statesOf(client)).size).toBe(COUNT + 2)
    // The release has migrated these records before the kill.
    expect(early.filter(Boolean).length).toBeGreaterThanOrEqual(COUNT / 6)
    expect(early.filter(Boolean).length).toBeLessThanOrEqual(0.6 * COUNT)
  })

  test('three hosts that were killed after a reshard have equal replicas in memory and on disk', async () => {
    const { recording, notes } = await unpack('resharded')
    const [a, b, c] = await openThree(recording, 'resharded')
    const subject = subjectOf(b)
    await expectEqualReplicas(b)
    await expectAll(subject, notes)
    expect([subject.accounts.shards, (await b.kv.status(PATIENT)).shards.length]).toEqual([4, 4])
    // The two hosts with records on disk serve alone.
    await allReady([a, b, c])
    await a.close()
    await expectContents(subject, notes)
  })

  test('three hosts that were killed during a reshard finish it', async () => {
    const { recording, notes } = await unpack('half-resharded')
    const [a, b, c] = await openThree(recording, 'half-resharded')
    await eventually(
      () => setOf(c),
      (set) => set?.shards === 4 && set.reshard === undefined,
      50,
    )
    await expectAll(subjectOf(c), notes)
    await allReady([a, b, c])
    await expectEqualReplicas(c)
  })

  test('two composed stores in one database keep their records, and can leave the database', async () => {
    const { recording, notes } = await unpack('composed')
    const tags = defineStore({
      name: 'tags',
      shards: 1,
      perKey: { count: 0 },
      commands: { add: (tag, by: number) => (tag.count += by) },
    })
    const counts = new Map(await times(300, (n) => [`record/${n}`, { count: n + 1 }] as const))
    const records = recording.path('composed/records')
    async function run(mode: 'disk' | 'leave' | 'memory'): Promise<void> {
      const database = mode === 'memory' ? undefined : recording.own(new ClassicLevel(records))
      const host = await recording.host('a', recording.path('composed/log'), [])
      const cluster = recording.own(
        await createCluster({ host, members: ['a'], consensus: raft() }),
      )
      const options = { database, leaveDatabase: mode === 'leave' }
      const accounts = recording.own(hostStore(cluster, servedAccounts(2), options))
      const tagged = recording.own(hostStore(cluster, tags, options))
      await untilCaughtUp(cluster, PATIENT)
      await (mode === 'disk' ? expectAll : expectContents)({ accounts }, notes)
      expect(await statesOf(tagged)).toEqual(counts)
      for (const part of [accounts, tagged, cluster, host, database]) await part?.close()
    }
    await run('disk')
    await run('leave')
    rmSync(records, { recursive: true })
    await run('memory')
  })

  test.each(['to-disk', 'to-memory'])(
    'a host that was killed in the conversion %s starts with either setting',
    async (name) => {
      const { recording, notes } = await unpack(name)
      for (const records of ['memory', 'disk'] as const) {
        const options = { data: copyOf(recording, name), records, ...withAccounts(recording) }
        await expectAll(subjectOf(await recording.open(options)), notes)
      }
    },
  )

  test('a killed host takes its next scheduled backup after a day, and not before', async () => {
    const { recording, data, notes } = await unpack('scheduled', SCHEDULED_BACKUP)
    const { seconds } = recording.notes('scheduled') as { seconds: number }
    const names: string[] = []
    async function start(laterMs: number) {
      const metrics = prometheusMetrics()
      const store = await recording.open({
        data,
        ...withAccounts(recording),
        records: 'disk',
        host: { ...recording.hostOptions(laterMs), metrics },
        backup: {
          everyMs: DAY_MS,
          async write(stream, { name }) {
            await writeFile(recording.newPath(), stream)
            names.push(name)
          },
        },
      })
      await store.ready(PATIENT)
      const pattern = /^\w*kv_backup_timestamp_seconds\S* (\S+)$/m
      return { store, seconds: () => Number(pattern.exec(metrics.text())?.[1]) }
    }
    const soon = await start(HOUR_MS)
    await expectAll(subjectOf(soon.store), notes)
    const options = { ...withAccounts(recording), records: 'disk' } as const
    await expectAll(subjectOf(await recording.restore(SCHEDULED_BACKUP, options)), notes, 'backup')
    expect([soon.seconds(), names]).toEqual([seconds, []])
    await soon.store.close()
    const later = await start(2 * DAY_MS)
    await expect.poll(later.seconds).toBeGreaterThan(seconds + DAY_MS / 1_000)
    // The name has the new date, and the same cluster ID.
    expect(names.map((name) => name.replace(/T\d+Z/, 'T120007Z'))).toEqual([
      SCHEDULED_BACKUP.replace('20270108', '20270110'),
    ])
  })

  test('a cluster that was recovered twice from the loss of the same hosts counts its recoveries', async () => {
    const { recording, notes } = await unpack('recovered')
    const data = copyOf(recording, 'recovered')
    const hosts = await openThree(recording, 'recovered')
    await expectEqualReplicas(hosts[1])
    await expectAll(subjectOf(hosts[0]), notes)
    await closeAll(hosts)
    const recover = (options: object = {}) => recoverStore({ data, lost: ['a', 'c'], ...options })
    const repeated = await recover()
    expect(repeated.outcome).toBe('unchanged')
    expect(repeated.warnings?.join() ?? '').toMatch(/generation:? 3\b/)
    expect((await recover({ generation: 2 })).outcome).toBe('unchanged')
    const other = await recover({ lost: ['c'], dryRun: true })
    expect(other.warnings?.join() ?? '').not.toContain('generation')
    expect((await recover({ generation: 3 })).outcome).toBe('recovered')
    const options = { data, id: 'b', peers: recording.peers(), ...memberOptions(recording, 'b') }
    await expectAll(subjectOf(await recording.open(options)), notes, 'backup')
  })
})
