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
import { openStore, recoverStore } from 'quorate'
import type { Store, StoreOptions } from 'quorate'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../support/processes.ts'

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
/** The two old shards become four new ones, and those a single shard. `half` has two of the four. */
const groups = {
  map: ['kv-map'],
  old: ['kv-0', 'kv-1'],
  new: ['kv-2', 'kv-3', 'kv-4', 'kv-5'],
  half: ['kv-2', 'kv-3'],
  single: ['kv-6'],
}
let root = ''
let peers: Record<string, string> = {}

function open(id: string, data: string, more: Partial<StoreOptions> = {}): Promise<Store> {
  const kv = { bootstrapDelayMs: 0, managed: { intervalMs: 30 } }
  const host = { logger: silentLogger, drainTimeoutMs: 0 }
  return openStore({
    id,
    data,
    peers,
    shards: 2,
    replicas: 2,
    consensus,
    kv,
    host,
    stores: [tally],
    ...more,
  })
}

async function untilResharded({ kv }: Store, expected = [2, 2]): Promise<void> {
  const steps = async () =>
    (await kv.admin.placement()).reshards?.map(({ floors }) => floors.length)
  await vi.waitFor(async () => expect(await steps()).toEqual(expected), POLL)
}

/** Increments every key and record. Resolves with the distinct results of each kind. */
async function addToAll(store: Store): Promise<{ keys: number[]; records: number[] }> {
  const keys = await Promise.all(KEYS.map((key) => store.kv.increment(key)))
  const records = await Promise.all(KEYS.map((key) => store.use(tally).key(key).add()))
  return { keys: [...new Set(keys.map(Number))], records: [...new Set(records)] }
}

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-reshard-'))
  const [a, b] = await freePorts(2)
  peers = { a: `ws://127.0.0.1:${a}`, b: `ws://127.0.0.1:${b}` }
  const data = join(root, 'live')
  async function reach(moment: Moment, work: (store: Store) => Promise<unknown>): Promise<void> {
    const stores = await Promise.all([open('a', data), open('b', data)])
    try {
      await work(stores[0])
    } finally {
      await Promise.all(stores.map((store) => store.close()))
    }
    await cp(data, join(root, moment), { recursive: true })
  }
  await reach('before', addToAll)
  await reach('begun', async ({ kv, host }) => {
    await kv.admin.pause()
    await kv.admin.reshard?.(4)
    await kv.admin.reshard?.(4, { store: 'tally' })
    const [old, added] = (await kv.admin.placement()).sets ?? []
    groups.old.push(...[0, 1].map((shard) => `kv-s${old?.id}-${shard}`))
    groups.new.push(...[0, 1, 2, 3].map((shard) => `kv-s${added?.id}-${shard}`))
    await vi.waitUntil(() => groups.new.every((id) => host.replica(id)?.consensus().leader), POLL)
  })
  await reach('done', async (store) => {
    await store.kv.admin.resume()
    await untilResharded(store)
    await addToAll(store)
  })
  await reach('merging', async ({ kv, host }) => {
    await kv.admin.pause()
    await kv.admin.reshard?.(1)
    await kv.admin.reshard?.(1, { store: 'tally' })
    groups.half.push(...groups.new.slice(4, 6))
    groups.single.push(`kv-s${(await kv.admin.placement()).sets?.at(-1)?.id}-0`)
    await vi.waitUntil(
      () => groups.single.every((id) => host.replica(id)?.consensus().leader),
      POLL,
    )
  })
  await reach('merged', async (store) => {
    await store.kv.admin.resume()
    await untilResharded(store, [2, 2, 1, 1])
    await addToAll(store)
  })
}, 120_000)

afterAll(() => rm(root, { recursive: true, force: true }))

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
  const algorithm = { name: consensus.name, format: consensus.format }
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

/** The data directory of host a at its `last` moment, with some parts from earlier moments or lost. */
async function survivor(
  parts: Partial<Record<Part, Moment | 'lost'>>,
  last: Moment = 'done',
): Promise<string> {
  const data = await mkdtemp(join(root, 'survivor-'))
  await cp(join(root, last), data, { recursive: true })
  if (parts.table) await cp(join(root, parts.table, 'a.hosts.json'), join(data, 'a.hosts.json'))
  await using storage = await storageIn(data)
  for (const part of ['map', 'old', 'new', 'half', 'single'] as const) {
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
async function restart(data: string): Promise<{ store: Store; alarms: Set<unknown> }> {
  const alarms = new Set<unknown>()
  const logger: Logger = {
    ...silentLogger,
    error(fields) {
      if (fields['alarm'] === 'reshard-loss') alarms.add(fields['subject'])
    },
  }
  const store = await open('a', data, { host: { logger, drainTimeoutMs: 0 } })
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
    const { warnings } = await recoverStore({ data, lost: ['b'] })
    expect(warnings).toEqual([
      expect.stringContaining('the reshard of the keys from 2 to 4 shards'),
      expect.stringContaining('the reshard of store "tally" from 2 to 4 shards'),
    ])
    const { store, alarms } = await restart(data)
    await untilResharded(store)
    expect(await addToAll(store)).toEqual({ keys: [value + 1], records: [value + 1] })
    expect(await store.kv.count()).toBe(KEYS.length)
    await expect.poll(() => alarms.size, POLL).toBe(isLoss ? 2 : 0)
  },
)

test('a survivor without the old shards or the map keeps the resharded keys, and can reshard again', async () => {
  const data = await survivor({ old: 'lost', map: 'lost' })
  const { groups: kept } = await recoverStore({ data, lost: ['b'], allowEmpty: true })
  expect(kept.map(({ name }) => name).filter((name) => /^shard \d/.test(name))).toEqual([
    'shard 2',
    'shard 3',
    'shard 4',
    'shard 5',
  ])
  expect((await recoverStore({ data, lost: ['b'] })).outcome).toBe('unchanged')
  const {
    store: { kv },
    alarms,
  } = await restart(data)
  await kv.admin.reshard?.(1)
  await expect
    .poll(async () => (await kv.status()).shards.map(({ shard }) => shard), POLL)
    .toEqual([6])
  expect((await kv.getMany(KEYS)).map((entry) => entry?.text())).toEqual(KEYS.map(() => '2'))
  expect(alarms.size).toBe(0)
})

test('a recovery needs allowEmpty if serving shards are lost, or no survivor has recorded their reshard', async () => {
  await expect(
    recoverStore({ data: await survivor({ new: 'lost' }), lost: ['b'] }),
  ).rejects.toThrow('no replica survives of shard 2, ')
  const options = { data: await survivor({ map: 'before', table: 'before' }), lost: ['b'] }
  await expect(recoverStore(options)).rejects.toThrow('shard 2 (not in the surviving shard map)')
  const { warnings } = await recoverStore({ ...options, dryRun: true })
  expect(warnings).toEqual([expect.stringContaining('a reshard that none of them has recorded')])
})

test('a merge whose opening is lost keeps the keys of the old shards that are not cleared', async () => {
  const data = await survivor({ half: 'merging', single: 'merging' }, 'merged')
  await recoverStore({ data, lost: ['b'] })
  const { store, alarms } = await restart(data)
  const { keys, records } = await addToAll(store)
  // The cleared half starts again from 0.
  expect([new Set(keys), new Set(records)]).toEqual([new Set([1, 3]), new Set([1, 3])])
  expect(alarms.size).toBe(2)
})

test('shards that an unrecorded reshard has sealed are reported, and another reshard serves their keys', async () => {
  const data = await survivor({ map: 'before', table: 'before', new: 'lost' })
  await recoverStore({ data, lost: ['b'] })
  const { store, alarms } = await restart(data)
  await expect.poll(() => alarms, POLL).toEqual(new Set(['the keys', 'store "tally"']))
  await store.kv.admin.reshard?.(4)
  await store.kv.admin.reshard?.(4, { store: 'tally' })
  await untilResharded(store)
  expect(await addToAll(store)).toEqual({ keys: [1], records: [1] })
})
