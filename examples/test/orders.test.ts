// The stores of the shop in memory, with stubbed tasks. output.long.test.ts runs them on a host.
import { testStore } from '@quorate/cluster/testing'
import { expect, it, vi } from 'vitest'
import { orders, TIMEOUT_MS } from '../orders/orders.ts'
import { stock } from '../orders/stock.ts'

const request = { sku: 'tea', quantity: 2, email: 'ada@example.com', cents: 500 }

function shop() {
  const tasks = {
    reserve: vi.fn<() => boolean>(() => true),
    charge: vi.fn<() => boolean>(() => true),
    settle: vi.fn<() => void>(),
    refund: vi.fn<() => void>(),
    email: vi.fn<() => void>(),
  }
  const store = testStore(orders, { tasks })
  return { tasks, store, client: store.key('order-1') }
}

function outage(): never {
  throw new Error('the service is down')
}

it('an order that is placed twice is sold and mailed once, after a retried charge', async () => {
  const { tasks, store, client } = shop()
  tasks.charge.mockImplementationOnce(outage)
  for (const _ of [1, 2]) {
    await client.place(request)
    await store.advance(TIMEOUT_MS)
  }
  expect(await client.order()).toEqual({ ...request, status: 'paid' })
  expect(tasks.charge).toHaveBeenCalledTimes(2)
  expect(tasks.settle.mock.calls).toEqual([['tea', 'sold']])
  expect(tasks.email.mock.calls).toEqual([[request.email]])
})

it.each([
  { step: 'reserve', result: () => false, status: 'out-of-stock', refunds: [] },
  { step: 'charge', result: () => false, status: 'declined', refunds: [] },
  { step: 'reserve', result: outage, status: 'expired', refunds: [] },
  { step: 'charge', result: outage, status: 'expired', refunds: [[500]] },
] as const)(
  'an order that ends as $status at $step releases its stock',
  async ({ step, result, status, refunds }) => {
    const { tasks, store, client } = shop()
    tasks[step].mockImplementation(result)
    await client.place(request)
    await store.advance(TIMEOUT_MS)
    // A service that recovers must not revive the order.
    tasks[step].mockReturnValue(true)
    await store.advance(TIMEOUT_MS)
    expect((await client.order()).status).toBe(status)
    expect(tasks.settle.mock.calls).toEqual([['tea', 'available']])
    expect(tasks.refund.mock.calls).toEqual(refunds)
    expect(tasks.email).not.toHaveBeenCalled()
  },
)

it('stock ignores a repeated reservation, and a reservation that arrives after its release', async () => {
  const tea = testStore(stock).key('tea')
  await tea.restock(5)
  expect([await tea.reserve('a', 2), await tea.reserve('a', 2)]).toEqual([true, true])
  await tea.settle('b', 'available')
  expect(await tea.reserve('b', 2)).toBe(false)
  expect(await tea.level()).toEqual({ available: 3, sold: 0, held: 2 })
})
