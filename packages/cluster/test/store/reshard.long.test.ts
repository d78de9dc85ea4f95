// Resharding a store with `perKey` on simulated hosts.
import { QuorateError, createRandom, silentLogger } from '@quorate/core'
import type { Logger } from '@quorate/core'
import { hashRing, redisSlotHash } from '@quorate/ring'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineStore, hostStore, storeAdmin, withTasks } from '../../src/index.ts'
import type { Cluster, ClusterOptions } from '../../src/index.ts'
import { shardNumber } from '../../src/map/shards.ts'
import { RecordHandovers } from '../../src/rebalance/record-handovers.ts'
import type { LocalSets } from '../../src/sets/local-sets.ts'
import { recordLink } from '../../src/store/admin-link.ts'
import type { CustomStore } from '../../src/store/hosted-store.ts'
import { exportPages } from '../../src/store/records/export-records.ts'
import { connectByName } from '../../src/store/remote/connect-store.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import {
  JournalLoad,
  PATIENT,
  backupOf,
  checkJournals,
  connectJournals,
  hostJournals,
  reshard,
} from '../support/journals.ts'
import type { Journals } from '../support/journals.ts'
import { repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const STORE = { store: 'journals' }
const KEYS = Array.from({ length: 60 }, (_, at) => `idle-${at}`)
const ring = hashRing({ members: [], shards: 2 })
const SLOW = () => ({ moveBytesPerSecond: 20_000 })

const fourShards = (cluster: Cluster) => hostJournals(cluster, 4)

function run(
  scenario: (world: World<Journals>) => Promise<void>,
  optionsOf?: () => Partial<ClusterOptions>,
  simOptions?: Parameters<typeof simulated>[5],
): Promise<void> {
  return simulated(fourShards, scenario, 'raft', {}, optionsOf, simOptions)
}

const fill = (store: Journals, length = 1_000): Promise<unknown> =>
  Promise.all(KEYS.map((key) => store.key(key, PATIENT).append(key.padEnd(length))))

async function expectFilled(store: Journals): Promise<void> {
  const texts = await Promise.all(
    KEYS.map(async (key) => (await store.key(key, PATIENT).read()).text.trim()),
  )
  expect(texts).toEqual(KEYS)
}

/** The stage of each local replica. */
const stagesOf = (store: object): string[] =>
  (store as CustomStore).handle
    .locals()
    .map(({ program }) => program.machine.handover?.stage ?? 'serving')

async function untilStep({ status, pass }: World<unknown>, step: number): Promise<void> {
  while (((await status('a'))!.reshard?.stepsDone ?? Infinity) < step) await pass(50)
}

// In CI, `reshard-sweep` covers Paxos.
test.each(process.env.SIM_SAMPLE === '1' ? ['raft'] : ['raft', 'paxos'])(
  'with %s, no call fails while the shards go from 4 to 16 to 6 to 1',
  (algorithm) =>
    simulated(
      fourShards,
      async (world) => {
        const { on, status } = world
        const remote = await connectJournals(world, 'remote', 4)
        const load = new JournalLoad(world, createRandom(1))
        await fill(remote)
        load.write('remote', () => remote, 10)
        load.write('embedded', () => on('b').part, 10)
        load.watch(remote, load.keys.slice(0, 4))
        load.watch(on('c').part, load.keys.slice(4, 8))
        for (const shards of [16, 6, 1]) {
          await reshard(world, shards)
          expect([on('a').part.shards, await status('a')]).toMatchObject([
            shards,
            { name: 'journals', shards },
          ])
        }
        await load.check(remote)
        expect(load.failures).toEqual([])
        await expectFilled(remote)
        expect((await on('a').cluster.status()).sets).toMatchObject([
          { unavailable: [], store: { records: { total: 72 }, problems: [] } },
        ])
        expect((await remote.keys({ prefix: 'idle-' })).keys).toEqual(KEYS.toSorted())
        expect(await on('a').cluster.admin.verify()).toMatchObject([{ checked: 1, problems: [] }])
        expect(stagesOf(on('a').part).filter((stage) => stage !== 'cleared')).toEqual(['serving'])
      },
      algorithm,
    ),
)

const mailing = (shards: number) => (cluster: Cluster) => {
  const definition = defineStore({
    name: 'journals',
    shards,
    perKey: {},
    commands: {
      mail(_, count: number, length: number) {
        for (let at = 0; at < count; at++) this.task('send', ['x'.repeat(length)], { attempts: 1 })
      },
    },
  })
  return hostStore(
    cluster,
    withTasks(definition, { send: () => Promise.reject(new Error('down')) }),
  )
}

// The failures take two thirds of their allowance, so the two copies of a single step exceed it.
test.each([
  [2, 16],
  [4, 1],
])('a reshard from %i to %i shards keeps the failed tasks', (from, to) =>
  simulated(
    mailing(from),
    async (world) => {
      const { part } = world.on('a')
      const failed = async () => (await world.status('a'))!.store!.tasks!['send']!.failed
      await Promise.all(KEYS.map((key) => part.key(key, PATIENT).mail(1, 10_000)))
      await world.pass(5_000)
      await reshard(world, to)
      await world.pass(7_000)
      expect(await failed()).toBe(60)
      await Promise.all(KEYS.map((key) => part.key(`${key}/2`, PATIENT).mail(1, 10_000)))
      await world.pass(12_000)
      expect(await failed()).toBeGreaterThan(60)
      expect(await failed()).toBeLessThan(95)
    },
    'raft',
    { a: 2 ** 22, b: 2 ** 22, c: 2 ** 22 },
  ),
)

test('a merge keeps more than 10,000 failed tasks in one shard', () =>
  simulated(mailing(2), async (world) => {
    const { part } = world.on('a')
    const failed = async () => (await world.status('a'))!.store!.tasks!['send']!.failed
    await Promise.all(
      Array.from({ length: 102 }, (_, at) => part.key(`${at}`, PATIENT).mail(100, 0)),
    )
    while ((await failed()) < 10_200) await world.pass(1_000)
    await reshard(world, 1)
    await world.pass(7_000)
    expect(await failed()).toBe(10_200)
  }))

test('the copy of a reshard may fill the quota, but takes no space from end users or failed tasks', () =>
  simulated(
    (cluster) => hostJournals(cluster, 1),
    async (world) => {
      const { part: journals, cluster } = world.on('a')
      const { quota } = (cluster as typeof cluster & { localSets: LocalSets }).localSets
      await journals.key('large', PATIENT).append('x'.repeat(0.51 * 2 ** 20))
      await expect(reshard(world, 2)).rejects.toMatchObject({ code: 'NO_SPACE' })
      await journals.key('large', PATIENT).remove()
      await journals.key('large', PATIENT).append('x'.repeat(0.485 * 2 ** 20))
      await world.pass(1_000)
      const [old, sizes] = [...quota.replicas][0]!
      quota.replicas.set(old, { ...sizes, failures: () => ({ bytes: 900, droppableBytes: 900 }) })
      const { seal } = RecordHandovers.prototype
      const spy = vi.spyOn(RecordHandovers.prototype, 'seal')
      onTestFinished(() => spy.mockRestore())
      const copied = new Promise<() => void>((pause) =>
        spy.mockImplementationOnce(async function (this: RecordHandovers, ...given) {
          await new Promise<void>(pause)
          return seal.apply(this, given)
        }),
      )
      const done = reshard(world, 2)
      const resume = await Promise.race([copied, done])
      await world.pass(500)
      expect(quota.bytesOn('a')).toBeGreaterThan(0.96 * 2 ** 20)
      expect(quota.failureBytesMax(old)).toBeGreaterThan(900)
      expect(() => quota.admit(old, 1_000, true)).not.toThrow()
      expect(() => quota.admit(old, 0.1 * 2 ** 20, true)).toThrow('quota exceeded')
      resume!()
      await done
    },
    'raft',
    { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 },
    undefined,
    // The quota does not count records on disk.
    { onDisk: [] },
  ))

test('records, deletions and idempotency keys that change during the copy arrive', () =>
  run(async (world) => {
    const { part, cluster } = world.on('a')
    const once = (key: string, id: string) =>
      part.key(key, { idempotencyKey: id, ...PATIENT }).append('x')
    await fill(part)
    const before = await Promise.all(KEYS.map((key) => once(key, 'before')))
    const resharding = reshard(world, 7)
    while ((await cluster.status()).sets[0]!.reshard === undefined || stagesOf(part).length < 11)
      await world.pass(50)
    await world.pass(2_500)
    const during = await Promise.all(KEYS.map((key) => once(key, 'during')))
    await Promise.all(KEYS.slice(30).map((key) => part.key(key).remove()))
    expect(stagesOf(part)).not.toContain('sealed')
    await resharding
    expect(await Promise.all(KEYS.map((key) => once(key, 'before')))).toEqual(before)
    expect(await Promise.all(KEYS.map((key) => once(key, 'during')))).toEqual(during)
    expect((await part.keys()).keys).toEqual(KEYS.slice(0, 30).toSorted())
  }, SLOW))

test('a record that exceeds a log entry moves with its surrogate pairs', () =>
  run(
    async (world) => {
      const journal = world.on('a').part.key('large', PATIENT)
      for (let count = 0; count < 30; count++) await journal.append(`${count}${'😀'.repeat(200)}`)
      const { text } = await journal.read()
      await reshard(world, 2)
      expect((await journal.read()).text).toBe(text)
    },
    undefined,
    { limits: { commandBytesMax: 2_048 } },
  ))

test('a running task keeps its lease, and is not started again', () => {
  const attempts: boolean[] = []
  let finish = (): void => {}
  const jobs = withTasks(
    defineStore({
      name: 'journals',
      shards: 1,
      perKey: { results: 0 },
      commands: {
        begin() {
          this.task('work', [], { done: 'done', timeoutMs: 100_000 })
        },
        done: (job) => ++job.results,
      },
      queries: { results: (job) => job.results },
    }),
    {
      async work() {
        await new Promise<void>((resolve) => (finish = resolve))
        attempts.push(this.signal.aborted)
      },
    },
  )
  return simulated(
    (cluster) => hostStore(cluster, jobs),
    async (world) => {
      const job = world.on('a').part.key('job', PATIENT)
      await job.begin()
      await world.pass(1_000)
      const first = finish
      await reshard(world, 3)
      await world.pass(30_000)
      expect(finish).toBe(first)
      finish()
      await world.eventually(async () => expect(await job.results()).toBe(1))
      expect(attempts).toEqual([false])
    },
  )
})

test('a pause stops between steps, where calls, listings, timers and backups work', () =>
  run(async (world) => {
    const { part, cluster } = world.on('a')
    const { timers, records } = gatewayOf(part)
    await fill(part)
    await Promise.all(KEYS.map((key) => part.key(key).remind(3_600_000)))
    await cluster.admin.reshard(8, STORE)
    await untilStep(world, 1)
    await cluster.admin.pause()
    await world.pass(5_000)
    const { reshard: progress, shards } = (await world.status('a'))!
    await world.pass(5_000)
    expect([progress, shards]).toEqual([{ from: 4, to: 8, steps: 4, stepsDone: 2 }, 6])
    expect((await world.status('a'))!.reshard).toEqual(progress)
    await expectFilled(part)
    const { rows } = await timers.list({ limit: 100 }, 10_000)
    expect(rows.map(({ key }) => key!).toSorted()).toEqual(KEYS.toSorted())
    expect(
      await timers.cancel(
        { kind: 'timer', shard: 0, id: 'reminder', key: rows.at(-1)!.key },
        10_000,
      ),
    ).toBe(true)
    expect((await records({ op: 'get', key: KEYS[0]! }, 10_000)).document).toMatchObject({
      key: KEYS[0],
    })
    await expect(cluster.admin.reshard(3, STORE)).rejects.toThrow('to 8 shards is still running')
    const backup = await backupOf(cluster)
    await expect(cluster.restore(backup, { overwrite: true })).rejects.toThrow('is being resharded')
    await cluster.admin.resume()
    await reshard(world, 8)
    await Promise.all(KEYS.map((key) => part.key(key).remove()))
    await cluster.restore(backup, { overwrite: true, ...PATIENT })
    await expectFilled(part)
  }, SLOW))

test.each([2, 3, 12])('a backup that a reshard to %i shards overtakes is complete', (shards) =>
  run(async (world) => {
    const { part, cluster } = world.on('a')
    await fill(part)
    const chunks: Uint8Array[] = []
    for await (const chunk of cluster.backup({ compress: false, ...PATIENT }))
      if (chunks.push(chunk.slice()) === 2) await reshard(world, shards)
    await Promise.all(KEYS.map((key) => part.key(key).remove()))
    await cluster.restore(() => ReadableStream.from(chunks), { overwrite: true, ...PATIENT })
    await expectFilled(part)
    expect((await world.status('a'))!.store!.records!.total).toBe(60)
  }),
)

test('an export that reshards overtake has every record once, whenever it began', () =>
  run(async (world) => {
    const { clock, random, dialer } = world.sim.client('export')
    const { part, cluster } = world.on('a')
    // Each shard needs several pages, and those of 24 shards together exceed the size of one page.
    const keys = Array.from({ length: 150 }, (_, at) => `key-${at}`)
    const state = { text: 'x'.repeat(30_000) }
    const connect = () => connectByName('journals', 'a', { clock, random, dialer })
    await storeAdmin(part).importRecords(keys.map((key) => ({ key, version: 1, state })))
    async function* exported(): AsyncGenerator<string[]> {
      const link = recordLink((await connect()).link, (request) => request(30_000))
      for await (const page of exportPages(link, { prefix: '', forEdit: false }))
        yield page.lines.map((line) => (JSON.parse(line) as { key: string }).key)
    }
    const exports: { pages: AsyncGenerator<string[]>; found: string[] }[] = []
    const begin = async (): Promise<void> => {
      const pages = exported()
      exports.push({ pages, found: (await pages.next()).value as string[] })
    }
    for (const shards of [8, 3, 1, 24]) {
      await begin()
      await cluster.admin.reshard(shards, { store: 'journals' })
      for (let seen = part.shards; seen !== shards; await world.pass(20)) {
        if (seen === part.shards) continue
        seen = part.shards
        await begin()
      }
      await world.pass(10_000)
      for (const { pages, found } of exports) found.push(...((await pages.next()).value ?? []))
    }
    expect(exports.length).toBeGreaterThan(8)
    for (const { pages, found } of exports) {
      for await (const page of pages) found.push(...page)
      expect(found.sort()).toEqual(keys.toSorted())
    }
  }))

test('a listing of timers pages after a reshard, and refuses a cursor from before it', () =>
  run(async (world) => {
    const { part } = world.on('a')
    const list = (after?: string) => gatewayOf(part).timers.list({ limit: 35, after }, 10_000)
    await Promise.all(KEYS.map((key) => part.key(key, PATIENT).remind(3_600_000)))
    const { next } = await list()
    await reshard(world, 2)
    await expect(list(next)).rejects.toThrow('start again without a cursor')
    expect((await list((await list()).next)).rows).toHaveLength(25)
  }))

test('a merge keeps reading a shard whose records are copied, so that its feed does not expire', () =>
  simulated(
    (cluster) => hostJournals(cluster, 2),
    async (world) => {
      const { part } = world.on('a')
      const other = KEYS.find((key) => ring.shardOf(key) !== ring.shardOf('{one}'))!
      await Promise.all(KEYS.map((key) => part.key(`{one}${key}`, PATIENT).append(key.padEnd(300))))
      await part.key(other).append('early')
      const resharding = reshard(world, 1)
      await world.pass(4_000)
      await part.key(other).append(' late')
      await world.pass(2_000)
      const target = (part as unknown as CustomStore).handle
        .locals()
        .find(({ program }) => program.machine.handover)!
      expect(target.program.machine.records.get(other)?.state).toMatchObject({ text: 'early late' })
      expect(part.shards).toBe(2)
      await resharding
    },
    'raft',
    {},
    () => ({ moveBytesPerSecond: 2_000 }),
    { limits: { commandBytesMax: 2_048 } },
  ))

test('hosts and clients start with the old or the new number of shards, also after the old shards have retired', () => {
  const counts: Record<string, number> = { a: 4, b: 4, c: 4, d: 6 }
  return simulated(
    (cluster) => hostJournals(cluster, counts[cluster.host.id]!),
    async (world) => {
      const { on, sim, start, pass } = world
      const idle = await connectJournals(world, 'idle', 4)
      await fill(idle)
      await reshard(world, 6)
      sim.crash('c')
      await pass(1_000)
      counts['c'] = 6
      await start('c', 'd')
      await on('a').cluster.admin.join('d')
      for (const host of 'acd') await expectFilled(on(host).part)
      await pass(610_000)
      expect((await on('a').cluster.admin.placement()).sets).toMatchObject([
        { shards: { length: 6 } },
      ])
      await Promise.all(KEYS.map((key) => idle.key(key).append(' ')))
      for (const host of 'abcd') sim.crash(host, true)
      await start('a', 'b', 'c', 'd')
      for (const store of [on('b').part, on('c').part, await connectJournals(world, 'new', 6)])
        await expectFilled(store)
    },
    'raft',
    {},
    () => ({ intervalMs: 2_000 }),
    { runMs: 900_000 },
  )
})

test('a new leader of the map completes a step that has sealed, although moves are paused', () =>
  run(async (world) => {
    const { on, sim, pass } = world
    const load = new JournalLoad(world, createRandom(2))
    const remote = await connectJournals(world, 'remote', 4)
    await fill(remote)
    load.write('remote', () => remote, 100)
    const driver = sim.leaderOf(
      on('a')
        .cluster.host.replicas()
        .find(({ group }) => group.endsWith('-map'))!.group,
    )!
    const other = on(driver === 'a' ? 'b' : 'a')
    await other.cluster.admin.reshard(8, STORE)
    while (stagesOf(other.part).length < 12 || !gatewayOf(other.part).layouts?.serving[0])
      await pass(10)
    await other.cluster.admin.pause()
    while (!stagesOf(other.part).includes('sealed')) await pass(0.1)
    sim.crash(driver)
    await pass(10_000)
    expect(stagesOf(other.part)).not.toContain('sealed')
    await load.check(remote)
    expect(load.failures).toEqual([])
  }, SLOW))

test('a step that has failed after its seal copies only the differences', () =>
  run(async (world) => {
    const { part } = world.on('a')
    const once = (key: string) => part.key(key, { idempotencyKey: 'once', ...PATIENT }).append(' ')
    await fill(part)
    const { ask } = RecordHandovers.prototype
    let hasFailed = false
    let installedBytes = 0
    let changed: Promise<unknown[]> | undefined
    const spy = vi.spyOn(RecordHandovers.prototype, 'ask')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(async function (this: RecordHandovers, shard, request) {
      if (request.op === 'propose' && request.entry.type === 'seal') {
        // The first attempt never reads these changes.
        await (changed ??= Promise.all([once(KEYS[0]!), part.key(KEYS[1]!, PATIENT).remove()]))
      } else if (request.op === 'read' && request.isAfterSeal && installedBytes === 0) {
        hasFailed = true
        throw new QuorateError('CONFLICT', 'the host of the feed has failed')
      } else if (request.op === 'propose' && hasFailed) installedBytes += request.data?.length ?? 0
      return ask.call(this, shard, request)
    })
    await reshard(world, 5)
    expect(installedBytes).toBeGreaterThan(1_000)
    expect(installedBytes).toBeLessThan(3_000)
    expect((await part.keys()).keys).toEqual(KEYS.filter((key) => key !== KEYS[1]).toSorted())
    expect(await once(KEYS[0]!)).toBe(1_001)
    await part.key(KEYS[1]!).append(KEYS[1]!)
    await expectFilled(part)
  }))

test('leaders are balanced over the shards that serve', () =>
  run(
    async (world) => {
      await fill(world.on('a').part)
      await reshard(world, 6)
      const replicasOn = (id: string, isServing: boolean) =>
        (world.on(id).part as unknown as CustomStore).handle
          .locals()
          .filter(({ program }) => (program.machine.handover === undefined) === isServing)
          .map(({ replica }) => replica)
      const led = (id: string, isServing: boolean) =>
        replicasOn(id, isServing).filter((replica) => replica.consensus().role === 'leader')
      // Over all ten shards, this would be nearly even.
      for (const id of 'abc') {
        for (const replica of led(id, false)) if (id !== 'a') await replica.transferLeadership('a')
        for (const replica of id === 'a' ? led(id, true) : []) await replica.transferLeadership('b')
      }
      await world.pass(120_000)
      expect(['a', 'b', 'c'].map((id) => led(id, true).length)).toEqual([2, 2, 2])
      expect(led('a', false)).toHaveLength(4)
    },
    undefined,
    { runMs: 400_000 },
  ))

test('a step that a forced recovery has undone is repeated and reported', () => {
  const alarms: unknown[] = []
  const logger: Logger = {
    ...silentLogger,
    error: (fields) => void alarms.push(Reflect.get(fields, 'alarm')),
  }
  return run(
    async (world) => {
      const { on, sim, start, eventually } = world
      await fill(on('a').part)
      await on('a').cluster.admin.pause()
      await on('a').cluster.admin.reshard(8, STORE)
      // As if the map had survived with a step that the shards have missed.
      const { id } = (await on('a').cluster.admin.placement()).reshards![0]!
      const map = on('a')
        .cluster.host.replicas()
        .find(({ group }) => group.endsWith('-map'))!
      await map.propose(
        Buffer.from(JSON.stringify({ type: 'reshard-step', id, step: 0, floor: 0 })),
        { forward: true },
      )
      for (const host of 'abc') sim.crash(host)
      await start('a', 'b', 'c')
      await expectFilled(on('a').part)
      await eventually(() => expect(stagesOf(on('a').part)).toContain('cleared'))
      expect([...new Set(alarms)]).toEqual(['reshard-loss'])
      expect(gatewayOf(on('a').part).layouts!.serving[0]).toBe(shardNumber(id, 0))
    },
    undefined,
    { loggerOf: () => logger },
  )
})

test('a reshard is refused if a step would exceed the quota of a host', () =>
  simulated(
    fourShards,
    async (world) => {
      await fill(world.on('a').part, 11_000)
      await expect(reshard(world, 5)).rejects.toMatchObject({
        code: 'NO_SPACE',
        message: expect.stringContaining('host c') as string,
      })
      expect((await world.on('a').cluster.admin.placement()).reshards).toBeUndefined()
      await reshard(world, 8)
      await expectFilled(world.on('a').part)
    },
    'raft',
    { c: 1_100_000 },
  ))

test('a reshard is refused while a host is down or a migration is running', () => {
  const versions: Record<string, number> = { a: 1, b: 1, c: 1 }
  return simulated(
    (cluster) => hostJournals(cluster, 4, versions[cluster.host.id]),
    async (world) => {
      const { on, sim, start, pass } = world
      const { admin } = on('a').cluster
      await expect(admin.reshard(8, STORE)).rejects.toThrow(/never been called|no custom store/)
      await fill(on('a').part)
      await admin.reshard(4, STORE)
      await expect(admin.reshard(0, STORE)).rejects.toThrow('from 1 to 4096')
      await expect(admin.reshard(8, { stores: 'journals' } as never)).rejects.toThrow('stores')
      await expect(admin.reshard(8)).rejects.toThrow('no keys: name one of the stores journals')
      sim.crash('c')
      await pass(1_500)
      await expect(admin.reshard(8, STORE)).rejects.toThrow('host c does not respond')
      versions['c'] = 2
      await start('c')
      await pass(3_000)
      await expect(admin.reshard(8, STORE)).rejects.toThrow('a migration is running')
      sim.crash('c')
      versions['c'] = 1
      await start('c')
      await pass(3_000)
      expect((await admin.placement()).reshards).toBeUndefined()
      await admin.reshard(8, STORE)
      expect((await admin.placement()).reshards).toHaveLength(1)
    },
  )
})

test.each([
  ['initial', { initial: {} }, 'only a store with perKey'],
  [
    'a custom partitioner',
    {
      perKey: {},
      partitioner: { shards: 2, shardOf: (key: string) => (key === 'own' ? 0 : ring.shardOf(key)) },
    },
    'custom partitioner',
  ],
  [
    'no hash tags',
    { perKey: {}, partitioner: hashRing({ members: [], shards: 2, hashTags: false }) },
    'no hash tags',
  ],
])('a store with %s is refused', (_, options, reason) =>
  simulated(
    (cluster) =>
      hostStore(
        cluster,
        defineStore({ name: 'journals', commands: { touch() {} }, ...options } as never),
      ),
    async (world) => {
      await (world.on('a').part.key('key') as unknown as { touch(): Promise<void> }).touch()
      await expect(reshard(world, 4)).rejects.toMatchObject({
        code: 'NOT_SUPPORTED',
        message: expect.stringContaining(reason) as string,
      })
    },
  ),
)

test("a store with Redis's hash keeps it", () => {
  const partitioner = hashRing({ members: [], shards: 2, hash: redisSlotHash })
  const counters = defineStore({
    name: 'journals',
    partitioner,
    perKey: { count: 0 },
    commands: {
      add(counter) {
        return [++counter.count, this.shard]
      },
    },
  })
  return simulated(
    (cluster) => hostStore(cluster, counters),
    async (world) => {
      const addAll = () => Promise.all(KEYS.map((key) => world.on('b').part.key(key).add()))
      await addAll()
      await reshard(world, 6)
      const six = hashRing({ members: [], shards: 6, hash: redisSlotHash })
      expect(await addAll()).toEqual(KEYS.map((key) => [2, six.shardOf(key)]))
    },
  )
})

test('the checker finds a lost command', () =>
  run(async ({ on }) => {
    const lost = new Map([['key', new Set(['writer/1'])]])
    await expect(checkJournals(on('a').part, lost)).rejects.toThrow('lost from key')
  }))
