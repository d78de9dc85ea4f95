// `inMicrotask` keeps the order and the error reporting of `queueMicrotask`.
import { expect, it, vi } from 'vitest'
import { inMicrotask } from '../src/microtask.ts'

it('inMicrotask runs its callback in order with other microtasks', async () => {
  const order: number[] = []
  queueMicrotask(() => order.push(1))
  inMicrotask(() => order.push(2))
  queueMicrotask(() => order.push(3))
  await Promise.resolve()
  expect(order).toEqual([1, 2, 3])
})

it('inMicrotask rethrows a callback error as an uncaught exception, not as a promise rejection', async () => {
  using queue = vi.spyOn(globalThis, 'queueMicrotask').mockImplementation(() => {})
  inMicrotask(() => {
    throw new Error('a bug')
  })
  await Promise.resolve()
  expect(queue.mock.lastCall?.[0]).toThrow('a bug')
})
