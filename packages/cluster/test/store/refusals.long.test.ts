// What a failed task leaves behind: stored refusals of the stores that it calls, and kept failures in the quota.
import { expect, test } from 'vitest'
import { ApplicationError, defineStore, hostStore, taskTypes, withTasks } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { gatewayOf } from '../../src/store/remote/gateway.ts'
import { repeatWithRecordsOnDisk, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()

const MIB = 1_048_576
type Plan = 'plain' | 'final' | 'caught' | 'refunded'

const accounts = defineStore({
  name: 'accounts',
  shards: 1,
  perKey: { isOpen: false, cents: 0, text: '' },
  commands: {
    open: (account) => void (account.isOpen = true),
    write: (account, length: number) => void (account.text = 'x'.repeat(length)),
    deposit(account, isFinal: boolean) {
      const Refusal = isFinal ? ApplicationError : Error
      if (!account.isOpen) throw new Refusal('the account is not open')
      account.cents++
    },
  },
  queries: { cents: (account) => account.cents },
})

const orders = defineStore({
  name: 'orders',
  shards: 1,
  perKey: {},
  tasks: taskTypes<{ pay(plan: Plan): void; notify(body: string): void }>(),
  commands: {
    place(_order, plan: Plan) {
      this.task('pay', [plan])
    },
    announce(_order, length: number) {
      this.task('notify', ['x'.repeat(length)], { attempts: 1 })
    },
  },
})

const withFunctions = withTasks(orders, {
  async pay(plan) {
    const { idempotencyKey } = this
    const deposit = this.use(accounts)
      .key('shop', { idempotencyKey })
      .deposit(plan === 'final')
    const refund = async (refusal: Error): Promise<void> => {
      await this.use(accounts).key('customer').open()
      throw refusal
    }
    if (plan !== 'caught') return plan === 'refunded' ? deposit.catch(refund) : deposit
    await deposit.catch(() => {})
    await this.use(accounts).key('other').cents()
    if (this.attempt < 3) throw new Error('the account is not open')
  },
  notify() {
    throw new Error('the webhook is down')
  },
})

const open = (cluster: Cluster) => ({
  accounts: hostStore(cluster, accounts),
  orders: hostStore(cluster, withFunctions),
})

test.each([
  ['plain', 1],
  ['final', 1],
  ['caught', 0],
  ['refunded', 0],
] as const)('after a %s refusal, the retries of a task deposit %i times', (plan, cents) =>
  simulated(open, async ({ on, pass }) => {
    const { part } = on('a')
    await part.accounts.key('shop').cents()
    await pass(2_000)
    await part.orders.key('1').place(plan)
    await pass(400)
    await part.accounts.key('shop').open()
    if (plan === 'final') await gatewayOf(part.orders).timers.resolve('retry', { limit: 10 }, 5_000)
    await pass(15_000)
    expect(await part.accounts.key('shop').cents()).toBe(cents)
  }),
)

test('kept failures give way to new records', () =>
  simulated(
    open,
    async ({ on, pass }) => {
      const { part } = on('a')
      const failures = async (): Promise<number> =>
        (await gatewayOf(part.orders).timers.list({ state: 'failed', limit: 100 }, 5_000)).rows
          .length
      await part.accounts.key('large').write(0.7 * MIB)
      await pass(2_000)
      for (let order = 0; order < 7; order++) await part.orders.key(`${order}`).announce(10_000)
      await pass(8_000)
      expect(await failures()).toBe(7)
      for (let key = 0; key < 27; key++) await part.accounts.key(`${key}`).write(10_000)
      await pass(12_000)
      expect(await failures()).toBe(1)
      await expect(part.accounts.key('more').write(0.2 * MIB)).rejects.toMatchObject({
        code: 'NO_SPACE',
      })
    },
    'raft',
    { a: MIB, b: MIB, c: MIB },
  ))
