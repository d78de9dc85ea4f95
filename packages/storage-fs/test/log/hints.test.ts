// A hint is a hard state without a new vote, such as a new commit index. It is acknowledged after one sync, and copied
// to `meta` later. These tests also crash before that copy.
import { createRandom } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { beforeEach, describe, expect, it } from 'vitest'
import { readMeta } from '../../src/format/meta-file.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { forEachCrashState } from '../support/crash-states.ts'
import { entry, settled } from '../support/samples.ts'
import {
  FIRST_SEGMENT,
  Store,
  callsOf,
  codeOf,
  failing,
  flip,
  recordsIn,
  store,
} from '../support/stores.ts'

beforeEach(forbidAssertions)

const [VOTE, HINT, NEXT_VOTE] = [1, 2, 3]
const META = '/data/meta'

async function voted(options: FsStorageOptions = {}): Promise<Store> {
  const one = await store(options)
  await one.write({ hardState: Uint8Array.of(VOTE) })
  return one
}

function hint(one: Store, index = 1): Promise<void> {
  return one.write({ append: [entry(index)], hardState: Uint8Array.of(HINT), isHint: true })
}

/** The hard state in `meta` after a power failure. */
function copyOf(one: Store): number | undefined {
  return readMeta(one.crashed().open(META, 'r'))?.hardStates[0]?.bytes[0]
}

/** The hard state and the last index after a start. */
async function loaded(fs: CrashFs): Promise<readonly (number | undefined)[]> {
  const { log, storage } = await store({}, fs)
  const { hardState, lastIndex } = await log.load()
  await storage.close()
  return [hardState?.[0], lastIndex]
}

function withDamagedHint(fs: CrashFs): CrashFs {
  flip(fs, recordsIn(fs).findLast(({ type }) => type === 'hard-state')!.position + 32)
  return fs
}

describe('a hard state that is written with isHint', () => {
  it('is acknowledged after one sync, and survives a power failure', async () => {
    const one = await voted()
    const syncs = callsOf(one.fs, 'datasync')
    await hint(one)
    expect([syncs, copyOf(one)]).toEqual([[FIRST_SEGMENT], VOTE])
    expect(await loaded(one.crashed())).toEqual([HINT, 1])
  })

  it.each([
    ['second', 0],
    ['first', 1],
  ])(
    'does not let a vote in the same sync skip the meta file update if the vote comes %s',
    async (_, order) => {
      const one = await voted()
      const resume = one.stall()
      const before = one.append(1, 1)
      await settled()
      const copies: unknown[] = []
      const vote = async (): Promise<void> => {
        await one.write({ hardState: Uint8Array.of(NEXT_VOTE) })
        copies.push(copyOf(one))
      }
      const writes = order === 0 ? [hint(one, 2), vote()] : [vote(), hint(one, 2)]
      resume()
      await Promise.all([before, ...writes])
      expect(copies).toEqual([order === 0 ? NEXT_VOTE : HINT])
    },
  )
})

describe('the meta file copy of a hint (an isHint hard state)', () => {
  it.each([
    ['50 ms', 50],
    ['one day', 86_400_000],
  ])(
    'is written after 50 ms even if the log is never idle and markerIdleMs is %s',
    async (_, markerIdleMs) => {
      const one = await voted({ markerIdleMs })
      await hint(one)
      await one.clock.pass(30)
      await hint(one, 2)
      expect(copyOf(one)).toBe(VOTE)
      await one.clock.pass(20)
      expect(copyOf(one)).toBe(HINT)
    },
  )

  it('is skipped if a later vote has already updated the meta file', async () => {
    const one = await voted()
    await hint(one)
    await one.write({ hardState: Uint8Array.of(NEXT_VOTE) })
    const syncs = callsOf(one.fs, 'datasync')
    await one.clock.pass(200)
    expect(syncs).toEqual([])
  })

  it('is written only after a pending write of the meta file has finished', async () => {
    const one = new Store({ markerIdleMs: 86_400_000 })
    let held = Promise.resolve()
    let slots = 0
    one.adapt = (pipe) => {
      const run = pipe.run.bind(pipe)
      pipe.run = async (steps) => {
        slots++
        await held
        return run(steps)
      }
      return pipe
    }
    await one.open()
    await one.write({ hardState: Uint8Array.of(VOTE), isHint: true })
    let release = (): void => {}
    held = new Promise((resolve) => (release = resolve))
    slots = 0
    await one.clock.pass(50)
    await hint(one)
    await one.clock.pass(200)
    expect(slots).toBe(1)
    release()
    await settled()
    await one.clock.pass(50)
    expect(copyOf(one)).toBe(HINT)
  })

  it('delays neither an append nor a vote while its sync is pending', async () => {
    const one = new Store({ markerIdleMs: 86_400_000 })
    const syncs: unknown[] = []
    let resume = (): void => {}
    const held = new Promise<void>((resolve) => (resume = resolve))
    one.adapt = (pipe) => {
      const background = pipe.background.bind(pipe)
      pipe.background = async (steps) => {
        if (steps[0]?.op === 'datasync' && syncs.push(steps) > 0) await held
        return background(steps)
      }
      return pipe
    }
    await one.open()
    await one.write({ hardState: Uint8Array.of(VOTE) })
    await hint(one)
    await one.clock.pass(50)
    await one.append(2, 2)
    expect([syncs.length, copyOf(one)]).toEqual([1, VOTE])
    await one.write({ hardState: Uint8Array.of(NEXT_VOTE) })
    expect(copyOf(one)).toBe(NEXT_VOTE)
    resume()
  })

  it('is written when the storage closes, and no timer remains', async () => {
    const one = await voted()
    await hint(one)
    const fs = await one.closed()
    expect(one.clock.pending).toBe(0)
    expect(await loaded(withDamagedHint(fs))).toEqual([HINT, 1])
  })

  it('is not written after a failed sync', async () => {
    const one = await voted()
    await hint(one)
    failing(one.fs, 'datasync', 'EIO')
    expect(await codeOf(one.write({ append: [entry(2)] }))).toBe('STORAGE_FAILED')
    const writes = callsOf(one.fs, 'writev')
    await one.clock.pass(200)
    expect(writes).toEqual([])
  })

  it('is written in a way that never loses the hint, at whichever point the power fails', async () => {
    const one = await voted()
    await hint(one)
    const states: CrashFs[] = []
    one.fs.hook = ({ name }) => {
      if (name === 'datasync')
        forEachCrashState(one.fs, createRandom(1), 8, (state) => states.push(state))
    }
    await one.clock.pass(50)
    expect(states.length).toBeGreaterThan(1)
    for (const state of states) expect(await loaded(state)).toEqual([HINT, 1])
  })
})

describe('a damaged hint (an isHint hard state)', () => {
  it('is restored from its copy in the meta file', async () => {
    const one = await voted()
    await hint(one)
    await one.clock.pass(50)
    expect(await loaded(withDamagedHint(one.crashed()))).toEqual([HINT, 1])
  })

  it('at the end of the log is treated as a torn write if the meta file has no copy of it', async () => {
    const one = await voted()
    await hint(one)
    const { log, storage } = await store({}, withDamagedHint(one.crashed()))
    expect(storage.recovery).toMatchObject({ tail: 'torn', tailAmbiguous: true })
    expect((await log.load()).hardState).toEqual(Uint8Array.of(VOTE))
  })

  it('in the middle of the log prevents the startup if the meta file has no copy of it', async () => {
    const one = await voted()
    await hint(one)
    await one.append(2, 2)
    const fs = withDamagedHint(one.crashed())
    await expect(loaded(fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    const { groups } = salvageStoreOn(fs, '/data', { dryRun: false })
    expect(groups).toMatchObject([{ id: 'g', uncertain: true }])
    expect(await loaded(fs)).toEqual([VOTE, 2])
  })
})
