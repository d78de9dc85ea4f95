// Tests that need real files and threads: the worker pipe, paths, and the locks and errors of the offline tools.
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { createRandom } from '@quorate/core'
import { dumpStore, fsStorage, repairStore, salvageStore, verifyStore } from '@quorate/storage-fs'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { nodeFs } from '../../src/node-fs.ts'
import { RingSpace } from '../../src/pipe/ring.ts'
import { workerPipe } from '../../src/pipe/worker-pipe.ts'
import { contextWith } from '../support/crash-run.ts'
import { ALGORITHM, entry, failure } from '../support/samples.ts'
import { Watch } from '../support/watch.ts'

let root: string
let directory: string
const watch = new Watch()
const random = createRandom(5)
const entries = Array.from({ length: 200 }, (_, at) =>
  entry(at + 1, at % 50 === 9 ? 5000 : random.below(1500)),
)

// The ring has room for a few of the frames, and for some not at all.
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'quorate-system-'))
  directory = join(root, 'above', 'data')
  await using storage = fsStorage(directory, { segmentBytes: 65_536, ringBytes: 4096 })
  await storage.open({ ...contextWith(new ManualClock(queueMicrotask)), metrics: watch.metrics })
  const log = storage.group('g', ALGORITHM)
  await Promise.all(entries.map((one) => log.write({ seq: one.index, append: [one] })))
})
afterEach(() => void vi.restoreAllMocks())
afterAll(() => rmSync(root, { recursive: true, force: true }))

it('the writer thread writes and counts each frame once, even with a small ring buffer', async () => {
  await using storage = fsStorage(relative(process.cwd(), directory), { segmentBytes: 65_536 })
  expect(storage.directory).toBe(directory)
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const { tail } = await storage.group('g', ALGORITHM).load()
  const hex = (all: typeof tail) => all.map(({ payload }) => Buffer.from(payload).toString('hex'))
  expect(hex(tail)).toEqual(hex(entries))
  const bytes = entries.reduce((sum, e) => sum + 80 + Math.ceil(e.payload.length / 8) * 8, 48)
  expect(watch.sum('quorate_storage_written_bytes_total')).toBe(bytes)
  expect(watch.sum('quorate_storage_sync_writes')).toBe(entries.length)
  expect(watch.sum('quorate_storage_sync_seconds')).toBeGreaterThan(0)
})

it('the ring buffer never reserves bytes that are in use, and reuses released bytes', () => {
  const draw = createRandom(1)
  const space = new RingSpace(64)
  const used: { offset: number; end: number; count: number }[] = []
  const wrong: number[] = []
  for (let step = 0; step < 5000; step++) {
    const bytes = 8 * (1 + draw.below(4))
    const offset = space.reserve(bytes)
    if (offset === undefined || draw.below(5) === 0) {
      // One piece of at most half the ring leaves room for a small one.
      if (offset === undefined && used.length <= 1 && bytes === 8) wrong.push(step)
      space.release(used.shift()?.count ?? 0)
      continue
    }
    const end = offset + bytes
    if (end > 64 || used.some((one) => offset < one.end && one.offset < end)) wrong.push(step)
    space.commit()
    used.push({ offset, end, count: space.count })
  }
  expect(wrong).toEqual([])
})

it('the I/O thread reuses the ring buffer from offset 0 once the buffer is empty', async () => {
  const pipe = workerPipe(64)
  const path = join(root, 'ring')
  const [file, readOnly] = [nodeFs.open(path, 'wx+'), nodeFs.open(path, 'r')]
  onTestFinished(() => pipe.close().then(() => void [file, readOnly].map((one) => one.close())))
  const publish = (bytes: number, value: number): number => {
    const at = pipe.reserve(bytes) as number
    pipe.ring.fill(value, at, at + bytes)
    pipe.publish(bytes)
    return at
  }
  const offsets: number[] = []
  const failed = new Promise((resolve) => {
    pipe.start({
      durable(count) {
        if (count === 24) offsets.push(publish(32, 2), publish(24, 3))
        else
          void pipe.run([{ op: 'target', file: readOnly, position: 0 }]).then(() => publish(8, 9))
      },
      full: () => resolve('full'),
      failed: resolve,
    })
  })
  await pipe.run([{ op: 'target', file, position: 0 }])
  publish(24, 1)
  expect(await failed).toMatchObject({ code: 'EBADF' })
  await pipe.run([{ op: 'target', file, position: 80 }])
  await pipe.run([])
  const expected = [24, 32, 24].flatMap((size, at) => Array.from({ length: size }, () => at + 1))
  expect([[...readFileSync(path)], offsets, pipe.durableCount]).toEqual([expected, [0, 32], 80])
})

it('the I/O thread completes an empty background job in the next event loop turn', async () => {
  const pipe = workerPipe(4096)
  onTestFinished(() => pipe.close())
  const order: string[] = []
  const turn = (name: string): Promise<unknown> =>
    new Promise((resolve) => setImmediate(() => resolve(order.push(name))))
  await Promise.all([
    turn('before'),
    pipe.background([]).then(() => order.push('job')),
    turn('after'),
  ])
  expect(order).toEqual(['before', 'job', 'after'])
})

it('the I/O thread runs the steps of a job in order, and stops at the first failure', async () => {
  const pipe = workerPipe(4096)
  const [path, moved] = [join(root, 'file'), join(root, 'moved')]
  const file = nodeFs.open(path, 'wx+')
  onTestFinished(() => pipe.close().then(() => file.close()))
  const into = new Uint8Array(new SharedArrayBuffer(6)).fill(9)
  const size = 1_048_576 + 3
  await pipe.background([
    { op: 'zero', file, from: 0, to: size },
    { op: 'write', file, bytes: Uint8Array.of(1, 2), position: size - 3 },
    { op: 'read', file, into, position: size - 4 },
    { op: 'rename', from: path, to: moved },
  ])
  expect([[...into], readFileSync(moved).length]).toEqual([[0, 1, 2, 0, 0, 0], size])
  const failed = pipe.run([
    { op: 'rename', from: path, to: moved },
    { op: 'unlink', path: moved },
  ])
  await expect(failed).rejects.toMatchObject({ code: 'ENOENT', step: 'rename' })
  expect(readdirSync(root)).toContain('moved')
})

describe.each<[string, (path: string) => Promise<unknown>]>([
  ['verifyStore', (path) => verifyStore(path)],
  ['dumpStore', (path) => dumpStore(path, () => {})],
  ['repairStore', (path) => repairStore(path, { truncateAt: 0 })],
  ['salvageStore', (path) => salvageStore(path, { dryRun: false })],
])('%s', (name, run) => {
  it('refuses a locked directory, and a path that is not a directory', async () => {
    const unlock = await nodeFs.lock(join(directory, 'LOCK'))
    onTestFinished(() => unlock?.())
    await expect(run(directory)).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    const path = join(root, name)
    await expect(run(path)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    writeFileSync(path, '')
    await expect(run(path)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  })

  it('creates no files in a directory that has no store', async () => {
    const path = join(root, `${name}-empty`)
    mkdirSync(path)
    const code = await run(path).catch((error: { code: string }) => error.code)
    expect([code, readdirSync(path)]).toEqual([
      name === 'dumpStore' ? undefined : 'INVALID_ARGUMENT',
      [],
    ])
  })

  it.each([
    ['EIO', 'STORAGE_FAILED', /EIO; .*rebuild this host/],
    ['EACCES', 'STORAGE_FAILED', /EACCES; .*owner/],
    ['ENOSPC', 'NO_SPACE', /ENOSPC; .*free some space/],
  ])('reports %s as %s, and releases the lock', async (system, code, message) => {
    const cause = failure(system)
    vi.spyOn(nodeFs, 'open').mockImplementation(() => {
      throw cause
    })
    const unlock = vi.fn<() => void>()
    vi.spyOn(nodeFs, 'lock').mockResolvedValue(unlock)
    await expect(run(directory)).rejects.toMatchObject({
      name: 'QuorateError',
      code,
      message: expect.stringMatching(message),
      cause,
    })
    expect(unlock).toHaveBeenCalledOnce()
  })
})

it('dumpStore rethrows an error of its callback unchanged', async () => {
  const error = failure('EPIPE')
  const visit = (): void => {
    throw error
  }
  await expect(dumpStore(directory, visit)).rejects.toBe(error)
})
