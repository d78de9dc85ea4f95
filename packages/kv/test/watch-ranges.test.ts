// A watch that resumes after splits and merges reads its shards in any order, and still shows every change of a key in
// the order of the writes.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../src/index.ts'
import { testCluster } from './support/cluster.ts'
import { eventually } from './support/eventually.ts'

/** Waits until the store has so many ranges and none is on its way. */
async function settled(kv: Kv, ranges: number): Promise<void> {
  await eventually(async () => {
    const { shards } = await kv.admin.placement()
    const isBusy = shards.some(({ handover, forgetting }) => handover ?? forgetting)
    return !isBusy && shards.filter(({ range }) => range).length === ranges
  })
}

test.each([
  ['ahead of', 40],
  ['behind', 0],
])(
  'a range that is merged into one that was split off, with revisions %s that one',
  async (_, writes) => {
    const partitioner = rangeTable({ members: ['a'], splits: ['m'], replicas: 1 })
    const managed = { intervalMs: 20, ranges: false } as const
    await using cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed } })
    const kv = cluster.kv('a')
    for (let n = 0; n < writes; n++) await kv.put('z', 'before the watch')
    const stop = new AbortController()
    let after = ''
    const onStart = (token: string): void => {
      after = token
      stop.abort()
    }
    for await (const _event of kv.watch({ signal: stop.signal, onStart }));
    // More than one poll returns, so that the watch comes to the merge before it comes to the split.
    for (let n = 0; n < 4; n++) await kv.put('h', `${n}`.padEnd(400_000))
    await kv.admin.split('g')
    await settled(kv, 3)
    await kv.put('h', '4')
    await kv.admin.merge('g')
    await settled(kv, 2)
    await kv.put('h', '5')
    const seen: string[] = []
    for await (const { value } of kv.watch({ after })) {
      seen.push(String.fromCharCode(value?.[0] ?? 0))
      if (seen.includes('3') && seen.includes('5')) break
    }
    expect(seen).toEqual(['0', '1', '2', '3', '4', '5'])
  },
)
