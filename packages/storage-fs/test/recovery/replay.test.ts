// Replay of log records that contradict earlier records, or whose earlier records are gone.
import { crashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { RECORD_HEADER_BYTES, TYPE_COPY, TYPE_ENTRY } from '../../src/format/layout.ts'
import { GroupImage } from '../../src/groups/group-image.ts'
import { Groups, applyRecord } from '../../src/recovery/replay.ts'
import { ALGORITHM, entry, opened, settled, snapshotAt, workOn } from '../support/samples.ts'
import { damage, store, storeWith } from '../support/stores.ts'

it('replay ignores a damaged copy of an entry that the log no longer has', () => {
  const groups = new Groups()
  const record = { kind: 0, flags: 0, group: 1, epoch: 1, payloadBytes: 0, payloadCrc: 0, at: 0 }
  const bytes = new Uint8Array(RECORD_HEADER_BYTES)
  applyRecord(groups, bytes, { ...record, type: TYPE_ENTRY, index: 1 }, 0)
  // Its checksum says that its payload, which is empty, was another one.
  applyRecord(groups, bytes, { ...record, type: TYPE_COPY, index: 7, payloadCrc: 1 }, 100)
  const { table, last } = groups.at(1)
  expect({ last, faulty: table.faultyCount }).toEqual({ last: 1, faulty: 0 })
  applyRecord(groups, bytes, { ...record, type: TYPE_COPY, index: 1, payloadCrc: 1 }, 200)
  expect([table.isFaulty(1), table.position(1)]).toEqual([true, 200])
})

it('replay keeps salvaged entries that precede their group’s first remaining state record', () => {
  const image = new GroupImage(1)
  for (const index of [5, 6]) image.place(index, 2, 0, 10, 100 * index)
  expect(image.append(7, 3, 0, 10, 700)).toBe(true)
  const rest = {
    hardState: undefined,
    snapshot: undefined,
    snapshotLost: false,
    previous: undefined,
  }
  const algorithm = { name: 'test', format: 1 }
  const state = { ...rest, id: 'g', algorithm, first: 6, retained: 6, last: 7, baseEpoch: 2 }
  image.setState(state, 800)
  expect([image.table.missing(), image.table.position(6), image.last]).toEqual([[], 600, 7])
  expect(image.epochs.between(5, 7)).toEqual([
    { from: 5, epoch: 2 },
    { from: 7, epoch: 3 },
  ])
})

it('recovery replays the installation of a snapshot that is older than the oldest remaining segment', async () => {
  const fs = crashFs()
  const storage = await opened(fs)
  // Until the next segment is ready, the end of this one takes no entries.
  await settled()
  const log = storage.group('g', ALGORITHM)
  await log.write({ seq: 1, append: [1, 2, 3, 4].map((index) => entry(index, 2900)) })
  // The second segment begins with an entry that a new leader replaces.
  await log.write({ seq: 2, append: [entry(5, 2900)] })
  await log.write({ seq: 3, truncateFrom: 2, append: [entry(2, 8)] })
  await log.write({ seq: 4, snapshot: await snapshotAt(log, 4), compactTo: 4, append: [] })
  await log.write({ seq: 5, append: [entry(5, 8)] })
  // The change to the third segment removes the first one, and puts the state of the group after these records.
  const other = storage.group('other', ALGORITHM)
  await settled()
  await other.write({ seq: 1, append: [entry(1, 7000)] })
  await other.write({ seq: 2, append: [entry(2, 7000)] })
  await storage.close()
  expect(fs.readdir('/data/log').toSorted()).toEqual(['0000000002.seg', '0000000003.seg'])
  const again = await opened(fs)
  expect((await again.group('g', ALGORITHM).load()).tail).toEqual([entry(5, 8)])
  await again.close()
})

it.each([
  ['has the same index', { index: 5, compactTo: undefined, firstIndex: 6 }],
  ['has a higher index', { index: 7, compactTo: undefined, firstIndex: 8 }],
  ['also compacts the log', { index: 7, compactTo: 6, firstIndex: 7 }],
])(
  'recovery finds the log’s starting epoch despite a damaged snapshot record, if the next snapshot %s',
  async (_, { index, compactTo, firstIndex }) => {
    const host = await storeWith(1)
    await host.write({ snapshot: await snapshotAt(host.log, 5), compactTo: 5 })
    await host.append(6, 8)
    await host.write({ snapshot: await snapshotAt(host.log, index, 2), compactTo })
    let fs = await host.closed()
    damage(fs, 'snapshot', 5)
    // Later starts find the state of the group in a record of a collection.
    for (const last of [8, 38, 68]) {
      const again = await store({}, fs)
      expect(await again.log.load()).toMatchObject({
        firstIndex,
        lastIndex: last,
        epochs: [{ from: firstIndex - 1, epoch: 1 }],
      })
      await workOn(again.storage.group(`other-${last}`, ALGORITHM), 60)
      await again.append(last + 1, last + 30)
      fs = await again.closed()
    }
    expect(fs.readdir('/data/log')).not.toContain('0000000001.seg')
  },
)
