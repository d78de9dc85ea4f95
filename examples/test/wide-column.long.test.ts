// Rows stay atomic under concurrent writers, and while their ranges are split.
import { rangeTable } from '@quorate/ring'
import { expect, it, vi } from 'vitest'
import { members, startCluster } from '../support/cluster.ts'
import { rowPrefixBytes, table } from '../wide-column/table.ts'

it('keeps versions and whole rows across splits', async () => {
  await using cluster = await startCluster({
    partitioner: rangeTable({ members, splits: [], replicas: 3 }),
    managed: {
      intervalMs: 50,
      balanceLeaders: false,
      ranges: { splitBytes: 1000, rowPrefixBytes },
    },
  })
  const { kv } = cluster[0]
  const rows = table(kv, 't', { f: { versions: 3 }, g: { versions: 1, ttlMs: 3_600_000 } })
  // The middle of the range is the last column of the second row.
  await rows.mutate('r', { set: { 'g:z': 'x'.repeat(400) } })
  await rows.mutate('r2', { set: { 'f:a': '0', 'g:z': 'x'.repeat(600) } })
  await vi.waitUntil(
    () =>
      kv.admin.placement().then(
        ({ shards }) => shards[1]?.range,
        () => false,
      ),
    { timeout: 500_000 },
  )

  await Promise.all(
    ['1', '2', '3'].map((value) => rows.mutate('r2', { set: { 'f:a': value, 'g:z': value } })),
  )
  const { columns } = (await rows.row('r2', { versions: 9 }))!
  expect(columns['f:a']?.toSorted()).toEqual(['1', '2', '3'])
  expect(columns['g:z']).toEqual(columns['f:a']?.slice(0, 1))
  expect((await kv.get('t/r2\0g:z', { lifetimes: true }))?.ttlMs).toBeGreaterThan(0)

  await table(kv, 't0', { f: { versions: 1 } }).mutate('other', { set: { 'f:': '' } })
  const keys: string[] = []
  for await (const { key } of rows.scan()) keys.push(key)
  expect(keys).toEqual(['r', 'r2'])
  await rows.mutate('r', { delete: ['g:z'] })
  expect(await rows.row('r')).toBeUndefined()
  await expect(rows.mutate('r', { set: { 'h:a': '' } })).rejects.toThrow('no family')
  await expect(rows.row('r\0')).rejects.toThrow('NUL')
})
