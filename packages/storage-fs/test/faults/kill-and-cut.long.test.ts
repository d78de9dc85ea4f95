// A killed process leaves files that are readable, but not durable. A second process continues from them, and then the
// power fails. The writes that either process acknowledged must survive.
import { createRandom, isQuorateError } from '@quorate/core'
import type { Entry, Random } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { slotsOf } from '../../src/format/meta-file.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'

beforeEach(forbidAssertions)

const ALGORITHM = { name: 'test', format: 1 }
const ENTRIES = 20
const entry = (index: number): Entry => ({
  index,
  epoch: 1,
  kind: 'command',
  payload: new Uint8Array(1900).fill(index),
})

interface Life {
  /** The last entry that was acknowledged. */
  readonly acked: number
  /** The start count of this run; 0 if the storage did not open. */
  readonly start: number
}

/** Writes entries up to a count or a failure, and closes the storage if it can. */
async function live(fs: CrashFs, upTo: number, closes = false): Promise<Life> {
  const storage = storageOver(fs, createRandom(1))
  let [acked, start] = [0, 0]
  try {
    await storage.open(contextWith(new ManualClock(queueMicrotask)))
    start = storage.identity().epoch
    const log = storage.group('g', ALGORITHM)
    acked = (await log.load()).lastIndex
    for (let seq = 1; acked < upTo; seq++) {
      const hardState = acked % 4 === 0 ? new Uint8Array(1200).fill(acked + 1) : undefined
      await log.write({ seq, append: [entry(acked + 1)], hardState })
      acked++
    }
    if (closes) await storage.close()
  } catch (error) {
    if (!isQuorateError(error)) throw error
  }
  fs.hook = undefined
  fs.endProcess()
  return { acked, start }
}

/** Simulates a kill by failing every call from the k-th on. */
function killAt(fs: CrashFs, k: number, syncsFail: boolean): void {
  let calls = 0
  fs.hook = ({ name }) => {
    const isSync = ['sync', 'datasync', 'syncDir'].includes(name)
    if (++calls < k || (calls === k && isSync && !syncsFail)) return undefined
    throw Object.assign(new Error('EIO'), { code: 'EIO' })
  }
}

/** The number of syncs of the second start that are checked, which covers the whole start. */
const SYNCS_SEEN = 8

/** What the disk may hold at each of the next syncs, as if the power went right then. */
function watchSyncs(fs: CrashFs, random: Random): CrashFs[] {
  const states: CrashFs[] = []
  let seen = 0
  fs.hook = ({ name }) => {
    if (!['sync', 'datasync', 'syncDir'].includes(name) || ++seen > SYNCS_SEEN) return
    states.push(fs.afterCrash(fs.effects.filter(() => random.below(2) === 0)))
  }
  return states
}

async function expectAfter(state: CrashFs, before: Life, where: string): Promise<void> {
  const after = await live(state, 0)
  const isThere = after.acked >= before.acked && (before.start === 0 || after.start > before.start)
  if (!isThere) throw new Error(`${where}: ${JSON.stringify({ before, after })}`)
}

it('no acknowledged write is lost if a power failure follows a kill at any file system call', async () => {
  let calls = 0
  const counted = crashFs()
  counted.hook = () => void calls++
  await live(counted, ENTRIES, true)
  expect(calls).toBeGreaterThan(60)
  const random = createRandom(3)
  let lived = 0
  for (let k = 1; k <= calls; k++) {
    for (const syncsFail of [false, true]) {
      const where = `killed at call ${k}`
      const fs = crashFs()
      killAt(fs, k, syncsFail)
      const first = await live(fs, ENTRIES, true)
      const early = watchSyncs(fs, random)
      const second = await live(fs, first.acked + (k % 3) * 4 + 1)
      expect(second.start).toBeGreaterThan(first.start)
      for (const state of early) await expectAfter(state, first, `${where}, cut at the start`)
      const late = [fs.afterCrash([])]
      for (let draw = 0; draw < 4; draw++)
        late.push(fs.afterCrash(fs.effects.filter(() => random.below(2) === 0)))
      for (const state of late) await expectAfter(state, second, `${where}, cut later`)
      if (second.acked > first.acked) lived++
    }
  }
  expect(lived).toBe(2 * calls)
})

it('the meta file keeps its last durable slot intact if a power failure follows a failed sync', async () => {
  const slotIn = (disk: CrashFs): number => slotsOf(disk, '/data')[0]?.seq ?? -1
  const fs = crashFs()
  await live(fs, 5, true)
  const durable = slotIn(fs)
  fs.hook = ({ name, path }) => {
    if (name === 'datasync' && path === '/data/meta' && slotIn(fs) > durable)
      throw Object.assign(new Error('EIO'), { code: 'EIO' })
  }
  await live(fs, 5)
  expect([slotIn(fs), slotIn(fs.afterCrash(fs.effects))]).toEqual([durable + 1, durable])

  // The power fails during a write of the next start, of which one sector arrives.
  const torn: CrashFs[] = []
  fs.hook = ({ name, path }) => {
    if (name === 'datasync' && path === '/data/meta')
      torn.push(...fs.effects.map((effect) => fs.afterCrash([effect])))
  }
  await live(fs, 5)
  expect(torn.length).toBeGreaterThan(1)
  expect(Math.min(...torn.map(slotIn))).toBeGreaterThanOrEqual(durable)
})

it('a write survives a power failure even if the final sync before the last restart failed', async () => {
  const random = createRandom(4)
  for (let round = 0; round < 150; round++) {
    const fs = crashFs()
    const bytes = 8 * random.below(200)
    const storage = storageOver(fs, createRandom(1))
    await storage.open(contextWith(new ManualClock(queueMicrotask)))
    const log = storage.group('g', ALGORITHM)
    const payload = new Uint8Array(bytes).fill(1)
    await log.write({ seq: 1, append: [{ ...entry(1), payload }] })
    fs.hook = ({ name, path }) => {
      if (name === 'datasync' && path.startsWith('/data/log'))
        throw Object.assign(new Error('EIO'), { code: 'EIO' })
    }
    await expect(storage.close()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    fs.hook = undefined
    fs.endProcess()
    const second = await live(fs, 2)
    expect(second.acked).toBe(2)
    await expectAfter(fs.afterCrash([]), second, `${bytes} bytes`)
  }
})
