import type { KvStatus } from '@quorate/kv'
import { expect, test } from 'vitest'
import { idempotencyLines } from '../../src/membership/stores.ts'

test('the status recommends a larger quota for stored idempotency keys, and a shorter window for later ones', () => {
  const sets = [
    { name: 'meter', bytes: 1_000, store: { idempotencyBytes: 990 } },
    { name: 'carts', bytes: 1_000, store: {} },
  ]
  expect(idempotencyLines({ sets, hosts: [{}] } as unknown as KvStatus)).toEqual([
    expect.stringMatching(/"meter".* 99% .*raise the quota now.*idempotencyWindowMs for later/),
  ])
})
