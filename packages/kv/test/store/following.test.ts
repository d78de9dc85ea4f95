// A call whose keys are between two ranges, while the host that is asked for the map does not answer.
import { expect, test } from 'vitest'
import { KeysInTransitError } from '../../src/routing/routed-call.ts'
import type { Router } from '../../src/routing/router.ts'
import { following } from '../../src/store/following.ts'
import { ManualClock } from '../support/manual-clock.ts'

test.each([
  ['its deadline', 500, false, 'TIMEOUT'],
  ['its signal', 20, true, 'ABORTED'],
])('a call for moved keys ends with %s', async (_, afterMs, aborts, code) => {
  const clock = new ManualClock()
  const router = { ranged: true, clock, relearn: () => new Promise(() => {}) } as unknown as Router
  const stop = new AbortController()
  let ended: unknown
  following(router, { timeoutMs: 500, signal: stop.signal }, 'get', () =>
    Promise.reject(new KeysInTransitError()),
  ).catch((error: unknown) => (ended = error))
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left--) {
      clock.advance(1)
      await new Promise((resolve) => setImmediate(resolve))
    }
  }
  await pass(10)
  expect(ended).toBeUndefined()
  if (aborts) stop.abort()
  await pass(afterMs - 10)
  expect(ended).toMatchObject({ code })
})
