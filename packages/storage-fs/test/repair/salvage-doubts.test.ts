// How a salvage uses the meta file and the repair marker file, and when it reports a group as uncertain,
// which means that it may have lost acknowledged writes.
import { expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import {
  FRAME_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  SEGMENT_HEADER_BYTES,
} from '../../src/format/layout.ts'
import { META_SLOT_BYTES, slotsOf } from '../../src/format/meta-file.ts'
import { repairStoreOn } from '../../src/repair/cut.ts'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { entry, settled } from '../support/samples.ts'
import {
  FIRST_SEGMENT,
  Store,
  codeOf,
  contentOf,
  damage,
  failing,
  flip,
  flipIn,
  overwrite,
  positionOf,
  recordsIn,
  store,
  storeWith,
} from '../support/stores.ts'

const META = '/data/meta'
const salvage = (fs: CrashFs) =>
  salvageStoreOn(fs, '/data', { dryRun: false, segmentBytes: 16_384 })

/** Another store, whose group has the same number, and a vote after its entries. */
async function otherStore(entries: number): Promise<CrashFs> {
  const other = await new Store({}, crashFs(), 2).open()
  await other.append(1, entries)
  await other.write({ hardState: Uint8Array.of(9) })
  return other.closed()
}

/** A store with a vote that has been opened twice, with the `meta` of another. */
async function withOtherMeta(): Promise<CrashFs> {
  const host = await store({}, await (await store()).closed())
  await host.write({ append: [entry(1)], hardState: Uint8Array.of(1) })
  await host.append(2, 2)
  const fs = await host.closed()
  overwrite(fs, META, contentOf(await otherStore(2), META))
  return fs
}

it('a salvage takes neither the vote nor the start count from the meta file of another store', async () => {
  const fs = await withOtherMeta()
  salvage(fs)
  const { log, storage } = await store({}, fs)
  expect((await log.load()).hardState).toEqual(Uint8Array.of(1))
  expect(storage.identity().epoch).toBeGreaterThan(2)
  await storage.close()
})

it('verifyStore reports a meta file that belongs to another store', async () => {
  expect(verifyStoreOn(await withOtherMeta(), '/data').findings).toHaveLength(1)
})

it('after a truncation, a damaged vote is not restored from another store’s meta file', async () => {
  const fs = await withOtherMeta()
  damage(fs, 'hard-state')
  repairStoreOn(fs, '/data', 1e6)
  await expect(store({}, fs)).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
})

it('a salvage refuses a log that contains a segment of another store', async () => {
  const fs = await (await storeWith(14)).closed()
  const second = '/data/log/0000000002.seg'
  overwrite(fs, second, contentOf(await otherStore(14), second))
  expect(() => salvage(fs)).toThrow(/0000000002\.seg belong to different stores/)
  expect(fs.openFiles).toBe(0)
})

/** A store whose last acknowledged entry has become zeros. */
async function withoutEnd(): Promise<CrashFs> {
  const fs = await (await storeWith(3)).closed()
  const frame = positionOf(fs, 'entry', 3) - FRAME_HEADER_BYTES
  overwrite(fs, FIRST_SEGMENT, new Uint8Array(2048), SEGMENT_HEADER_BYTES + frame)
  return fs
}

function withoutMeta(fs: CrashFs): CrashFs {
  overwrite(fs, META, new Uint8Array(2 * META_SLOT_BYTES))
  return fs
}

/** The states in which crashes during a salvage leave a directory, and its end. */
function statesOfSalvage(fs: CrashFs): readonly CrashFs[] {
  const states: CrashFs[] = []
  fs.hook = () => void states.push(fs.afterCrash([]), fs.afterCrash(fs.effects))
  salvage(fs)
  return [...states, fs.afterCrash([])]
}

it('rerunning an interrupted salvage still reports a group that lost its last entries as uncertain', async () => {
  for (const state of statesOfSalvage(await withoutEnd()))
    expect(salvage(state).groups).toMatchObject([{ lastIndex: 2, uncertain: true }])
})

it('a salvage stops reporting a group as uncertain once the "repaired" marker file is deleted', async () => {
  const fs = await withoutEnd()
  salvage(fs)
  fs.unlink('/data/repaired')
  expect(salvage(fs).groups).toMatchObject([{ uncertain: false }])
})

it('without a meta file, a salvage reports a group as uncertain unless the log was closed cleanly', async () => {
  const whole = withoutMeta(await (await storeWith(3)).closed())
  expect(salvage(whole).groups).toMatchObject([{ lastIndex: 3, uncertain: false }])
  const short = withoutMeta(await withoutEnd())
  expect(salvage(short).groups).toMatchObject([{ lastIndex: 2, uncertain: true }])
})

it('an interrupted salvage never creates a meta file that would let the damaged log open', async () => {
  const states = statesOfSalvage(withoutMeta(await withoutEnd()))
  for (const state of states.filter((each) => !each.readdir('/data').includes('log.broken'))) {
    const opening = store({}, state).then(({ storage }) => storage.close())
    expect(await codeOf(opening)).toBe('STORAGE_CORRUPT')
  }
})

it.each(['writev', 'sync'] as const)(
  'rerunning a salvage still reports an uncertain group after %s failed on the "repaired" marker file',
  async (call) => {
    const fs = await withoutEnd()
    failing(fs, call, 'ENOSPC', /repaired$/)
    expect(() => salvage(fs)).toThrow('ENOSPC')
    for (const state of statesOfSalvage(fs))
      expect(salvage(state).groups).toMatchObject([{ lastIndex: 2, uncertain: true }])
  },
)

it('after a clean close, rerunning an interrupted salvage reports no loss despite a missing meta file', async () => {
  for (const state of statesOfSalvage(withoutMeta(await (await storeWith(3)).closed())))
    expect(salvage(state)).toMatchObject({ lost: [], groups: [{ lastIndex: 3, uncertain: false }] })
})

function withoutNewerSlot(fs: CrashFs): CrashFs {
  flipIn(fs, META, (slotsOf(fs, '/data')[0]!.seq % 2) * META_SLOT_BYTES)
  return fs
}

it('a salvage reports a group as uncertain if both copies of its last vote are lost', async () => {
  const host = await storeWith(1)
  for (const epoch of [1, 2]) await host.write({ hardState: Uint8Array.of(epoch) })
  const fs = withoutNewerSlot(host.crashed())
  await host.storage.close()
  const frame = recordsIn(fs).at(-1)!.position - FRAME_HEADER_BYTES
  overwrite(fs, FIRST_SEGMENT, new Uint8Array(2048), SEGMENT_HEADER_BYTES + frame)
  for (const state of statesOfSalvage(fs))
    expect(salvage(state).groups).toMatchObject([{ lastIndex: 1, uncertain: true }])
})

it('after a clean close, rerunning an interrupted salvage reports no loss despite a damaged meta file slot', async () => {
  for (const state of statesOfSalvage(withoutNewerSlot(await (await storeWith(3)).closed())))
    expect(salvage(state)).toMatchObject({ lost: [], groups: [{ lastIndex: 3, uncertain: false }] })
})

it.each<[string, (fs: CrashFs) => unknown]>([
  ['if no repair is run', () => {}],
  ['even after a salvage', salvage],
  ['even after a truncation', (fs) => repairStoreOn(fs, '/data', 1e6)],
])(
  'a damaged meta file slot does not inflate the start count in an outdated copy of a store, %s',
  async (_, repair) => {
    const fs = await (await storeWith(3)).closed()
    const copy = withoutNewerSlot(fs.afterCrash(fs.effects))
    const host = await store({}, fs)
    const { epoch } = host.storage.identity()
    await host.storage.close()
    repair(copy)
    const { storage } = await store({}, copy)
    expect(storage.identity().epoch).toBe(epoch)
    await storage.close()
  },
)

/** A store with two votes, of which the second was on the disk before the pipe reported the first. */
async function withLateReports(): Promise<Store> {
  const host = new Store()
  const reports: (() => void)[] = []
  host.adapt = (pipe) => {
    const start = pipe.start.bind(pipe)
    pipe.start = (events) =>
      start({ ...events, durable: (...of) => void reports.push(() => events.durable(...of)) })
    return pipe
  }
  await host.open()
  const writes: Promise<void>[] = []
  for (const epoch of [1, 2]) {
    writes.push(host.write({ hardState: Uint8Array.of(epoch) }))
    await settled()
  }
  for (const report of reports) report()
  await Promise.all(writes)
  return host
}

it('a salvage reports a group as uncertain if the surviving meta file slot lacks its damaged vote', async () => {
  const host = await withLateReports()
  const meta = contentOf(host.fs, META)
  const fs = await host.closed()
  // A crash before the slot of the close.
  overwrite(fs, META, meta)
  flip(fs, recordsIn(fs).at(-1)!.position + RECORD_HEADER_BYTES)
  expect(salvage(withoutNewerSlot(fs)).groups).toMatchObject([{ uncertain: true }])
})
