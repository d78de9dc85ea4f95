// A shard builds a restored state beside the old one, which can take minutes: reads that need no newer state go on.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, expect, test, vi } from 'vitest'
import { DiskShard } from '../../src/disk/disk-shard.ts'
import { Machine } from '../../src/machine/shard-machine.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

afterEach(() => void vi.restoreAllMocks())

test.each([
  ['in memory', Machine.prototype, () => ({})],
  ['on disk', DiskShard.prototype, () => ({ database: new FakeDatabase() })],
])('a replica %s answers local reads while it is restored', async (_, machine, kvOf) => {
  await using cluster = await testCluster({ shards: 1, kvOf })
  await cluster.kv('a').put('k', 'v')
  const leader = await cluster.leader(0)
  const kv = cluster.kv(leader === 'a' ? 'b' : 'a')
  await kv.get('k', { consistency: 'follower' })
  let release = (): void => {}
  const released = new Promise<void>((resolve) => (release = resolve))
  const restore = vi.spyOn(machine, 'restore')
  restore.mockImplementationOnce(async function (this: Machine, chunks) {
    await released
    return this.restore(chunks)
  })
  const refilled = kv.replica(0)?.refill()
  await cluster.kv(leader).put('later', 'v')
  try {
    await eventually(() => restore.mock.calls.length > 0)
    // Too short for a second attempt at another replica.
    const entry = await kv.get('k', { consistency: 'local', timeoutMs: 1_000 })
    expect(entry?.text()).toBe('v')
  } finally {
    release()
    await refilled
  }
})
