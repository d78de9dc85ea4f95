// A log whose records were rewritten by a repair or by garbage collection: its epochs, and its report of groups that
// may be lost.
import type { Entry } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { describe, expect, it } from 'vitest'
import { repairStoreOn } from '../../src/repair/cut.ts'
import type { DumpedRecord } from '../../src/repair/inspect.ts'
import { dumpStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { ALGORITHM, entry, opened, workOn } from '../support/samples.ts'

const at = (index: number, epoch: number): Entry => ({ ...entry(index, 5), epoch })

function salvage(fs: CrashFs): void {
  salvageStoreOn(fs, '/data', { dryRun: false, segmentBytes: 16_384 })
}

async function collect(fs: CrashFs): Promise<void> {
  await using storage = await opened(fs)
  await workOn(storage.group('busy', ALGORITHM), 100)
}

/** A store with a group of three entries, of which the last has a later epoch. */
async function used(): Promise<CrashFs> {
  const fs = crashFs()
  await using storage = await opened(fs)
  await storage.group('g', ALGORITHM).write({ seq: 1, append: [at(1, 1), at(2, 1), at(3, 4)] })
  return fs
}

it.each([
  ['a salvage', async (fs: CrashFs) => salvage(fs)],
  ['garbage collection', collect],
])(
  'a log reports the epoch of every entry, including the last, after %s',
  async (_what, rewrite) => {
    const fs = await used()
    await rewrite(fs)
    const epochs = [
      { from: 0, epoch: 0 },
      { from: 1, epoch: 1 },
      { from: 3, epoch: 4 },
    ]
    {
      await using storage = await opened(fs)
      const log = storage.group('g', ALGORITHM)
      expect((await log.load()).epochs).toEqual(epochs)
      await log.write({ seq: 1, append: [at(4, 4)] })
    }
    await using storage = await opened(fs)
    expect((await storage.group('g', ALGORITHM).load()).epochs).toEqual(epochs)
  },
)

describe.each([
  ['salvageStore', salvage],
  ['repairStore', (fs: CrashFs) => void repairStoreOn(fs, '/data', 0)],
])('%s', (_what, repair) => {
  it('makes the storage report mayLackGroups until the "repaired" marker file is deleted', async () => {
    const fs = await used()
    const mayLackGroups = async (): Promise<boolean | undefined> => {
      await using storage = await opened(fs)
      return storage.mayLackGroups
    }
    salvageStoreOn(fs, '/data', { dryRun: true })
    expect(await mayLackGroups()).toBe(false)
    repair(fs)
    expect([await mayLackGroups(), await mayLackGroups()]).toEqual([true, true])
    fs.unlink('/data/repaired')
    expect(await mayLackGroups()).toBe(false)
  })

  it('can be interrupted at any point without losing a group silently', async () => {
    const fs = await used()
    spoil(fs, 'state')
    const states: CrashFs[] = []
    fs.hook = () => void states.push(fs.afterCrash([]), fs.afterCrash(fs.effects))
    repair(fs)
    const answers = new Set<boolean | undefined>()
    for (const state of [...states, fs.afterCrash([])]) {
      await using storage = await opened(state).catch(() => undefined)
      if (storage !== undefined) answers.add(storage.mayLackGroups)
    }
    expect([...answers]).toEqual([true])
  })
})

it('a salvage does not restore a dropped group whose ID has been reused', async () => {
  const fs = await used()
  {
    await using storage = await opened(fs)
    await storage.drop('g')
    await storage.group('g', ALGORITHM).write({ seq: 1, append: [at(1, 9)] })
  }
  spoil(fs, 'drop')
  salvage(fs)
  {
    await using storage = await opened(fs)
    const log = storage.group('g', ALGORITHM)
    expect((await log.load()).tail).toEqual([at(1, 9)])
    await log.close()
    await storage.drop('g')
  }
  await using storage = await opened(fs)
  expect(storage.groups()).toEqual([])
})

/** Damages the header of the first record of a type. */
function spoil(fs: CrashFs, type: string): void {
  const records: DumpedRecord[] = []
  dumpStoreOn(fs, '/data', (record) => records.push(record))
  const { position } = records.find((record) => record.type === type) as DumpedRecord
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  file.writev([Uint8Array.of(0xff)], 4_096 + position + 16)
  file.sync()
  file.close()
}
