// A host is often added because another is full, so kv may refuse its registration at first.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import { startWorld } from './support/world.ts'

test('a host registers once kv has space again', async () => {
  const world = await startWorld()
  let refusals = 0
  world.onStep = (_, step) => {
    if (step.includes('compareAndSet') && refusals++ < 2)
      throw new QuorateError('NO_SPACE', 'the disk of host a is full')
  }
  expect((await world.reopen('c', { weight: 2 })).status).toBe('open')
  expect(refusals).toBeGreaterThan(2)
})
