// Fails the k-th file system call of each kind, for every k. Acknowledged writes survive, every error has a code, and
// writes continue after a full disk.
import { createRandom, isQuorateError } from '@quorate/core'
import type { Clock, Entry, LogStorage, WriteBatch } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs, FsCall } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { opened, segmentCount, settled, snapshotAt } from '../support/samples.ts'
import { codeOf, failing, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

const ALGORITHM = { name: 'test', format: 1 }
const ENTRIES = 24
const KINDS: readonly FsCall['name'][] = [
  'open',
  'writev',
  'read',
  'datasync',
  'sync',
  'truncate',
  'rename',
  'unlink',
  'mkdir',
  'syncDir',
  'readdir',
  'statfs',
  'size',
  'lock',
  'close',
]
const MEMBERSHIP = {
  version: 1,
  voters: ['a'],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

/** A clock whose timers fire as soon as pending promises have settled. */
class HurriedClock extends ManualClock {
  override setTimer = (_delayMs: number, callback: () => void): { cancel(): void } => {
    const immediate = setImmediate(callback)
    return { cancel: () => clearImmediate(immediate) }
  }
}

function entry(index: number): Entry {
  return { index, epoch: 1, kind: 'command', payload: new Uint8Array(1900).fill(index) }
}

interface Outcome {
  /** The last entry that was acknowledged. */
  readonly acked: number
  /** How many writes were refused for want of space, and written in the end. */
  readonly refused: number
  /** The code of the error that ended it. */
  readonly code: string | undefined
}

/** Runs a fixed script until a permanent failure, and retries writes that a full disk refuses. */
async function script(
  fs: CrashFs,
  clock: Clock = new HurriedClock(queueMicrotask),
): Promise<Outcome> {
  const storage = storageOver(fs, createRandom(1))
  const seen = { acked: 0, refused: 0 }
  try {
    await storage.open(contextWith(clock))
    const log = storage.group('g', ALGORITHM)
    for (let index = 1; index <= ENTRIES; index += 2) {
      // Two at a time: one sync carries both, and a full disk may take the first and not the second.
      const batches = [index, index + 1].map((at) => ({
        seq: at,
        append: [entry(at)],
        hardState: at % 8 === 0 ? Uint8Array.of(at) : undefined,
      }))
      await writeAgain(log, batches, seen)
      if (index === 11) {
        await takeSnapshot(log).catch((error: unknown) => {
          if (!isQuorateError(error, 'NO_SPACE')) throw error
        })
      }
    }
    await storage.close()
    return { ...seen, code: undefined }
  } catch (error) {
    if (!isQuorateError(error)) throw error
    await storage.close().catch((closing: unknown) => {
      if (!isQuorateError(closing) && !(closing instanceof Error && 'code' in closing))
        throw closing
    })
    return { ...seen, code: error.code }
  }
}

async function takeSnapshot(log: LogStorage): Promise<void> {
  const writer = await log.snapshotWriter({ index: 10, epoch: 1, membership: MEMBERSHIP })
  try {
    await writer.write(new Uint8Array(3000))
    await writer.finish()
  } finally {
    await writer.close()
  }
}

/** Writes batches at once, and those that were refused again, in order, as a replica does. */
async function writeAgain(
  log: LogStorage,
  batches: readonly WriteBatch[],
  seen: { acked: number; refused: number },
): Promise<void> {
  let left = batches
  for (let round = 0; left.length > 0; round++) {
    if (round > 100) throw new Error('a batch is refused again and again')
    const outcomes = await Promise.allSettled(left.map((batch) => log.write(batch)))
    const first = outcomes.findIndex(({ status }) => status === 'rejected')
    const done = first < 0 ? left.length : first
    seen.acked += done
    left = left.slice(done)
    for (const outcome of outcomes.slice(done)) {
      // No batch after a refused batch may be accepted.
      if (outcome.status === 'fulfilled') throw new Error('a batch was taken out of turn')
      if (!isQuorateError(outcome.reason, 'NO_SPACE')) throw outcome.reason
      seen.refused++
    }
  }
}

/** Returns the last index at the next start; throws if an entry differs from what was written. */
async function kept(fs: CrashFs): Promise<number> {
  fs.hook = undefined
  fs.freeBytes = 1e12
  fs.endProcess()
  const storage = storageOver(fs, createRandom(2))
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const { lastIndex, tail, hardState } = await storage.group('g', ALGORITHM).load()
  expect(tail.length).toBe(lastIndex)
  for (const [at, { index, epoch, kind, payload }] of tail.entries()) {
    const whole = payload.length === 1900 && payload.every((byte) => byte === index)
    if (index !== at + 1 || epoch !== 1 || kind !== 'command' || !whole)
      throw new Error(`entry ${at + 1} is another one`)
  }
  expect(hardState?.[0] ?? 0).toBe(lastIndex - (lastIndex % 8))
  await storage.close()
  return lastIndex
}

async function callsOf(run: (fs: CrashFs) => Promise<unknown>, kind: FsCall['name']) {
  const fs = crashFs()
  let calls = 0
  fs.hook = ({ name }) => {
    if (name === kind) calls++
  }
  await run(fs)
  return calls
}

/** Expects that all acknowledged entries survive a kill and a power failure. */
async function expectKept(fs: CrashFs, acked: number, where: string): Promise<void> {
  // The power goes as well, with everything that was not synced.
  const afterPower = fs.afterCrash([])
  expect(await kept(afterPower), `after a power cut: ${where}`).toBeGreaterThanOrEqual(acked)
  expect(await kept(fs), `after the process ended: ${where}`).toBeGreaterThanOrEqual(acked)
}

function failure(code: string): Error {
  return Object.assign(new Error(code), { code })
}

describe('after an I/O error (EIO),', () => {
  it.each(KINDS)('no acknowledged write is lost, whichever %s call fails', async (kind) => {
    const calls = await callsOf(script, kind)
    for (let k = 1; k <= calls; k++) {
      for (const lasting of k % 3 === 0 ? [false, true] : [false]) {
        const fs = crashFs()
        let seen = 0
        fs.hook = ({ name }) => {
          if (name === kind && (++seen === k || (lasting && seen > k))) throw failure('EIO')
          return undefined
        }
        const { acked, code } = await script(fs)
        const where = `${kind} ${k}${lasting ? ' and later' : ''}`
        expect([undefined, 'STORAGE_FAILED', 'STORAGE_CORRUPT'], `${where}`).toContain(code)
        await expectKept(fs, acked, where)
      }
    }
  })
})

describe('on a full disk (ENOSPC),', () => {
  const opening = async (fs: CrashFs): Promise<void> => {
    const storage = storageOver(fs, createRandom(1))
    await storage.open(contextWith(new ManualClock(queueMicrotask)))
  }

  it.each(KINDS)('no acknowledged write is lost, whichever %s call fails', async (kind) => {
    const [calls, atOpen] = [await callsOf(script, kind), await callsOf(opening, kind)]
    let refused = 0
    for (let k = 1; k <= calls; k++) {
      for (const times of [1, 5]) {
        const fs = crashFs()
        let seen = 0
        fs.hook = ({ name }) => {
          if (name === kind && ++seen >= k && seen < k + times) throw failure('ENOSPC')
          return undefined
        }
        const outcome = await script(fs)
        const where = `${kind} ${k}, ${times} times: ${JSON.stringify(outcome)}`
        refused += outcome.refused
        // A failed sync stops the storage, whatever its error. Other calls are retried.
        const ends = k <= atOpen || ['datasync', 'sync', 'syncDir'].includes(kind)
        if (!ends && kind !== 'read' && outcome.acked < ENTRIES) throw new Error(where)
        if (kind === 'datasync' && k > atOpen && outcome.code !== 'STORAGE_FAILED')
          throw new Error(where)
        await expectKept(fs, outcome.acked, where)
      }
    }
    expect(refused, 'writes that were refused').toBeGreaterThanOrEqual(kind === 'writev' ? 20 : 0)
  })
})

describe('a short write', () => {
  it.each([
    ['fails with EIO', 'EIO'],
    ['fails with ENOSPC', 'ENOSPC'],
    ['succeeds', undefined],
  ] as const)('loses no acknowledged data if the next write call %s', async (_, then) => {
    const calls = await callsOf(script, 'writev')
    for (let k = 1; k <= calls; k++) {
      for (const bytes of [5, 2000]) {
        const fs = crashFs()
        let seen = 0
        fs.hook = ({ name }) => {
          if (name !== 'writev' || ++seen < k) return undefined
          if (seen === k) return bytes
          if (seen === k + 1 && then !== undefined) throw failure(then)
          return undefined
        }
        const { acked } = await script(fs)
        if (then === undefined && acked < ENTRIES) throw new Error(`writev ${k}: ${acked}`)
        await expectKept(fs, acked, `writev ${k}, ${bytes} bytes`)
      }
    }
  })
})

it('a storage closes all its files even after a sync has failed during a segment switch', async () => {
  const fs = crashFs()
  const storage = await opened(fs)
  const log = storage.group('g', ALGORITHM)
  const payload = new Uint8Array(9000)
  const write = (index: number): Promise<void> =>
    log.write({ seq: index, append: [{ index, epoch: 1, kind: 'command', payload }] })
  await write(1)
  fs.hook = ({ name, path }) => {
    if (name === 'datasync' && path.includes('0000000001.seg')) throw failure('EIO')
  }
  await expect(write(2)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  await storage.close()
  expect(fs.openFiles).toBe(0)
})

describe('a storage that has run out of file descriptors', () => {
  it.each(['open', 'syncDir'] as const)(
    'delays the switch to a new segment until %s succeeds again',
    async (call) => {
      const host = await storeWith(1)
      failing(host.fs, call, 'EMFILE')
      const written = host.append(2, 40).catch((error: unknown) => error)
      await settled()
      await host.clock.pass(3000)
      expect(host.storage.awaitsResources).toBe(true)
      host.fs.hook = undefined
      await host.clock.pass(1000)
      expect(await written).toBe(host)
      expect(host.logged('warn', /descriptor/)).not.toEqual([])
      const storage = await opened(host.crashed())
      expect(await storage.group('g', ALGORITHM).load()).toMatchObject({ lastIndex: 40 })
      await Promise.all([storage.close(), host.storage.close()])
    },
  )

  // The server of a FUSE file system reports its own lack in any call.
  it.each([
    ['writev', 'written'],
    ['rename', 'written'],
    ['datasync', 'STORAGE_FAILED'],
  ] as const)(
    'keeps the log intact if %s fails on the preallocated next segment',
    async (call, outcome) => {
      const host = await storeWith(5)
      failing(host.fs, call, 'EMFILE', /spare/)
      const written = codeOf(
        host.write({ append: [{ ...entry(6), payload: new Uint8Array(8000) }] }),
      )
      await settled()
      host.fs.hook = undefined
      await host.clock.pass(1000)
      expect(await written).toBe(outcome)
      const storage = await opened(host.crashed())
      const { lastIndex } = await storage.group('g', ALGORITHM).load()
      expect(lastIndex).toBe(outcome === 'written' ? 6 : 5)
      await Promise.all([storage.close(), host.storage.close()])
    },
  )

  it('creates the next segment on a full disk once descriptors are available again', async () => {
    const host = await storeWith(1, { ballastBytes: 32_768 })
    host.fs.freeBytes = 0
    host.fs.hook = ({ name }) => {
      if (name === 'open' && host.fs.freeBytes > 16_384) throw failure('EMFILE')
    }
    const written = host.append(2, 35).catch((error: unknown) => error)
    await settled()
    await host.clock.pass(3000)
    host.fs.hook = undefined
    await host.clock.pass(1000)
    expect(await written).toBe(host)
    expect(host.logged('warn', /descriptor/)).not.toEqual([])
    const storage = await opened(await host.closed())
    expect(await storage.group('g', ALGORITHM).load()).toMatchObject({ lastIndex: 35 })
    await storage.close()
  })

  it('still records a finished snapshot in the log', async () => {
    const host = await storeWith(2)
    const snapshot = await snapshotAt(host.log, 2)
    failing(host.fs, 'readdir', 'EMFILE')
    await host.write({ snapshot, compactTo: 2 })
    host.fs.hook = undefined
    const storage = await opened(await host.closed())
    expect(await storage.group('g', ALGORITHM).load()).toMatchObject({ snapshot })
    await storage.close()
  })

  it('removes old segments once descriptors are available again', async () => {
    const host = await storeWith(40)
    await host.write({ snapshot: await snapshotAt(host.log, 40), compactTo: 40 })
    failing(host.fs, 'syncDir', 'ENFILE')
    await host.clock.pass(3000)
    host.fs.hook = undefined
    await host.clock.pass(1000)
    await host.append(41, 41)
    expect(segmentCount(host.fs)).toBe(1)
    await host.storage.close()
  })

  it.each(['open', 'syncDir'] as const)(
    'can be closed while a write is waiting to retry a failed %s call',
    async (call) => {
      const host = await storeWith(1)
      failing(host.fs, call, 'EMFILE')
      const written = host.append(2, 40).catch((error: unknown) => error)
      await settled()
      await host.storage.close()
      expect(await written).toMatchObject({ code: 'STORAGE_FAILED' })
      expect(host.fs.openFiles).toBe(0)
      host.fs.hook = undefined
      await (await opened(host.fs)).close()
    },
  )
})
