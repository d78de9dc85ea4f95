// A group is closed and reopened while its storage waits for disk space. The reopened log must know of every write that
// is acknowledged later, or it would append the same entry twice, which recovery refuses.
import { isQuorateError } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, expect, it } from 'vitest'
import { crashFs } from '@quorate/sim'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, entry, failure, opened, settled } from '../support/samples.ts'
import { store } from '../support/stores.ts'

beforeEach(forbidAssertions)

const outcome = (write: Promise<void>): Promise<string> =>
  write.then(
    () => 'acknowledged',
    (error: unknown) => (isQuorateError(error) ? error.code : String(error)),
  )

it('a reopened group has every write that was acknowledged while a meta file update was pending', async () => {
  const one = await store()
  const { fs, clock, storage, log } = one
  await log.write({ seq: 1, append: [entry(1)] })
  fs.hook = ({ name, path }) => {
    if (name === 'writev' && path.endsWith('/meta')) throw failure('ENOSPC')
    return undefined
  }
  const vote = log.write({ seq: 2, append: [], hardState: Uint8Array.of(2) })
  await settled()
  // The disk is slower than a close that does not wait for it.
  const resume = one.stall()
  const late = outcome(log.write({ seq: 3, append: [entry(2)] }))
  const loaded = log.close().then(() => storage.group('g', ALGORITHM).load())
  await settled()
  resume()
  const { lastIndex } = await loaded
  fs.hook = undefined
  await settled()
  await clock.pass(1000)
  await vote
  expect(lastIndex).toBe((await late) === 'acknowledged' ? 2 : 1)
  await storage.close()
})

it('a reopened group has every write that was acknowledged while garbage collection waited for disk space', async () => {
  const fs = crashFs()
  const clock = new ManualClock(queueMicrotask)
  const storage = await opened(fs, {}, clock)
  // Only one entry of the first segment stays live. The next change of segment copies it.
  await storage.group('quiet', ALGORITHM).write({ seq: 1, append: [entry(1, 100)] })
  const gone = storage.group('gone', ALGORITHM)
  for (let index = 1; index <= 12; index++) await gone.write({ seq: index, append: [entry(index)] })
  await gone.close()
  await storage.drop('gone')
  const log = storage.group('g', ALGORITHM)
  let index = 0
  let write: Promise<string> | undefined
  let isFull = false
  fs.hook = ({ name, path }) => {
    // The new segment is renamed, so the next write is that of the copies.
    if (name === 'rename' && path.includes('spare')) isFull = true
    if (name === 'writev' && isFull && !path.endsWith('0000000002.seg')) throw failure('ENOSPC')
    return undefined
  }
  while (!isFull) {
    index++
    write = outcome(log.write({ seq: index, append: [entry(index)] }))
    await settled()
  }
  await log.close()
  const { lastIndex } = await storage.group('g', ALGORITHM).load()
  fs.hook = undefined
  clock.fire()
  expect(lastIndex).toBe((await write) === 'acknowledged' ? index : index - 1)
  await storage.close()
})
