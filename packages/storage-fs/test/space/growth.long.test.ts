// With default options, segments and the ballast start small and grow, and a full disk is survivable at each step.
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { entry, failure, settled, snapshotAt } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { codeOf, store, underQuota } from '../support/stores.ts'

beforeEach(forbidAssertions)

const MIB = 2 ** 20
const DEFAULTS = { segmentBytes: undefined, ballastBytes: undefined, lowWaterBytes: undefined }
/** Four of these fill the first segment. */
const ENTRY_BYTES = 240_000

function disk(freeBytes = 1e10): CrashFs {
  return Object.assign(crashFs(), { freeBytes, tracks: false })
}

/** The sizes of the files, in MiB. */
function sizes(fs: CrashFs): Record<'segments' | 'spare' | 'ballast', number[]> {
  const matching = (folder: string, pattern: RegExp): number[] =>
    fs
      .readdir(folder)
      .filter((name) => pattern.test(name))
      .toSorted()
      .map((name) => {
        const file = fs.open(`${folder}/${name}`, 'r')
        const bytes = file.size()
        file.close()
        return bytes / MIB
      })
  return {
    segments: matching('/data/log', /\.seg$/),
    spare: matching('/data/log', /^spare/),
    ballast: matching('/data', /^ballast/),
  }
}

async function append(to: Store, first: number, last: number, bytes = ENTRY_BYTES): Promise<void> {
  for (let index = first; index <= last; index++) {
    await to.write({ append: [entry(index, bytes)] })
    await settled()
  }
}

it('a new store preallocates only 3 MiB, and later segments grow to full size', async () => {
  const growing = await store(DEFAULTS, disk())
  expect(sizes(growing.fs)).toEqual({ segments: [1], spare: [1], ballast: [1] })
  await append(growing, 1, 80)
  expect(sizes(growing.fs)).toEqual({
    segments: [1, 1, 1, 2, 4, 8, 16],
    spare: [32],
    ballast: [32],
  })
  await growing.storage.close()
  growing.fs.freeBytes = 16 * MIB
  expect(sizes((await store(DEFAULTS, growing.fs)).fs).spare).toEqual([16])
})

it('restarts and crashes do not enlarge a small store', async () => {
  let small = await store(DEFAULTS)
  for (let index = 1; index <= 4; index++) {
    await small.append(index, index)
    small = await store(DEFAULTS, index === 2 ? await small.closed() : small.crashed())
  }
  const { segments, spare, ballast } = sizes(small.fs)
  expect([segments.at(-1), spare, ballast]).toEqual([1, [1], [1]])
})

it('segments grow even if every write is too large for the first preallocated segment', async () => {
  const growing = await store(DEFAULTS, disk())
  await append(growing, 1, 4, 1.5 * MIB)
  expect(sizes(growing.fs).segments.at(-1)).toBe(4)
  expect(sizes(growing.fs).spare).toEqual([8])
})

it('an explicit segmentBytes disables the gradual growth of segments', async () => {
  const { fs } = await store({ ...DEFAULTS, segmentBytes: 2 * MIB }, disk())
  expect(sizes(fs)).toEqual({ segments: [2], spare: [2], ballast: [2] })
})

it('the ballast file reaches its full size before disk space runs low', async () => {
  const small = await store(DEFAULTS, disk())
  await small.append(1, 1)
  await small.write({ snapshot: await snapshotAt(small.log, 1, 1.5 * MIB) })
  const ballastWith = async (freeBytes: number): Promise<number[]> => {
    small.fs.freeBytes = freeBytes
    small.storage.space?.measure()
    await settled()
    return sizes(small.fs).ballast
  }
  expect(await ballastWith(600 * MIB)).toEqual([4])
  expect(await ballastWith(500 * MIB)).toEqual([32])
})

it('the ballast file has a temporary name until it reaches its full size', async () => {
  const fs = await (await store(DEFAULTS)).closed()
  const names = (): string[] => fs.readdir('/data').filter((name) => name.startsWith('ballast'))
  Object.assign(fs, { freeBytes: 8 * MIB, tracks: false })
  const { storage } = await store(DEFAULTS, fs)
  expect(names()).toEqual(['ballast-small.tmp'])
  fs.freeBytes = 500 * MIB
  storage.space?.measure()
  await settled()
  expect(names()).toEqual(['ballast'])
})

it('a store can still compact its log after another program has gradually filled the volume', async () => {
  const full = await store(DEFAULTS, disk())
  full.fs.freeBytes = 180 * MIB
  full.storage.space?.measure()
  await append(full, 1, 20)
  full.fs.freeBytes = 0
  await full.write({ snapshot: await snapshotAt(full.log, 20, 20 * ENTRY_BYTES), compactTo: 20 })
  expect(await codeOf(append(full, 21, 21))).toBe('written')
})

it('a new store can restart after its disk has suddenly filled up', async () => {
  const full = await store(DEFAULTS)
  full.fs.freeBytes = 0
  let next = 1
  while ((await codeOf(append(full, next, next))) === 'written') next++
  const fs = Object.assign(full.crashed(), { freeBytes: 0, tracks: false })
  const restarted = await store(DEFAULTS, fs)
  expect((await restarted.log.load()).lastIndex).toBe(next - 1)
  expect(await codeOf(restarted.write({ hardState: Uint8Array.of(1) }))).toBe('written')
  fs.freeBytes = 1e10
  restarted.storage.space?.measure()
  await append(restarted, next, next)
  expect(sizes(fs).ballast).toEqual([8])
})

it('if the ballast file cannot be enlarged, segments do not grow beyond its size', async () => {
  const growing = await store(DEFAULTS, disk())
  growing.fs.hook = ({ name, path }) => {
    if (name === 'rename' && path.includes('ballast')) throw failure('ENOSPC')
  }
  await append(growing, 1, 13)
  expect(sizes(growing.fs)).toEqual({ segments: [1, 1, 1, 1], spare: [1], ballast: [1] })
})

it.for(
  [1, 5, 9, 13].flatMap((last) =>
    [false, true].map((isQuota) => [isQuota ? 'quota' : 'disk', last, isQuota] as const),
  ),
)(
  'a regularly compacted log stays writable if the %s fills up after entry %d',
  async ([, last, isQuota]) => {
    const full = await store(DEFAULTS, disk())
    await append(full, 1, last)
    full.fs.freeBytes = 0
    if (isQuota) underQuota(full.fs)
    // Passes through all preallocated space more than once.
    for (let index = last + 1; index <= 16 + 5 * last; index++) {
      await append(full, index, index)
      await full.write({ snapshot: await snapshotAt(full.log, index), compactTo: index })
    }
    expect(await codeOf(full.write({ hardState: Uint8Array.of(1) }))).toBe('written')
  },
)

it('after a power failure during segment growth, the store starts and accepts votes on a full disk', async () => {
  const growing = await store(DEFAULTS)
  const crashes: { fs: CrashFs; acknowledged: number }[] = []
  let acknowledged = 0
  growing.fs.hook = ({ name }) => {
    if (name !== 'rename' && name !== 'syncDir') return
    for (const effects of [[], growing.fs.effects])
      crashes.push({ fs: growing.fs.afterCrash(effects), acknowledged })
  }
  for (let index = 1; index <= 9; index++) {
    await growing.write({ append: [entry(index, ENTRY_BYTES)] })
    acknowledged = index
    await settled()
  }
  expect(sizes(growing.fs)).toMatchObject({ spare: [2], ballast: [4] })
  for (const crash of crashes) {
    expect(crash.fs.readdir('/data')).toContain('ballast-small.tmp')
    crash.fs.freeBytes = 0
    const restarted = await store(DEFAULTS, crash.fs)
    expect((await restarted.log.load()).lastIndex).toBeGreaterThanOrEqual(crash.acknowledged)
    expect(await codeOf(restarted.write({ hardState: Uint8Array.of(1) }))).toBe('written')
  }
})
