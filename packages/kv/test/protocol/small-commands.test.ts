// Hosts that take small commands only: what a store sends by itself keeps to that, as callers have to.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'

const limits = { commandBytesMax: 16_384 }
const keys = Array.from({ length: 40 }, (_, n) => `k/${String(n).padStart(2, '0')}`)
const value = new Uint8Array(1_500).fill(7)

test('a range is split where commands are small', async () => {
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  const managed = { intervalMs: 20, ranges: false } as const
  const cluster = await testCluster({ hosts: ['a'], limits, kv: { partitioner, managed } })
  try {
    const kv = cluster.kv('a')
    await Promise.all(keys.map((key) => kv.put(key, value)))
    // Many short keys need more bytes than they have themselves.
    for (let n = 0; n < 1_200; n += 300) {
      await kv.batch(
        Array.from({ length: 300 }, (_, at) => ({ type: 'put', key: `s${n + at}`, value: '' })),
      )
    }
    await kv.admin.split('k/01')
    const { shards } = await eventually(
      () => kv.admin.placement(),
      ({ shards: all }) => all.length === 2 && all.every(({ range }) => range !== undefined),
    )
    expect(shards[1]?.range?.start).toBe('6b2f3031')
    expect(await kv.count({ start: '' })).toBe(1_240)
    expect((await kv.get('k/39'))?.value).toEqual(value)
  } finally {
    await cluster.close()
  }
})

test('a backup is restored where commands are small', async () => {
  const cluster = await testCluster({ hosts: ['a'], limits, shards: 1 })
  try {
    const kv = cluster.kv('a')
    await Promise.all(keys.map((key) => kv.put(key, value)))
    const parts: Uint8Array[] = []
    for await (const part of kv.backup()) parts.push(part)
    await kv.deleteRange({ start: '' })
    const source = async function* (): AsyncGenerator<Uint8Array> {
      yield* parts
    }
    expect(await kv.restore(source)).toMatchObject({ entries: keys.length })
    expect(await kv.count()).toBe(keys.length)
  } finally {
    await cluster.close()
  }
})
