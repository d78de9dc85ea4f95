// A log must keep the epoch of the entry before its first one, even after the segment with that entry is collected. It
// must also keep a finished snapshot that no batch has recorded yet.
import { createRandom } from '@quorate/core'
import type { Entry, LogStorage, SnapshotMeta } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { SegmentSizes } from '../../src/allocation/segment-sizes.ts'
import { applyMove, draftMoves, planCollection } from '../../src/log/collection.ts'
import { Groups } from '../../src/recovery/replay.ts'
import type { Segment } from '../../src/format/segment.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'

const ALGORITHM = { name: 'test', format: 1 }
const MEMBERSHIP = {
  version: 1,
  voters: ['a'],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

const entry = (index: number): Entry => ({
  index,
  epoch: index,
  kind: 'command',
  payload: new Uint8Array(700).fill(index),
})

async function opened(fs: CrashFs) {
  const storage = storageOver(fs, createRandom(1))
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  return { storage, log: storage.group('g', ALGORITHM) }
}

async function snapshotAt(log: LogStorage, index: number): Promise<SnapshotMeta> {
  const writer = await log.snapshotWriter({ index, epoch: index, membership: MEMBERSHIP })
  await writer.write(new Uint8Array(50).fill(index))
  return writer.finish()
}

describe('a segment that holds the epoch of the last compacted entry', () => {
  /** A log of 20 entries, 100 bytes each from position 100 on, followed by a state record. */
  function groupsCutAfter(index: number): Groups {
    const groups = new Groups()
    const image = groups.at(1)
    image.identity = { id: 'g', algorithm: ALGORITHM }
    for (let at = 1; at <= 20; at++) image.append(at, at, 0, 10, 100 * at)
    image.setState(image.state(), 5_000)
    image.setSnapshot({
      id: 's',
      index: 20,
      epoch: 20,
      membership: MEMBERSHIP,
      sizeBytes: 0,
      checksum: 0,
    })
    image.compact(index, index + 1)
    return groups
  }
  const segments = [0, 1_500, 3_000].map((start) => ({ header: { start } }) as Segment)
  const sizes = new SegmentSizes(0, false)

  it('is removed only after that epoch has been written to the log again', () => {
    const groups = groupsCutAfter(14)
    const moves = planCollection(groups, segments, 9_000, sizes)?.moves ?? []
    const [move] = moves
    expect(move?.image.state()).toMatchObject({ retained: 15, baseEpoch: 14 })
    expect(move?.entries).toEqual([])
    const [records] = draftMoves(moves, unused, 1_000, false).frames
    applyMove(groups, records ?? [], 6_000)
    expect(planCollection(groups, segments, 9_000, sizes)?.moves).toEqual([])
  })

  it('is removed without copying if a later segment also holds that epoch', () => {
    expect(planCollection(groupsCutAfter(15), segments, 9_000, sizes)?.moves).toEqual([])
  })
})

function unused(): never {
  throw new Error('no entry has to be read')
}

describe('a finished snapshot', () => {
  it('keeps its file when an older snapshot is recorded in the log', async () => {
    const { storage, log } = await opened(crashFs())
    await log.write({ seq: 1, append: [1, 2, 3, 4, 5, 6].map(entry) })
    const metas: SnapshotMeta[] = []
    for (const index of [1, 2, 4, 6]) metas.push(await snapshotAt(log, index))
    let seq = 1
    for (const snapshot of metas) await log.write({ seq: ++seq, append: [], snapshot })
    const chunks: Uint8Array[] = []
    for await (const chunk of log.readSnapshot(metas.at(-1)?.id ?? '')) chunks.push(chunk)
    expect(chunks.flatMap((chunk) => [...chunk])).toEqual(Array.from({ length: 50 }, () => 6))
    await storage.close()
  })

  it('is deleted if a newer snapshot is recorded in the log first', async () => {
    const fs = crashFs()
    const { storage, log } = await opened(fs)
    await log.write({ seq: 1, append: [1, 2, 3, 4].map(entry) })
    await snapshotAt(log, 1)
    const snapshot = await snapshotAt(log, 3)
    await log.write({ seq: 2, append: [], snapshot })
    const files = fs.readdir('/data/snapshots').filter((name) => name.endsWith('.snap'))
    expect(files).toEqual([`1.${snapshot.id}.snap`])
    await storage.close()
  })
})
