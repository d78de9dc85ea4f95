import type { KvStatus } from '@quorate/kv'
import { expect, test } from 'vitest'
import { idempotencyLines, indexRows } from '../../src/membership/stores.ts'

test('the status recommends a larger quota for stored idempotency keys, and a shorter window for later ones', () => {
  const sets = [
    { name: 'meter', bytes: 1_000, store: { idempotencyBytes: 990 } },
    { name: 'carts', bytes: 1_000, store: {} },
  ]
  expect(idempotencyLines({ sets, hosts: [{}] } as unknown as KvStatus)).toEqual([
    expect.stringMatching(/"meter".* 99% .*raise the quota now.*idempotencyWindowMs for later/),
  ])
})

test('the status shows the size of an index, its builds, and the hosts that lack it', () => {
  const index = { name: 'byStatus', fields: ['tenant', 'status'], entries: 5, bytes: 500 }
  const builds = [
    { host: 'a', progress: 0.409 },
    { host: 'b', progress: 0, waitsFor: 'disk space' },
  ]
  const indexes = [
    { ...index, hosts: ['a', 'b', 'c'], isAvailable: true, builds: [] },
    { ...index, hosts: ['a', 'b'], isAvailable: false, builds },
  ]
  const hosts = ['a', 'b', 'c'].map((id) => ({ id }))
  const sets = [
    { name: 'tickets', store: { hosts, indexes } },
    { name: 'carts', store: { hosts } },
  ]
  const size = ['tickets', 'byStatus', 'tenant,status', '5', '500']
  expect(indexRows({ sets } as unknown as KvStatus)).toEqual([
    [...size, 'available'],
    [
      ...size,
      'unavailable; building on a (40%), b (0%, waiting for disk space); not declared on c',
    ],
  ])
})
