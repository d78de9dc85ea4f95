// A failed assertion of the journal stops the storage, and the fault sweeps notice it. A pipe that breaks its contract
// stands in for the bug.
import { AssertionError } from '@quorate/core'
import { expect, it } from 'vitest'
import type { PipeEvents } from '../../src/pipe/log-pipe.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { entry, settled } from '../support/samples.ts'
import { Store, codeOf } from '../support/stores.ts'

/** A store with one write that is synced, but whose pipe has not reported the sync. */
async function withUnreportedSync() {
  const one = new Store()
  let events: PipeEvents | undefined
  let count = 0
  one.adapt = (pipe) => {
    const start = pipe.start.bind(pipe)
    pipe.start = (given) => {
      events = given
      start({ ...given, durable: (synced) => void (count = synced) })
    }
    return pipe
  }
  await one.open()
  const outcome = one.write({ append: [entry(1)] }).catch((error: unknown) => error)
  await settled()
  return { one, events: events!, count, outcome }
}

it.each([
  ['a sync that ends in the middle of a frame', (events: PipeEvents) => events.durable(8, 8, 0)],
  [
    'a full disk for a frame that is already durable',
    (events: PipeEvents) => events.full(undefined),
  ],
])('the storage stops and reports a bug if its I/O thread reports %s', async (_, misreport) => {
  const { one, events, count, outcome } = await withUnreportedSync()
  expect(() => misreport(events)).toThrow(AssertionError)
  events.durable(count, count, 0)
  expect(await outcome).toMatchObject({
    code: 'STORAGE_FAILED',
    message: expect.stringContaining('this is a bug') as string,
    cause: expect.any(AssertionError) as unknown,
  })
  expect(await codeOf(one.write({ append: [entry(2)] }))).toBe('STORAGE_FAILED')
  await one.storage.close()
})

it('forbidAssertions fails a test even if the assertion error was caught', async () => {
  const { one, events } = await withUnreportedSync()
  const afterTest = forbidAssertions()
  try {
    expect(() => events.durable(8, 8, 0)).toThrow(AssertionError)
  } finally {
    expect(afterTest).toThrow('a sync ends with a frame that is in flight')
  }
  await one.storage.close()
})
