// A pool that users share fairly, and the memory budget for responses that is built on it.
import { expect, test } from 'vitest'
import { noMetrics, systemClock } from '../src/index.ts'
import { fairPool, responseBudget } from '../src/internal.ts'
import type { PoolShare } from '../src/index.ts'
import type { FairPoolOptions } from '../src/internal.ts'

function poolOf(capacity: number, options?: FairPoolOptions) {
  const time = { ms: 0 }
  const pool = fairPool(capacity, { now: () => time.ms }, options)
  const evicted: string[] = []
  /** The first letter of a name is its user. */
  const open = (name: string, amount = 0): PoolShare => {
    const share = pool.open(name[0], () => void evicted.push(name))
    share.set(amount)
    return share
  }
  return { time, pool, evicted, open }
}

test('a full pool evicts allocations from the user who holds the most, until the shares are fair', () => {
  const { open, evicted, pool } = poolOf(4)
  const names = ['a1', 'a2', 'a3', 'a4', 'a5', 'b1', 'b2', 'b3', 'a6', 'c1']
  expect(names.filter((name) => !open(name).request(1))).toEqual(['a5', 'b3', 'a6'])
  expect([evicted, pool.used]).toEqual([['a1', 'a2', 'a3'], 4])
})

test('a pool over its capacity evicts a stalled allocation rather than a larger, active one of the same user', () => {
  const { open, evicted, pool, time } = poolOf(100)
  open('b', 30)
  const [reading, stalled] = [open('a1', 45), open('a2', 20)]
  time.ms = 5_000
  reading.set(40)
  open('c', 11)
  stalled.set(50)
  expect([evicted, stalled.request(1), pool.used]).toEqual([['a2'], false, 81])
})

test('a request to a full pool evicts another allocation of the same user only if that allocation has stalled', () => {
  const { open, evicted, time } = poolOf(10, { stalledAfterMs: 1_000 })
  const [asking] = [open('a1', 6), open('a2', 4)]
  time.ms = 999
  expect(asking.request(1)).toBe(false)
  time.ms = 1_000
  expect([asking.request(5), evicted]).toEqual([false, []])
  expect([asking.request(1), evicted]).toEqual([true, ['a2']])
})

test('if a full pool cannot evict anything, it grows to at most twice its capacity to admit new users', () => {
  const { pool } = poolOf(16)
  const amounts = ['a', 'b', 'c', 'd'].map((user) => {
    const share = pool.open(user)
    while (share.request(1));
    return share.amount
  })
  expect(amounts).toEqual([16, 8, 4, 2])
})

test('the response memory budget of a host reports its limit, usage and overflows as metrics', () => {
  const values: Record<string, number> = {}
  const metrics = {
    ...noMetrics,
    gauge: (name: string) => ({ set: (value: number) => void (values[name] = value) }),
    counter: (name: string) => ({ add: () => void (values[name] = (values[name] ?? 0) + 1) }),
  }
  const host = { clock: systemClock(), metrics }
  responseBudget(host, 10).open('a').set(7)
  expect(responseBudget(host).open('a').request(4)).toBe(false)
  expect(values).toEqual({
    quorate_response_budget_bytes: 10,
    quorate_response_bytes: 7,
    quorate_response_overflows_total: 1,
  })
})
