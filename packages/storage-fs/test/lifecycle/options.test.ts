// Each option: its default, its bounds, and its effect on both sides of the boundary that it sets.
import { crashFs } from '@quorate/sim'
import { fsStorage } from '@quorate/storage-fs'
import type { FsStorageOptions } from '@quorate/storage-fs'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, it } from 'vitest'
import { createFsStorage } from '../../src/fs-storage.ts'
import { resolveOptions } from '../../src/options.ts'
import { pacedPipe } from '../../src/pipe/paced-pipe.ts'
import { fsStorageOn } from '../../src/platform.ts'
import { contextWith } from '../support/crash-run.ts'
import { ALGORITHM, entry, settled, snapshotAt } from '../support/samples.ts'
import {
  FIRST_SEGMENT,
  Store,
  callsOf,
  contentOf,
  damage,
  store,
  storeWith,
} from '../support/stores.ts'

const invalid = (name: string): unknown =>
  expect.objectContaining({ code: 'INVALID_OPTIONS', message: expect.stringContaining(name) })

describe('option values', () => {
  it('have the documented defaults', () => {
    expect(resolveOptions({})).toEqual({
      segmentBytes: 33_554_432,
      onDamage: 'halt',
      lowWaterBytes: 134_217_728,
      ballastBytes: 33_554_432,
      scrubBytesPerSecond: 262_144,
      strictTail: false,
      markerIdleMs: 50,
      ringBytes: 16_777_216,
      lock: true,
    })
    expect(resolveOptions({ segmentBytes: 20_000 })).toMatchObject({
      lowWaterBytes: 80_000,
      ballastBytes: 20_000,
    })
  })

  it.each([
    ['segmentBytes', 16_384, 1_073_741_824],
    ['lowWaterBytes', 0, Number.MAX_SAFE_INTEGER],
    ['ballastBytes', 0, 1_099_511_627_776],
    ['scrubBytesPerSecond', 0, 1_073_741_824],
    ['markerIdleMs', 0, 86_400_000],
    ['ringBytes', 4096, 1_073_741_824],
  ] as const)('for %s must be integers from %d to %d', (name, min, max) => {
    for (const value of [min, max]) expect(resolveOptions({ [name]: value })[name]).toBe(value)
    for (const value of [min - 1, max + 1, min + 0.5, Number.NaN, String(min)])
      expect(() => fsStorage('unused', { [name]: value })).toThrow(invalid(name))
  })

  it.each([
    ['an unknown onDamage mode', 'onDamage', 'ignore'],
    ['a string for strictTail', 'strictTail', 'false'],
    ['a number for lock', 'lock', 0],
    ['an unknown option', 'segmentSize', 65_536],
  ])('are refused with INVALID_OPTIONS if they include %s', (_, name, value) => {
    expect(() => fsStorage('unused', { [name]: value })).toThrow(invalid(name))
  })
})

describe('segmentBytes', () => {
  it('is the size of each new segment, also after a restart with another value', async () => {
    const first = await storeWith(17, { segmentBytes: 20_000 })
    const second = await store({ segmentBytes: 30_000 }, await first.closed())
    await second.append(18, 34)
    const sizes = [1, 2, 3].map((seq) => contentOf(second.fs, `/data/log/000000000${seq}.seg`))
    expect(sizes.map(({ length }) => length)).toEqual([20_000, 20_000, 30_000])
    expect(await second.log.read({ first: 1, last: 34, bytesMax: 1e6 })).toHaveLength(34)
  })

  it('also applies to a file system that the caller supplies', async () => {
    const fs = crashFs()
    const steps = new Set<string>()
    const pace = async (step: string): Promise<void> => void steps.add(step)
    const platform = { fs, pace, newStore: () => new Uint8Array(16).fill(0xab) }
    const options = { segmentBytes: 20_000, ringBytes: 4096 }
    await using storage = fsStorageOn(platform, '/data', options)
    await storage.open(contextWith(new ManualClock(queueMicrotask)))
    await settled()
    expect(contentOf(fs, FIRST_SEGMENT)).toHaveLength(20_000)
    expect(contentOf(fs, '/data/ballast')).toHaveLength(20_000)
    expect(storage.identity()).toEqual({ store: 'ab'.repeat(16), epoch: 1 })
    expect(steps).toEqual(new Set(['write', 'sync', 'name']))
  })
})

it('batches of any size are written in order through a write buffer of ringBytes', async () => {
  const fs = crashFs()
  const sizes: number[] = []
  const pipe = (bytes: number) => (sizes.push(bytes), pacedPipe(fs, bytes, async () => {}))
  const options = { segmentBytes: 65_536, ringBytes: 5000 }
  const storage = createFsStorage('/data', options, {
    fs,
    pipe,
    newStore: () => new Uint8Array(16),
  })
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const log = storage.group('g', ALGORITHM)
  const entries = [900, 4920, 4921, 8, 2000, 2000, 2000, 70_000, 8].map((bytes, at) =>
    entry(at + 1, bytes),
  )
  const order: number[] = []
  await Promise.all(
    entries.map((one) =>
      log.write({ seq: one.index, append: [one] }).then(() => order.push(one.index)),
    ),
  )
  expect([sizes, order]).toEqual([[5000], [1, 2, 3, 4, 5, 6, 7, 8, 9]])
  const { tail } = await (await store({}, fs.afterCrash([]))).log.load()
  expect(tail.map(({ payload }) => payload.length)).toEqual(entries.map((e) => e.payload.length))
})

describe('markerIdleMs', () => {
  /** What a start does if the power fails now and the last entry is damaged. */
  function verdict(from: Store, last: number): Promise<unknown> {
    const fs = from.crashed()
    damage(fs, 'entry', last)
    return store({}, fs).then(
      ({ storage }) => storage.recovery?.tail,
      (error: { code: string }) => error.code,
    )
  }

  it('is the idle time after which the meta file records the last write as durable', async () => {
    const one = await storeWith(1, { markerIdleMs: 200 })
    await one.clock.pass(150)
    await one.append(2, 2)
    await one.clock.pass(199)
    expect(await verdict(one, 2)).toBe('torn')
    await one.clock.pass(1)
    expect(await verdict(one, 2)).toBe('STORAGE_CORRUPT')
  })

  it('causes only one sync, however long the log stays idle', async () => {
    const { fs, clock } = await storeWith(1)
    const syncs = callsOf(fs, 'datasync')
    await clock.pass(60_000)
    expect([syncs, clock.pending]).toEqual([['/data/meta'], 0])
  })
})

describe('strictTail', () => {
  it('refuses to open a log that ends in a torn write', async () => {
    const fs = (await storeWith(3)).crashed()
    const position = damage(fs, 'entry', 3) - 48
    const refusal = { code: 'STORAGE_CORRUPT', details: { position } }
    await expect(store({ strictTail: true }, fs)).rejects.toMatchObject(refusal)
    await expect(store({ strictTail: true }, fs)).rejects.toMatchObject(refusal)
    expect((await (await store({}, fs)).log.load()).lastIndex).toBe(2)
  })

  it('accepts a log after a crash that left only complete writes', async () => {
    const { log } = await store({ strictTail: true }, (await storeWith(3)).crashed())
    expect((await log.load()).lastIndex).toBe(3)
  })
})

it.each([
  ['fails the startup by default', undefined, false],
  ['fails the startup if onDamage is "halt"', 'halt', false],
  ['is reported but does not fail the startup if onDamage is "repair"', 'repair', true],
] as const)('a damaged entry %s', async (_, onDamage, faultyRanges) => {
  const fs = await (await storeWith(3)).closed()
  const position = damage(fs, 'entry', 2)
  const one = new Store({ onDamage }, fs)
  expect(one.storage.supports).toEqual({ durable: true, snapshotResume: true, faultyRanges })
  const outcome = await one.open().then(
    ({ storage }) => storage.faults,
    (error: unknown) => error,
  )
  expect(outcome).toMatchObject(
    faultyRanges
      ? [{ group: 'g', first: 2, last: 2 }]
      : { code: 'STORAGE_CORRUPT', details: { position } },
  )
})

it.each([
  ['locks its directory by default', undefined, ['/data/LOCK']],
  ['does not lock its directory if the lock option is false', false, []],
])('the storage %s', async (_, lock, expected) => {
  const fs = crashFs()
  const locks = callsOf(fs, 'lock')
  await store({ lock }, fs)
  expect(locks).toEqual(expected)
})

function storeWithFree(freeBytes: number, options: FsStorageOptions): Promise<Store> {
  const fs = crashFs()
  fs.statfs = () => ({ freeBytes, totalBytes: 1e9 })
  return store(options, fs)
}

it.each([
  ['false if the free space at startup equals', 50_000, false],
  ['true if the free space at startup is below', 49_999, true],
])('spaceLow is %s lowWaterBytes', async (_, freeBytes, isLow) => {
  const { storage } = await storeWithFree(freeBytes, { lowWaterBytes: 50_000 })
  expect(storage.spaceLow).toBe(isLow)
})

it.each([
  ['is created if just enough space stays free', 30_000, 30_000 + 50_000 + 16_384, [30_000]],
  ['is not created if too little space would stay free', 30_000, 30_000 + 50_000 + 16_383, []],
  ['is not created if ballastBytes is 0', 0, 1e9, []],
])('the ballast file (reserved disk space) %s', async (_, ballastBytes, freeBytes, sizes) => {
  const { fs } = await storeWithFree(freeBytes, { ballastBytes, lowWaterBytes: 50_000 })
  const names = fs.readdir('/data').filter((name) => name.startsWith('ballast'))
  const durable = fs.afterCrash([])
  expect(names.map((name) => contentOf(durable, `/data/${name}`).length)).toEqual(sizes)
})

it('scrubBytesPerSecond sets the interval between the reads of the scrubber', async () => {
  const chunk = 262_144
  const one = await storeWith(1, { scrubBytesPerSecond: 2 * chunk })
  await one.write({ snapshot: await snapshotAt(one.log, 1, 3 * chunk) })
  const chunks: number[] = []
  for (const ms of [499, 1, 499, 2, 498, 2]) {
    await one.clock.pass(ms)
    chunks.push(one.watch.sum('quorate_storage_scrubbed_bytes_total') / (chunk + 8))
  }
  expect(chunks).toEqual([0, 1, 1, 2, 2, 3])
})
