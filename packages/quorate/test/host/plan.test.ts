// The defaults of a store.
import { silentLogger } from '@quorate/core'
import type { KvOptions } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, it, onTestFinished, vi } from 'vitest'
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

it.each([
  ['grown from one host to two', ['a'], false, undefined, true],
  ['shrunk from two hosts to one', ['a', 'b'], true, undefined, false],
  ['replication factor lowered to one', ['a', 'b'], false, 1, false],
])(
  'repair of a damaged log follows the current hosts: %s',
  (_, members, gone, replicasOverride, repairs) => {
    const plan = {
      cluster: 'c',
      consensus: 'raft',
      shards: 1,
      replicas: 3,
      replicasOverride,
      members,
    }
    const hosts = [
      { id: 'a', peer: '', stamp: 0 },
      { id: 'b', peer: '', stamp: 1, gone },
    ]
    const { host } = planStore({ data: 'unused' }, { plan, hosts, exists: true, placing: 'no' })
    expect(host.storage.supports.faultyRanges).toBe(repairs)
  },
)

it('prints errors but not ordinary warnings, and nothing if the caller passes a logger', async () => {
  const print = vi.spyOn(console, 'error').mockReturnValue()
  onTestFinished(() => print.mockRestore())
  for (const host of [undefined, { logger: silentLogger }]) {
    const options = { ...common, host, storage: memoryStorage() }
    await using started = await createHost(planStore(options, undefined).host)
    started.logger.warn({}, 'slow')
    started.logger.error({ group: 'kv-0' }, 'failed')
  }
  expect(print.mock.calls).toEqual([[expect.any(String), 'a', 'failed', '{"group":"kv-0"}']])
})
