// The defaults of a store with a database.
import type { KvOptions } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { expect, it } from 'vitest'
import { planStore } from '../../src/host/plan.ts'

const common = { data: 'unused', partitioner: hashRing({ members: ['a'], shards: 1, replicas: 1 }) }
const database = {} as NonNullable<KvOptions['database']>

it('keeps the defaults of a store in memory', () => {
  const { host, kv } = planStore(common, undefined)
  expect([host.limits, kv.snapshots]).toEqual([undefined, undefined])
})

it('bounds the log of a store with a database, except where the caller does', () => {
  const limits = { applyBytesMax: 5_000_000, inflightBytesMax: undefined as unknown as number }
  const options = { ...common, host: { limits }, kv: { database, snapshots: { keepEntries: 7 } } }
  const { host, kv } = planStore(options, undefined)
  expect(host.limits).toEqual({
    logWindowBytesMax: 2_097_152,
    applyBytesMax: 5_000_000,
    inflightBytesMax: 2_097_152,
  })
  expect(kv.snapshots).toEqual({ everyBytes: 16_777_216, keepEntries: 7 })
})
