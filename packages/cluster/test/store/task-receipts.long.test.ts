// The idempotency keys of a task's calls last until the task has ended, and no longer.
import { expect, test } from 'vitest'
import { defineStore, hostStore, storeAdmin, withTasks } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { testStore } from '../../src/testing.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const HOUR_MS = 3_600_000

const accounts = defineStore({
  name: 'accounts',
  shards: 1,
  perKey: { cents: 0 },
  commands: { deposit: (account) => (account.cents += 500) },
  queries: { cents: (account) => account.cents },
})

/** A store whose task deposits, and then fails while the mail service is down. */
const ordersOf = (mail: { isUp: boolean; sent: number }) =>
  withTasks(
    defineStore({
      name: 'orders',
      shards: 2,
      perKey: {},
      commands: {
        pay(_order, attempts: number) {
          this.task('settle', [], { attempts, id: 'payment' })
        },
      },
    }),
    {
      async settle() {
        await this.use(accounts).key('shop', { idempotencyKey: this.idempotencyKey }).deposit()
        if (!mail.isUp) throw new Error('the mail service is down')
        mail.sent++
      },
    },
  )

function fixture() {
  const mail = { isUp: false, sent: 0 }
  const orders = ordersOf(mail)
  let aheadMs = 0
  const open = (cluster: Cluster) => {
    cluster.timeMs = () => cluster.host.clock.wallNow() + aheadMs
    return { accounts: hostStore(cluster, accounts), orders: hostStore(cluster, orders) }
  }
  /** Lets the receipts expire several times. */
  const passDays = async ({ pass }: Pick<World<unknown>, 'pass'>): Promise<void> => {
    for (let day = 0; day < 3; day++) {
      aheadMs += 25 * HOUR_MS
      await pass(7_000)
    }
  }
  return { mail, open, passDays }
}

test('a task of testStore that is retried for longer than the window deposits once', async () => {
  const mail = { isUp: false, sent: 0 }
  const store = testStore(ordersOf(mail), { stores: [accounts] })
  await store.key('17').pay(1e9)
  await store.advance(26 * HOUR_MS)
  mail.isUp = true
  await store.advance(HOUR_MS)
  expect([mail.sent, await store.use(accounts).key('shop').cents()]).toEqual([1, 500])
})

test('a key that a second task shares lasts until that task has ended', async () => {
  let isMailUp = true
  const definition = defineStore({
    name: 'orders',
    perKey: {},
    commands: {
      pay() {
        this.task('settle', [], { attempts: 1e9 })
      },
    },
  })
  const orders = withTasks(definition, {
    async settle() {
      await this.use(accounts).key('shop', { idempotencyKey: 'order-17' }).deposit()
      if (!isMailUp) throw new Error('the mail service is down')
    },
  })
  const store = testStore(orders, { stores: [accounts] })
  await store.key('17').pay()
  await store.advance(HOUR_MS)
  isMailUp = false
  await store.key('17').pay()
  await store.advance(30 * HOUR_MS)
  expect(await store.use(accounts).key('shop').cents()).toBe(500)
})

test('a failed task keeps a shared key after the other task has ended', () => {
  const { passDays, open: openOrders } = fixture()
  const definition = defineStore({
    name: 'refunds',
    shards: 1,
    perKey: {},
    commands: {
      start() {
        this.task('refund', [this.key], { attempts: 1 })
      },
    },
  })
  let isRetry = false
  const refunds = withTasks(definition, {
    async refund(key: string) {
      await this.use(accounts).key('shop', { idempotencyKey: 'order-17' }).deposit()
      if (key === 'failing' && !isRetry) throw new Error('the mail service is down')
    },
  })
  const open = (cluster: Cluster) => ({
    ...openOrders(cluster),
    refunds: hostStore(cluster, refunds),
  })
  return simulated(open, async (world) => {
    const { part } = world.on('a')
    for (const key of ['failing', 'passing']) {
      await part.refunds.key(key).start()
      await world.pass(1_000)
    }
    await passDays(world)
    isRetry = true
    await storeAdmin(part.refunds).retryFailures({ all: true })
    await world.pass(3_000)
    expect(await part.accounts.key('shop').cents()).toBe(500)
  })
})

test('a waiting task keeps its receipt, and the receipt is deleted after the task has ended', () => {
  const { mail, open, passDays } = fixture()
  return simulated(open, async (world) => {
    const { part, cluster } = world.on('a')
    await part.orders.key('17').pay(1e9)
    await world.pass(1_000)
    await passDays(world)
    expect(await cluster.admin.verify()).toMatchObject([{ problems: [] }, { problems: [] }])
    mail.isUp = true
    await passDays(world)
    expect([mail.sent, await part.accounts.key('shop').cents()]).toEqual([1, 500])
    expect(machineOf(part.accounts).callers.receiptBytes).toBe(0)
  })
})

test('a failed task keeps its receipt through a restore and a reshard, until it is retried', () => {
  const { mail, open, passDays } = fixture()
  return simulated(open, async (world) => {
    const { part, cluster } = world.on('a')
    await part.orders.key('17').pay(1)
    await world.pass(1_000)
    const chunks: Uint8Array[] = []
    for await (const chunk of cluster.backup({ compress: false })) chunks.push(chunk)
    const backup = async function* () {
      yield* chunks
    }
    await cluster.restore(backup, { overwrite: true })
    for (const store of ['orders', 'accounts']) await cluster.admin.reshard(4, { store })
    await passDays(world)
    mail.isUp = true
    await storeAdmin(part.orders).retryFailures({ all: true })
    await world.eventually(() => expect(mail.sent).toBe(1))
    expect(await part.accounts.key('shop').cents()).toBe(500)
  })
})

test("a receipt stays while its task's store cannot answer, and goes once the task is dismissed", () => {
  const { open, passDays } = fixture()
  return simulated(open, async (world) => {
    const { part } = world.on('a')
    await part.orders.key('17').pay(1)
    await world.pass(1_000)
    for (const id of 'abc') await world.on(id).part.orders.close()
    await passDays(world)
    expect(machineOf(part.accounts).callers.receiptBytes).toBeGreaterThan(0)
    const orders = ordersOf({ isUp: false, sent: 0 })
    const [again] = ['a', 'b', 'c'].map((id) => hostStore(world.on(id).cluster, orders))
    await storeAdmin(again!).dismissFailures({ all: true })
    await passDays(world)
    expect(machineOf(part.accounts).callers.receiptBytes).toBe(0)
  })
})
