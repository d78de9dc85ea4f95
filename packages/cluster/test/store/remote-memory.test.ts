// The memory of remote calls and subscribers: calls wait for the budget, and readers report outdated results.
import { encodeUtf8, systemClock } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { watchResults } from '../../src/store/queries/watch-results.ts'
import type { Subscriber } from '../../src/store/queries/watch-results.ts'
import { CallBudget } from '../../src/store/remote/call-budget.ts'

/** Each timer advances the time, and fires at once. */
function jumpingClock(): Clock {
  let nowMs = 0
  const setTimer: Clock['setTimer'] = (delayMs, run) => {
    nowMs += delayMs
    queueMicrotask(run)
    return { cancel() {} }
  }
  return { ...systemClock(), now: () => nowMs, setTimer }
}

test('a call that exceeds the budget waits, and is refused before its deadline', async () => {
  const budget = new CallBudget(jumpingClock(), 1_000)
  const large = {
    user: 'ada',
    json: encodeUtf8('{},'.repeat(20)),
    timeoutMs: 10_000,
    isAbandoned: () => false,
  }
  const start = vi.fn<(timeoutMs: number) => Promise<number>>(async (timeoutMs) => timeoutMs)
  const { waiting, abandoned } = await budget.run(large, async () => {
    await expect(budget.run(large, start)).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      retryable: true,
    })
    expect(start).not.toHaveBeenCalled()
    expect(await budget.run({ ...large, json: encodeUtf8('[]') }, start)).toBe(10_000)
    return {
      abandoned: budget.run({ ...large, isAbandoned: () => true }, start),
      waiting: budget.run(large, start),
    }
  })
  await expect(abandoned).rejects.toThrow('no memory left')
  expect(await waiting).toBeLessThan(10_000)
})

test('a response is reported as outdated once, and only while its reader is busy with it', async () => {
  const onOutdated = vi.fn<(response: string) => void>()
  let source: Subscriber | undefined
  const subscribe = (_: number, subscriber: Subscriber) => ((source = subscriber), () => {})
  const results = watchResults(
    { clock: systemClock(), shards: [0], read: String, onOutdated, subscribe },
    {},
  )
  for (const response of ['a', 'b']) {
    const next = results.next()
    source?.onResponse(response)
    expect((await next).value).toBe(response)
  }
  for (const response of ['b', 'c', 'd']) source?.onResponse(response)
  expect(onOutdated.mock.calls).toEqual([['b']])
  await results.return?.()
})
