// One read of a file can hold more entries, and one sync more writes, than a call can have arguments.
import { createRandom } from '@quorate/core'
import type { Entry } from '@quorate/core'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import { contextWith, storageOver } from '../support/crash-run.ts'

const COUNT = 131_072

it('a single read can return 131,072 empty entries', async () => {
  const sizes = { segmentBytes: 8 * 2 ** 20, ringBytes: 8 * 2 ** 20 }
  const storage = storageOver(crashFs(), createRandom(1), sizes)
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const log = storage.group('g', { name: 'test', format: 1 })
  const payload = new Uint8Array(0)
  const append = Array.from({ length: COUNT }, (_, at): Entry => {
    return { index: at + 1, epoch: 1, kind: 'noop', payload }
  })
  await log.write({ seq: 1, append })
  const entries = await log.read({ first: 1, last: COUNT, bytesMax: 2 ** 20 })
  expect(entries.length).toBe(COUNT)
  await storage.close()
})

it('a very large number of concurrent writes, including votes, is acknowledged', async () => {
  const sizes = { segmentBytes: 8 * 2 ** 20, ringBytes: 8 * 2 ** 20 }
  const fs = crashFs()
  fs.tracks = false
  const storage = storageOver(fs, createRandom(1), sizes)
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const logs = Array.from({ length: 128 }, (_, at) =>
    storage.group(`g${at}`, { name: 'test', format: 1 }),
  )
  const writes = logs.flatMap((log) =>
    Array.from({ length: COUNT / logs.length }, (_, at) =>
      log.write({ seq: at + 1, append: [], hardState: at === 0 ? Uint8Array.of(1) : undefined }),
    ),
  )
  await expect(writes.at(-1)).resolves.toBeUndefined()
  await storage.close()
})
