// A leader whose state machine does not answer, as when its database hangs, or whose log writes but answers no read.
import type { ConsensusFactory, NodeId, Replica, StateMachine } from '@quorate/core'
import { silentLogger } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { describe, expect, test } from 'vitest'

const voters = ['a', 'b', 'c']
/** The last index at which a read can be slow. */
const EARLY_INDEX_MAX = 20

type Algorithm = (options: {
  readonly priority: number
  readonly hibernateAfterMs?: number
}) => ConsensusFactory

/** A group that has elected `a`, which has the highest priority. Each apply of a host takes `applyMs`, and each read of early entries `readMs`. */
async function started(
  algorithm: Algorithm,
  applyMs: Readonly<Record<NodeId, number>>,
  readMs: Readonly<Record<NodeId, number>> = {},
) {
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const replicas = new Map<NodeId, Replica>()
  const warned: NodeId[] = []
  const pause = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve))
  for (const id of voters) {
    const stateMachine: StateMachine = {
      async apply(commands) {
        await pause(applyMs[id] ?? 1)
        return commands.map(({ payload }) => payload)
      },
      query: (query) => query,
      snapshot: () => [],
      restore: () => Promise.resolve(),
    }
    const logger = {
      ...silentLogger,
      warn: (_: object, message: string) => void (message.includes('overdue') && warned.push(id)),
    }
    const [transport, storage] = [network.transport(), memoryStorage()]
    const open = storage.group.bind(storage)
    storage.group = (...args) => {
      const log = open(...args)
      const read = log.read.bind(log)
      log.read = (range) =>
        pause(range.first <= EARLY_INDEX_MAX ? (readMs[id] ?? 1) : 1).then(() => read(range))
      return log
    }
    const limits = { logWindowBytesMax: 256 }
    const host = await createHost({ id, clock, logger, transport, storage, limits })
    const consensus = algorithm({ priority: id === 'a' ? 2 : 1 })
    const options = { group: 'g', consensus, stateMachine, members: { voters } }
    replicas.set(id, await host.createReplica(options))
  }
  const replica = (id: NodeId): Replica => replicas.get(id) as Replica
  const leader = (): NodeId => replica('b').consensus().leader as NodeId
  /** How a call has ended after some time. */
  async function outcome(call: Promise<unknown>, ms: number): Promise<string | undefined> {
    let result: string | undefined
    call.then(
      () => (result = 'done'),
      (error: { readonly code: string }) => (result = error.code),
    )
    await clock.advance(ms)
    return result
  }
  const write = (ms: number): Promise<string | undefined> =>
    outcome(replica(leader()).propose(Uint8Array.of(1), { timeoutMs: 100_000 }), ms)
  await clock.advance(20_000)
  expect(leader()).toBe('a')
  return { network, replica, leader, outcome, write, warned }
}

describe.each<[string, Algorithm]>([
  ['raft', (options) => raft(options) as ConsensusFactory],
  ['paxos', (options) => paxos(options) as ConsensusFactory],
])('%s', (_name, algorithm) => {
  test('another voter leads until the state machine answers', async () => {
    const applyMs = { a: 60_000 }
    const { replica, leader, outcome, write, warned } = await started(algorithm, applyMs)
    await write(20_000)
    applyMs.a = 1
    // The group hibernates by now, and the next call wakes it.
    await write(3_000)
    expect(leader()).not.toBe('a')
    expect(warned).toEqual(['a'])
    expect(await write(1_000)).toBe('done')
    expect(await outcome(replica(leader()).transferLeadership('a'), 1_000)).toBe('CONFLICT')
    await write(60_000)
    await write(5_000)
    expect(leader()).toBe('a')
  })

  test('another voter leads if the log answers no read for a voter that is behind', async () => {
    const { network, replica, leader, outcome, write } = await started(
      algorithm,
      {},
      { a: 1_000_000 },
    )
    network.cut('c')
    for (let count = 0; count < 20; count++) await write(200)
    network.heal('c')
    for (let count = 0; count < 20; count++) await write(1_000)
    expect(leader()).toBe('b')
    expect(replica('c').consensus().appliedIndex).toBeGreaterThan(20)
    expect(await outcome(replica('b').transferLeadership('a'), 1_000)).toBe('CONFLICT')
  })

  test('a voter catches up if reads take long at all others', async () => {
    const readMs = { a: 25_000, b: 25_000 }
    const { network, replica, write } = await started(algorithm, {}, readMs)
    network.cut('c')
    for (let count = 0; count < 20; count++) await write(200)
    network.heal('c')
    for (let count = 0; count < 40; count++) await write(5_000)
    expect(replica('c').consensus().appliedIndex).toBeGreaterThan(20)
  })

  test('another voter leads if the applies of the leader are far behind', async () => {
    const { leader, write } = await started(algorithm, { a: 1_000 })
    for (let count = 0; count < 60; count++) await write(50)
    for (let count = 0; count < 16; count++) await write(1_000)
    expect(leader()).not.toBe('a')
    expect(await write(1_000)).toBe('done')
  })

  test('a stalled leader leaves although bursts put the others behind', async () => {
    const { leader, outcome, write } = await started(algorithm, { a: 1_000_000, b: 500, c: 500 })
    for (let burst = 0; burst < 3; burst++) {
      // The last of these is applied after 12 s.
      for (let count = 0; count < 26; count++) await write(40)
      await outcome(Promise.resolve(), 15_000)
    }
    expect(leader()).not.toBe('a')
    expect(await write(1_000)).toBe('done')
  })

  test('a leader stays if all replicas have about the same backlog', async () => {
    const awake: Algorithm = (options) => algorithm({ ...options, hibernateAfterMs: 100_000 })
    const { replica, write } = await started(awake, { a: 515, b: 500, c: 500 })
    for (let count = 0; count < 50; count++) await write(40)
    const { epoch } = replica('a').consensus()
    expect(await write(30_000)).toBe('done')
    expect(replica('a').consensus()).toMatchObject({ role: 'leader', epoch })
  })

  test.each([
    ['one read never ends', { a: 1_000_000 }],
    ['early entries are slow everywhere', { a: 25_000, b: 25_000 }],
  ])('a voter catches up beside quick reads if %s', async (_case, readMs) => {
    const { network, replica, leader, outcome, write } = await started(algorithm, {}, readMs)
    network.cut('c')
    for (let count = 0; count < 20; count++) await write(200)
    network.heal('c')
    // These commands exceed the window of the log, so they are read back.
    for (let count = 0; count < 30; count++) {
      const writes = [1, 2].map(() => replica(leader()).propose(new Uint8Array(600)))
      await outcome(Promise.all(writes), 4_000)
    }
    expect(replica('c').consensus().appliedIndex).toBeGreaterThan(20)
  })

  test('a leader stays if its state machine is slow but answers', async () => {
    const { replica, write } = await started(algorithm, { a: 6_000 })
    const { epoch } = replica('a').consensus()
    for (let count = 0; count < 10; count++) await write(5_500)
    expect(replica('a').consensus()).toMatchObject({ role: 'leader', epoch })
  })

  test('a write succeeds if it takes long at all replicas', async () => {
    const awake: Algorithm = (options) => algorithm({ ...options, hibernateAfterMs: 0 })
    const { write } = await started(awake, { a: 30_000, b: 30_000, c: 30_000 })
    expect(await write(31_000)).toBe('done')
  })

  test('writes succeed if they take long everywhere, and longest at the leader', async () => {
    const { replica, outcome } = await started(algorithm, { a: 24_000, b: 16_000, c: 20_000 })
    const { epoch } = replica('a').consensus()
    // Reads keep the group awake.
    const reads = async (): Promise<void> => {
      for (let count = 0; count < 5; count++)
        await outcome(replica('a').readBarrier('quorum'), 5_000)
    }
    for (let count = 0; count < 2; count++) {
      const written = replica('a').propose(Uint8Array.of(1), { timeoutMs: 100_000 })
      await Promise.all([written, reads()])
    }
    expect(replica('a').consensus()).toMatchObject({ role: 'leader', epoch })
  })
})
