// One record per order: reserve stock, charge, then sell and send an email. A refusal or a timeout releases the stock.
import { defineStore, taskTypes } from 'quorate'
import { z } from 'zod'

type Status = 'new' | 'reserving' | 'charging' | 'paid' | 'out-of-stock' | 'declined' | 'expired'

const count = z.int().positive()
const request = z.object({
  sku: z.string().min(1).max(64),
  quantity: count,
  email: z.email(),
  cents: count,
})

export const TIMEOUT_MS = 15 * 60_000
const RETRY = { attempts: Infinity }

export const orders = defineStore({
  name: 'orders',
  perKey: { status: 'new' as Status, sku: '', quantity: 0, email: '', cents: 0 },
  tasks: taskTypes<{
    reserve(sku: string, quantity: number): boolean
    settle(sku: string, to: 'sold' | 'available'): void
    charge(cents: number): boolean
    refund(cents: number): void
    email(address: string): void
  }>(),
  schemas: { place: [request, count.optional()] },
  commands: {
    place(order, placed: z.infer<typeof request>, timeoutMs: number = TIMEOUT_MS) {
      if (this.exists) return // a retry after OUTCOME_UNKNOWN
      Object.assign(order, placed, { status: 'reserving' })
      this.task('reserve', [order.sku, order.quantity], { ...RETRY, id: 'step', done: 'reserved' })
      this.schedule('timeout', timeoutMs, 'expire')
    },
    reserved(order, isInStock: boolean) {
      order.status = isInStock ? 'charging' : 'out-of-stock'
      if (isInStock) {
        this.task('charge', [order.cents], { ...RETRY, id: 'step', done: 'charged' })
      } else {
        this.cancel('timeout')
        // Another attempt of the reservation may still succeed.
        this.task('settle', [order.sku, 'available'], RETRY)
      }
    },
    charged(order, isPaid: boolean) {
      order.status = isPaid ? 'paid' : 'declined'
      this.cancel('timeout')
      this.task('settle', [order.sku, isPaid ? 'sold' : 'available'], RETRY)
      if (isPaid) this.task('email', [order.email], RETRY)
    },
    expire(order) {
      // A cancelled task reports no result, but may have had its effect.
      this.cancel('step')
      this.task('settle', [order.sku, 'available'], RETRY)
      if (order.status === 'charging') this.task('refund', [order.cents], RETRY)
      order.status = 'expired'
    },
  },
  internal: ['reserved', 'charged', 'expire'],
  queries: { order: (order) => order },
})
