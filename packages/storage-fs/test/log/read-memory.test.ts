// The memory that read entries keep alive, when the entries of many groups alternate in the log.
import { crashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { ALGORITHM, entry, opened } from '../support/samples.ts'

const [GROUPS, ENTRIES] = [16, 40]

it('entries that are read for one group do not keep the entries of other groups in memory', async () => {
  const fs = crashFs()
  const storage = await opened(fs, { segmentBytes: 1_048_576 })
  const logs = Array.from({ length: GROUPS }, (_, at) => storage.group(`g${at}`, ALGORITHM))
  const written = Array.from({ length: ENTRIES }, (_, at) => entry(at + 1, 200))
  for (const one of written)
    await Promise.all(logs.map((log) => log.write({ seq: one.index, append: [one] })))
  await storage.close()

  await using restarted = await opened(fs, { segmentBytes: 1_048_576 })
  const log = restarted.group('g3', ALGORITHM)
  await log.load()
  const read = await log.read({ first: 1, last: ENTRIES, bytesMax: 1_048_576 })
  const buffers = new Set(read.map(({ payload }) => payload.buffer))
  expect(read).toEqual(written)
  expect([...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBe(ENTRIES * 200)
})
