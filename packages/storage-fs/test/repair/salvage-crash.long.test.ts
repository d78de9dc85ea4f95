// A crash during a salvage must not leave an empty store, which could vote twice. The salvage can be repeated, and
// peers accept the salvaged host.
import { isQuorateError, storageFault } from '@quorate/core'
import type { StorageIdentity } from '@quorate/core'
import { beforeEach, describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { repairStoreOn } from '../../src/repair/cut.ts'
import { readMeta } from '../../src/format/meta-file.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, opened } from '../support/samples.ts'

beforeEach(forbidAssertions)

/** Each salvage allocates one segment, which has 32 MiB by default. */
const SALVAGE = { dryRun: false, segmentBytes: 2 ** 16 }

/** A store with a vote in it that has been opened three times, and what its peers remember of it. */
async function used(): Promise<{ readonly fs: CrashFs; readonly identity: StorageIdentity }> {
  const fs = crashFs()
  for (let life = 1; life <= 2; life++) await (await opened(fs)).close()
  const storage = await opened(fs)
  await storage.group('g', ALGORITHM).write({ seq: 1, append: [], hardState: Uint8Array.of(7) })
  const identity = storage.identity()
  await storage.close()
  return { fs: fs.afterCrash(fs.effects), identity }
}

function spoil(fs: CrashFs, path: string, at: number, bytes: number): void {
  const file = fs.open(path, 'r+')
  file.writev([new Uint8Array(bytes).fill(1)], at)
  file.sync()
  file.close()
}

const spoilMeta = (fs: CrashFs): void => spoil(fs, '/data/meta', 0, 8192)
/** The first frame's header. */
const spoilLog = (fs: CrashFs): void => spoil(fs, '/data/log/0000000001.seg', 4096, 8)

/** How often `meta` was written; 0 where that cannot be read. */
function seqOf(fs: CrashFs): number {
  const file = fs.open('/data/meta', 'r')
  const seq = readMeta(file)?.seq ?? 0
  file.close()
  return seq
}

async function groupsOf(fs: CrashFs): Promise<string> {
  fs.endProcess()
  try {
    const storage = await opened(fs, { onDamage: 'repair' })
    const groups = storage.groups().length
    await storage.close()
    return `${groups} groups`
  } catch (error) {
    return isQuorateError(error) ? error.code : String(error)
  }
}

describe.each([
  ['the meta file is damaged', [spoilMeta]],
  ['the log is damaged', [spoilLog]],
  ['the meta file and the log are damaged', [spoilMeta, spoilLog]],
])('if %s,', (_what, damage) => {
  it('an interrupted salvage never leaves a store that opens empty', async () => {
    const { fs } = await used()
    for (const spoilOne of damage) spoilOne(fs)
    const whole = fs.afterCrash([])
    salvageStoreOn(whole, '/data', SALVAGE)
    const expected = await groupsOf(whole)
    const states: CrashFs[] = []
    fs.hook = () => void states.push(fs.afterCrash([]), fs.afterCrash(fs.effects))
    salvageStoreOn(fs, '/data', SALVAGE)
    const outcomes = new Set<string>()
    for (const state of states) {
      const names = state.readdir('/data').join()
      // Earlier versions start empty where `meta` does not say that there was something.
      if (!state.readdir('/data').includes('log') && seqOf(state) === 0)
        outcomes.add(`${names}: without a trace`)
      const started = await groupsOf(state)
      if (started !== expected && started !== 'STORAGE_CORRUPT')
        outcomes.add(`${names}: started with ${started}`)
      salvageStoreOn(state, '/data', SALVAGE)
      const salvaged = await groupsOf(state)
      if (salvaged !== expected) outcomes.add(`${names}: salvaged with ${salvaged}`)
    }
    expect([...outcomes]).toEqual([])
  })
})

it('a salvage that was interrupted twice succeeds when it is run again', async () => {
  const { fs } = await used()
  spoilMeta(fs)
  /** The states in which crashes during a salvage leave the directory. */
  const interrupted = (from: CrashFs): readonly CrashFs[] => {
    const states: CrashFs[] = []
    from.hook = () => void states.push(from.afterCrash([]), from.afterCrash(from.effects))
    salvageStoreOn(from, '/data', SALVAGE)
    return states
  }
  const hasNoLog = (state: CrashFs): boolean => !state.readdir('/data').includes('log')
  const once = interrupted(fs).find(hasNoLog)!
  const twice = interrupted(once).filter(hasNoLog)
  expect(twice.length).toBeGreaterThan(5)
  for (const state of twice) {
    expect(await groupsOf(state)).toBe('STORAGE_CORRUPT')
    salvageStoreOn(state, '/data', SALVAGE)
    expect(await groupsOf(state)).toBe('1 groups')
    expect(state.readdir('/data')).not.toContain('log.tmp')
  }
})

it.each([
  ['salvageStore', (fs: CrashFs) => void salvageStoreOn(fs, '/data', SALVAGE)],
  ['repairStore', (fs: CrashFs) => void repairStoreOn(fs, '/data', 1e6)],
])(
  'peers recognise a store as the same disk after %s has rebuilt its meta file',
  async (_what, repair) => {
    const { fs, identity: before } = await used()
    spoilMeta(fs)
    repair(fs)
    const storage = await opened(fs)
    const now = storage.identity()
    const [then, again] = [
      { ...before, rejoin: false, run: 'before' },
      { ...now, rejoin: false, run: 'after' },
    ]
    expect(storageFault(then, again)).toBeUndefined()
    await storage.close()
  },
)

it('on startup, the storage removes the temporary files of a salvage that was interrupted early', async () => {
  const { fs } = await used()
  fs.mkdir('/data/log.tmp')
  fs.open('/data/log.tmp/0000000002.seg', 'wx+').close()
  expect(await groupsOf(fs)).toBe('1 groups')
  expect(fs.readdir('/data/log.tmp')).toEqual([])
})
