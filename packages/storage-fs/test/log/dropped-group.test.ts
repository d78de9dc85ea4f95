// A group is dropped while the scrubber reads its damaged snapshot. A record of the damage would follow the drop
// record, and recovery could not apply it.
import { crc32c } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import { crashFs } from '@quorate/sim'
import { createFsStorage } from '../../src/fs-storage.ts'
import type { FsStorage } from '../../src/fs-storage.ts'
import { encodeLostSnapshot } from '../../src/groups/group-state.ts'
import { dumpStoreOn } from '../../src/repair/inspect.ts'
import { RECORD_HEADER_BYTES, TYPE_SNAPSHOT_LOST, aligned } from '../../src/format/layout.ts'
import { pacedPipe } from '../../src/pipe/paced-pipe.ts'
import { Groups, applyRecord } from '../../src/recovery/replay.ts'
import { contextWith } from '../support/crash-run.ts'
import { ALGORITHM, entry, snapshotAt } from '../support/samples.ts'

it('the scrubber writes no record for a dropped group whose snapshot is damaged', async () => {
  const fs = crashFs()
  const clock = new ManualClock(queueMicrotask)
  /** Holds back every sync while it is set: the disk is slow. */
  let slow: Promise<void> | undefined
  const open = async (): Promise<FsStorage> => {
    const options = { segmentBytes: 16_384, ringBytes: 65_536, lowWaterBytes: 0, ballastBytes: 0 }
    const storage = createFsStorage('/data', options, {
      fs,
      pipe: (bytes) =>
        pacedPipe(fs, bytes, async (step) => {
          if (step === 'sync') await slow
        }),
      newStore: () => new Uint8Array(16),
    })
    await storage.open(contextWith(clock))
    return storage
  }
  const storage = await open()
  const log = storage.group('g', ALGORITHM)
  await log.write({ seq: 1, append: [1, 2, 3, 4].map((index) => entry(index, 1)) })
  for (const index of [2, 4]) {
    const snapshot = await snapshotAt(log, index, 500)
    await log.write({ seq: index === 2 ? 2 : 3, append: [], snapshot, compactTo: index })
    if (index === 2) continue
    const file = fs.open(`/data/snapshots/1.${snapshot.id}.snap`, 'r+')
    file.writev([Uint8Array.of(99)], 200)
    file.close()
  }
  await log.close()
  let heal = (): void => {}
  slow = new Promise((resolve) => (heal = resolve))
  const dropped = storage.drop('g')
  await clock.pass(20_000)
  slow = undefined
  heal()
  await dropped
  await storage.close()
  const types: string[] = []
  dumpStoreOn(fs, '/data', ({ type }) => types.push(type))
  expect(types.at(-1)).toBe('drop')
  const again = await open()
  expect(again.groups()).toEqual([])
  await again.close()
})

it('recovery ignores a lost-snapshot record for a dropped group', () => {
  const payload = encodeLostSnapshot('theirs')
  const bytes = new Uint8Array(RECORD_HEADER_BYTES + aligned(payload.length))
  bytes.set(payload, RECORD_HEADER_BYTES)
  const groups = new Groups()
  const place = { kind: 0, flags: 0, group: 1, index: 0, epoch: 0, at: 0 }
  const [payloadBytes, payloadCrc] = [payload.length, crc32c(payload)]
  applyRecord(groups, bytes, { ...place, type: TYPE_SNAPSHOT_LOST, payloadBytes, payloadCrc }, 0)
  expect([...groups.byNumber]).toEqual([])
})
