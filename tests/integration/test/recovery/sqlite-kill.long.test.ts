// Three processes on SQLite are killed during writes, and must keep every write that they acknowledged.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { mountVolume, usedMebibytes } from '@quorate/test-support/system/volumes'
import { expect, it, onTestFinished, vi } from 'vitest'
import { fillCycles } from '../support/fill-cycles.ts'
import { processCluster } from '../support/processes.ts'

const ids = ['a', 'b', 'c']

// Skipped without a driver.
it.skipIf(!hasSqlite).each(['raft', 'paxos'])(
  '%s on SQLite keeps acknowledged writes through kill -9 of one host and of all',
  async (consensus) => {
    const cluster = await processCluster({ ids, consensus, storage: 'sqlite', shards: 2 })
    onTestFinished(() => cluster.remove())
    await Promise.all(ids.map((id) => cluster.start(id)))
    expect(existsSync(join(cluster.data, 'a', 'log.sqlite'))).toBe(true)
    await using client = await cluster.client()
    const acknowledged: string[] = []
    const stop = new AbortController()
    const writers = Array.from({ length: 8 }, async (_, writer) => {
      for (let count = 0; !stop.signal.aborted; count++) {
        const key = `${writer}/${count}`
        const [outcome] = await Promise.allSettled([client.put(key, key, { signal: stop.signal })])
        if (outcome.status === 'fulfilled') acknowledged.push(key)
      }
    })
    try {
      for (const victims of [['a'], ['b', 'c']]) {
        const target = acknowledged.length + 200
        await vi.waitUntil(() => acknowledged.length >= target, { timeout: 120_000 })
        await Promise.all(victims.map((id) => cluster.kill(id)))
      }
    } finally {
      stop.abort()
      await Promise.all(writers)
    }
    // Host a lacks the later writes, so they can only come from the files of b.
    await Promise.all(['a', 'b'].map((id) => cluster.start(id)))
    await using reader = await cluster.client()
    const stored: (string | undefined)[] = []
    for (let at = 0; at < acknowledged.length; at += 100) {
      const found = await Promise.all(
        acknowledged.slice(at, at + 100).map((key) => reader.get(key, { timeoutMs: 120_000 })),
      )
      stored.push(...found.map((each) => each && Buffer.from(each.value).toString()))
    }
    expect(stored).toEqual(acknowledged)
  },
)

// Skipped without a driver.
it.skipIf(!hasSqlite)(
  'a cluster on SQLite recovers three times from full volumes and kill -9',
  { tags: 'soak' },
  async (context) => {
    const volumes = ids.map(() => mountVolume(context, 112))
    const cluster = await processCluster({ ids, consensus: 'raft', storage: 'sqlite' })
    onTestFinished(() => cluster.remove())
    await fillCycles(cluster, {
      ids,
      start: (id) => cluster.start(id, ['--data', volumes[ids.indexOf(id)] as string]),
      valueBytes: 200_000,
      writers: 8,
      isFull: async (_client, liveBytes) => liveBytes > 20e6,
      emptied: () =>
        vi.waitFor(() => expect(Math.max(...volumes.map(usedMebibytes))).toBeLessThan(48), 240_000),
    })
  },
)
