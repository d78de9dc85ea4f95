// A host that is killed repeatedly must not fill its disk with new segments, and must start on a full disk.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { forbidAssertions } from '../support/assertions.ts'
import {
  ALGORITHM,
  entry,
  failure,
  opened,
  segmentCount,
  settled,
  snapshotAt,
} from '../support/samples.ts'
import { FRAME_BYTES, contentOf, failing, overwrite, store, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

const LIVES = 30
const SEGMENT = 16_384

/** Runs a storage and kills it, either long after its last write or at once. */
async function live(fs: CrashFs, write: boolean, atOnce = false): Promise<void> {
  const clock = new ManualClock(queueMicrotask)
  const storage = await opened(fs, {}, clock)
  const log = storage.group('g', ALGORITHM)
  const { lastIndex } = await log.load()
  if (write) await log.write({ seq: 1, append: [entry(lastIndex + 1, 10)] })
  if (!atOnce) clock.fire()
  await settled()
  fs.endProcess()
}

it.each([
  ['writes a little', true],
  ['writes nothing', false],
])(
  'repeatedly killing the process keeps the segment count bounded if each run %s',
  async (_what, writes) => {
    const fs = crashFs()
    await live(fs, true, true)
    for (let life = 0; life < LIVES; life++) await live(fs, writes)
    expect(segmentCount(fs)).toBeLessThan(4)
  },
)

it('repeatedly killing the process right after a write wastes little disk space', async () => {
  const fs = crashFs()
  await live(fs, true, true)
  const free = fs.freeBytes
  for (let life = 0; life < LIVES; life++) await live(fs, true, true)
  expect(free - fs.freeBytes).toBeLessThan(LIVES * (4096 + 1024) + 2 * SEGMENT)
  const storage = await opened(fs)
  // All records are live, so these segments are collected only because they are short.
  const log = storage.group('full', ALGORITHM)
  for (let index = 1; index <= 90; index++) await log.write({ seq: index, append: [entry(index)] })
  expect(segmentCount(fs)).toBeLessThan(14)
  expect((await storage.group('g', ALGORITHM).load()).lastIndex).toBe(LIVES + 1)
  await storage.close()
})

/** A host that has written one entry, on a disk that others have filled since, and was killed. */
async function killedOnFullDisk(ballastBytes: number, freeBytes: number): Promise<CrashFs> {
  const fs = crashFs()
  const storage = await opened(fs, { ballastBytes })
  await storage.group('g', ALGORITHM).write({ seq: 1, append: [entry(1, 100)] })
  await settled()
  for (const name of fs.readdir('/data/log'))
    if (name.endsWith('.tmp')) fs.unlink(`/data/log/${name}`)
  fs.freeBytes = freeBytes
  fs.endProcess()
  return fs
}

it.each([
  ['the space of the ballast file', SEGMENT, 0],
  ['the remaining free space', 0, 9000],
])(
  'a storage starts after a crash on a full disk by using %s',
  async (_with, ballastBytes, freeBytes) => {
    const fs = await killedOnFullDisk(ballastBytes, freeBytes)
    const again = await opened(fs, { ballastBytes })
    expect((await again.group('g', ALGORITHM).load()).lastIndex).toBe(1)
    expect(segmentCount(fs)).toBe(2)
    await again.close()
  },
)

it('startup deletes the ballast file if the disk has no space to rename a segment', async () => {
  const fs = await killedOnFullDisk(SEGMENT, SEGMENT)
  let hasReserve = true
  fs.hook = ({ name, path }) => {
    if (name === 'unlink' && path === '/data/ballast') hasReserve = false
    if (name === 'rename' && hasReserve) throw failure('ENOSPC')
  }
  const again = await opened(fs)
  expect((await again.group('g', ALGORITHM).load()).lastIndex).toBe(1)
  await again.close()
})

describe('on a full disk, a restarted storage', () => {
  const LAST_SEGMENT = '/data/log/0000000003.seg'
  /** Where the frame of entry 27 is in it. */
  const FRAME_27 = 4096 + 2 * FRAME_BYTES

  function full(fs: CrashFs, freeBytes = 0): CrashFs {
    for (const name of fs.readdir('/data/log'))
      if (name.endsWith('.tmp')) fs.unlink(`/data/log/${name}`)
    fs.freeBytes = freeBytes
    return fs
  }

  /** The power has failed after entry 26, during the write of two more; the second of those is whole. */
  async function torn(): Promise<CrashFs> {
    const host = await storeWith(26)
    const resume = host.stall()
    const writes = [27, 28].map((index) => host.write({ append: [entry(index)] }))
    resume()
    await Promise.all(writes)
    const fs = host.crashed()
    overwrite(fs, LAST_SEGMENT, new Uint8Array(8), FRAME_27 + 512)
    return fs
  }

  async function lastIndexIn(fs: CrashFs): Promise<number> {
    return (await (await store({}, full(fs))).log.load()).lastIndex
  }

  it.each([
    ['was complete', 0, async () => (await storeWith(26)).crashed()],
    ['was torn', 0, torn],
    ['was torn and only a very small segment fits on the disk', 5500, torn],
  ])(
    'can save a vote and compact if the last write before the crash %s',
    async (_, freeBytes, crashed) => {
      const host = await store({}, full(await crashed(), freeBytes))
      expect((await host.log.load()).lastIndex).toBe(26)
      await host.write({ hardState: Uint8Array.of(1) })
      host.fs.freeBytes += 500
      await host.write({ snapshot: await snapshotAt(host.log, 26), compactTo: 26 })
      await host.append(27, 40)
      expect(await lastIndexIn(host.crashed())).toBe(40)
    },
  )

  it('can save a vote and compact even if the previous start failed while removing a torn write', async () => {
    const fs = full(await torn())
    failing(fs, 'sync', 'EIO', /3\.seg$/)
    await expect(store({}, fs)).rejects.toThrow('EIO')
    fs.hook = undefined
    const host = await store({}, fs)
    await host.write({ hardState: Uint8Array.of(1) })
    await host.write({ snapshot: await snapshotAt(host.log, 26), compactTo: 26 })
    await host.append(27, 40)
    expect(await lastIndexIn(host.crashed())).toBe(40)
  })

  it('can save a vote and compact even if the previous start only partly zeroed a torn write', async () => {
    const fs = full(await torn())
    failing(fs, 'sync', 'EIO', /3\.seg$/)
    await expect(store({}, fs)).rejects.toThrow('EIO')
    fs.hook = undefined
    overwrite(fs, LAST_SEGMENT, new Uint8Array(104), FRAME_27)
    const host = await store({}, fs)
    await host.write({ hardState: Uint8Array.of(1) })
    await host.write({ snapshot: await snapshotAt(host.log, 26), compactTo: 26 })
    await host.append(27, 40)
    expect(await lastIndexIn(host.crashed())).toBe(40)
  })

  it('zeroes the segment from a torn write onwards', async () => {
    const host = await store({}, full(await torn()))
    expect(host.storage.recovery).toMatchObject({ tail: 'torn', tailAmbiguous: true })
    const rest = contentOf(host.crashed(), LAST_SEGMENT).subarray(FRAME_27)
    expect([rest.length, rest.some((byte) => byte !== 0)]).toEqual([SEGMENT - FRAME_27, false])
  })

  it('syncs an entry whose sync failed before the restart', async () => {
    const { fs, log } = await storeWith(26)
    failing(fs, 'datasync', 'EIO')
    await expect(log.write({ seq: 27, append: [entry(27)] })).rejects.toThrow('EIO')
    fs.hook = undefined
    fs.endProcess()
    expect(await lastIndexIn(fs)).toBe(27)
    expect(await lastIndexIn(fs.afterCrash([]))).toBe(27)
  })

  it('loses no acknowledged entry if the power fails again during the start', async () => {
    const fs = full(await torn())
    const random = createRandom(1)
    const states: CrashFs[] = []
    fs.hook = ({ name }) => {
      if (name !== 'sync' && name !== 'datasync') return
      for (let draw = 0; draw < 4; draw++)
        states.push(fs.afterCrash(fs.effects.filter(() => random.below(2) === 0)))
    }
    await store({}, fs)
    for (const state of states) expect(await lastIndexIn(state)).toBe(26)
  })
})
