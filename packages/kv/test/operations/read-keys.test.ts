// Keys whose values need several answers are read at one point in time, also while one of them is written all the time.
import { expect, test } from 'vitest'
import type { Router } from '../../src/routing/router.ts'
import { readKeys } from '../../src/operations/read-keys.ts'

test('a key that is written between any two answers is read with the first', async () => {
  const keys = [0, 1, 2, 3].map((key) => Uint8Array.of(key))
  const busy = keys[3]
  let revision = 10
  const router = {
    clock: { now: () => revision },
    query(_shard: number, query: { readonly keys: readonly Uint8Array[] }) {
      revision++
      const found = query.keys.slice(0, 2).map((key) => ({ version: key === busy ? revision : 1 }))
      return Promise.resolve({ revision, found })
    },
  } as unknown as Router
  const versions = new Map<number | undefined, number | undefined>()
  await readKeys(
    {
      router,
      shard: 0,
      options: { timeoutMs: 100 },
      requestBytesMax: 1_000,
      found: (key, value) => void versions.set(key[0], value?.version),
    },
    keys,
  )
  expect([0, 1, 2, 3].map((key) => versions.get(key))).toEqual([1, 1, 1, 13])
})

test('keys that all change between any two answers end with TIMEOUT, in the time of the call', async () => {
  let now = 0
  const times: unknown[] = []
  const router = {
    clock: { now: () => now },
    async query(_shard: number, _query: unknown, { timeoutMs }: { readonly timeoutMs: number }) {
      if (times.push(timeoutMs) > 9) throw new Error('it does not end')
      now += 40
      return { revision: now, found: [{ version: now }] }
    },
  } as unknown as Router
  const reader = { router, shard: 0, options: { timeoutMs: 100 }, requestBytesMax: 99, found() {} }
  const reading = readKeys(reader, [Uint8Array.of(0), Uint8Array.of(1)])
  await expect(reading).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(times).toEqual([100, 60, 20])
})
