// A query over many records, on simulated hosts and in `testStore`.
import { flatKey } from '@quorate/core'
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { expect, test } from 'vitest'
import {
  ApplicationError,
  connectStore,
  defineStore,
  hostStore,
  serveStores,
} from '../../src/index.ts'
import type { ServeStoresOptions } from '../../src/index.ts'
import { testStore } from '../../src/store/testing/test-store.ts'
import { listenerOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const SLOW = { timeoutMs: 40_000 }
const keysOf = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `t/${1_000 + at}`)

function tenantsOf(version = 1, runs: string[] = [], blocking?: Blocking) {
  return defineStore({
    name: 'tenants',
    shards: 3,
    version,
    functionTimeoutMs: 4_000,
    perKey: { used: 9_999 },
    migrationFailuresMax: 1,
    migrations:
      version === 1
        ? {}
        : {
            2(tenant: { used: number }) {
              if (tenant.used === 2) this.delete()
              if (tenant.used === 4) throw new Error('no')
              tenant.used *= 10
            },
          },
    commands: {
      set: (tenant, used: number) => void (tenant.used = used),
      remove() {
        this.delete()
      },
    },
    queries: {
      over(tenant, min: number) {
        runs.push(this.key)
        return tenant.used >= min ? tenant.used : undefined
      },
      each(_, list: number[]) {
        return [this.user ?? null, list.pop()]
      },
      checked(tenant) {
        if (tenant.used === 2) throw new ApplicationError('two', { code: 'TWO' })
        return null
      },
      large(_, length: number) {
        runs.push(this.key)
        return 'x'.repeat(length)
      },
      slow(tenant, ms: number, from: number) {
        if (tenant.used >= from) blocking!.spend(this.key, ms)
        return tenant.used
      },
      secret: () => 1,
    },
    internal: ['secret'],
  })
}

const connect = ({ sim }: World<unknown>) => {
  const { clock, random, dialer } = sim.client('client')
  return connectStore(tenantsOf(), ['a', 'b', 'c'], { clock, random, dialer })
}
type Remote = Awaited<ReturnType<typeof connect>>

interface Scene extends World<Remote> {
  readonly remote: Remote
  readonly runs: string[]
  readonly blocking: Blocking
  readonly versions: Map<string, number>
}

/** The record of each key has its position as `used`. */
function scene(
  keys: readonly string[],
  scenario: (scene: Scene) => Promise<void>,
  policy: Pick<ServeStoresOptions, 'allow'> = {},
): Promise<void> {
  const shared = { runs: [], blocking: new Blocking(), versions: new Map<string, number>() }
  return simulated(
    async (cluster) => {
      const { runs, blocking, versions } = shared
      blocking.install(cluster.host)
      const store = hostStore(cluster, tenantsOf(versions.get(cluster.host.id), runs, blocking))
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster), ...policy })
      return store as Remote
    },
    async (world) => {
      shared.blocking.sim = world.sim
      await Promise.all(keys.map((key, at) => world.on('a').part.key(key, SLOW).set(at)))
      await scenario({ ...world, ...shared, remote: await connect(world) })
    },
  )
}

/** The entries, followed by the error if there is one. */
async function all(results: AsyncIterable<unknown>): Promise<unknown[]> {
  const seen: unknown[] = []
  try {
    for await (const entry of results) seen.push(entry)
  } catch (error) {
    seen.push(error)
  }
  return seen
}

const entriesOf = (keys: readonly string[]): unknown[] => keys.map((key, at) => [key, at])

test('each runs the query once per record, in key order, and leaves out undefined', () => {
  const keys = ['', '\0\n"', '__proto__', ...keysOf(700), 'ä'.repeat(512)]
  return scene(keys, async ({ on, remote, runs }) => {
    for (const client of [remote, on('b').part]) {
      runs.length = 0
      expect(await all(client.each().over(0))).toEqual(entriesOf(keys))
      expect(runs.toSorted()).toEqual(keys)
      expect(await all(client.each({ prefix: 't/' }).over(702))).toEqual([['t/1699', 702]])
      expect(await all(client.each({ prefix: 'none' }).over(0))).toEqual([])
    }
  })
})

test('a loop that ends early reads one small page, and its cursor resumes after a crash and a reshard', () => {
  const keys = keysOf(600)
  return scene(keys, async ({ on, sim, remote, runs, eventually, status }) => {
    const first = remote.each().over(5)
    for await (const entry of first) {
      expect(entry).toEqual(['t/1005', 5])
      break
    }
    expect([first.cursor, runs.length]).toEqual(['t/1005', 128])
    const open = remote.each(SLOW).over(0)
    await open.next()
    await on('a').cluster.admin.reshard(5, { store: 'tenants', ...SLOW })
    await eventually(async () => expect((await status('a'))!.reshard).toBeUndefined())
    sim.crash('a')
    expect(await all(open)).toEqual(entriesOf(keys).slice(1))
    const rest = on('b').part.each({ after: first.cursor, ...SLOW })
    expect(await all(rest.over(0))).toEqual(entriesOf(keys).slice(6))
  })
})

test('an abort, a closed client and a lost quorum throw, and the cursor has passed the records left out', () =>
  scene(keysOf(300), async ({ on, sim, remote }) => {
    const controller = new AbortController()
    const aborted = remote.each({ signal: controller.signal }).over(0)
    await aborted.next()
    controller.abort()
    expect(await all(aborted)).toMatchObject([{ code: 'ABORTED' }])
    const closed = remote.each().over(0)
    await closed.next()
    await remote.close()
    expect((await all(closed)).slice(127)).toMatchObject([{ code: 'CLOSED' }])
    await on('a').part.key('t/1000').set(999)
    const late = on('a').part.each({ timeoutMs: 3_000 }).over(999)
    await late.next()
    for (const host of 'bc') sim.crash(host)
    expect([await all(late), late.cursor]).toMatchObject([[{ code: 'TIMEOUT' }], 't/1127'])
  }))

test('a query that throws ends the loop after the earlier records, and names the key', () =>
  scene(keysOf(5), async ({ on, remote }) => {
    for (const client of [remote, on('a').part, await filledTestStore(5)]) {
      const seen = await all(client.each().checked())
      expect(seen).toMatchObject([
        ['t/1000', null],
        ['t/1001', null],
        { code: 'TWO', key: 't/1002' },
      ])
      expect(seen[2]).toBeInstanceOf(ApplicationError)
      expect(await all(client.each({ after: 't/1002' }).checked())).toHaveLength(2)
    }
  }))

test('large results end a page early, and one over the limit fails for its key', () =>
  scene(keysOf(40), async ({ remote, runs }) => {
    const results = remote.each(SLOW).large(300_000)
    await results.next()
    expect(runs.length).toBeLessThan(12)
    expect((await all(results)).map((entry) => (entry as string[])[0])).toEqual(keysOf(40).slice(1))
    expect(await all(remote.each().large(2 ** 20))).toMatchObject([
      { code: 'LIMIT_EXCEEDED', key: 't/1000' },
    ])
  }))

test('slow queries end pages before their timeout, and commands continue', () =>
  scene(keysOf(150), async ({ on, remote, sim }) => {
    const reading = all(remote.each({ timeoutMs: 2_000 }).slow(60, 0))
    for (let count = 0; count < 10; count++) {
      const beganMs = sim.nowMs
      await on('a').part.key('a').remove()
      expect(sim.nowMs - beganMs).toBeLessThan(2_000)
    }
    expect(await reading).toEqual(entriesOf(keysOf(150)))
  }))

test('a host runs the query for one shard and caller per turn, however many are ready', () =>
  scene(keysOf(120), async ({ on, runs }) => {
    const { clock } = on('a').cluster.host
    let [inTurn, most] = [0, 0]
    runs.push = () => {
      if (inTurn++ === 0) clock.defer(() => (inTurn = 0))
      return (most = Math.max(most, inTurn))
    }
    const loops = Array.from({ length: 32 }, () => all(on('a').part.each(SLOW).over(0)))
    for (const seen of await Promise.all(loops)) expect(seen).toEqual(entriesOf(keysOf(120)))
    // The three hosts share the turns of the simulation.
    expect(most).toBeLessThanOrEqual(2 * 120)
  }))

test('a query that blocks its host still completes, and an endless one blocks only once', () =>
  scene(keysOf(12), async ({ remote, blocking }) => {
    expect(await all(remote.each(SLOW).slow(2_500, 11))).toEqual(entriesOf(keysOf(12)))
    const before = blocking.long().length
    for (const after of [undefined, 't/'])
      expect(await all(remote.each({ after, ...SLOW }).slow(1e9, 0))).toMatchObject([
        { code: 'LIMIT_EXCEEDED', message: expect.stringContaining('endless loop') },
      ])
    expect(blocking.long().length - before).toBe(1)
  }))

test('a record that exceeds the time limit is named, and the loop continues behind it', () =>
  scene(keysOf(12), async ({ on, remote, blocking }) => {
    await remote.key('t/1007').set(99)
    const entries = entriesOf(keysOf(12))
    for (const client of [remote, on('a').part, on('b').part, on('c').part]) {
      expect(await all(client.each(SLOW).slow(1e9, 99))).toMatchObject([
        ...entries.slice(0, 7),
        { code: 'LIMIT_EXCEEDED', key: 't/1007', message: expect.stringContaining('endless loop') },
      ])
      const rest = client.each({ after: 't/1007', ...SLOW })
      expect(await all(rest.slow(1e9, 99))).toEqual(entries.slice(8))
    }
    await remote.key('t/1007').remove()
    expect(await all(remote.each(SLOW).slow(1e9, 99))).toEqual(entries.toSpliced(7, 1))
    expect(blocking.long()).toHaveLength(1)
  }))

test('after a record has exceeded the time limit, no shard runs the later records of its page', () =>
  scene(keysOf(40), async ({ remote, blocking }) => {
    const stopped = { code: 'LIMIT_EXCEEDED', key: 't/1020' }
    const from = (after?: string) => all(remote.each({ after, ...SLOW }).slow(1e9, 20))
    expect(await from('t/1019')).toMatchObject([stopped])
    expect(await from()).toMatchObject([...entriesOf(keysOf(20)), stopped])
    expect(blocking.long()).toHaveLength(1)
  }))

test('a record whose host fails during the query is named, and not run again', () =>
  scene(keysOf(12), async ({ remote, blocking, sim, eventually }) => {
    const reading = all(remote.each(SLOW).slow(1e9, 11))
    await eventually(async () => expect(blocking.long()).toHaveLength(1))
    sim.after(2_000, () => sim.crash(blocking.long()[0]!.host))
    expect((await reading).slice(11)).toMatchObject([
      { key: 't/1011', message: expect.stringContaining('its host failed') },
    ])
    expect(blocking.long()).toHaveLength(1)
  }))

test('during a deployment, results have the version of the state, and a migration may delete or fail a record', () =>
  scene(keysOf(5), async ({ on, sim, start, remote, versions, eventually }) => {
    const deploy = async (id: string): Promise<void> => {
      versions.set(id, 2)
      sim.crash(id)
      await start(id)
    }
    await deploy('a')
    expect((await all(remote.each(SLOW).over(3))).flat()).toEqual(['t/1003', 3, 't/1004', 4])
    await deploy('b')
    await eventually(async () => expect(await remote.key('t/1001').over(0)).toBe(10))
    // Host c leads, and passes the query to a host that runs version 2.
    await eventually(async () => {
      for (const id of 'ab')
        for (const replica of on(id).cluster.host.replicas())
          if (replica.consensus().leader === id) await replica.transferLeadership('c')
      expect((await all(remote.each(SLOW).over(0))).flat()).toEqual([
        't/1000',
        0,
        't/1001',
        10,
        't/1003',
        30,
        expect.objectContaining({ code: 'NOT_SUPPORTED', key: 't/1004' }),
      ])
    })
  }))

test('each needs the permission of keys(), and of the query for every key before it runs', () => {
  const refused = new Set<string>()
  return scene(
    keysOf(5),
    async ({ remote, runs }) => {
      const unauthorized = { code: 'UNAUTHORIZED' }
      refused.add('over t/1002')
      expect(await all(remote.each().over(1))).toMatchObject([['t/1001', 1], unauthorized])
      // A filter must not reveal anything about a refused record either.
      expect(await all(remote.each().over(9))).toMatchObject([unauthorized])
      expect(new Set(runs)).toEqual(new Set(keysOf(2)))
      refused.add('keys() undefined')
      expect(await all(remote.each({ after: 't/1002' }).over(0))).toMatchObject([unauthorized])
      refused.clear()
      const { secret } = remote.each() as never as { secret(): AsyncIterable<unknown> }
      expect(await all(secret())).toMatchObject([unauthorized])
    },
    { allow: async ({ name, key }) => !refused.has(`${name} ${key}`) },
  )
})

test('a slow synchronous policy lets other work run within a page', () => {
  let onPermit = (): void => {}
  return scene(
    keysOf(128),
    async ({ on, remote }) => {
      let [inTurn, most, spentMs] = [0, 0, 0]
      for (const id of 'abc') {
        const { clock } = on(id).cluster.host
        const now = clock.now.bind(clock)
        clock.now = () => now() + spentMs
      }
      onPermit = () => {
        if (inTurn++ === 0) on('a').cluster.host.clock.defer(() => (inTurn = 0))
        most = Math.max(most, inTurn)
        spentMs += 0.1
      }
      expect(await all(remote.each().over(0))).toEqual(entriesOf(keysOf(128)))
      expect(most).toBe(64)
    },
    { allow: ({ key }) => (key !== undefined && onPermit(), true) },
  )
})

test('a record that is deleted between the listing and its query is left out', () => {
  let onPermit = async (): Promise<void> => {}
  return scene(
    keysOf(2),
    async ({ on, remote }) => {
      onPermit = () => on('a').part.key('t/1000').remove()
      expect(await all(remote.each().over(0))).toEqual([['t/1001', 1]])
    },
    { allow: async ({ key }) => key !== 't/1000' || onPermit().then(() => true) },
  )
})

test('every record gets its own arguments, also of a query named each', () =>
  scene(keysOf(9), async ({ remote }) => {
    const expected = (user: string | null) => keysOf(9).map((key) => [key, [user, 2]])
    expect(await all(remote.each().each([1, 2]))).toEqual(expected(null))
    expect(await remote.key('t/1000').each([1])).toEqual([null, 1])
    expect(await all((await filledTestStore(9)).as('ada').each().each([1, 2]))).toEqual(
      expected('ada'),
    )
  }))

test('testStore pages, filters and takes tuples, and invalid options are refused', async () => {
  const store = await filledTestStore(300)
  expect(await all(store.each().over(1))).toEqual(entriesOf(keysOf(300)).slice(1))
  for (const part of [10, 9, 8]) await store.key(['eu', part]).set(part)
  expect(await all(store.each({ prefix: ['eu'], after: ['eu', 8] }).over(0))).toEqual([
    [flatKey(['eu', 9]), 9],
    [flatKey(['eu', 10]), 10],
  ])
  expect(await all(store.each({ prefix: 't/1000' }).secret())).toEqual([['t/1000', 1]])
  expect(() => store.each({ limit: 0 })).toThrow('limit')
  expect(() => store.each({ prefix: 1 } as never)).toThrow('prefix')
  const refused = await all(store.each({ timeoutMs: -1 }).secret())
  expect(refused).toMatchObject([{ code: 'INVALID_OPTIONS' }])
  const plain = testStore(defineStore({ name: 'plain', initial: {}, commands: { touch() {} } }))
  expect(() => (plain as never as typeof store).each()).toThrow('only a store with perKey')
})

async function filledTestStore(count: number) {
  const store = testStore(tenantsOf())
  for (const [at, key] of keysOf(count).entries()) await store.key(key).set(at)
  return store
}
