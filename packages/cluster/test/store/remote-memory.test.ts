// The memory of remote calls and subscribers: calls wait for the budget, and readers report outdated results.
import { encodeUtf8, systemClock } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { watchResults } from '../../src/store/queries/watch-results.ts'
import type { Subscriber } from '../../src/store/queries/watch-results.ts'
import { CallBudget } from '../../src/store/remote/call-budget.ts'

/** A budget of 1,000 bytes, whose calls run until the test ends them. A call takes six times its length. */
function budgeted() {
  const clock = new ManualClock()
  const budget = new CallBudget(clock, 1_000)
  const call = (length: number, connection = new AbortController()) => {
    const state = { leftMs: 0, end: (): void => {} }
    const json = encodeUtf8('1'.repeat(length))
    const result = budget.run(
      { user: 'ada', json, timeoutMs: 10_000, disconnection: () => connection.signal },
      (leftMs) => new Promise<void>((end) => void Object.assign(state, { leftMs, end })),
    )
    return Object.assign(state, { outcome: outcomeOf(result) })
  }
  return { clock, call }
}

test('calls that exceed the budget start in order as soon as they fit, and small calls pass large ones', async () => {
  const { clock, call } = budgeted()
  const [large, small] = [call(500), call(40)]
  const waiting = [call(500), call(500), call(40)]
  await pass(clock, 1_000)
  small.end()
  await settled()
  expect(waiting.map(({ leftMs }) => leftMs)).toEqual([0, 0, 9_000])
  large.end()
  await settled()
  expect(waiting.map(({ leftMs }) => leftMs)).toEqual([9_000, 0, 9_000])
  expect([large.leftMs, small.leftMs, clock.pending]).toEqual([10_000, 10_000, 1])
})

test('a waiting call is refused before its deadline or when its caller disconnects, and never starts', async () => {
  const { clock, call } = budgeted()
  const connection = new AbortController()
  const running = call(500)
  const waiting = [call(500), call(500, connection)]
  connection.abort()
  waiting.push(call(500, connection))
  await pass(clock, 7_999)
  expect(waiting.map(({ outcome }) => outcome.state)).toEqual([
    'waits',
    'LIMIT_EXCEEDED',
    'LIMIT_EXCEEDED',
  ])
  await pass(clock, 1)
  expect(waiting[0]?.outcome.error).toMatchObject({ code: 'LIMIT_EXCEEDED', retryable: true })
  running.end()
  await settled()
  expect([...waiting, call(500)].map(({ leftMs }) => leftMs)).toEqual([0, 0, 0, 10_000])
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
