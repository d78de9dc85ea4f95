// Snapshot files: a full disk frees the ballast for a snapshot, no attempt leaves a file open, and unused files are
// deleted.
import type { LogStorage, SnapshotMeta } from '@quorate/core'
import { crc32c } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import {
  ALGORITHM,
  MEMBERSHIP,
  entry,
  failure,
  opened,
  settled,
  snapshotAt,
  workOn,
} from '../support/samples.ts'
import { Store, store, storeWith, underQuota } from '../support/stores.ts'

describe('on a completely full disk,', () => {
  async function onFullDisk(ballastBytes: number) {
    const fs = crashFs()
    const storage = await opened(fs, { ballastBytes })
    const log = storage.group('g', ALGORITHM)
    await log.write({ seq: 1, append: [entry(1, 100)] })
    await settled()
    fs.freeBytes = 0
    return { fs, storage, log }
  }

  it('a snapshot succeeds by using the space of the ballast file', async () => {
    const { fs, storage, log } = await onFullDisk(600_000)
    expect(fs.readdir('/data')).toContain('ballast')
    expect((await snapshotAt(log, 1, 1000)).sizeBytes).toBe(1000)
    await storage.close()
  })

  it('a snapshot that fails leaves no partial or open file', async () => {
    const { fs, storage, log } = await onFullDisk(0)
    const before = fs.openFiles
    for (let attempt = 0; attempt < 5; attempt++)
      await expect(snapshotAt(log, 1)).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(fs.openFiles).toBe(before)
    expect(fs.readdir('/data/snapshots')).toEqual([])
    await storage.close()
  })

  it('a suspended snapshot transfer whose data did not fit restarts from offset 0', async () => {
    const { fs, storage, log } = await onFullDisk(0)
    const before = fs.openFiles
    fs.freeBytes = 1000
    const target = { index: 9, epoch: 1, membership: MEMBERSHIP, id: 'theirs', sizeBytes: 5000 }
    const writer = await log.snapshotWriter(target)
    await writer.write(new Uint8Array(3000))
    await writer.close({ keep: true })
    expect(fs.openFiles).toBe(before)
    fs.freeBytes = 1e6
    const again = await log.snapshotWriter(target)
    expect(again.offset).toBe(0)
    await again.write(new Uint8Array(5000))
    expect((await again.finish()).sizeBytes).toBe(5000)
    await storage.close()
  })

  it('a snapshot transfer resumes at its offset after a write has failed with NO_SPACE', async () => {
    const { fs, storage, log } = await onFullDisk(0)
    fs.freeBytes = 1000
    const bytes = new Uint8Array(300_000).fill(7)
    const announced = { id: 'theirs', sizeBytes: bytes.length, checksum: crc32c(bytes) }
    const writer = await log.snapshotWriter({
      index: 9,
      epoch: 1,
      membership: MEMBERSHIP,
      ...announced,
    })
    await expect(writer.write(bytes)).rejects.toMatchObject({ code: 'NO_SPACE' })
    fs.freeBytes = 1e6
    await writer.write(bytes.subarray(writer.offset))
    expect(await writer.finish()).toMatchObject(announced)
    await storage.close()
  })
})

describe('an interrupted snapshot transfer', () => {
  const partial = (fs: CrashFs): readonly string[] =>
    fs.readdir('/data/snapshots').filter((name) => name.endsWith('.part'))

  async function interrupted(log: LogStorage, index: number): Promise<number> {
    const target = { index, epoch: 1, membership: MEMBERSHIP, id: `s${index}`, sizeBytes: 1e6 }
    const writer = await log.snapshotWriter(target)
    const { offset } = writer
    await writer.write(new Uint8Array(300_000))
    await writer.close({ keep: true })
    return offset
  }

  it('keeps its partial file until another transfer begins or a newer snapshot is recorded', async () => {
    const fs = crashFs()
    const storage = await opened(fs)
    const log = storage.group('g', ALGORITHM)
    await log.write({ seq: 1, append: [], hardState: Uint8Array.of(1) })
    for (const index of [10, 20, 30, 40]) expect(await interrupted(log, index)).toBe(0)
    expect(partial(fs)).toEqual(['1.s40.part'])
    const older = await snapshotAt(log, 35)
    await log.write({ seq: 2, append: [], snapshot: older, compactTo: 35 })
    expect(await interrupted(log, 40)).toBe(300_000)
    const newer = await snapshotAt(log, 50)
    await log.write({ seq: 3, append: [], snapshot: newer, compactTo: 50 })
    expect(partial(fs)).toEqual([])
    await storage.close()
  })

  it('keeps its partial file across a restart, unless there are several partial files', async () => {
    const fs = crashFs()
    const first = await opened(fs)
    const log = first.group('g', ALGORITHM)
    await log.write({ seq: 1, append: [], hardState: Uint8Array.of(1) })
    await interrupted(log, 10)
    await first.close()
    const second = await opened(fs)
    expect(partial(fs)).toEqual(['1.s10.part'])
    await second.close()
    // As earlier versions left them.
    fs.open('/data/snapshots/1.s9.part', 'wx+').close()
    await (await opened(fs)).close()
    expect(partial(fs)).toEqual([])
  })

  it.each(['close', 'kill'])(
    'loses its partial file if the storage restarts on a full disk after a %s',
    async (end) => {
      const { fs, storage, log } = await storeWith(1, { ballastBytes: 0 })
      await interrupted(log, 10)
      if (end === 'close') await storage.close()
      else fs.endProcess()
      for (const name of fs.readdir('/data/log'))
        if (name.endsWith('.tmp')) fs.unlink(`/data/log/${name}`)
      fs.freeBytes = 0
      const again = await store({ ballastBytes: 0, lowWaterBytes: 65_536 }, fs)
      expect([again.storage.spaceLow, partial(fs)]).toEqual([false, []])
    },
  )

  it.each([
    ['loses its partial file once the disk is nearly full', 0, []],
    ['keeps its partial file while there is enough disk space', 1e6, ['1.s10.part']],
  ])('from before a restart %s', async (_name, freeBytes, expected) => {
    const first = await storeWith(1)
    await interrupted(first.log, 10)
    const again = await store({ lowWaterBytes: 65_536 }, await first.closed())
    await again.clock.pass(120_000)
    await again.append(2, 2)
    again.fs.freeBytes = freeBytes
    await again.clock.pass(2_000)
    expect([again.storage.spaceLow, partial(again.fs)]).toEqual([false, expected])
  })

  it('loses its partial file if the log needs the space because the disk quota is full', async () => {
    const host = await storeWith(1, { ballastBytes: 0 })
    await interrupted(host.log, 10)
    underQuota(host.fs)
    host.fs.freeBytes = 0
    await host.clock.pass(120_000)
    const batch = { seq: 2, append: [entry(2, 20_000)] }
    await expect(host.log.write(batch)).rejects.toMatchObject({ code: 'NO_SPACE' })
    await host.clock.pass(2_000)
    await host.log.write(batch)
  })

  it('loses its partial file if startup needs the space because the disk quota is full', async () => {
    const { fs, log } = await storeWith(1, { ballastBytes: 0 })
    await interrupted(log, 10)
    fs.endProcess()
    for (const name of fs.readdir('/data/log'))
      if (name.endsWith('.tmp')) fs.unlink(`/data/log/${name}`)
    underQuota(fs)
    fs.freeBytes = 0
    const again = await store({ ballastBytes: 0 }, fs)
    expect((await again.log.load()).lastIndex).toBe(1)
  })

  it('loses its partial file after a few idle minutes on a nearly full disk', async () => {
    const { fs, clock, log } = await storeWith(1, { lowWaterBytes: 65_536 })
    await interrupted(log, 10)
    fs.freeBytes = 0
    const target = { index: 10, epoch: 1, membership: MEMBERSHIP, id: 's10' }
    const writer = await log.snapshotWriter(target)
    await clock.pass(200_000)
    await writer.close({ keep: true })
    await clock.pass(100_000)
    expect(partial(fs)).toEqual(['1.s10.part'])
    await clock.pass(100_000)
    expect(partial(fs)).toEqual([])
  })

  it('keeps its partial file if the storage closes while that file is being verified', async () => {
    const host = new Store()
    let between = (): unknown => undefined
    host.adapt = (pipe) => {
      const background = pipe.background.bind(pipe)
      pipe.background = async (ops) => {
        if (ops.length === 0) await between()
        return background(ops)
      }
      return pipe
    }
    const { fs, storage, log } = await (await host.open()).append(1, 1)
    const target = { index: 9, epoch: 1, membership: MEMBERSHIP, id: 'theirs' }
    const writer = await log.snapshotWriter(target)
    await writer.write(new Uint8Array(1_100_000))
    await writer.close({ keep: true })
    between = () => storage.close()
    await expect(log.snapshotWriter(target)).rejects.toMatchObject({ code: 'CLOSED' })
    expect(fs.openFiles).toBe(0)
    expect((await (await store({}, fs)).log.snapshotWriter(target)).offset).toBe(1_100_000)
  })
})

it('recording a snapshot in the log does not delete a second snapshot at the same index', async () => {
  const fs = crashFs()
  const storage = await opened(fs)
  const log = storage.group('g', ALGORITHM)
  const [one, other] = [await snapshotAt(log, 5, 1), await snapshotAt(log, 5, 2)]
  await log.write({ seq: 1, append: [], snapshot: one, compactTo: 5 })
  await log.write({ seq: 2, append: [], snapshot: other, compactTo: 5 })
  await storage.close()
  const again = await opened(fs)
  expect((await again.group('g', ALGORITHM).load()).snapshot).toEqual(other)
  await again.close()
})

it('the file of a superseded snapshot is kept if a queued write makes it the current snapshot again', async () => {
  const one = await store()
  const snapshots: SnapshotMeta[] = []
  for (const bytes of [1, 2, 3]) snapshots.push(await snapshotAt(one.log, 5, bytes))
  snapshots.push(snapshots[0]!)
  await Promise.all(snapshots.map((snapshot) => one.write({ snapshot, compactTo: 5 })))
  const again = await store({}, await one.closed())
  expect(again.storage.fallbacks).toEqual([])
  expect((await again.log.load()).snapshot).toEqual(snapshots[0])
  await again.storage.close()
})

it('if a snapshot is written twice, its file survives the cleanup between the two writes that record it', async () => {
  const one = await store()
  const snapshots: SnapshotMeta[] = []
  for (const bytes of [1, 2, 3, 1]) snapshots.push(await snapshotAt(one.log, 5, bytes))
  for (const snapshot of snapshots) await one.write({ snapshot, compactTo: 5 })
  expect(one.fs.readdir('/data/snapshots')).toHaveLength(2)
  const again = await store({}, await one.closed())
  expect((await again.log.load()).snapshot).toEqual(snapshots[0])
  await again.storage.close()
})

it.each([
  ['with', true],
  ['without', false],
])(
  'closing a snapshot writer %s the keep option after its storage was reopened does not touch the new files',
  async (_, keep) => {
    const target = { index: 9, epoch: 1, membership: MEMBERSHIP, id: 'theirs' }
    const first = await storeWith(1)
    const late = await first.log.snapshotWriter(target)
    await late.write(new Uint8Array(100))
    await first.storage.close()
    const next = await store({}, first.fs)
    const writer = await next.log.snapshotWriter(target)
    await writer.write(new Uint8Array(300_000))
    await late.close({ keep })
    await next.write({ snapshot: await writer.finish(), compactTo: 9 })
    const again = await store({}, await next.closed())
    expect((await again.log.load()).snapshot?.id).toBe('theirs')
    expect(first.fs.openFiles).toBe(0)
    await again.storage.close()
  },
)

it('discardSnapshot deletes a snapshot file only if the log has not recorded the snapshot', async () => {
  const fs = crashFs()
  const storage = await opened(fs)
  const log = storage.group('g', ALGORITHM)
  for (const seq of [1, 2]) {
    const snapshot = await snapshotAt(log, seq)
    const written = log.write({ seq, append: [entry(seq, 10)], snapshot })
    log.discardSnapshot?.(snapshot.id)
    await written
  }
  const named = fs.readdir('/data/snapshots')
  for (const index of [1, 2, 3]) log.discardSnapshot?.((await snapshotAt(log, index)).id)
  expect(named).toHaveLength(2)
  expect(fs.readdir('/data/snapshots').toSorted()).toEqual(named.toSorted())
  await storage.close()
})

it('at most one damaged snapshot file is kept per group, and none for a dropped group', async () => {
  const fs = crashFs()
  let seq = 0
  let storage = await opened(fs)
  const take = async (log: LogStorage, index: number): Promise<string> => {
    const snapshot = await snapshotAt(log, index, 500)
    await log.write({ seq: ++seq, append: [], snapshot, compactTo: index })
    return snapshot.id
  }
  let log = storage.group('g', ALGORITHM)
  await log.write({ seq: ++seq, append: Array.from({ length: 40 }, (_, at) => entry(at + 1, 10)) })
  await take(log, 2)
  for (const index of [10, 20, 30]) {
    const id = await take(log, index)
    await storage.close()
    const file = fs.open(`/data/snapshots/1.${id}.snap`, 'r+')
    file.writev([Uint8Array.of(99)], 200)
    file.close()
    storage = await opened(fs)
    expect(storage.fallbacks).toHaveLength(1)
    const aside = fs.readdir('/data/snapshots').filter((name) => name.endsWith('.corrupt'))
    expect(aside).toEqual([`1.${id}.snap.corrupt`])
    log = storage.group('g', ALGORITHM)
    seq = 0
  }
  await log.close()
  await storage.drop('g')
  expect(fs.readdir('/data/snapshots')).toEqual([])
  await storage.close()
})

describe('a snapshot that cannot be removed', () => {
  const snapshots = (fs: CrashFs): readonly string[] =>
    fs.readdir('/data/snapshots').filter((name) => name.endsWith('.snap'))

  it('blocks no write, group drop, startup or removal of other files', async () => {
    const fs = crashFs()
    let storage = await opened(fs)
    let log = storage.group('g', ALGORITHM)
    await workOn(log, 15)
    const [stuck] = snapshots(fs)
    fs.hook = ({ name, path }) => {
      if (name === 'unlink' && path.endsWith(stuck!)) throw failure('EPERM')
    }
    await log.close()
    log = storage.group('g', ALGORITHM)
    for (let seq = 1; seq <= 10; seq += 2) {
      const index = 15 + (seq + 1) / 2
      await log.write({ seq, append: [entry(index)] })
      const snapshot = await snapshotAt(log, index)
      await log.write({ seq: seq + 1, append: [], snapshot, compactTo: index })
    }
    // Two are kept in any case.
    expect(snapshots(fs)).toHaveLength(3)
    await log.close()
    await storage.drop('g')
    expect(snapshots(fs)).toEqual([stuck])
    await storage.close()
    storage = await opened(fs)
    expect(storage.groups()).toEqual([])
    await storage.close()
    fs.hook = undefined
    await (await opened(fs)).close()
    expect(snapshots(fs)).toEqual([])
  })
})

it.each([
  ['known', 300_000],
  ['unknown', undefined],
])(
  'a retried snapshot transfer of %s size does not reuse a partial file whose sync has failed',
  async (_, sizeBytes) => {
    const one = await storeWith(1)
    const bytes = new Uint8Array(300_000).fill(7)
    const position = { index: 9, epoch: 1, membership: MEMBERSHIP, id: 'theirs' }
    const fetch = async (): Promise<void> => {
      const writer = await one.log.snapshotWriter({ ...position, ...(sizeBytes && { sizeBytes }) })
      await writer.write(bytes.subarray(writer.offset))
      await one.write({ snapshot: await writer.finish(), compactTo: 9 })
    }
    one.fs.hook = ({ name }) => {
      if (name === 'sync' || name === 'unlink') throw failure('EIO')
    }
    await expect(fetch()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    one.fs.hook = undefined
    await fetch()
    const again = await store({}, one.crashed())
    expect((await again.log.load()).snapshot?.checksum).toBe(crc32c(bytes))
  },
)
