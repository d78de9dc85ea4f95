// Stacks, failed timers, tasks and records in a cluster in which one host still runs an earlier release, as gateway and as leader.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { gatewayOf } from '@quorate/cluster/internal'
import { silentLogger } from '@quorate/core'
import { connectStore, defineStore, openStore, withTasks } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_3_0, V0_4_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts, runCommand } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'
import { moveLeader } from './store-leader.ts'

const CALL = { timeoutMs: 60_000 }
const POLL = { timeout: 60_000 }
const current = { defineStore, openStore }
const priceOf = (state: object): number => (state as { total: { cents: number } }).total.cents
const errorOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: unknown) => inspect(error))

async function openHost(library: typeof current, options: object, send?: () => unknown) {
  const orders = library.defineStore({
    name: 'orders',
    initial: { sent: 0 },
    commands: {
      charge: (state) => priceOf(state),
      mail() {
        this.task('send', [], { done: 'sent' })
      },
      sent: (state) => ++state.sent,
      later(_, delayMs: number) {
        this.schedule('t', delayMs, 'charge')
      },
    },
    queries: { price: (state) => priceOf(state), count: (state) => state.sent },
  })
  const host = { logger: silentLogger }
  const store = await library.openStore({
    ...options,
    shards: 1,
    clients: 0,
    stores: [send ? withTasks(orders, { send }) : orders],
    host,
  })
  return { store, orders, shard: store.use(orders).shard(0, CALL) }
}

test.skipIf(!hasReleases())(
  'a host of 0.3.0 passes on no stack, and replicates failed timers and tasks',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_3_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-store-errors-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    let deliver = (): void => {}
    const delivered = new Promise<void>((resolve) => (deliver = resolve))
    const hosts = await Promise.all([
      openHost(current, { id: 'a', data, peers }, () => delivered),
      openHost(released, { id: 'b', data, peers }),
    ])
    onTestFinished(async () => {
      await Promise.all(hosts.map(({ store }) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const [upgraded, old] = hosts
    const lead = (id: string) => moveLeader([upgraded.store, old.store], id)
    const failed = async () => (await upgraded.store.kv.status()).sets?.[0]?.store?.failedTimers

    await upgraded.shard.later(3_600_000)
    await expect.poll(() => lead('a'), POLL).toBe(true)
    expect(await errorOf(upgraded.shard.charge())).toContain('priceOf')
    const address = old.store.clientAddress!
    await using remote = await connectStore(upgraded.orders, address, CALL)
    const calls = [
      remote.shard(0).charge(),
      remote.shard(0).price(),
      remote.watch.shard(0).price().next(),
    ]
    for (const text of await Promise.all(calls.map(errorOf)))
      expect(text).toMatch(/^TypeError(?!.*priceOf)/s)
    expect(inspect(await runCommand('stores', 'timers', 'orders', '--connect', address))).toContain(
      'upgrade all hosts',
    )
    await upgraded.shard.mail()
    await old.shard.later(0)
    await expect.poll(failed, POLL).toEqual({ charge: 1 })
    expect(
      await upgraded.store.kv.cluster!.admin.verify({ restore: false, ...CALL }),
    ).toMatchObject([{ problems: [] }])

    await expect.poll(() => lead('b'), POLL).toBe(true)
    deliver()
    await expect(upgraded.shard.charge()).rejects.toThrow(TypeError)
    expect(await failed()).toEqual({ charge: 1 })
    const { timers } = gatewayOf(upgraded.store.use(upgraded.orders))
    await expect(timers.list({ limit: 1 }, CALL.timeoutMs)).rejects.toThrow('upgrade')
    await old.shard.later(3_600_000)
    await expect.poll(failed, POLL).toBeUndefined()
    expect(await old.shard.count()).toBe(0)
    await expect.poll(() => lead('a'), POLL).toBe(true)
    await expect.poll(() => old.shard.count(), POLL).toBe(1)
  },
)

test.skipIf(!hasReleases())(
  'a host of 0.3.0 with a store of the same name neither calls nor runs a store with perKey',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_3_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-store-forms-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const orders = defineStore({
      name: 'orders',
      shards: 1,
      perKey: { count: 0 },
      commands: { later: (order, amount: number) => (order.count += amount) },
      queries: { price: (order) => order.count },
    })
    const open = (id: string) =>
      openStore({ id, data, peers, shards: 1, stores: [orders], host: { logger: silentLogger } })
    const [upgraded, old] = await Promise.all([
      open('a'),
      openHost(released, { id: 'b', data, peers }),
    ])
    const stores = [upgraded, old.store]
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const order = upgraded.use(orders).key('k', CALL)
    // This creates the shard, and leaves it unused.
    await errorOf(order.price())
    await expect.poll(() => moveLeader(stores, 'b'), POLL).toBe(true)
    await expect(order.later(1)).rejects.toThrow('upgrade it')
    await expect(old.shard.later(1)).rejects.toThrow('was created with')
    await old.store.close()
    stores.push(await open('b'))
    expect(await order.later(1)).toBe(1)
  },
)

test.skipIf(!hasReleases())(
  'failed work is kept for a retry only once no host runs 0.4.0',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_4_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-kept-work-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const [upgraded, old] = await Promise.all([
      openHost(current, { id: 'a', data, peers }),
      openHost(released, { id: 'b', data, peers }),
    ])
    const stores = [upgraded.store, old.store]
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const { timers } = gatewayOf(upgraded.store.use(upgraded.orders))
    const resolve = (action: 'retry' | 'dismiss') =>
      timers.resolve(action, { limit: 9 }, CALL.timeoutMs)
    async function failAndRetry(): Promise<object> {
      await upgraded.shard.later(0)
      await expect
        .poll(() => timers.list({ limit: 1 }, CALL.timeoutMs), POLL)
        .toMatchObject({ rows: [{ state: 'failed' }] })
      return resolve('retry')
    }
    await upgraded.shard.later(3_600_000)
    await expect.poll(() => moveLeader(stores, 'a'), POLL).toBe(true)
    expect(await failAndRetry()).toEqual({ count: 0, skipped: 1 })
    await expect.poll(() => moveLeader(stores, 'b'), POLL).toBe(true)
    await expect(resolve('dismiss')).rejects.toThrow('upgrade all hosts')
    await old.store.close()
    stores.push((await openHost(current, { id: 'b', data, peers })).store)
    await expect.poll(failAndRetry, POLL).toEqual({ count: 1, skipped: 0 })
  },
)
