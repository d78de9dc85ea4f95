// What the demo's traffic reports about a swap.
import { expect, onTestFinished, test } from 'vitest'
import type { CallOptions } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { eventually } from '@quorate/test-support/time/eventually'
import { startTraffic } from '../../../src/dev/demo/sample-traffic.ts'

const succeed = (): Promise<void> => Promise.resolve()
const fail = (): Promise<never> => Promise.reject(new QuorateError('TIMEOUT', 'no leader'))

test('a swap lets calls wait longer, and reports each of its distinct errors once', async () => {
  const timeouts: (number | undefined)[] = []
  const increment = (_key: string, _by: number, { timeoutMs }: CallOptions): Promise<void> => {
    timeouts.push(timeoutMs)
    return succeed()
  }
  const lastTimeoutIs = (expected: number | undefined): Promise<unknown> =>
    eventually(
      () => timeouts.at(-1),
      (last) => last === expected,
    )
  const kv = { increment, get: fail, elect: succeed, lock: fail, close: succeed }
  const traffic = startTraffic(kv as unknown as KvClient, undefined, undefined)
  onTestFinished(() => traffic.close())
  const { calls } = await traffic.during(() => lastTimeoutIs(60_000).then(() => ({})))
  expect(calls.errors).toEqual(['TIMEOUT: no leader'])
  expect(calls.failed).toBeGreaterThan(1)
  await lastTimeoutIs(undefined)
  expect((await traffic.during(() => Promise.resolve({}))).calls.total).toBe(0)
})
