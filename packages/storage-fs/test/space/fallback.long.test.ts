// A host that lacks space drops the previous snapshot of a group, and the entries that only this snapshot needs.
import type { CrashFs } from '@quorate/sim'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { entry, segmentCount, snapshotAt } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { failing, flipIn, store, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

/** Entries up to 60, a snapshot at 55, and its fallback at 5. */
async function withFallback(): Promise<Store> {
  const made = await storeWith(60)
  for (const index of [5, 55])
    await made.write({ snapshot: await snapshotAt(made.log, index, 2_000), compactTo: index })
  return made
}

it('dropFallback and reclaim free the previous snapshot and its segments', async () => {
  const { log, fs, storage } = await withFallback()
  expect(log.usage?.()).toEqual({ bytes: 4_000 + 55 * 980, fallbackBytes: 2_000 + 50 * 980 })
  await log.dropFallback?.()
  await storage.space?.reclaim()
  expect(log.usage?.()).toEqual({ bytes: 2_000 + 5 * 980, fallbackBytes: 0 })
  expect(log.sizeOf?.({ first: 1, last: 57 })).toBe(2 * 980)
  expect(fs.readdir('/data/snapshots')).toHaveLength(1)
  expect(segmentCount(fs)).toBeLessThanOrEqual(2)
})

it('no acknowledged entry is lost if the power fails during dropFallback and concurrent writes', async () => {
  const made = await withFallback()
  const { log, fs, storage } = made
  const states: [CrashFs, number][] = []
  let acknowledged = 60
  fs.hook = ({ name }) => {
    if (!['syncDir', 'unlink', 'datasync'].includes(name)) return
    for (const survived of [[], fs.effects]) states.push([fs.afterCrash(survived), acknowledged])
  }
  const append = (index: number): Promise<unknown> =>
    made.write({ append: [entry(index)] }).then(() => (acknowledged = index))
  await Promise.all([append(61), log.dropFallback?.(), append(62)])
  await Promise.all([storage.space?.reclaim(), append(63)])
  fs.hook = undefined
  states.push([made.crashed(), 63])
  expect(states.length).toBeGreaterThan(10)
  for (const [state, last] of states) {
    const loaded = await (await store({}, state)).log.load()
    expect(loaded).toMatchObject({ snapshot: { index: 55 }, epochs: [{ from: 55, epoch: 1 }] })
    const expected = Array.from({ length: last - 55 }, (_, at) => entry(56 + at))
    expect(loaded.tail.slice(0, expected.length)).toEqual(expected)
  }
})

it('dropFallback keeps the previous snapshot if the newest snapshot is known to be damaged', async () => {
  const made = await withFallback()
  const snapshot = await snapshotAt(made.log, 60, 2_000)
  await made.write({ snapshot, compactTo: 60 })
  const name = made.fs.readdir('/data/snapshots').find((each) => each.includes(snapshot.id))
  flipIn(made.fs, `/data/snapshots/${name}`, 1_000)
  const chunks = made.log.readSnapshot(snapshot.id)[Symbol.asyncIterator]()
  await expect(chunks.next()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
  await made.log.dropFallback?.()
  const again = await store({}, await made.closed())
  expect(await again.log.load()).toMatchObject({ snapshot: { index: 55 }, lastIndex: 60 })
})

it('dropFallback and reclaim keep the fallback snapshot if a sync fails', async () => {
  const { log, fs, storage } = await withFallback()
  failing(fs, 'datasync', 'EIO')
  await Promise.all([log.dropFallback?.(), log.dropFallback?.(), storage.space?.reclaim()])
  expect(fs.readdir('/data/snapshots')).toHaveLength(2)
})
