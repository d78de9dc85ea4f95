// The options of the memory storage (sync latency, capacity and injected faults), and what its disk keeps.
import { getEventListeners } from 'node:events'
import { createRandom, membershipOf, noMetrics, silentLogger } from '@quorate/core'
import type { Entry, LogStorage, SnapshotMeta, WriteBatch } from '@quorate/core'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import type { MemoryDisk, MemoryStorageOptions } from '@quorate/storage-memory'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, it } from 'vitest'

const ALGORITHM = { name: 'raft', format: 1 }
const POSITION = { index: 1, epoch: 1, membership: membershipOf({ voters: ['a'] }) }

/** Fires the pending timers, lets promises settle, and returns the timers' delays. */
async function fire(clock: ManualClock): Promise<number[]> {
  const delays = clock.fire()
  await new Promise((resolve) => setImmediate(resolve))
  return delays
}

async function opened(options: MemoryStorageOptions = {}, host = 'a') {
  const clock = new ManualClock()
  const storage = memoryStorage(options)
  await storage.open({ cluster: 'c', host, clock, logger: silentLogger, metrics: noMetrics })
  return { storage, clock, disk: storage.disk, log: storage.group('g', ALGORITHM) }
}

function entry(index: number, bytes = 10): Entry {
  return { index, epoch: 1, kind: 'command', payload: new Uint8Array(bytes) }
}

function append(log: LogStorage, index: number, bytes?: number): Promise<void> {
  return log.write({ seq: index, append: [entry(index, bytes)] })
}

async function snapshotAt(log: LogStorage, index: number, bytes = 100): Promise<SnapshotMeta> {
  const writer = await log.snapshotWriter({ ...POSITION, index })
  try {
    await writer.write(new Uint8Array(bytes))
    return await writer.finish()
  } finally {
    await writer.close()
  }
}

function outcome(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'ok',
    (error: { code?: string }) => error.code ?? error,
  )
}

function firstChunk(log: LogStorage, id: string): Promise<unknown> {
  return outcome(log.readSnapshot(id)[Symbol.asyncIterator]().next())
}

async function lastIndexOn(disk: MemoryDisk): Promise<number> {
  return (await (await opened({ disk })).log.load()).lastIndex
}

describe('syncMs', () => {
  it('is called once per sync to set the sync’s duration', async () => {
    const delays = [7, 3]
    const { log, clock, disk } = await opened({ syncMs: () => delays.shift() ?? 0 })
    const done: number[] = []
    for (const index of [1, 2, 3]) void append(log, index).then(() => done.push(index))
    expect(disk.usedBytes).toBe(0)
    expect([await fire(clock), done]).toEqual([[7], [1]])
    expect([await fire(clock), done]).toEqual([[3], [1, 2, 3]])
    expect(await fire(clock)).toEqual([])
  })

  it('also delays snapshots and group drops, so that a crash can undo them', async () => {
    const { storage, log, clock, disk } = await opened({ syncMs: () => 1 })
    await Promise.all([append(log, 1), fire(clock)])
    await log.close()
    void storage.drop('g')
    void snapshotAt(storage.group('h', ALGORITHM), 1)
    await new Promise((resolve) => setImmediate(resolve))
    disk.crash()
    expect([disk.usedBytes, clock.pending, await lastIndexOn(disk)]).toEqual([10, 0, 1])
  })
})

describe('a disk', () => {
  it('accepts a batch that fits its capacity exactly, and refuses a larger batch', async () => {
    const { log } = await opened({ capacityBytes: 100 })
    await append(log, 1, 60)
    expect(await outcome(append(log, 2, 41))).toBe('NO_SPACE')
    expect(await outcome(append(log, 3, 0))).toBe('NO_SPACE')
    expect(await outcome(log.read({ first: 2, last: 2, bytesMax: 0 }))).toBe('INVALID_ARGUMENT')
    await append(log, 2, 40)
    expect(await outcome(snapshotAt(log, 2, 1))).toBe('NO_SPACE')
    await log.write({ seq: 3, append: [], hardState: Uint8Array.of(1) })
  })

  it('counts the unsynced writes of all groups against its capacity exactly once', async () => {
    const { storage, log, clock } = await opened({ capacityBytes: 100, syncMs: () => 1 })
    const other = storage.group('h', ALGORITHM)
    const writes = [append(log, 1, 95), append(other, 1, 6)].map(outcome)
    const wasLow = storage.spaceLow
    await fire(clock)
    writes.push(outcome(append(log, 2, 5)))
    await fire(clock)
    await fire(clock)
    expect([wasLow, await Promise.all(writes)]).toEqual([true, ['ok', 'NO_SPACE', 'ok']])
  })

  it('counts the chunks of an unfinished snapshot against its capacity until the snapshot is discarded', async () => {
    const { log } = await opened({ capacityBytes: 100 })
    const target = { ...POSITION, id: 'x' }
    const writer = await log.snapshotWriter(target)
    await writer.write(new Uint8Array(60))
    expect(await outcome(writer.write(new Uint8Array(41)))).toBe('NO_SPACE')
    await writer.close({ keep: true })
    expect(await outcome(append(log, 1, 41))).toBe('NO_SPACE')
    const resumed = await log.snapshotWriter(target)
    await resumed.write(new Uint8Array(40))
    await resumed.close()
    await snapshotAt(log, 1, 60)
    await append(log, 1, 40)
  })

  it('allows a compaction even when over capacity', async () => {
    const first = await opened()
    await append(first.log, 1, 200)
    await first.storage.close()
    const { log, disk } = await opened({ disk: first.disk, capacityBytes: 100 })
    await log.write({ seq: 1, append: [], snapshot: await snapshotAt(log, 1, 0), compactTo: 1 })
    expect(disk.usedBytes).toBe(0)
  })

  it.each([
    [
      'sets spaceLow once less than a sixteenth of it is free, by default',
      { capacityBytes: 1600 },
      1500,
      [false, true],
    ],
    [
      'sets spaceLow once less than lowWaterBytes is free',
      { capacityBytes: 1600, lowWaterBytes: 700 },
      900,
      [false, true],
    ],
    [
      'never sets spaceLow if lowWaterBytes is 0',
      { capacityBytes: 1600, lowWaterBytes: 0 },
      1599,
      [false, false],
    ],
    [
      'never sets spaceLow if its capacity is unlimited',
      { lowWaterBytes: 700 },
      900,
      [false, false],
    ],
  ])('%s', async (_, options, bytes, expected) => {
    const { storage, log } = await opened(options)
    await append(log, 1, bytes)
    const before = storage.spaceLow
    await append(log, 2, 1)
    expect([before, storage.spaceLow]).toEqual(expected)
  })
})

describe('the fault callback', () => {
  it('is called before each operation with the operation’s group', async () => {
    const seen: unknown[] = []
    const { log } = await opened({ fault: (operation) => void seen.push(operation) })
    const batch = { seq: 1, append: [entry(1)] }
    await log.load()
    await log.write(batch)
    await log.read({ first: 1, last: 1, bytesMax: 0 })
    await firstChunk(log, (await snapshotAt(log, 1)).id)
    const of = (type: string) => ({ type, group: 'g' })
    expect(seen).toEqual([
      of('read'),
      { ...of('write'), batch },
      { type: 'sync' },
      of('read'),
      of('snapshot-write'),
      { type: 'sync' },
      of('snapshot-read'),
    ])
  })

  it.each([
    ['write', 'NO_SPACE', 'succeed', 'ok'],
    ['write', 'STORAGE_FAILED', 'fail too', 'STORAGE_FAILED'],
    ['sync', 'STORAGE_FAILED', 'fail too', 'STORAGE_FAILED'],
    ['read', 'STORAGE_FAILED', 'succeed', 'ok'],
    ['snapshot-write', 'NO_SPACE', 'succeed', 'ok'],
    ['snapshot-write', 'STORAGE_FAILED', 'succeed', 'ok'],
    ['snapshot-read', 'STORAGE_FAILED', 'succeed', 'ok'],
  ] as const)(
    'can fail a %s operation with %s, after which other operations %s',
    async (type, code, _, later) => {
      let isOn = false
      const { storage, log, disk } = await opened({
        fault: (operation) => (isOn && operation.type === type ? code : undefined),
      })
      const other = storage.group('h', ALGORITHM)
      await append(log, 1)
      const { id } = await snapshotAt(log, 1)
      const calls = {
        write: () => outcome(append(log, 2)),
        sync: () => outcome(append(log, 2)),
        read: () => outcome(log.read({ first: 1, last: 1, bytesMax: 0 })),
        'snapshot-write': () => outcome(snapshotAt(log, 1)),
        'snapshot-read': () => firstChunk(log, id),
      }
      isOn = true
      expect(await calls[type]()).toBe(code)
      isOn = false
      expect([await outcome(append(other, 1)), await firstChunk(log, id)]).toEqual([later, later])
      await storage.close()
      expect(await lastIndexOn(disk)).toBe(1)
    },
  )
})

describe('the disk', () => {
  it('is not shared between storages by default', () => {
    expect(memoryStorage().disk).not.toBe(memoryStorage().disk)
    expect(() => memoryStorage({ disk: {} as MemoryDisk })).toThrow(/memoryDisk/)
  })

  it('reports the size of its entries and retained snapshots as usedBytes', async () => {
    const { storage, log, disk } = await opened()
    const used: number[] = []
    let seq = 0
    const write = async (batch: object): Promise<void> => {
      await log.write({ seq: ++seq, append: [], ...batch })
      used.push(disk.usedBytes)
    }
    await write({ append: [1, 2, 3, 4, 5].map((index) => entry(index)) })
    await write({ truncateFrom: 5 })
    for (const index of [1, 2]) await write({ snapshot: await snapshotAt(log, index) })
    const snapshot = await snapshotAt(log, 3)
    await write({ snapshot })
    await write({ snapshot, compactTo: 3 })
    await snapshotAt(log, 4)
    await log.close()
    await storage.group('g', ALGORITHM).close()
    used.push(disk.usedBytes)
    await storage.drop('g')
    expect([...used, disk.usedBytes]).toEqual([50, 40, 140, 240, 240, 210, 210, 0])
  })

  it('deletes a discarded snapshot only if the log has not recorded the snapshot', async () => {
    const { log, disk } = await opened()
    const named = []
    for (const seq of [1, 2]) {
      const snapshot = await snapshotAt(log, seq)
      const written = log.write({ seq, append: [], snapshot })
      log.discardSnapshot?.(snapshot.id)
      await written
      named.push(snapshot)
    }
    for (const index of [1, 2, 3]) log.discardSnapshot?.((await snapshotAt(log, index)).id)
    for (const { id } of named) expect(await firstChunk(log, id)).toBe('ok')
    expect(disk.usedBytes).toBe(200)
  })

  it.each([1, 2])(
    'keeps a finished snapshot at index %i when the log records another snapshot at index 1',
    async (at) => {
      const { log } = await opened()
      const [older, newer] = [await snapshotAt(log, 1), await snapshotAt(log, at, 50)]
      await log.write({ seq: 1, append: [], snapshot: older })
      expect(await firstChunk(log, newer.id)).toBe('ok')
      await log.write({ seq: 2, append: [], snapshot: newer })
    },
  )

  it('keeps only the two newest of several snapshots at the same index', async () => {
    const { log, disk } = await opened({ capacityBytes: 350 })
    for (let seq = 1; seq <= 5; seq++) {
      await log.write({ seq, append: [], snapshot: await snapshotAt(log, 1, 100 + seq) })
    }
    expect(disk.usedBytes).toBe(104 + 105)
  })

  it('keeps a snapshot that was written twice until the log has recorded it twice', async () => {
    const { log } = await opened()
    const snapshots: SnapshotMeta[] = []
    for (const bytes of [1, 2, 3, 1]) snapshots.push(await snapshotAt(log, 1, bytes))
    await Promise.all(
      snapshots.map((snapshot, at) => log.write({ seq: at + 1, append: [], snapshot })),
    )
    const found = await Promise.all(snapshots.map(({ id }) => firstChunk(log, id)))
    expect(found).toEqual(['ok', 'SNAPSHOT_UNAVAILABLE', 'ok', 'ok'])
  })

  it.each([
    ['Uint8Array', Uint8Array.of(1)],
    ['Buffer', Buffer.of(1)],
  ])(
    'copies the bytes of a snapshot on write and on read if they are passed as a %s',
    async (_name, bytes) => {
      const { log } = await opened()
      const writer = await log.snapshotWriter(POSITION)
      await writer.write(bytes)
      bytes[0] = 2
      const { id } = await writer.finish()
      const seen: unknown[] = []
      for (let round = 0; round < 2; round++)
        for await (const chunk of log.readSnapshot(id)) seen.push(chunk[0]!++)
      expect(seen).toEqual([1, 1])
    },
  )

  it('keeps only a prefix of an interrupted snapshot transfer after a crash', async () => {
    const offsetAfter = async (end: (one: Awaited<ReturnType<typeof opened>>) => unknown) => {
      const one = await opened()
      const writer = await one.log.snapshotWriter({ ...POSITION, id: 'x' })
      for (const bytes of [3, 4]) await writer.write(new Uint8Array(bytes))
      await writer.close({ keep: true })
      await one.log.close()
      await end(one)
      await one.storage.close()
      const { log } = await opened({ disk: one.disk })
      return (await log.snapshotWriter({ ...POSITION, id: 'x' })).offset
    }
    const offsets = new Set<number>()
    for (let seed = 0; seed < 20; seed++)
      offsets.add(await offsetAfter(({ disk }) => disk.crash(createRandom(seed))))
    expect(offsets).toEqual(new Set([0, 3, 7]))
    expect(await offsetAfter(() => {})).toBe(7)
    expect(await offsetAfter(({ disk }) => disk.crash())).toBe(0)
    expect(await offsetAfter(({ storage }) => storage.drop('g'))).toBe(0)
  })

  it('keeps no partial snapshot of a dropped group, even if the writer closes later', async () => {
    const { storage, log } = await opened()
    const target = { ...POSITION, id: 'x' }
    const late = await log.snapshotWriter(target)
    await late.write(new Uint8Array(3))
    await log.close()
    await storage.drop('g')
    await late.close({ keep: true })
    expect((await storage.group('g', ALGORITHM).snapshotWriter(target)).offset).toBe(0)
  })

  it('reports damage only for entries that are still in the log', async () => {
    const { storage, log, disk } = await opened()
    const entries = [1, 2, 3, 4, 5].map((at) => ({ ...entry(at), kind: 'membership' as const }))
    await log.write({ seq: 1, append: entries })
    await storage.close()
    disk.damage('g', { first: 4, last: 9 })
    disk.damage('g', { first: 0, last: 2 })
    const second = await opened({ disk })
    expect(await second.log.load()).toMatchObject({
      faulty: [
        { first: 1, last: 2 },
        { first: 4, last: 5 },
      ],
      membershipEntries: [{ index: 3 }],
      tail: [],
    })
    const snapshot = await snapshotAt(second.log, 1)
    await second.log.write({ seq: 1, append: [], snapshot, compactTo: 1, truncateFrom: 5 })
    disk.crash()
    expect((await (await opened({ disk })).log.load()).faulty).toEqual(
      [2, 4].map((index) => ({ first: index, last: index })),
    )
  })

  it('refuses another host with CLUSTER_MISMATCH', async () => {
    const { storage, disk } = await opened()
    await storage.close()
    await expect(opened({ disk }, 'b')).rejects.toMatchObject({
      code: 'CLUSTER_MISMATCH',
      details: { expected: { cluster: 'c', host: 'b' }, found: { cluster: 'c', host: 'a' } },
    })
    expect(disk.inUse).toBe(false)
  })

  it.each(['before', 'after'])(
    'stays locked by a new storage even if the old storage began closing %s a crash',
    async (when) => {
      const disk = memoryDisk()
      const { storage, log } = await opened({ disk, syncMs: () => 1 })
      void append(log, 1)
      if (when === 'before') void storage.close()
      disk.crash()
      expect(disk.inUse).toBe(false)
      await opened({ disk })
      await storage.close()
      expect(disk.inUse).toBe(true)
    },
  )
})

it('a group cannot be opened or dropped while it is in use', async () => {
  const { storage, log } = await opened()
  const inUse = expect.objectContaining({ code: 'INVALID_ARGUMENT' })
  await append(log, 1)
  expect(() => storage.group('g', ALGORITHM)).toThrow(inUse)
  await expect(storage.drop('g')).rejects.toEqual(inUse)
  await log.close()
  const dropped = storage.drop('g')
  expect(() => storage.group('g', ALGORITHM)).toThrow(inUse)
  await dropped
  expect((await storage.group('g', ALGORITHM).load()).lastIndex).toBe(0)
  expect(() => storage.group('a/b', ALGORITHM)).toThrow(/group id/)
})

describe('closing a storage', () => {
  it.each(['before', 'during'])(
    'rejects pending writes if the signal is aborted %s the call',
    async (when) => {
      const { storage, log, clock, disk } = await opened({ syncMs: () => 1 })
      const written = [outcome(append(log, 1)), outcome(append(log, 2))]
      const controller = new AbortController()
      if (when === 'before') controller.abort()
      void storage.close({ signal: controller.signal })
      controller.abort()
      expect(await fire(clock)).toEqual([])
      expect(await Promise.all(written)).toEqual(['ABORTED', 'ABORTED'])
      expect([storage.status, await lastIndexOn(disk)]).toEqual(['closed', 0])
    },
  )

  it('keeps the disk locked until a pending group drop is durable', async () => {
    const { storage, clock, disk } = await opened({ syncMs: () => 1 })
    const { signal } = new AbortController()
    void storage.drop('h')
    void storage.close({ signal })
    await new Promise((resolve) => setImmediate(resolve))
    expect([storage.status, disk.inUse]).toEqual(['closing', true])
    await fire(clock)
    expect([storage.status, disk.inUse]).toEqual(['closed', false])
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })
})

it.each<[string, RegExp, (snapshot: SnapshotMeta) => Partial<WriteBatch>]>([
  ['has an out-of-order sequence number', /comes next/, () => ({ seq: 9 })],
  ['leaves a gap in the log', /without a gap/, () => ({ append: [entry(7)] })],
  ['truncates compacted entries', /still holds/, () => ({ truncateFrom: 2 })],
  ['compacts beyond the snapshot', /at most to the snapshot/, () => ({ compactTo: 5 })],
  [
    'compacts past the end of the log but not up to the snapshot',
    /only at the snapshot/,
    () => ({ truncateFrom: 3, compactTo: 3 }),
  ],
  [
    'records a snapshot that is older than the current one',
    /not older/,
    (snapshot) => ({ snapshot: { ...snapshot, index: 3 } }),
  ],
  [
    'records a snapshot that was never written',
    /finished snapshot/,
    (snapshot) => ({ snapshot: { ...snapshot, id: 'other' } }),
  ],
])('a batch is refused and changes nothing if it %s', async (_, message, batch) => {
  const { log, disk } = await opened()
  await log.write({ seq: 1, append: [1, 2, 3, 4, 5].map((index) => entry(index)) })
  const snapshot = await snapshotAt(log, 4)
  await log.write({ seq: 2, append: [], snapshot, compactTo: 2 })
  await expect(log.write({ seq: 3, append: [], ...batch(snapshot) })).rejects.toThrow(message)
  // An index that is gone already removes nothing.
  await log.write({ seq: 3, compactTo: 1, append: [entry(6)] })
  disk.crash()
  expect(await (await opened({ disk })).log.load()).toMatchObject({ firstIndex: 3, lastIndex: 6 })
})

it.each([
  ['ABORTED', 'its signal is aborted'],
  ['CLOSED', 'the storage closes'],
])('a snapshot read fails with %s if %s between two chunks', async (code) => {
  const { storage, log } = await opened()
  const writer = await log.snapshotWriter(POSITION)
  for (const byte of [1, 2]) await writer.write(Uint8Array.of(byte))
  const { id } = await writer.finish()
  const controller = new AbortController()
  const chunks = log.readSnapshot(id, { signal: controller.signal })[Symbol.asyncIterator]()
  await chunks.next()
  if (code === 'ABORTED') controller.abort()
  else await storage[Symbol.asyncDispose]()
  expect(await outcome(chunks.next())).toBe(code)
})
