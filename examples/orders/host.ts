// A host of the shop, with the tasks that reach outside an order. Any task may run more than once.
import { openStore, withTasks } from 'quorate'
import type { Store, StoreOptions, TaskContext } from 'quorate'
import { orders } from './orders.ts'
import { stock } from './stock.ts'

/** @param services - the URL of the payment and email provider */
export function openShop(services: string, options: StoreOptions): Promise<Store> {
  async function post(task: TaskContext, path: string, fields: object): Promise<boolean> {
    const response = await fetch(services + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': task.idempotencyKey },
      body: JSON.stringify({ order: task.key, ...fields }),
      signal: task.signal,
    })
    const text = await response.text()
    if (response.ok || response.status === 402) return response.ok
    throw new Error(`${path} failed with status ${response.status}: ${text}`)
  }

  const hostedOrders = withTasks(orders, {
    reserve(sku, quantity) {
      return this.use(stock).key(sku).reserve(this.key, quantity)
    },
    settle(sku, to) {
      return this.use(stock).key(sku).settle(this.key, to)
    },
    charge(cents) {
      return post(this, '/charge', { cents })
    },
    async refund(cents) {
      await post(this, '/refund', { cents })
    },
    async email(address) {
      await post(this, '/email', { address })
    },
  })
  return openStore({ ...options, stores: [hostedOrders, stock], logUnhandledRejections: true })
}
