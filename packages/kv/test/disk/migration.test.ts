// A shard that release 0.1.0 has written as B+tree pages is migrated at its first start.
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import fs, { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DiskShard } from '../../src/disk/disk-shard.ts'
import { EntryCache } from '../../src/disk/entry-cache.ts'
import { Twins } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'

/** Written by 0.1.0: 200 keys with short and long values and TTLs, a held capture, and records after the last commit. */
const released = JSON.parse(
  gunzipSync(readFileSync(new URL('testdata/shard-0.1.0.json.gz', import.meta.url))).toString(),
) as { log: string[]; records: [string, string][] }

const bytesOf = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, 'hex'))
const pages = (): FakeDatabase =>
  new FakeDatabase(released.records.map(([key, hex]) => [key, bytesOf(hex)]))

function open(database: FakeDatabase): Promise<DiskShard> {
  const records = new ShardStorage(new CheckedDatabase(database), 'kv', 0)
  return DiskShard.open({ shard: 0 }, records, new EntryCache(100_000))
}

test('a migration keeps keys, TTLs, sessions and history after a crash at any write', async () => {
  const database = pages()
  const crashes: FakeDatabase[] = []
  database.beforeWrite = async () => void crashes.push(database.afterCrash())
  const shard = await open(database)
  shard.claim()
  await shard.durable().flush(3)
  expect(crashes.length).toBeGreaterThan(5)
  const twins = await Twins.open({ cacheBytes: 100_000 })
  // The twins have opened the session already.
  for (const payload of released.log.slice(1)) twins.log.raw(bytesOf(payload))
  for (const crashed of [...crashes, database]) {
    twins.database = crashed
    await twins.crash()
    expect(twins.durable.appliedIndex).toBe(3)
    await twins.expectEqual()
    const counts: number[] = []
    twins.shard.history.read(0, (changes) => counts.push(changes.length) > 0)
    expect(counts).toEqual([200, 3, 1, 1])
    const generations = new Set(twins.records().map((key) => key.split('/')[2]))
    expect(generations.size).toBe(1)
  }
})

test('a start without space for the migration is refused before any write', async () => {
  const database = Object.assign(new FakeDatabase(), { location: '/volume' })
  await using cluster = await testCluster({
    hosts: ['a'],
    replicas: 1,
    shards: 1,
    kv: { database },
  })
  await cluster.kv('a').put('key', 'value')
  await cluster.kill('a')
  for (const [key, value] of pages().values) database.values.set(key, value)
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue({ bavail: 4, bsize: 4_096 } as never)
  onTestFinished(() => statfs.mockRestore())
  database.beforeWrite = vi.fn<() => Promise<void>>()
  await expect(cluster.start('a')).rejects.toMatchObject({
    code: 'NO_SPACE',
    message: expect.stringMatching(/needs about \d{5,6} free bytes, and its volume has 16384/),
  })
  expect(database.beforeWrite).not.toHaveBeenCalled()
})

test.each(['a full disk', 'a log that refuses the state'])(
  '%s leaves the pages and their root unchanged',
  async (cause) => {
    const database = pages()
    let writesLeft = cause === 'a full disk' ? 2 : Infinity
    database.beforeWrite = () =>
      writesLeft-- > 0 ? Promise.resolve() : Promise.reject(new Error('ENOSPC'))
    const outcome = await open(database).then(
      (shard) => shard.close(),
      (error: { code: string }) => error.code,
    )
    expect(outcome).toBe(cause === 'a full disk' ? 'STORAGE_FAILED' : undefined)
    const { values } = pages()
    values.delete('kv/next/0')
    for (const [key, value] of values) expect(database.values.get(key)?.join()).toBe(value.join())
  },
)
