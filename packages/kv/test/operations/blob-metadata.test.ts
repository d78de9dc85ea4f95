// The keys of a blob store cannot be written by applications, and other keys under `blobs/` can.
import { expect, test } from 'vitest'
import { TwoShards } from '../support/served-shards.ts'

const key = 'blobs/default/name/logo'

async function withBlobs(): Promise<TwoShards['kv']> {
  const { kv } = await new TwoShards(false).fill('a', key, 'blobs/mine/store', 'z')
  await kv.put('blobs/default/store', '{"format":1,"replicas":3,"hosts":[]}')
  return kv
}

async function keysOf(kv: TwoShards['kv']): Promise<readonly string[]> {
  return (await kv.page()).entries.map((entry) => entry.keyText())
}

test('every write of blob metadata is refused, and changes no other key', async () => {
  const kv = await withBlobs()
  const steps = ['a', key].map((one) => ({ type: 'delete', key: one }) as const)
  const writes = [
    () => kv.put(key, ''),
    () => kv.at('blobs/').delete('default/store'),
    () => kv.touch(key, { ttlMs: 1 }),
    () => kv.increment('blobs/default/new'),
    () => kv.compareAndSet(key, { absent: true }, ''),
    () => kv.batch(steps),
    () => kv.transact({ do: steps }),
    () => kv.atomically((tx) => tx.delete(key)),
  ]
  for (const write of writes)
    await expect(write()).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      details: { reason: 'blob-metadata' },
    })
  expect(await keysOf(kv)).toHaveLength(5)
  expect(await kv.delete('blobs/mine/store')).toBe(true)
})

test('deleteRange keeps blob metadata, unless its prefix names nothing else', async () => {
  const kv = await withBlobs()
  expect(await kv.deleteRange({ prefix: 'blobs/' })).toBe(1)
  expect(await kv.deleteRange({ start: '' })).toBe(2)
  expect(await keysOf(kv)).toEqual([key, 'blobs/default/store'])
  expect(await kv.deleteRange({ prefix: 'blobs/default/' })).toBe(2)
})
