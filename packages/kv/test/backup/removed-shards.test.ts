// A backup by a client whose routes name a shard that was removed after a merge.
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, kvLimits, serveKv } from '../../src/index.ts'

/** The type of the block that ends the state of a shard. */
const END = 3

test('a backup follows keys whose shard no longer exists', async () => {
  const still = new StillHosts('a')
  const { clock, network } = still
  const kv = await still.store('a', {
    consensus: raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }),
    partitioner: rangeTable({ members: ['a'], splits: ['m'], replicas: 1 }),
    managed: { intervalMs: 10_000, ranges: false },
  })
  await still.run(serveKv({ kv, listener: network.listener('a'), advertise: 'a' }))
  const client = await still.run(connect({ addresses: ['a'], dialer: network.dialer(), clock }))
  await still.run(kv.put('z', 'v', { timeoutMs: 30_000 }))
  const merge = async (): Promise<void> => {
    await kv.admin.merge('a')
    while (kv.replica(1) !== undefined) await sleep(clock, 10_000)
  }
  let entries = 0
  const backUp = async (): Promise<void> => {
    let ends = 0
    // Compression runs in another thread and does not wait for the clock of this test.
    const chunks = client.backup({ compress: false, onProgress: (now) => (entries = now.entries) })
    for await (const chunk of chunks) {
      if (chunk[0] === END && ends++ === 0) await merge()
    }
  }
  const backup = outcomeOf(backUp())
  await pass(clock, kvLimits.sessionTtlMs + 180_000, 1_000)
  expect([backup.state, entries]).toEqual(['done', 1])
})
