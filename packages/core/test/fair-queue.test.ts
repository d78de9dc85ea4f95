// The order in which the jobs of several users start.
import { expect, test } from 'vitest'
import { FairQueue } from '../src/internal.ts'

test('FairQueue runs the jobs of different users in turn, even if jobs fail', async () => {
  const queue = new FairQueue(1)
  const order: string[] = []
  const jobs = ['a1', 'a2', 'a3', 'b1', 'b2', 'c1'].map((name) =>
    queue.run(name[0], () => {
      order.push(name)
      throw new Error(name)
    }),
  )
  await Promise.allSettled(jobs)
  expect(order).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3'])
})
