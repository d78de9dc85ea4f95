// The option `backup` of `openStore`.
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { hashRing } from '@quorate/ring'
import { memoryStorage } from '@quorate/storage-memory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, test, vi } from 'vitest'
import { openStore } from '../../src/index.ts'
import type { BackupSchedule } from '../../src/index.ts'

test.for([
  ['managed shards', () => ({ shards: 2 })],
  [
    'a fixed placement',
    () => ({ partitioner: hashRing({ members: ['a'], shards: 2, replicas: 1 }) }),
  ],
] as const)('a store with %s takes backups that a new store restores', async ([, layout]) => {
  const files: Buffer[] = []
  const write: BackupSchedule['write'] = async (stream) => files.push(await buffer(stream))
  const backup = { everyMs: 1_000, write }
  await using store = await openStore({ storage: memoryStorage(), ...layout(), backup })
  await store.kv.put('greeting', 'hello')
  await eventuallyPasses(() => expect(files.length).toBeGreaterThan(1))
  await using target = await openStore({ storage: memoryStorage(), ...layout(), backup })
  expect(await target.kv.restore(() => Readable.from([files[0]]))).toMatchObject({ entries: 1 })
})

test('a close aborts a backup without waiting for its write, and logs no failure', async () => {
  let signal: AbortSignal | undefined
  const write: BackupSchedule['write'] = async (stream, backup) => {
    await stream[Symbol.asyncIterator]().next()
    signal = backup.signal
    await new Promise((resolve) => signal?.addEventListener('abort', resolve))
    throw new Error('the upload was aborted')
  }
  const backup = { everyMs: 1_000, write }
  const store = await openStore({ storage: memoryStorage(), shards: 1, backup })
  const error = vi.spyOn(store.host.logger, 'error')
  await store.kv.put('greeting', 'hello')
  await eventuallyPasses(() => expect(signal?.aborted).toBe(false))
  await store.close()
  expect([signal?.aborted, error.mock.calls]).toEqual([true, []])
})
