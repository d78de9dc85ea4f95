// Snapshots and checkpoints of one replica: when they are taken, what a caller may rely on, what a start
// restores, and how they travel to another host.
import type { DurableStateMachine, SnapshotMeta, StateMachine } from '@quorate/core'
import { ByteWriter, crc32c, encodeUtf8, membershipOf, snapshotId } from '@quorate/core'
import type { SnapshotPolicy } from '@quorate/runtime'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { entry } from '@quorate/test-support/runtime/scripted-core'
import {
  scriptedStorage,
  type ScriptedStorage,
} from '@quorate/test-support/runtime/scripted-storage'
import { never, watch, world, type Member } from '@quorate/test-support/runtime/world'
import { describe, expect, it } from 'vitest'
import { wrapCommand } from '../../src/lanes/envelope.ts'
import { CHECKPOINT_TEXT, isCheckpoint } from '../../src/snapshot/checkpoint.ts'
import { SNAPSHOT_SERVICE } from '../../src/snapshot/snapshot-exchange.ts'
import { compactionIndex } from '../../src/snapshot/retention.ts'
import { isSnapshotDue } from '../../src/snapshot/snapshot-taker.ts'

/** Puts a snapshot into a storage. */
function store(storage: ScriptedStorage, index: number, text: string): SnapshotMeta {
  const bytes = encodeUtf8(text)
  const checksum = crc32c(bytes)
  const id = snapshotId(index, 1, bytes.length, checksum)
  const membership = membershipOf({ voters: ['a', 'b'] })
  const meta = { id, index, epoch: 1, membership, checksum, sizeBytes: bytes.length }
  storage.snapshots.set(id, { meta, bytes })
  return meta
}

/** A storage whose log begins after a snapshot. */
function storageAt(index: number, text: string): ScriptedStorage {
  const storage = scriptedStorage()
  const snapshot = store(storage, index, text)
  storage.recovered = { ...storage.recovered, snapshot, firstIndex: index + 1, lastIndex: index }
  return storage
}

/** The indexes of the snapshots that the log names, in order. */
function recorded({ storage }: Pick<Member, 'storage'>): string[] {
  return storage.written.flatMap(({ snapshot }) =>
    snapshot ? [`${isCheckpoint(snapshot.id) ? 'checkpoint' : 'full'} ${snapshot.index}`] : [],
  )
}

/** Commits commands, each in a turn of its own. */
async function write(a: Pick<Member, 'commit' | 'clock'>, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    a.commit('x')
    await a.clock.settle()
  }
}

/** Makes the next snapshot wait after its capture; returns what lets it go on. */
function holdSnapshot({ machine }: Member): () => void {
  let release: (() => void) | undefined
  const held = new Promise<void>((resolve) => (release = resolve))
  const snapshot = machine.snapshot.bind(machine)
  machine.snapshot = () => {
    machine.snapshot = snapshot
    const chunks = snapshot()
    return (async function* () {
      await held
      yield* chunks
    })()
  }
  return () => release?.()
}

const alone = (snapshots: SnapshotPolicy = {}) =>
  world().member('a', { drainTimeoutMs: 0 }, { snapshots })

describe('takeSnapshot', () => {
  it('is refused where the core ignores the snapshot, as during a refill', async () => {
    const a = await alone()
    a.core.on('snapshotTaken', () => ({}))
    await write(a, 1)
    await expect(a.replica.takeSnapshot()).rejects.toMatchObject({
      code: 'CONFLICT',
      retryable: true,
    })
    const events: unknown[] = []
    a.replica.on('snapshot', (event) => events.push(event))
    a.record()
    expect(await a.replica.takeSnapshot()).toBe(1)
    expect([recorded(a), events]).toEqual([['full 1'], [{ index: 1, cause: 'taken' }]])
  })

  it('is refused while the state is ahead of a damaged log, and the newest is a checkpoint', async () => {
    const storage = storageAt(7, CHECKPOINT_TEXT)
    const { open } = await world().start('a', {}, storage)
    const { core, replica } = await open({ stateMachine: durable(9).machine })
    // The epoch of entry 9 is unknown, so the core names its snapshot.
    core.appliedPosition = () => storage.recovered.snapshot as SnapshotMeta
    await expect(replica.takeSnapshot()).rejects.toMatchObject({
      code: 'CONFLICT',
      retryable: true,
    })
  })

  it('resolves with a later snapshot that was installed meanwhile', async () => {
    const a = await alone()
    a.core.on('snapshotTaken', () => ({}))
    await write(a, 1)
    const release = holdSnapshot(a)
    const taken = a.replica.takeSnapshot()
    await a.clock.settle()
    const snapshot = store(a.storage, 7, 'p')
    a.emit({ persist: a.batch({ snapshot }), install: snapshot })
    release()
    expect(await taken).toBe(7)
  })

  it('covers what was applied before the call, also while an earlier snapshot is written', async () => {
    const a = await alone()
    await write(a, 1)
    const release = holdSnapshot(a)
    const first = a.replica.takeSnapshot()
    await a.clock.settle()
    await write(a, 1)
    const later = [a.replica.takeSnapshot(), a.replica.takeSnapshot()]
    release()
    expect(await Promise.all([first, ...later])).toEqual([1, 2, 2])
    expect(recorded(a)).toEqual(['full 1', 'full 2'])
  })

  it('goes on for one caller when another gives up, and is measured', async () => {
    const a = await alone()
    await write(a, 1)
    const release = holdSnapshot(a)
    const stop = new AbortController()
    const calls = [stop.signal, undefined].map((signal) =>
      watch(a.replica.takeSnapshot({ signal })),
    )
    await a.clock.advance(1_500)
    stop.abort()
    release()
    await a.clock.settle()
    expect(calls.map(({ state }) => state)).toEqual(['ABORTED', 'done'])
    expect(a.metrics.values('quorate_snapshot_seconds', 'taken')).toEqual([1.5])
  })

  it('is not finished after the close, which waits for its writer', async () => {
    const a = await alone()
    await write(a, 1)
    const release = holdSnapshot(a)
    const taken = watch(a.replica.takeSnapshot())
    await a.clock.settle()
    const closed = watch(a.replica.close())
    await a.clock.settle()
    expect(closed.state).toBe('pending')
    release()
    await a.clock.settle()
    expect([closed.state, taken.state, a.storage.snapshots.size]).toEqual(['done', 'CLOSED', 0])
    await expect(a.replica.takeSnapshot()).rejects.toMatchObject({ code: 'CLOSED' })
  })

  it('ends with the replica while it waits for a state machine that does not answer', async () => {
    const a = await alone()
    a.machine.apply = never
    a.commit('1')
    const taken = watch(a.replica.takeSnapshot())
    await a.clock.settle()
    await a.replica.close({ signal: AbortSignal.abort() })
    await a.clock.settle()
    expect(taken.error).toBeDefined()
  })

  it('waits for the batch that an asynchronous state machine is applying', async () => {
    const a = await alone()
    a.machine.later = true
    a.commit('1', '2')
    const [index] = await Promise.all([a.replica.takeSnapshot(), a.clock.settle()])
    expect([index, ...[...a.storage.snapshots.values()].map(({ bytes }) => bytes)]).toEqual([
      2,
      encodeUtf8('1\n2'),
    ])
  })
})

describe('the policy', () => {
  it('has the documented defaults', () => {
    expect(isSnapshotDue({}, 99_999, 67_108_863)).toBe(false)
    expect([isSnapshotDue({}, 100_000, 0), isSnapshotDue({}, 0, 67_108_864)]).toEqual([true, true])
    expect([5_000, 10].map((index) => compactionIndex({}, index))).toEqual([4_000, 0])
    expect(compactionIndex({ keepEntries: 0 }, 10)).toBe(10)
  })

  it('keeps whole entries', () => {
    expect(compactionIndex({ keepEntries: 2.5 }, 10)).toBe(7)
  })

  it('uses the default for what is not a number', () => {
    expect(compactionIndex({ keepEntries: NaN }, 1_010)).toBe(10)
    expect(isSnapshotDue({ everyEntries: NaN }, 100_000, 0)).toBe(true)
    expect(isSnapshotDue({ everyBytes: NaN }, 1, 67_108_864)).toBe(true)
    expect(isSnapshotDue({ everyBytes: null, everyEntries: '' } as never, 1, 1)).toBe(false)
  })

  it('takes none before it is due, unless the core asks for one', async () => {
    const a = await alone()
    await write(a, 2)
    expect(recorded(a)).toEqual([])
    a.emit({ takeSnapshot: true })
    await a.clock.settle()
    expect(recorded(a)).toEqual(['full 2'])
  })

  it('survives a snapshot that fails, closes its writer, and takes the next', async () => {
    const a = await alone({ everyEntries: 2 })
    const { log } = a.replica
    const snapshotWriter = log.snapshotWriter.bind(log)
    let closed = 0
    log.snapshotWriter = async (target) => {
      log.snapshotWriter = snapshotWriter
      const fail = () => Promise.reject(new Error('EIO'))
      return { ...(await snapshotWriter(target)), write: fail, close: async () => void closed++ }
    }
    await write(a, 4)
    expect([a.warnings, closed]).toEqual([['a snapshot could not be taken'], 1])
    expect(recorded(a)).toEqual(['full 4'])
  })

  it('with `initial` takes one at the first entry, and drops that entry', async () => {
    const a = await alone({ initial: true })
    await write(a, 3)
    expect(a.inputs('snapshotTaken')).toMatchObject([{ snapshot: { index: 1 }, compactTo: 1 }])
  })

  it('with `initial` takes it again after five seconds where the core ignored it', async () => {
    const a = await alone({ initial: true })
    a.core.on('snapshotTaken', () => ({}))
    await write(a, 1)
    a.record()
    await a.clock.advance(4_999)
    expect(recorded(a)).toEqual([])
    await a.clock.advance(1)
    // Only the timer of the host's progress monitor remains.
    expect([recorded(a), a.clock.timers]).toEqual([['full 1'], 1])
  })

  it('with `initial` takes none after a start from a snapshot', async () => {
    const { clock, start } = world()
    const { open, storage } = await start('a', {}, storageAt(7, 'p'))
    const a = await open({ snapshots: { initial: true } })
    expect(await a.replica.takeSnapshot()).toBe(7)
    await write({ ...a, clock }, 1)
    expect(recorded({ storage })).toEqual([])
  })
})

it('an installed snapshot passes the reads that wait for it, and is reported', async () => {
  const a = await alone()
  const events: unknown[] = []
  a.replica.on('snapshot', (event) => events.push(event))
  a.core.on('read', ({ id }: { id: number }) => ({ reads: [{ id, index: 5 }] }))
  const answer = watch(a.replica.query(new Uint8Array(0)))
  await a.clock.settle()
  const snapshot = store(a.storage, 7, 'p')
  a.emit({ persist: a.batch({ snapshot }), install: snapshot })
  await a.clock.settle()
  expect([answer.value, events]).toEqual([encodeUtf8('p'), [{ index: 7, cause: 'installed' }]])
})

/** A durable state machine that notes its flushes. */
function durable(appliedIndex = 0) {
  const flushes: number[] = []
  const machine: DurableStateMachine = {
    ...listMachine(),
    snapshots: 'on-demand',
    appliedIndex,
    flush: (index) => void flushes.push(index),
  }
  return { machine, flushes }
}

describe('a start', () => {
  it.each([
    [6, ['p'], 7],
    [7, [], 7],
    [9, [], 9],
  ])('with a state at %i and a snapshot at 7 restores %j', async (appliedIndex, list, expected) => {
    const { open } = await world().start('a', {}, storageAt(7, 'p'))
    const stateMachine = Object.assign(listMachine(), { appliedIndex })
    const { core, replica } = await open({ stateMachine })
    const indexes = [core.init.appliedIndex, await replica.readBarrier('local')]
    expect([stateMachine.list, indexes]).toEqual([list, [expected, expected]])
  })

  it.each<[string, StateMachine, string]>([
    ['one beyond it', durable(8).machine, 'done'],
    ['one at it', durable(7).machine, 'done'],
    ['one before it', durable(6).machine, 'STORAGE_CORRUPT'],
    ['an empty one', durable(0).machine, 'STORAGE_CORRUPT'],
    ['one that is not durable', { ...listMachine(), appliedIndex: 8 }, 'INVALID_OPTIONS'],
    ['one without flush', { ...durable(8).machine, flush: undefined } as never, 'TypeError'],
    ['one without an index', { ...durable().machine, appliedIndex: undefined }, 'TypeError'],
  ])('from a checkpoint with %s', async (_name, stateMachine, expected) => {
    const { clock, start } = world()
    const { open } = await start('a', {}, storageAt(7, CHECKPOINT_TEXT))
    const opened = watch(open({ stateMachine }))
    await clock.settle()
    expect(opened.state).toBe(expected)
  })
})

/** Requests a chunk from host a, as host `from` does. */
async function chunkOf(from: Pick<Member, 'host' | 'clock'>, id: string, offset = 0, bytes = 1) {
  const writer = new ByteWriter()
  for (const text of ['g', id]) writer.text(text)
  for (const number of [offset, bytes]) writer.varint(number)
  const call = watch(from.host.call('a', SNAPSHOT_SERVICE, writer.finish()))
  await from.clock.settle()
  return call.state === 'done' ? new TextDecoder().decode(call.value as Uint8Array) : call.state
}

describe('a durable state machine', () => {
  async function checkpointed(snapshots: SnapshotPolicy = { everyEntries: 3, keepEntries: 1 }) {
    const { machine, flushes } = durable()
    const a = await world().member('a', {}, { stateMachine: machine, snapshots })
    const newest = (): string => a.inputs('snapshotTaken').at(-1)?.snapshot.id ?? ''
    return { ...a, machine, flushes, newest }
  }

  it.each([{ everyEntries: 3 }, { everyBytes: 33 }])(
    'is flushed beyond each checkpoint, and not copied: %j',
    async (every) => {
      const a = await checkpointed({ ...every, keepEntries: 1 })
      await write(a, 8)
      expect([recorded(a), a.flushes]).toEqual([
        ['checkpoint 3', 'checkpoint 7'],
        [4, 8],
      ])
      expect(a.inputs('snapshotTaken').map(({ compactTo }) => compactTo)).toEqual([2, 6])
    },
  )

  it.each([
    [{ everyEntries: 4 }, ['checkpoint 11']],
    [{ everyBytes: 44 }, ['checkpoint 11']],
    [{ everyEntries: 6, everyBytes: 66 }, []],
  ])('counts the entries that it contains at its start: %j', async (snapshots, expected) => {
    const { clock, start } = world()
    const storage = storageAt(7, CHECKPOINT_TEXT)
    const tail = [9, 10].map((index) => entry(index, new Uint8Array(11)))
    storage.recovered = { ...storage.recovered, lastIndex: 10, tail }
    const { open } = await start('a', {}, storage)
    await write({ clock, ...(await open({ stateMachine: durable(10).machine, snapshots })) }, 2)
    expect(recorded({ storage })).toEqual(expected)
  })

  it('has no checkpoint before its flush has ended, and stops where that fails', async () => {
    const a = await checkpointed()
    let fail: ((error: Error) => void) | undefined
    a.machine.flush = () => new Promise((_resolve, reject) => (fail = reject))
    await write(a, 5)
    expect(a.storage.snapshots.size).toBe(0)
    fail?.(new Error('EIO'))
    await a.clock.settle()
    expect([a.replica.failure?.code, a.storage.snapshots.size]).toEqual(['STATE_MACHINE_FAILED', 0])
  })

  it('ends its flush before its log is closed, and has no checkpoint afterwards', async () => {
    const a = await checkpointed()
    let finish: (() => void) | undefined
    a.machine.flush = () => new Promise((resolve) => (finish = resolve))
    await write(a, 4)
    const closed = watch(a.replica.close())
    await a.clock.settle()
    expect(closed.state).toBe('pending')
    finish?.()
    await a.clock.settle()
    expect([closed.state, a.storage.snapshots.size]).toEqual(['done', 0])
  })

  it.each([
    [true, []],
    [false, ['checkpoint 8']],
  ])('keeps a copy from before its start if it is requested: %s', async (isAsked, expected) => {
    const { clock, start } = world()
    const started = await start('a', {}, storageAt(7, 'p'))
    const a = { clock, ...started, ...(await started.open({ stateMachine: durable().machine })) }
    await chunkOf(a, isAsked ? (a.storage.recovered.snapshot?.id ?? '') : 'another')
    await write(a, 2)
    expect(recorded(a)).toEqual(expected)
  })

  it('is flushed after a restore, at a start and later', async () => {
    const { clock, start } = world()
    const { open, storage } = await start('a', {}, storageAt(7, 'p'))
    const { machine, flushes } = durable()
    const a = await open({ stateMachine: machine })
    const snapshot = store(storage, 9, 'q')
    a.emit({ persist: a.batch({ snapshot }), install: snapshot })
    await clock.settle()
    expect(flushes).toEqual([7, 9])
  })

  it('is copied when its checkpoint is requested, and the copy is kept for 30 s', async () => {
    const a = await checkpointed()
    await write(a, 4)
    const checkpoint = a.newest()
    expect(await chunkOf(a, checkpoint)).toBe('SNAPSHOT_UNAVAILABLE')
    await a.clock.advance(29_999)
    await write(a, 5)
    await chunkOf(a, checkpoint)
    expect(recorded(a)).toEqual(['checkpoint 3', 'full 4'])
    await a.clock.advance(1)
    await write(a, 2)
    expect(recorded(a).slice(2)).toEqual(['checkpoint 10'])
  })

  it.each([
    ['the next offset', [0], [1], 69_999],
    ['the same offset again', [0], [0], 29_999],
    ['a new start', [0, 1], [0], 29_999],
    ['a new start that gets as far', [0, 1], [0, 1], 29_999],
    ['a new start that gets further', [0, 1], [0, 1, 2], 69_999],
  ])(
    'keeps a copy longer for a transfer only by progress: %s',
    async (_name, first, later, keptMs) => {
      const a = await checkpointed({})
      await write(a, 2)
      await a.replica.takeSnapshot()
      for (const offset of first) await chunkOf(a, a.newest(), offset)
      await a.clock.advance(20_000)
      for (const offset of later) await chunkOf(a, a.newest(), offset)
      await a.clock.advance(keptMs - 20_000)
      await write(a, 2)
      expect(recorded(a)).toEqual(['full 2'])
      await a.clock.advance(1)
      // The space of the copy is freed although no checkpoint is due.
      await write(a, 2)
      expect(recorded(a)).toEqual(['full 2', 'checkpoint 5'])
    },
  )

  it('needs a storage that names snapshots by their content', async () => {
    const a = await checkpointed()
    const { log } = a.replica
    const snapshotWriter = log.snapshotWriter.bind(log)
    log.snapshotWriter = (target) => snapshotWriter({ ...target, id: 'own-name' })
    await write(a, 4)
    expect([recorded(a), a.warnings]).toEqual([[], ['a snapshot could not be taken']])
  })
})

describe('a donor', () => {
  it('gives the requested range in any order, up to four chunks at once', async () => {
    const a = await world().member('a', { limits: { snapshotChunkBytes: 2 } })
    const { id } = store(a.storage, 7, '0123456789')
    const answers = []
    for (const [offset, bytes] of [
      [0, 2],
      [2, 2],
      [1, 4],
      [8, 8],
      [0, 9],
    ]) {
      answers.push(await chunkOf(a, id, offset, bytes))
    }
    expect(answers).toEqual(['01', '23', '1234', '89', 'LIMIT_EXCEEDED'])
    await a.host.dropReplica('g')
    expect(await chunkOf(a, id)).toBe('SNAPSHOT_UNAVAILABLE')
  })

  it('has at most 16 readers open, none after a seek or the last byte, and none after its close', async () => {
    const a = await alone()
    let open = 0
    a.replica.log.readSnapshot = async function* () {
      open++
      try {
        yield new Uint8Array(10)
      } finally {
        open--
      }
    }
    await chunkOf(a, 's', 0)
    await chunkOf(a, 's', 5)
    expect(open).toBe(1)
    await chunkOf(a, 's', 6, 100)
    expect(open).toBe(0)
    for (let at = 0; at < 20; at++) await chunkOf(a, `s${at}`)
    expect(open).toBe(16)
    await a.host.close()
    expect([open, a.clock.timers]).toEqual([0, 0])
  })
})

describe('a replica that fetches', () => {
  const text = 'abcdefghij'.repeat(3)

  async function trio() {
    const { member } = world()
    const options = { limits: { snapshotChunkBytes: 10 }, drainTimeoutMs: 0 }
    const [a, b, c] = [
      await member('a', options),
      await member('b', options),
      await member('c', options),
    ]
    // Hosts that have connected ask each other about the group.
    await a.clock.settle()
    a.wires.sent.length = 0
    const ends = (): unknown[] =>
      a.core.inputs.flatMap((input) =>
        input.type === 'snapshotFetched' || input.type === 'snapshotFetchFailed'
          ? [`${input.type} ${input.snapshot.index}`]
          : [],
      )
    const want = (snapshot: SnapshotMeta, ...from: string[]): void =>
      a.emit({ fetchSnapshot: { snapshot, from } })
    return { a, b, c, clock: a.clock, wires: a.wires, ends, want }
  }

  it('gives up a snapshot for the next that its core wants, without a report', async () => {
    const { b, c, clock, wires, ends, want } = await trio()
    wires.lose = ({ from }) => from === 'b'
    want(store(b.storage, 7, text), 'b')
    await clock.settle()
    want(store(c.storage, 9, text), 'c')
    await clock.settle()
    expect(ends()).toEqual(['snapshotFetched 9'])
  })

  it('turns to a new donor of the same snapshot after five seconds of silence', async () => {
    const { a, b, c, clock, wires, ends, want } = await trio()
    let chunks = 0
    wires.lose = ({ from, lane }) => from === 'b' && lane === 'bulk' && ++chunks > 1
    want(store(b.storage, 7, text), 'b')
    await clock.settle()
    want(store(c.storage, 7, text), 'c')
    await clock.advance(5_099)
    expect(ends()).toEqual([])
    await clock.advance(101)
    expect(ends()).toEqual(['snapshotFetched 7'])
    expect(a.metrics.value('quorate_snapshot_bytes_total', 'fetched')).toBe(30)
    expect(a.metrics.values('quorate_snapshot_seconds', 'fetched')).toEqual([
      expect.closeTo(5.15, 0),
    ])
    expect(c.metrics.value('quorate_frames_sent_total', 'bulk')).toBe(2)
  })

  it('goes on for as long as each attempt brings a chunk', async () => {
    const { b, clock, wires, ends, want } = await trio()
    let chunks = 0
    wires.lose = ({ lane }) => lane === 'bulk' && ++chunks % 2 === 0
    want(store(b.storage, 7, text.repeat(4)), 'b')
    await clock.advance(60_000)
    expect(ends()).toEqual(['snapshotFetched 7'])
  })

  it('asks for nothing where all bytes had arrived before', async () => {
    const { a, clock, wires, ends, want } = await trio()
    const meta = store(scriptedStorage(), 7, text)
    a.storage.partial.set(meta.id, encodeUtf8(text))
    want(meta, 'b')
    await clock.settle()
    expect([ends(), wires.sent]).toEqual([['snapshotFetched 7'], []])
  })

  it('takes the rest from another donor where one has too few bytes', async () => {
    const { b, c, clock, ends, want } = await trio()
    const meta = store(c.storage, 7, text)
    b.storage.snapshots.set(meta.id, { meta, bytes: encodeUtf8(`${text.slice(0, 10)}??`) })
    want(meta, 'b', 'c')
    await clock.settle()
    expect(ends()).toEqual(['snapshotFetched 7'])
  })

  it('requests a checkpoint from one donor only, since each would write a copy', async () => {
    const { clock, wires, ends, want } = await trio()
    want(store(scriptedStorage(), 7, CHECKPOINT_TEXT), 'b', 'c')
    await clock.settle()
    expect(ends()).toEqual(['snapshotFetchFailed 7'])
    expect(wires.sent.filter(({ to }) => to === 'c')).toEqual([])
  })

  it('writes no snapshot of its own meanwhile, and none at all after its close', async () => {
    const { a, b, clock, wires, want } = await trio()
    wires.lose = ({ from }) => from === 'b'
    want(store(b.storage, 7, text), 'b')
    a.emit({ apply: [entry(1, new Uint8Array(0), 'noop')] })
    const taken = watch(a.replica.takeSnapshot())
    await clock.settle()
    expect(taken.state).toBe('pending')
    await a.replica.close()
    wires.lose = () => false
    await clock.advance(60_000)
    expect([taken.state, a.storage.snapshots.size]).toEqual(['CLOSED', 0])
  })
})

it.each([
  [{}, 3_000, ['full 3', 'full 9']],
  [{}, 30_000, ['full 3', 'full 10']],
  [{ everyEntries: 100_000 }, 3_000, ['full 3', 'full 6', 'full 9']],
])(
  'only by default, a large snapshot delays the next: %j, %i bytes',
  async (policy, bytes, expected) => {
    const a = await alone(policy)
    a.machine.snapshot = () => [new Uint8Array(bytes)]
    for (let count = 0; count < 10; count++) {
      a.commitPayloads([wrapCommand({ high: 1, low: 2 }, 1, new Uint8Array(1_000), 40_000)])
      await a.clock.settle()
    }
    expect(recorded(a)).toEqual(expected)
  },
)
