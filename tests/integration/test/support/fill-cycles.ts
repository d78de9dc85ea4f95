// Takes a cluster of processes through fill, refusal, SIGKILL, delete and recovery, and checks every acknowledged write.
import { createCipheriv } from 'node:crypto'
import { equalBytes, isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect } from 'vitest'
import type { ProcessCluster } from './processes.ts'

const CALL = { timeoutMs: 60_000 }
/** One key in so many is never deleted. */
const SURVIVOR_EVERY = 32

/** How a cluster is filled. */
export interface FillOptions {
  readonly ids: readonly string[]
  /** Starts a host with its limit. */
  start(id: string): Promise<void>
  readonly valueBytes: number
  /** Concurrent calls. */
  readonly writers: number
  /** Called after a refusal: whether the store is full. If not, the fill continues. */
  isFull(client: KvClient, liveBytes: number): Promise<boolean>
  /** Called after the deletes. */
  emptied?(): Promise<void>
}

/** Runs three cycles; returns the bytes of live values at each refusal. */
export async function fillCycles(cluster: ProcessCluster, options: FillOptions): Promise<number[]> {
  const { ids, valueBytes, writers } = options
  const live = new Set<number>()
  const absent = new Set<number>()
  const filled: number[] = []
  let next = 0
  const inParallel = (job: () => Promise<void>): Promise<unknown> =>
    Promise.all(Array.from({ length: writers }, job))
  const forEach = (
    keys: Iterable<number>,
    job: (key: number) => Promise<void>,
  ): Promise<unknown> => {
    const shared = [...keys].values()
    return inParallel(async () => {
      for (const key of shared) await job(key)
    })
  }
  const restart = async (): Promise<void> => {
    await Promise.all(ids.map((id) => cluster.kill(id)))
    await Promise.all(ids.map((id) => options.start(id)))
  }
  await restart()
  const client = await cluster.client()
  const put = async (): Promise<boolean> => {
    const key = next++
    try {
      await client.put(`k${key}`, valueOf(key, valueBytes), CALL)
      live.add(key)
    } catch (error) {
      if (isQuorateError(error, 'NO_SPACE')) absent.add(key)
      // The leader has changed, and the next one has refused the retry.
      else if (!isQuorateError(error, 'OUTCOME_UNKNOWN')) throw error
    }
    return live.has(key)
  }
  const verify = (): Promise<unknown> =>
    forEach([...live, ...absent], async (key) => {
      const entry = await client.get(`k${key}`, CALL)
      const isIntact = entry && equalBytes(entry.value, valueOf(key, valueBytes))
      expect(isIntact, `k${key}`).toBe(live.has(key) ? true : undefined)
    })
  try {
    for (let cycle = 0; cycle < 3; cycle++) {
      await eventually(
        async () => {
          await inParallel(async () => {
            while (await put());
          })
          return options.isFull(client, live.size * valueBytes)
        },
        Boolean,
        100,
      )
      filled.push(live.size * valueBytes)
      await restart()
      await verify()
      await forEach(live, async (key) => {
        if (key % SURVIVOR_EVERY === 0) return
        await client.delete(`k${key}`, CALL)
        live.delete(key)
        absent.add(key)
      })
      await options.emptied?.()
      await eventually(put, Boolean, 100)
    }
    await restart()
    await verify()
    return filled
  } finally {
    await client.close()
  }
}

/** Bytes that depend on the key, and that a database cannot compress. */
function valueOf(key: number, bytes: number): Uint8Array {
  const iv = Buffer.alloc(16)
  iv.writeUInt32BE(key)
  return createCipheriv('aes-128-ctr', Buffer.alloc(16), iv).update(Buffer.alloc(bytes))
}
