// Subscriptions, listings and restores of a store with `perKey`, on simulated hosts.
import { expect, test } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores, withTasks } from '../../src/index.ts'
import { backupSections } from '../../src/backup/section.ts'
import type { Cluster, StandaloneCluster } from '../../src/index.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import { RECORDS } from '../../src/store/section-import.ts'
import { listenerOf, machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()

const SLOW = { timeoutMs: 30_000 }
const runs: string[] = []

const roomsOf = (shards: number, version = 1) =>
  defineStore({
    name: 'rooms',
    shards,
    version,
    perKey: { posts: [] as string[] },
    migrations:
      version === 1 ? {} : { 2: (room: { posts: string[] }) => void room.posts.push('migrated') },
    snapshots: { everyEntries: 20, keepEntries: 2 },
    commands: {
      post: (room, text: string) => room.posts.push(text),
      remind(_, delayMs: number) {
        this.schedule('reminder', delayMs, 'post', `reminder of ${this.key}`)
      },
      leave() {
        this.task('greet', [], { done: 'post' })
        this.delete()
      },
      remove() {
        this.delete()
      },
    },
    queries: {
      posts(room) {
        runs.push(this.key)
        return room.posts.join()
      },
    },
  })

const hosting =
  (shards: number, version = () => 1) =>
  async (cluster: Cluster) => {
    const store = hostStore(cluster, roomsOf(shards, version()))
    await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
    return store
  }

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return all
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

const backUp = (cluster: StandaloneCluster) => collect(cluster.backup({ compress: false }))
const sectionOf = (cluster: Cluster) =>
  backupSections(cluster.host).find(({ name }) => name === 'store-rooms')!

test('only changed keys run again, and no change is missed in a restore, failover, migration or move', () => {
  let version = 1
  return simulated(
    hosting(1, () => version),
    async ({ on, sim, start, pass, eventually }) => {
      await start('d')
      const { part: rooms, cluster } = on('a')
      const seen: Record<string, string> = {}
      const follow = async (key: string): Promise<void> => {
        for await (const posts of rooms.watch.key(key, SLOW).posts()) seen[key] = posts
      }
      const expectSeen = (x: string, y: string) =>
        eventually(() => expect(seen).toEqual({ x, y, absent: '' }))
      await rooms.key('y', SLOW).post('1')
      for (const key of ['x', 'y', 'absent']) follow(key).catch((error: unknown) => sim.fail(error))
      await expectSeen('', '1')
      const backup = await backUp(cluster)
      await pass(1_000)
      runs.length = 0
      await rooms.key('x').post('2')
      await rooms.key('unwatched').post('2')
      await pass(5_000)
      expect([runs, seen['x']]).toEqual([['x'], '2'])
      await rooms.key('y').remove()
      await expectSeen('2', '')
      expect(await rooms.keys()).toEqual({ keys: ['unwatched', 'x'] })

      await cluster.restore(() => streamOf(backup), { overwrite: true })
      await expectSeen('', '1')
      expect(await rooms.keys()).toEqual({ keys: ['y'] })

      await cluster.admin.join('d')
      await cluster.admin.drain('a')
      await eventually(() => expect(() => machineOf(rooms)).toThrow(TypeError))
      const posts: string[] = []
      for (const id of 'bcd') {
        sim.crash(id)
        await rooms.key('x', SLOW).post(id)
        posts.push(id)
        await expectSeen(posts.join(), '1')
        await start(id)
      }
      version = 2
      for (const id of 'bc') {
        sim.crash(id)
        await start(id)
      }
      await expectSeen('b,c,d,migrated', '1,migrated')
    },
  )
})

test('with initial, the subscriptions of different keys share one run', () => {
  const counter = defineStore({
    name: 'counter',
    initial: { count: 0 },
    commands: { add: (state) => ++state.count },
    queries: {
      count(state) {
        runs.push(this.user ?? 'host')
        return state.count
      },
    },
  })
  return simulated(
    (cluster) => hostStore(cluster, counter),
    async ({ on, pass }) => {
      const { part } = on('a')
      await part.key('x', SLOW).add()
      for (const key of 'xy') {
        await part.watch.key(key).count().next()
        const events = gatewayOf(part).watchJson('http', [0], { name: 'count', key, args: [] }, {})
        await events[Symbol.asyncIterator]().next()
      }
      await pass(1_000)
      runs.length = 0
      await part.key('x').add()
      await pass(1_000)
      expect(runs.toSorted()).toEqual(['host', 'http'])
    },
  )
})

test('pages of any size list each key once and in order, on a host and remotely', () =>
  simulated(hosting(2), async ({ on, sim, status }) => {
    const { clock, random, dialer } = sim.client('client')
    const remote = await connectStore(roomsOf(2), 'a', { clock, random, dialer })
    expect([await remote.keys(SLOW), await status('a')]).toEqual([{ keys: [] }, undefined])
    const long = Array.from({ length: 300 }, (_, at) => `long/${at}`.padEnd(1_024, '.'))
    const keys = ['', '__proto__', '9', '10', 'a', 'a/1', 'a/2', 'ä\n', ...long].sort()
    await Promise.all(keys.map((key) => remote.key(key, SLOW).post('hello')))
    for (const [client, prefix, limit] of [
      [remote, '', 1_000],
      [remote, 'a', 1],
      [on('b').part, '', 77],
    ] as const) {
      const pages = [await client.keys({ prefix, limit })]
      for (let after; (after = pages.at(-1)!.next) !== undefined;)
        pages.push(await client.keys({ prefix, limit, after }))
      expect(pages.length).toBeGreaterThan(1)
      expect(pages.every((page) => page.keys.length > 0 && page.keys.length <= limit)).toBe(true)
      expect(pages.flatMap((page) => page.keys)).toEqual(
        keys.filter((key) => key.startsWith(prefix)),
      )
    }
    await remote.key('a/1').remove()
    await remote.key('a/3').post('hello')
    await remote.key('a/4').posts()
    expect(await remote.keys({ prefix: 'a/' })).toEqual({ keys: ['a/2', 'a/3'] })
    await expect(remote.keys({ limit: 1_001 })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(() => remote.key('ä'.repeat(513))).toThrow('at most 1024 bytes')
    expect(() => remote.key(new Uint8Array(1) as never)).toThrow('got bytes')
    expect(() => remote.key('\ud800')).toThrow('lone surrogate')
    await remote.close()
  }))

test('a backup restores into other shards with its timers and tasks, unless it exceeds the quota or has the other form', async () => {
  const keys = ['__proto__', '7', '', ...Array.from({ length: 20 }, (_, at) => `room/${at}`)]
  const large = 'ā'.repeat(400_000)
  let backup: Uint8Array[] = []
  const idempotencyKeys: string[] = []
  /** The first attempt is still running during the backup. */
  const greeting = (shards: number) => (cluster: Cluster) =>
    hostStore(
      cluster,
      withTasks(roomsOf(shards), {
        greet() {
          idempotencyKeys.push(this.idempotencyKey)
          return this.attempt === 1 ? new Promise(() => {}) : `bye, ${this.key}`
        },
      }),
    )
  await simulated(greeting(2), async ({ on }) => {
    const { part: rooms, cluster } = on('a')
    await rooms.key('gone', SLOW).leave()
    await Promise.all(keys.map((key) => rooms.key(key, SLOW).post(key)))
    for (let n = 0; n < 2; n++) await rooms.key('large').post(large)
    await rooms.key('later').remind(8_000)
    backup = await backUp(cluster)
  })
  const restore = (cluster: StandaloneCluster, overwrite = false) =>
    cluster.restore(() => streamOf(backup), { overwrite, ...SLOW })
  await simulated(greeting(3), async ({ on, eventually }) => {
    const { part: rooms, cluster } = on('a')
    await rooms.key('newer', SLOW).post('discarded')
    await restore(cluster, true)
    expect((await rooms.keys()).keys).toEqual([...keys, 'large', 'later'].sort())
    expect(await Promise.all(keys.map((key) => rooms.key(key).posts()))).toEqual(keys)
    expect(await rooms.key('large').posts()).toBe(`${large},${large}`)
    expect(await rooms.key('newer').post('in a new session')).toBe(1)
    await eventually(async () => expect(await rooms.key('later').posts()).toBe('reminder of later'))
    await eventually(async () => expect(await rooms.key('gone').posts()).toBe('bye, gone'))
    expect(idempotencyKeys).toEqual([idempotencyKeys[0], idempotencyKeys[0]])
  })
  await simulated(
    hosting(1),
    async ({ on }) => {
      await expect(restore(on('a').cluster)).rejects.toMatchObject({ code: 'NO_SPACE' })
      expect(await on('a').part.keys()).toEqual({ keys: [] })
    },
    'raft',
    { a: 2 ** 20 },
    undefined,
    // The quota does not count records on disk.
    { onDisk: [] },
  )
  const other = defineStore({ name: 'rooms', shards: 2, initial: {}, commands: { touch() {} } })
  await simulated(
    (cluster) => hostStore(cluster, other),
    ({ on }) => expect(restore(on('a').cluster)).rejects.toThrow('define it with perKey'),
  )
})

test('a restore into other shards migrates only the records of older shards, and omits a superseded snapshot', async () => {
  /** The layout and the snapshot of a store with one shard. */
  async function exported(
    version: number,
    key: string,
    texts: readonly string[],
  ): Promise<Uint8Array[]> {
    let records: Uint8Array[] = []
    await simulated(
      hosting(1, () => version),
      async ({ on }) => {
        for (const text of texts) await on('a').part.key(key, SLOW).post(text)
        records = await collect(sectionOf(on('a').cluster).export(SLOW))
      },
    )
    return records
  }
  const [layout, ...older] = await exported(1, 'old', ['1'])
  const [, ...newer] = await exported(2, 'new', ['2'])
  // It is larger than the buffer, so most of it has reached its shard when the next snapshot begins.
  const ghost = { version: 2, state: { posts: ['x'.repeat(4_200_000)] } }
  const lines = `${JSON.stringify([[0, 'state', { ghost }]])}\n[[1,"cut`
  const superseded = [
    Uint8Array.of(RECORDS.begin),
    Buffer.concat([Uint8Array.of(RECORDS.data), Buffer.from(lines)]),
  ]
  await simulated(
    hosting(2, () => 2),
    async ({ on }) => {
      const { part: rooms, cluster } = on('a')
      await sectionOf(cluster).import(streamOf([layout!, ...newer, ...superseded, ...older]), {
        overwrite: false,
        ...SLOW,
      })
      expect(await rooms.keys()).toEqual({ keys: ['new', 'old'] })
      expect([await rooms.key('old').posts(), await rooms.key('new').posts()]).toEqual([
        '1,migrated',
        '2',
      ])
    },
  )
})
