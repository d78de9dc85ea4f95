// A forced recovery from a survivor that has missed parts of a reshard, of the keys and of a store with `perKey`.
// The survivor is put together from copies of one host at several moments.
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineStore } from '@quorate/cluster'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import type { HostStorage, Logger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { fsStorage } from '@quorate/storage-fs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'
import { freePorts } from '../support/processes.ts'
import { openHost, recover, reportOf } from './recoverable.ts'
import type { Decisions, HostSetup, OpenHost, Recoverable } from './recoverable.ts'

type Moment = 'before' | 'begun' | 'done' | 'merging' | 'merged'
type Part = 'map' | 'table' | 'old' | 'new' | 'half' | 'single'

const POLL = { timeout: 30_000, interval: 20 }
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`)
const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })
const tally = defineStore({
  name: 'tally',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (state) => ++state.count },
})

/** Waits until the keys, if there are any, and the store have done these numbers of steps in their reshards. */
async function untilResharded({ cluster, kv }: OpenHost, steps = [2]): Promise<void> {
  const expected = steps.flatMap((count) => (kv ? [count, count] : [count]))
  const done = async () =>
    (await cluster.admin.placement()).reshards?.map(({ floors }) => floors.length)
  await vi.waitFor(async () => expect(await done()).toEqual(expected), POLL)
}

async function reshard({ cluster, kv }: OpenHost, shards: number): Promise<void> {
  await kv?.admin.reshard(shards)
  await cluster.admin.reshard(shards, { store: 'tally' })
}

/** Increments every record and key. Resolves with the distinct results, which must be the same for both. */
async function addToAll(host: OpenHost): Promise<number[]> {
  const { kv } = host
  const distinct = (values: unknown[]) => [...new Set(values.map(Number))].sort((a, b) => a - b)
  const records = distinct(await Promise.all(KEYS.map((key) => host.use(tally).key(key).add())))
  if (kv === undefined) return records
  expect(distinct(await Promise.all(KEYS.map((key) => kv.increment(key))))).toEqual(records)
  return records
}

async function storageIn(data: string): Promise<HostStorage & AsyncDisposable> {
  const storage = fsStorage(join(data, 'a'))
  await storage.open({
    cluster: 'quorate',
    host: 'a',
    clock: systemClock(),
    logger: silentLogger,
    metrics: noMetrics,
  })
  return Object.assign(storage, { [Symbol.asyncDispose]: () => storage.close() })
}

async function copyGroup(from: HostStorage, to: HostStorage, group: string): Promise<void> {
  const algorithm = from.groups().find(({ id }) => id === group)?.algorithm
  if (algorithm === undefined) return
  const [source, target] = [from.group(group, algorithm), to.group(group, algorithm)]
  const { hardState, snapshot, lastIndex: last } = await source.load({ tailBytesMax: 0 })
  await target.load({ tailBytesMax: 0 })
  if (snapshot !== undefined) {
    const writer = await target.snapshotWriter(snapshot)
    for await (const chunk of source.readSnapshot(snapshot.id)) await writer.write(chunk)
    await target.write({
      seq: 1,
      snapshot: await writer.finish(),
      compactTo: snapshot.index,
      append: [],
    })
  }
  const first = (snapshot?.index ?? 0) + 1
  const append = first > last ? [] : await source.read({ first, last, bytesMax: 2 ** 24 })
  await target.write({ seq: snapshot ? 2 : 1, hardState, append })
  await Promise.all([source.close(), target.close()])
}

// `createKv` combines the code of the other two, so CI leaves it out.
describe.each(sampledCases<Recoverable>(['openStore', 'createCluster', 'createKv'], 2))(
  '%s',
  (assembly) => {
    const hasKeys = assembly !== 'createCluster'
    const subjects = [...(hasKeys ? ['the keys'] : []), 'store "tally"']
    const ofKeys = (...shards: number[]) => (hasKeys ? shards.map((shard) => `kv-${shard}`) : [])
    /** The two old shards become four new ones, and those a single shard. `half` has two of the four. */
    const groups = {
      map: ['kv-map'],
      table: ['kv--reshards-host'],
      old: ofKeys(0, 1),
      new: ofKeys(2, 3, 4, 5),
      half: ofKeys(2, 3),
      single: ofKeys(6),
    }
    let root = ''
    let peers: Record<string, string> = {}

    function setup(id: string, data: string): HostSetup {
      return {
        assembly,
        id,
        data,
        peers,
        consensus,
        shards: 2,
        replicas: 2,
        intervalMs: 30,
        stores: [tally],
      }
    }

    const recoverA = (data: string, more?: Partial<Decisions>) =>
      recover(setup('a', data), { lost: ['b'], ...more })

    beforeAll(async () => {
      root = await mkdtemp(join(tmpdir(), 'quorate-reshard-'))
      const [a, b] = await freePorts(2)
      peers = { a: `ws://127.0.0.1:${a}`, b: `ws://127.0.0.1:${b}` }
      const data = join(root, 'live')
      async function reach(
        moment: Moment,
        work: (store: OpenHost) => Promise<unknown>,
      ): Promise<void> {
        const stores = await Promise.all([openHost(setup('a', data)), openHost(setup('b', data))])
        try {
          await work(stores[0])
        } finally {
          await Promise.all(stores.map((store) => store.close()))
        }
        await cp(data, join(root, moment), { recursive: true })
      }
      await reach('before', addToAll)
      await reach('begun', async (store) => {
        const { admin, host } = store.cluster
        await admin.pause()
        await reshard(store, 4)
        const [old, added] = (await admin.placement()).sets ?? []
        groups.old.push(...[0, 1].map((shard) => `kv-s${old?.id}-${shard}`))
        groups.new.push(...[0, 1, 2, 3].map((shard) => `kv-s${added?.id}-${shard}`))
        await vi.waitUntil(
          () => groups.new.every((id) => host.replica(id)?.consensus().leader),
          POLL,
        )
      })
      await reach('done', async (store) => {
        await store.cluster.admin.resume()
        await untilResharded(store)
        await addToAll(store)
      })
      await reach('merging', async (store) => {
        const { admin, host } = store.cluster
        await admin.pause()
        await reshard(store, 1)
        groups.half.push(...groups.new.slice(-4, -2))
        groups.single.push(`kv-s${(await admin.placement()).sets?.at(-1)?.id}-0`)
        await vi.waitUntil(
          () => groups.single.every((id) => host.replica(id)?.consensus().leader),
          POLL,
        )
      })
      await reach('merged', async (store) => {
        await store.cluster.admin.resume()
        await untilResharded(store, [2, 1])
        await addToAll(store)
      })
    }, 120_000)

    afterAll(() => rm(root, { recursive: true, force: true }))

    /** The data directory of host a at its `last` moment, with some parts from earlier moments or lost. */
    async function survivor(
      parts: Partial<Record<Part, Moment | 'lost'>>,
      last: Moment = 'done',
    ): Promise<string> {
      const data = await mkdtemp(join(root, 'survivor-'))
      await cp(join(root, last), data, { recursive: true })
      // A composed host keeps the committed reshards in its storage instead.
      if (parts.table && assembly === 'openStore')
        await cp(join(root, parts.table, 'a.hosts.json'), join(data, 'a.hosts.json'))
      await using storage = await storageIn(data)
      for (const part of ['map', 'table', 'old', 'new', 'half', 'single'] as const) {
        const moment = parts[part]
        if (moment === undefined) continue
        for (const group of groups[part]) await storage.drop(group)
        if (moment === 'lost') continue
        await using earlier = await storageIn(join(root, moment))
        for (const group of groups[part]) await copyGroup(earlier, storage, group)
      }
      return data
    }

    /** Starts the survivor, and collects the subjects of its `reshard-loss` alarms. */
    async function restart(data: string): Promise<{ store: OpenHost; alarms: Set<unknown> }> {
      const alarms = new Set<unknown>()
      const logger: Logger = {
        ...silentLogger,
        error(fields) {
          if (fields['alarm'] === 'reshard-loss') alarms.add(fields['subject'])
        },
      }
      const store = await openHost({ ...setup('a', data), logger })
      onTestFinished(() => store.close())
      return { store, alarms }
    }

    // Each key had the value 1 before the reshard, and 2 after it.
    test.each<[string, Parameters<typeof survivor>[0], number, boolean]>([
      ['nothing', {}, 2, false],
      ['the seals', { old: 'begun' }, 2, true],
      ['the seals and the openings', { old: 'begun', new: 'begun' }, 1, true],
      ['the openings of shards whose sources are cleared', { new: 'begun' }, 0, true],
      ['the step entries of the map', { map: 'begun', table: 'begun' }, 2, false],
      ['the seals and the step entries', { old: 'begun', map: 'begun', table: 'begun' }, 2, true],
      ['the whole reshard in its replica of the map', { map: 'before' }, 2, false],
      [
        'the creation of the new shards',
        { old: 'begun', new: 'lost', map: 'begun', table: 'begun' },
        1,
        false,
      ],
    ])(
      'a survivor that has missed %s serves every key once, and logs the alarm only after a loss',
      async (_, parts, value, isLoss) => {
        const data = await survivor(parts)
        const { warnings } = await recoverA(data)
        expect(warnings).toEqual(
          subjects.map((subject) =>
            expect.stringContaining(`the reshard of ${subject} from 2 to 4 shards`),
          ),
        )
        const { store, alarms } = await restart(data)
        await untilResharded(store)
        expect(await addToAll(store)).toEqual([value + 1])
        expect(await store.kv?.count()).toBe(hasKeys ? KEYS.length : undefined)
        await expect.poll(() => alarms.size, POLL).toBe(isLoss ? subjects.length : 0)
      },
    )

    // Survivors may run different releases, and each identifies the recovery by the digest of the reports' JSON.
    test.runIf(assembly === 'openStore')(
      'a report has the fields of release 0.6.0, in their order',
      async () => {
        const text = await reportOf(setup('a', await survivor({})))
        const [report] = (JSON.parse(text) as { reports: [{ map: object }] }).reports
        expect(Object.keys(report).join(' ')).toBe(
          'host layout peers hasTopics reshards initialShards cluster recoveries isRecovering isRejected hasUsers shards map partitions setGroups',
        )
        expect(Object.keys(report.map).slice(-8).join(' ')).toBe(
          'host lastIndex hosts hasUsers kinds sets reshards deletedShards',
        )
      },
    )

    // Custom stores do not survive without the map.
    test.runIf(hasKeys)(
      'a survivor without the old shards or the map keeps the resharded keys, and can reshard again',
      async () => {
        const data = await survivor({ old: 'lost', map: 'lost' })
        const { groups: kept } = await recoverA(data, { allowEmpty: true })
        expect(kept.map(({ name }) => name).filter((name) => /^shard \d/.test(name))).toEqual([
          'shard 2',
          'shard 3',
          'shard 4',
          'shard 5',
        ])
        expect((await recoverA(data)).outcome).toBe('unchanged')
        const { store, alarms } = await restart(data)
        const kv = store.kv!
        await kv.admin.reshard(1)
        await expect
          .poll(async () => (await kv.status()).shards.map(({ shard }) => shard), POLL)
          .toEqual([6])
        expect((await kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(KEYS.map(() => '2'))
        expect(alarms.size).toBe(0)
      },
    )

    test('a recovery needs allowEmpty if serving shards are lost, or no survivor has recorded their reshard', async () => {
      await expect(recoverA(await survivor({ new: 'lost' }))).rejects.toThrow(
        `no replica survives of ${hasKeys ? 'shard 2' : 'set tally shard 0'}, `,
      )
      // Host a is the only voter of the map, so unlisted groups of a store count as deleted.
      if (!hasKeys) return
      const data = await survivor({ map: 'before', table: 'before' })
      await expect(recoverA(data)).rejects.toThrow('shard 2 (not in the surviving shard map)')
      const { warnings } = await recoverA(data, { dryRun: true })
      expect(warnings).toEqual([
        expect.stringContaining('a reshard that none of them has recorded'),
      ])
    })

    test('a merge whose opening is lost keeps the keys of the old shards that are not cleared', async () => {
      const data = await survivor({ half: 'merging', single: 'merging' }, 'merged')
      await recoverA(data)
      const { store, alarms } = await restart(data)
      // The cleared half starts again from 0.
      expect(await addToAll(store)).toEqual([1, 3])
      expect(alarms.size).toBe(subjects.length)
    })

    test('shards that an unrecorded reshard has sealed are reported, and another reshard serves their keys', async () => {
      const data = await survivor({ map: 'before', table: 'before', new: 'lost' })
      await recoverA(data)
      const { store, alarms } = await restart(data)
      await expect.poll(() => alarms, POLL).toEqual(new Set(subjects))
      await reshard(store, 4)
      await untilResharded(store)
      expect(await addToAll(store)).toEqual([1])
    })
  },
)
