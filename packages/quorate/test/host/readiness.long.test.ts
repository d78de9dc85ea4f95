// When a host is ready: after the loss of its disk, and with a definition that conflicts with the stored data.
import { expect, test } from 'vitest'
import { defineStore } from '../../src/index.ts'
import { readinessOf } from '../../src/server/monitor/readiness.ts'
import { manualStores } from './manual-stores.ts'

const HOSTS = ['a', 'b', 'c']
const INVALID = { code: 'INVALID_OPTIONS' }

function release(changes: object = {}) {
  return defineStore({
    name: 'votes',
    shards: 2,
    initial: { count: 0 },
    commands: { vote: (state) => ++state.count },
    ...changes,
  })
}
const NEXT = { version: 2, migrations: { 2: null } }

/** Hosts whose store has one vote. */
async function withVote(members: readonly string[], definition = release()) {
  const world = manualStores(members)
  await world.startAll({ stores: [definition] })
  const vote = (id = 'a') => world.run(world.on(id).use(definition).shard(0).vote())
  await vote()
  for (const id of members) await world.run(world.on(id).ready())
  return { ...world, vote }
}

test.for(['ready', 'hasCaughtUp'])(
  'replacing each disk in turn after %s keeps the keys',
  async (check) => {
    const { clock, disks, run, start, startAll, on } = manualStores(HOSTS)
    await startAll()
    await run(on('a').kv.put('key', 'value'))
    for (const id of HOSTS) {
      disks.delete(id)
      const store = await start(id)
      expect(store.kv.cluster?.hasCaughtUp()).toBe(false)
      if (check === 'ready') await run(store.ready())
      else while (!store.kv.cluster?.hasCaughtUp()) await clock.advance(10)
    }
    expect((await run(on('a').kv.get('key')))?.text()).toBe('value')
  },
)

test('ready without a quorum ends with its timeout, its signal or the store', async () => {
  const { run, start } = manualStores(HOSTS)
  const store = await start('a')
  await expect(run(store.ready({ timeoutMs: 100 }))).rejects.toThrow(
    /not ready after 100 ms .*has not started/,
  )
  await expect(store.ready({ signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: 'ABORTED',
  })
  await expect(store.ready({ timeoutMs: -1 })).rejects.toMatchObject(INVALID)
  await expect(run(Promise.all([store.ready(), store.close()]))).rejects.toMatchObject({
    code: 'CLOSED',
  })
})

test.for([
  ['more shards', { shards: 3 }],
  ['another partitioner', { shards: undefined, partitioner: { shards: 2, shardOf: () => 0 } }],
  ['more shards and a migration', { shards: 3, ...NEXT }],
] as const)('a start with %s is refused, and can be rolled back', async ([, changes]) => {
  const { start, vote } = await withVote(['a'])
  await expect(start('a', { stores: [release(changes)] })).rejects.toMatchObject(INVALID)
  await start('a', { stores: [release()] })
  expect(await vote()).toBe(2)
})

test.for(['its data', 'an empty disk'])(
  'a host with %s and other shards is refused by a quorum, at or after its start',
  async (disk) => {
    const { network, disks, run, start, vote } = await withVote(HOSTS)
    const restart = () => {
      if (disk === 'an empty disk') disks.delete('c')
      return start('c', { stores: [release({ shards: 3 })] })
    }
    await expect(restart()).rejects.toMatchObject(INVALID)
    network.cut('c')
    const store = await restart()
    expect(readinessOf(store.kv).evaluate().ready).toBe(false)
    network.heal()
    await expect(run(store.ready())).rejects.toMatchObject(INVALID)
    expect(await store.failed).toMatchObject(INVALID)
    await run((await start('c', { stores: [release()] })).ready())
    expect(await vote('c')).toBe(2)
  },
)

test('a deleted store can return with other shards, although a snapshot of the map still lists it', async () => {
  const { clock, run, start, on, vote } = await withVote(HOSTS)
  const stores = [release({ shards: 3 })]
  for (const id of HOSTS) await start(id)
  await clock.advance(3_000)
  await run(on('c').host.replica('kv-map')!.takeSnapshot())
  await run(on('a').kv.cluster!.admin.forget('store-votes'))
  await start('c', { stores })
  for (const id of 'ab') await start(id, { stores })
  expect(await vote('c')).toBe(1)
})

test('old hosts become unready but keep running if a new host creates the store with other shards', async () => {
  const { run, start, startAll, on } = manualStores(HOSTS)
  await startAll({ stores: [release()] })
  const changed = release({ shards: 3 })
  const store = await start('c', { stores: [changed] })
  expect(await run(store.use(changed).shard(2).vote())).toBe(1)
  await run(on('a').kv.put('key', 'value'))
  const { ready, reasons } = readinessOf(on('a').kv).evaluate()
  expect([ready, reasons[0]?.code]).toEqual([false, 'DEFINITION_CONFLICT'])
  const health = on('a').host.health()
  expect(health.status).toBe('degraded')
  expect(health.reasons[0]).toEqual({ code: 'NOT_OPEN', message: reasons[0]?.message })
})

test('an empty host with an outdated version forwards calls, but stops a rolling restart', async () => {
  const { disks, run, start, vote } = await withVote(HOSTS, release(NEXT))
  disks.delete('c')
  const store = await start('c', { stores: [release()] })
  await expect(run(store.ready({ timeoutMs: 8_000 }))).rejects.toThrow('cannot be rolled back')
  expect(store.host.health().reasons[0]?.message).toContain('cannot be rolled back')
  expect(await vote('c')).toBe(2)
})

test('a single host without a data directory fails with an outdated version', async () => {
  const { run, start } = await withVote(['a'], release(NEXT))
  const starting = start('a', { stores: [release()] }).then((store) => run(store.ready()))
  await expect(starting).rejects.toMatchObject({ code: 'STORAGE_VERSION_MISMATCH' })
})
