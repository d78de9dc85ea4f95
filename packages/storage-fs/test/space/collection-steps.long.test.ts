// Writes wait for garbage collection, so each of its steps must be short with segments of the default size.
import { createRandom } from '@quorate/core'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, expect, test, vi } from 'vitest'
import type { FsOp } from '../../src/pipe/log-pipe.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { ALGORITHM, entry, opened, snapshotAt } from '../support/samples.ts'

beforeEach(forbidAssertions)

const MIB = 2 ** 20
const OPTIONS = { segmentBytes: 32 * MIB, ringBytes: 4 * MIB }
const LIVE_ENTRIES = 28

test('writes continue while the live entries of a segment are copied', async () => {
  const fs = crashFs()
  const background: FsOp[] = []
  /** The bytes that were copied during each write. */
  const copied: number[] = []
  let bytes = 0
  const storage = storageOver(fs, createRandom(1), OPTIONS, undefined, (pipe) => {
    const [run, inBackground] = [pipe.run.bind(pipe), pipe.background.bind(pipe)]
    vi.spyOn(pipe, 'run').mockImplementation((ops) => {
      for (const op of ops) if (op.op === 'write') bytes += op.bytes.length
      return run(ops)
    })
    vi.spyOn(pipe, 'background').mockImplementation((ops) => {
      background.push(...ops)
      return inBackground(ops)
    })
    return pipe
  })
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const [quiet, busy] = [storage.group('quiet', ALGORITHM), storage.group('busy', ALGORITHM)]
  for (let at = 1; at <= LIVE_ENTRIES; at++)
    await quiet.write({ seq: at, append: [entry(at, MIB / 4)] })
  for (let at = 1; at <= 24; at++) await busy.write({ seq: at, append: [entry(at, MIB)] })
  await busy.write({ seq: 25, append: [], snapshot: await snapshotAt(busy, 24), compactTo: 24 })
  await busy.dropFallback?.()
  for (let at = 25; at <= 30; at++) {
    bytes = 0
    await busy.write({ seq: at + 1, append: [entry(at, MIB)] })
    copied.push(bytes)
  }
  expect(fs.readdir('/data/log')).not.toContain('0000000001.seg')
  expect(Math.max(...copied)).toBeLessThan(5 * MIB)
  // There, the removal would wait for the next spare segment.
  expect(background.filter((op) => op.op === 'unlink' && op.path.endsWith('.seg'))).toEqual([])
  const again = await opened(fs.afterCrash(fs.effects), OPTIONS)
  const log = again.group('quiet', ALGORITHM)
  await log.load()
  const entries = await log.read({ first: 1, last: LIVE_ENTRIES, bytesMax: 32 * MIB })
  expect(entries.map(({ payload }) => payload.at(-1))).toEqual(
    Array.from({ length: LIVE_ENTRIES }, (_, at) => at + 1),
  )
  await Promise.all([again.close(), storage.close()])
})
