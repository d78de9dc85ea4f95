// A new single host serves without waiting for an election timeout or a poll of the shard map.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { defineStore, openStore } from '../../src/index.ts'

/** Longer than any call waits. */
const NEVER_MS = 600_000
const counter = {
  initial: { count: 0 },
  commands: { add: (state: { count: number }) => ++state.count },
}
const counters = defineStore({ name: 'counters', ...counter })

it.for([raft, paxos].map((algorithm) => algorithm({ electionTimeoutMs: NEVER_MS })))(
  'keys, topics, custom stores and replicate accept their first write on $name',
  async (consensus) => {
    const data = mkdtempSync(join(tmpdir(), 'quorate-first-calls-'))
    onTestFinished(() => rmSync(data, { recursive: true }))
    const options = { shards: 1, consensus, kv: { managed: { intervalMs: NEVER_MS } } }
    // Keys are tested alone, because topics and custom stores read the map for their own reasons.
    await using keys = await openStore({ ...options, data: join(data, 'keys') })
    await keys.kv.put('greeting', 'hello')
    const group = await replicate(keys.host, { ...counter, group: 'own', consensus, voters: ['a'] })
    expect(await group.add()).toBe(1)

    await using store = await openStore({
      ...options,
      data: join(data, 'all'),
      topics: true,
      stores: [counters],
    })
    await store.topics.createTopic('orders', { partitions: 1 })
    await store.topics.append('orders', [{ value: new Uint8Array(1) }])
    expect(await store.use(counters).key('visits').add()).toBe(1)
  },
)
