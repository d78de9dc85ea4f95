// A snapshot is set aside (renamed to `.corrupt`) even if its read failed only temporarily. If it is intact, a
// salvage uses it: it may be the only copy of the group's data.
import type { DurableState, SnapshotMeta } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { snapshotPath } from '../../src/format/snapshot-file.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY } from '../support/crash-run.ts'
import { entry, snapshotAt } from '../support/samples.ts'
import { contentOf, damage, failing, flipIn, store, storeWith } from '../support/stores.ts'

/** Long enough for everything to be read again. */
const ROUND_MS = 120_000
const FOLDER = `${DIRECTORY}/snapshots`

const pathOf = ({ id }: SnapshotMeta): string => snapshotPath(DIRECTORY, 1, id)

/** A closed store of five entries, whose snapshot at 4 could not be read for a while. */
async function setAside(by: 'the scrubber' | 'recovery') {
  let host = await storeWith(5, { scrubBytesPerSecond: 65_536 })
  const older = await snapshotAt(host.log, 2)
  await host.write({ snapshot: older, compactTo: 2 })
  const newer = await snapshotAt(host.log, 4)
  await host.write({ snapshot: newer, compactTo: 4 })
  const disk = by === 'recovery' ? await host.closed() : host.fs
  failing(disk, 'read', 'EIO', new RegExp(newer.id))
  if (by === 'recovery') host = await store({}, disk)
  else await host.clock.pass(ROUND_MS)
  const fs = await host.closed()
  expect(fs.readdir(FOLDER)).toContain(`1.${newer.id}.snap.corrupt`)
  return { fs, older, newer }
}

/** What `g` starts from after a salvage, whose dry run reports the same and renames nothing. */
async function salvaged(fs: CrashFs): Promise<DurableState> {
  const names = fs.readdir(FOLDER)
  const planned = salvageStoreOn(fs, DIRECTORY, { dryRun: true })
  expect(fs.readdir(FOLDER)).toEqual(names)
  const report = salvageStoreOn(fs, DIRECTORY, { dryRun: false, segmentBytes: 65_536 })
  expect({ ...planned, kept: report.kept }).toEqual(report)
  const { log, storage } = await store({}, fs.afterCrash([]))
  const state = await log.load()
  await storage.close()
  return state
}

it.each([
  ['the scrubber', 'is damaged'],
  ['the scrubber', 'is gone'],
  ['the scrubber', 'is followed by a damaged entry'],
  ['recovery', 'is damaged'],
  ['recovery', 'is gone'],
  ['recovery', 'is followed by a damaged entry'],
] as const)(
  'a salvage uses an intact snapshot that %s set aside after a temporary read error, if the older snapshot %s',
  async (by, how) => {
    const { fs, older, newer } = await setAside(by)
    if (how === 'is damaged') flipIn(fs, pathOf(older), 0)
    else if (how === 'is gone') fs.unlink(pathOf(older))
    else damage(fs, 'entry', 3)
    expect(await salvaged(fs)).toMatchObject({ snapshot: newer, faulty: [], tail: [entry(5)] })
  },
)

it('a salvage does not use a snapshot that was set aside and is really damaged', async () => {
  const { fs, older, newer } = await setAside('the scrubber')
  const aside = `${pathOf(newer)}.corrupt`
  flipIn(fs, aside, 0)
  const content = contentOf(fs, aside)
  expect(await salvaged(fs)).toMatchObject({ snapshot: older, firstIndex: 3, lastIndex: 5 })
  expect(contentOf(fs, aside)).toEqual(content)
})

it.each(['the scrubber', 'recovery'] as const)(
  'an interrupted salvage never loses an intact snapshot that %s set aside after a temporary read error',
  async (by) => {
    const { fs, older, newer } = await setAside(by)
    flipIn(fs, pathOf(older), 0)
    const states: CrashFs[] = []
    fs.hook = ({ name }) => {
      if (name === 'syncDir') states.push(fs.afterCrash([]), fs.afterCrash(fs.effects))
    }
    salvageStoreOn(fs, DIRECTORY, { dryRun: false, segmentBytes: 65_536 })
    for (const state of states) expect(await salvaged(state)).toMatchObject({ snapshot: newer })
  },
)
