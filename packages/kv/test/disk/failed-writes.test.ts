// A failed write can leave a part of a record in the log of LevelDB, and what follows it is lost at the next start.
import { CheckedDatabase, sealedPut } from '@quorate/runtime/internal'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { bytes } from '../support/machine.ts'

const patient = { timeoutMs: 120_000 }
const FAILED = { code: 'STORAGE_FAILED', message: expect.stringContaining('ENOSPC') }
const WRITES = [sealedPut('key', bytes('value'))]

test('the acknowledged writes of another shard outlive a restart', async () => {
  let database = new FakeDatabase()
  const cluster = await testCluster({
    hosts: ['a'],
    replicas: 1,
    shards: 2,
    kv: { snapshots: { everyEntries: 4, keepEntries: 1 } },
    kvOf: () => ({ database }),
  })
  onTestFinished(() => cluster.close())
  const kv = cluster.kv('a')
  /** Writes until the replica stops, and returns the keys that were acknowledged. */
  const fill = async (shard: number): Promise<string[]> => {
    const stopped = new AbortController()
    kv.on('replicaFailed', () => stopped.abort())
    const options = { ...patient, signal: stopped.signal }
    const written: string[] = []
    for (let at = 0; at < 60 && !stopped.signal.aborted; at++) {
      const key = `key ${at}`
      if (kv.shardOf(key) !== shard) continue
      if (await kv.put(key, key, options).catch(() => undefined)) written.push(key)
    }
    return written
  }
  let readable: FakeDatabase | undefined
  vi.spyOn(database, 'batch').mockImplementationOnce(() => {
    readable = database.afterCrash()
    return Promise.reject(new Error('ENOSPC'))
  })
  const written = [...(await fill(0)), ...(await fill(1))]
  await cluster.kill('a')
  database = readable as FakeDatabase
  const restarted = await cluster.start('a')
  for (const key of written) expect((await restarted.kv.get(key, patient))?.text()).toBe(key)
})

test.each([
  ['batch', (database: CheckedDatabase) => database.write([])],
  ['clear', (database: CheckedDatabase) => database.clear('a', 'b')],
] as const)('no store has a write confirmed after a failed %s', async (method, change) => {
  const fake = new FakeDatabase()
  const [one, other] = [new CheckedDatabase(fake), new CheckedDatabase(fake)]
  const called = vi.spyOn(fake, method).mockRejectedValue(new Error('ENOSPC'))
  const results = await Promise.allSettled([change(one), other.write(WRITES)])
  expect(results).toMatchObject([{ reason: FAILED }, { reason: FAILED }])
  await expect(change(other)).rejects.toMatchObject(FAILED)
  expect(called).toHaveBeenCalledOnce()
})

test('LevelDB is used again only after it was closed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-level-'))
  const level = new ClassicLevel(directory)
  onTestFinished(async () => {
    await level.close()
    rmSync(directory, { recursive: true })
  })
  const [first, next] = [new CheckedDatabase(level), new CheckedDatabase(level)]
  await first.open()
  vi.spyOn(level, 'batch').mockRejectedValueOnce(new Error('ENOSPC'))
  await expect(first.write(WRITES)).rejects.toMatchObject(FAILED)
  await expect(next.open()).rejects.toMatchObject(FAILED)
  await level.close()
  await next.open()
  await next.write(WRITES)
  expect(next.get('key')).toEqual(bytes('value'))
})

test('a database that does not tell when it is opened is used again by the next start', async () => {
  const fake = new FakeDatabase()
  const database = new CheckedDatabase(fake)
  vi.spyOn(fake, 'batch').mockRejectedValueOnce(new Error('ENOSPC'))
  await expect(database.write(WRITES)).rejects.toMatchObject(FAILED)
  await database.open()
  await database.write(WRITES)
  expect(database.get('key')).toEqual(bytes('value'))
})
