// A salvaged log of several segments behaves like any other log: its oldest segment can be removed, and the rest opens
// again.
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY } from '../support/crash-run.ts'
import { ALGORITHM, entry, opened, segmentCount, snapshotAt } from '../support/samples.ts'

const LARGE = 100_000
const LOG = `${DIRECTORY}/log`

/** Damages the newest entry, which has a segment of its own. */
function damageLast(fs: CrashFs): void {
  for (const name of fs.readdir(LOG).toSorted().toReversed()) {
    const file = fs.open(`${LOG}/${name}`, 'r+')
    const isIts = file.size() > LARGE
    if (isIts) file.writev([Uint8Array.of(0)], LARGE / 2)
    file.close()
    if (isIts) return
  }
}

it.each([
  ['with all its entries', false],
  ['that has lost its last entry', true],
])(
  'a salvaged log %s still opens after its first segment is garbage-collected',
  async (_, isLost) => {
    const fs = crashFs()
    fs.tracks = false
    const options = { onDamage: 'repair' } as const
    let storage = await opened(fs, options)
    let log = storage.group('g', ALGORITHM)
    for (let seq = 1; seq <= 5; seq++) await log.write({ seq, append: [entry(seq, LARGE)] })
    await storage.close()
    if (isLost) damageLast(fs)
    salvageStoreOn(fs, DIRECTORY, { dryRun: false, segmentBytes: 4 * LARGE })
    expect(segmentCount(fs)).toBe(2)
    const [first] = fs.readdir(LOG).toSorted()

    const faulty = isLost ? [{ first: 5, last: 5 }] : []
    storage = await opened(fs, options)
    log = storage.group('g', ALGORITHM)
    expect(await log.load()).toMatchObject({ lastIndex: 5, faulty })
    const snapshot = await snapshotAt(log, 4)
    const hardState = Uint8Array.of(1)
    await log.write({ seq: 1, append: [], snapshot, compactTo: 4, hardState })
    await storage.close()
    expect(fs.readdir(LOG)).not.toContain(first)

    storage = await opened(fs, options)
    const state = await storage.group('g', ALGORITHM).load()
    expect(state).toMatchObject({ firstIndex: 5, lastIndex: 5, faulty })
    expect(state.tail).toEqual(isLost ? [] : [entry(5, LARGE)])
    await storage.close()
  },
)
