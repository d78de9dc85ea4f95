// A host gets the snapshots that it needs over a slow line too, and once its full disk has room.
import { createRandom, defaultLimits, encodeUtf8 } from '@quorate/core'
import type {
  Clock,
  ConsensusFactory,
  DurableStateMachine,
  LogStorage,
  Replica,
  StateMachine,
} from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage, type MemoryStorageOptions } from '@quorate/storage-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires, type Wires } from '@quorate/test-support/runtime/wires'
import { describe, expect, test } from 'vitest'

const GROUPS = 16
const CHUNKS = 4
const CHUNK_BYTES = 1_024
// What 1 Mbit/s is to chunks of the default size.
const CHUNK_MS = 2_000
// What the bulk lane over WebSocket queues by default.
const QUEUE_CHUNKS = 128

const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }

/** Bulk frames leave each host one after the other, and are dropped beyond a queue. */
function narrow(wires: Wires, clock: Clock, bytesPerMs = CHUNK_BYTES / CHUNK_MS): void {
  const busyUntil = new Map<string, number>()
  wires.lose = ({ from, to, lane, frame }) => {
    if (lane !== 'bulk') return false
    const waitMs = Math.max(0, (busyUntil.get(from) ?? 0) - clock.now())
    if (waitMs > QUEUE_CHUNKS * CHUNK_MS) return true
    const delayMs = waitMs + frame.length / bytesPerMs
    busyUntil.set(from, clock.now() + delayMs)
    clock.setTimer(delayMs, () => wires.inject(from, to, frame))
    return true
  }
}

/** A durable state machine whose snapshots have a fixed size. */
function durableOf(bytes: number, onCopy: () => void): DurableStateMachine {
  return {
    ...listMachine(),
    snapshots: 'on-demand',
    appliedIndex: 0,
    flush() {},
    snapshot: () => (onCopy(), [new Uint8Array(bytes)]),
    async restore(chunks) {
      for await (const chunk of chunks) void chunk
    },
  }
}

test.each([
  ['wait their turns', 12, CHUNK_BYTES, 4_000],
  ['have large chunks', 1, 1_048_576, 60_000],
])('busy groups that %s are copied once', async (_name, groups, chunkBytes, chunkMs) => {
  const clock = settlingClock()
  const wires = createWires(clock)
  narrow(wires, clock, chunkBytes / chunkMs)
  let copies = 0
  const start = async (id: string): Promise<Replica[]> => {
    const host = await createHost({
      id,
      clock,
      random: createRandom(1).fork(id),
      limits: { snapshotChunkBytes: chunkBytes },
      storage: memoryStorage(),
      transport: wires.transport(id),
    })
    const open = (_: unknown, at: number): Promise<Replica> =>
      host.createReplica({
        group: `g${at}`,
        consensus: raft({ electionTimeoutMs: 15_000, heartbeatIntervalMs: 5_000 }),
        stateMachine: durableOf(2 * chunkBytes, () => copies++),
        members: { voters: ['a'], learners: ['b'] },
        isNew: true,
        snapshots: { keepEntries: 0, everyEntries: 10 },
      })
    return Promise.all(Array.from({ length: groups }, open))
  }
  const leaders = await start('a')
  await clock.advance(30_000)
  const write = (ms: number): Promise<unknown> =>
    Promise.all([...leaders.map((leader) => leader.propose(encodeUtf8('y'))), clock.advance(ms)])
  for (let count = 0; count < 12; count++) await write(100)
  const late = await start('b')
  const isBehind = (replica: Replica, at: number): boolean =>
    replica.consensus().appliedIndex < leaders[at]!.consensus().appliedIndex - 1
  const until = clock.now() + 10 * groups * chunkMs
  while (late.some(isBehind) && clock.now() < until) await write(4_000)
  expect([late.filter(isBehind).length, copies]).toEqual([0, groups])
})

test.each<[string, ConsensusFactory]>([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('all snapshots arrive in a few times what their bytes take (%s)', async (_name, consensus) => {
  const clock = settlingClock()
  const wires = createWires(clock)
  narrow(wires, clock)
  const start = async (id: string): Promise<Replica[]> => {
    const host = await createHost({
      id,
      clock,
      random: createRandom(1).fork(id),
      limits: { snapshotChunkBytes: CHUNK_BYTES },
      storage: memoryStorage(),
      transport: wires.transport(id),
    })
    const open = (_: unknown, at: number): Promise<Replica> =>
      host.createReplica({
        group: `g${at}`,
        consensus,
        stateMachine: listMachine(),
        members: { voters: ['a', 'b', 'c'] },
        isNew: true,
        snapshots: { keepEntries: 0 },
      })
    return Promise.all(Array.from({ length: GROUPS }, open))
  }
  const replicas = [...(await start('a')), ...(await start('b'))]
  await clock.advance(20_000)
  const leaders = replicas.filter((replica) => replica.consensus().role === 'leader')
  const command = encodeUtf8('x'.repeat(CHUNKS * CHUNK_BYTES))
  await Promise.all([...leaders.map((leader) => leader.propose(command)), clock.advance(1_000)])
  await Promise.all([...replicas.map((replica) => replica.takeSnapshot()), clock.advance(1_000)])

  const late = await start('c')
  const restored = (): number => late.filter((each) => each.consensus().appliedIndex > 0).length
  const until = clock.now() + 4 * GROUPS * CHUNKS * CHUNK_MS
  while (restored() < GROUPS && clock.now() < until) await clock.advance(10_000)
  expect(restored()).toBe(GROUPS)
})

describe.each<[string, ConsensusFactory]>([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('a member of %s that starts late', (_name, consensus) => {
  /** Two of three members, with a snapshot of a little more than two chunks. */
  async function compacted(
    snapshotChunkBytes: number,
    machine: () => StateMachine = listMachine,
    everyEntries?: number,
  ) {
    const clock = settlingClock()
    const wires = createWires(clock)
    const start = async (id: string, disk: MemoryStorageOptions = {}): Promise<Replica> => {
      const host = await createHost({
        id,
        clock,
        random: createRandom(1).fork(id),
        limits: { snapshotChunkBytes, commandBytesMax: 4_194_304 },
        storage: memoryStorage(disk),
        transport: wires.transport(id),
      })
      return host.createReplica({
        group: 'g',
        consensus,
        stateMachine: machine(),
        members: { voters: ['a', 'b', 'c'] },
        isNew: true,
        snapshots: { keepEntries: 0, everyEntries },
      })
    }
    const replicas = [await start('a'), await start('b')]
    await clock.advance(20_000)
    const leader = replicas.find((replica) => replica.consensus().role === 'leader')!
    const write = (text: string): Promise<unknown> =>
      Promise.all([leader.propose(encodeUtf8(text)), clock.advance(1_000)])
    await write('x'.repeat(2 * snapshotChunkBytes + 1))
    await Promise.all([...replicas.map((replica) => replica.takeSnapshot()), clock.advance(1_000)])
    return { clock, wires, start, leader, write }
  }

  test.each([
    [defaultLimits.snapshotChunkBytes, 230],
    [1_048_576, 1_000],
  ])('gets chunks of %i bytes over a line of %i kbit/s', async (bytes, kbits) => {
    const { clock, wires, start } = await compacted(bytes)
    narrow(wires, clock, kbits / 8)
    const late = await start('c')
    await clock.advance(120_000)
    expect(late.consensus().appliedIndex).toBeGreaterThan(0)
  })

  test('with a full disk makes its leader take no snapshots, and catches up later', async () => {
    const { clock, start, leader, write } = await compacted(CHUNK_BYTES)
    let taken = 0
    leader.on('snapshot', () => taken++)
    let isFull = true
    const late = await start('c', {
      fault: ({ type }) => (isFull && type === 'snapshot-write' ? 'NO_SPACE' : undefined),
    })
    for (let second = 0; second < 300; second++) await write('y')
    expect(taken).toBe(0)
    // The snapshot that it waits for is replaced meanwhile.
    await Promise.all([leader.takeSnapshot(), write('y')])
    isFull = false
    await clock.advance(30_000)
    expect(late.consensus().appliedIndex).toBe(leader.consensus().appliedIndex)
  })

  test('with a full disk causes no further copies of a durable state machine, and catches up later', async () => {
    let copies = 0
    const durable = (): StateMachine => {
      const list = listMachine()
      const snapshot: StateMachine['snapshot'] = () => (copies++, list.snapshot())
      const own = { snapshots: 'on-demand', appliedIndex: 0, flush() {}, snapshot }
      return { ...list, ...own }
    }
    const { clock, start, leader, write } = await compacted(CHUNK_BYTES, durable, 10)
    copies = 0
    let capacityBytes = CHUNK_BYTES + 10
    const late = await start('c', {
      get capacityBytes() {
        return capacityBytes
      },
    })
    for (let second = 0; second < 150; second++) await write('y')
    expect(copies).toBe(0)
    capacityBytes *= 100
    await clock.advance(30_000)
    expect(late.consensus().appliedIndex).toBe(leader.consensus().appliedIndex)
  })

  /** Hosts `a` and `b` of a group of three, whose snapshots have 2 KiB; `c` takes them by itself. */
  async function twoOfThree(snapshotChunkBytes: number) {
    const clock = settlingClock()
    const wires = createWires(clock)
    const start = async (id: string, disk: MemoryStorageOptions = {}) => {
      const host = await createHost({
        id,
        clock,
        random: createRandom(1).fork(id),
        limits: { snapshotChunkBytes },
        storage: memoryStorage(disk),
        transport: wires.transport(id),
      })
      const replica = await host.createReplica({
        group: 'g',
        consensus,
        stateMachine: { ...listMachine(), snapshot: () => [new Uint8Array(2 * CHUNK_BYTES)] },
        members: { voters: ['a', 'b', 'c'] },
        isNew: true,
        snapshots: { keepEntries: 0, everyEntries: id === 'c' ? 4 : 1_000 },
      })
      return { host, replica }
    }
    const members = [await start('a'), await start('b')]
    await clock.advance(20_000)
    const leader = members.find(({ replica }) => replica.consensus().role === 'leader')!
    const other = members.find((member) => member !== leader)!
    return { clock, wires, start, leader, other }
  }

  test.each([
    ['fills its disk', Infinity],
    ['leaves no room for entries', CHUNK_BYTES / 16 - 1],
  ])('frees the part of a snapshot that %s, and catches up from a log', async (_how, chunks) => {
    const { clock, wires, start, leader, other } = await twoOfThree(16)
    let sent = 0
    wires.lose = ({ lane }) => lane === 'bulk' && ++sent > chunks
    await Promise.all([leader.replica.propose(encodeUtf8('x'.repeat(100))), clock.advance(1_000)])
    await Promise.all([leader.replica.takeSnapshot(), clock.advance(1_000)])
    const late = await start('c', { capacityBytes: CHUNK_BYTES })
    await clock.advance(10_000)
    expect(late.host.health().reasons).toMatchObject([{ code: 'SPACE_LOW' }])
    await Promise.all([leader.host.close({ signal: AbortSignal.abort() }), clock.settle()])
    await clock.advance(400_000)
    const written = other.replica.propose(encodeUtf8('y'), { forward: true, timeoutMs: 900 })
    const [{ status }] = await Promise.allSettled([written, clock.advance(1_000)])
    expect([late.host.health().reasons, status]).toEqual([[], 'fulfilled'])
  })

  test('frees a snapshot that entries have overtaken, so that its next one fits', async () => {
    const { clock, wires, start, leader, other } = await twoOfThree(256)
    // Three snapshots, and half of one for the log.
    const late = await start('c', { capacityBytes: 7 * CHUNK_BYTES })
    const write = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++) {
        const written = other.replica.propose(new Uint8Array(40), { forward: true })
        await Promise.all([written, clock.advance(1_000)])
      }
    }
    await write(12)
    wires.lose = ({ to }) => to === 'c'
    await write(1)
    await Promise.all([leader.replica.takeSnapshot(), clock.settle()])
    narrow(wires, clock, 256 / CHUNK_MS)
    await clock.advance(5_000)
    await Promise.all([leader.replica.transferLeadership(other.host.id), clock.advance(30_000)])
    await write(30)
    expect(late.host.health().reasons).toEqual([])
    expect(late.replica.consensus().appliedIndex).toBe(other.replica.consensus().appliedIndex)
  })

  test('frees a snapshot that is replaced while it is synced, so that the next one fits', async () => {
    const { clock, wires, start, leader, other } = await twoOfThree(256)
    const late = await start('c', { capacityBytes: 7 * CHUNK_BYTES })
    const write = (): Promise<unknown> => {
      const written = other.replica.propose(new Uint8Array(40), { forward: true })
      return Promise.all([written, clock.advance(1_000)])
    }
    for (let count = 0; count < 12; count++) await write()
    wires.lose = ({ to }) => to === 'c'
    for (const { replica } of [leader, other]) {
      await write()
      await clock.advance(1_000)
      await Promise.all([replica.takeSnapshot(), clock.settle()])
    }
    // As on a real disk, the log does not wait for the sync of a large file.
    const { log } = late.replica as Replica & { readonly log: LogStorage }
    const begin = log.snapshotWriter.bind(log)
    log.snapshotWriter = async (target) => {
      const writer = await begin(target)
      const finish = writer.finish.bind(writer)
      writer.finish = () => new Promise<void>((end) => clock.setTimer(10_000, end)).then(finish)
      return writer
    }
    wires.lose = () => false
    await clock.advance(5_000)
    await Promise.all([leader.replica.transferLeadership(other.host.id), clock.advance(60_000)])
    expect(late.replica.consensus().appliedIndex).toBe(other.replica.consensus().appliedIndex)
  })
})
