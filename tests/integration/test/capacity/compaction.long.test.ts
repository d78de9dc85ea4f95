// Hosts on small simulated disks, with groups that never reach the thresholds of their snapshot policy.
import { createRandom, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, DurableStateMachine, Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import { createHost } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires } from '@quorate/test-support/runtime/wires'
import { describe, expect, test } from 'vitest'

const SEGMENT = 32_768
const VALUE = 4_000
const [OVERWRITE, INSERT, DELETE] = [0, 1, 2]

/** A number of values. With `saved` it is a durable state machine, which flushes there. */
function values(saved?: { index: number; count: number }): StateMachine & { count: number } {
  const machine = {
    count: saved?.count ?? 0,
    apply: ((commands) =>
      commands.map(({ payload }) => {
        machine.count += Number(payload[0] === INSERT) - Number(payload[0] === DELETE)
        return new Uint8Array(0)
      })) as StateMachine['apply'],
    query: () => Uint8Array.of(machine.count),
    snapshot: () => [new Uint8Array(1 + machine.count * VALUE)],
    async restore(chunks: AsyncIterable<Uint8Array>) {
      let bytes = 0
      for await (const chunk of chunks) bytes += chunk.length
      machine.count = (bytes - 1) / VALUE
    },
  }
  if (saved === undefined) return machine
  return Object.assign(machine, {
    snapshots: 'on-demand',
    appliedIndex: saved.index,
    flush: (index) => void Object.assign(saved, { index, count: machine.count }),
  } satisfies Partial<DurableStateMachine>)
}

/** @param sizes - the disk of each host, in segments */
function cluster(
  consensus: ConsensusFactory,
  sizes: number[],
  groups: number,
  isDurable = false,
  segmentBytes = SEGMENT,
) {
  const clock = settlingClock()
  const disks = sizes.map((size) =>
    Object.assign(crashFs(), { freeBytes: size * segmentBytes, tracks: false }),
  )
  const saved = sizes.map(() => Array.from({ length: groups }, () => ({ index: 0, count: 0 })))
  const voters = sizes.map((_, at) => `h${at}`)
  const hosts: Host[] = []
  const leader = (group: number): Replica | undefined =>
    hosts
      .flatMap((host) => host.replicas())
      .find((each) => each.group === `g${group}` && each.consensus().role === 'leader')
  /** The hosts whose frames are lost. */
  const cut = new Set<string>()
  let turn = 0
  const write = async (op: number, bytes = op === DELETE ? 1 : VALUE): Promise<unknown> => {
    const command = new Uint8Array(bytes).fill(op)
    const outcome = leader(turn++ % groups)
      ?.propose(command)
      .then(
        () => 'ok',
        (error: unknown) => error,
      )
    await clock.advance(250)
    return outcome
  }
  return {
    clock,
    disks,
    hosts,
    cut,
    write,
    /** @param compacts - `false`: like release 0.1.0, which compacts only by policy */
    async start(compacts = true) {
      await Promise.all([...hosts.splice(0).map((host) => host.close()), clock.advance(2_000)])
      const wires = createWires(clock)
      wires.lose = ({ from, to }) => cut.has(from) || cut.has(to)
      for (const [at, fs] of disks.entries()) {
        const id = `h${at}`
        const platform = {
          fs,
          pace: () => Promise.resolve(),
          newStore: () => new Uint8Array(16).fill(at + 1),
        }
        const storage = fsStorageOn(platform, '/data', {
          segmentBytes,
          ringBytes: SEGMENT,
          scrubBytesPerSecond: 0,
        })
        if (!compacts) Object.assign(storage, { space: undefined })
        const random = createRandom(1).fork(id)
        const host = await createHost({
          id,
          clock,
          random,
          storage,
          limits: { snapshotChunkBytes: 65_536 },
          transport: wires.transport(id),
        })
        hosts.push(host)
        for (let group = 0; group < groups; group++) {
          const stateMachine = values(isDurable ? saved[at]?.[group] : undefined)
          await host.createReplica({
            group: `g${group}`,
            consensus,
            stateMachine,
            members: { voters },
            stateBytes: () => stateMachine.count * VALUE,
            mayGrow: (command) => command[0] !== DELETE,
          })
        }
      }
      await clock.advance(15_000)
    },
    /** Writes until all is refused for five seconds; returns how many were accepted. */
    async fill(op: number): Promise<number> {
      let accepted = 0
      for (let refused = 0; refused < 20;) {
        const outcome = await write(op)
        refused = isQuorateError(outcome, 'NO_SPACE') ? refused + 1 : 0
        if (outcome === 'ok') accepted++
        expect(accepted).toBeLessThan(400)
      }
      return accepted
    },
    count: async (group: number) =>
      (await leader(group)?.query(new Uint8Array(0), { mode: 'local' }))?.[0],
  }
}

const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }

describe.each([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('%s on small disks', (_, consensus) => {
  test.each([false, true])(
    'recovers a disk that the log has filled, and keeps it free (durable: %s)',
    async (isDurable) => {
      const world = cluster(consensus, [16], 4, isDurable)
      await world.start(false)
      for (let count = 0; count < 8; count++) await world.write(INSERT)
      await world.fill(OVERWRITE)
      await world.start()
      expect(world.hosts[0]?.health().status).toBe('ok')
      for (let count = 0; count < 150; count++) expect(await world.write(OVERWRITE)).toBe('ok')
      await world.start()
      expect(await Promise.all([0, 1, 2, 3].map(world.count))).toEqual([2, 2, 2, 2])
    },
  )

  test('reserves space for a snapshot that is larger than the low-water mark', async () => {
    const world = cluster(consensus, [32], 1)
    await world.start()
    const inserted = await world.fill(INSERT)
    expect(inserted * VALUE).toBeGreaterThan(10 * SEGMENT)
    expect(world.disks[0]?.freeBytes).toBeGreaterThan(inserted * VALUE)
    for (let count = 0; count < 15; count++) expect(await world.write(DELETE)).toBe('ok')
    await world.clock.advance(5_000)
    expect(await world.write(INSERT)).toBe('ok')
  })

  /** Stores 11 segments of durable state, and leaves donor and receiver so many segments free. */
  async function transfer(donorFree: number, receiverFree: number) {
    const world = cluster(consensus, [12, 12], 1, true)
    await world.start()
    let inserted = 0
    while (inserted < 90) if ((await world.write(INSERT)) === 'ok') inserted++
    const replicas = world.hosts.flatMap((host) => host.replicas())
    const follower = replicas.find((each) => each.consensus().role !== 'leader') as Replica
    let leastFree = Infinity
    for (const [at, fs] of world.disks.entries()) {
      fs.freeBytes = (replicas[at] === follower ? receiverFree : donorFree) * SEGMENT
      fs.hook = () => void (leastFree = Math.min(leastFree, fs.freeBytes))
    }
    return { world, follower, leastFree: () => leastFree }
  }

  test('a donor without space for a copy streams its durable state', async () => {
    const { world, follower, leastFree } = await transfer(8, 64)
    const refilled = follower.refill({ timeoutMs: 20_000 })
    await world.clock.advance(21_000)
    expect(await refilled).toBeGreaterThan(90)
    expect(leastFree()).toBeGreaterThan(4 * SEGMENT)
    await world.start()
    expect(await world.write(INSERT)).toBe('ok')
    await world.clock.advance(2_000)
    for (const replica of world.hosts.flatMap((host) => host.replicas()))
      expect([...(await replica.query(new Uint8Array(0), { mode: 'local' }))]).toEqual([91])
  })

  test.each([
    ['snapshot', 64],
    ['stream', 8],
  ])('a receiver does not fetch a %s until it fits', async (_kind, donorFree) => {
    const { world, follower, leastFree } = await transfer(donorFree, 8)
    const refilled = follower.refill({ timeoutMs: 100_000 })
    await world.clock.advance(40_000)
    expect(leastFree()).toBeGreaterThan(4 * SEGMENT)
    for (const fs of world.disks) fs.freeBytes += 32 * SEGMENT
    await world.clock.advance(61_000)
    expect(await refilled).toBeGreaterThan(90)
  })

  test('a returning host does not fill its disk with the writes that it has missed', async () => {
    const world = cluster(consensus, [1_000, 1_000, 16], 1)
    await world.start()
    world.cut.add('h2')
    await world.clock.advance(5_000)
    for (let count = 0; count < 60; count++) expect(await world.write(INSERT)).toBe('ok')
    const [disk, host] = [world.disks[2]!, world.hosts[2]!]
    disk.freeBytes = 1.5 * SEGMENT
    await world.clock.advance(2_000)
    world.cut.clear()
    await world.clock.advance(15_000)
    expect(host.health().reasons.map(({ code }) => code)).toEqual(['SPACE_LOW'])
    disk.freeBytes = 100 * SEGMENT
    await world.clock.advance(30_000)
    expect(host.replica('g0')?.consensus().appliedIndex).toBeGreaterThanOrEqual(60)
  })

  test('a nearly full follower accepts a large delete', async () => {
    const segmentBytes = 8 * SEGMENT
    const world = cluster(consensus, [100, 100, 100], 1, false, segmentBytes)
    await world.start()
    await world.write(INSERT)
    world.disks[2]!.freeBytes = 1.5 * segmentBytes
    await world.clock.advance(10_000)
    expect(await world.write(DELETE, 70_000)).toBe('ok')
    await world.clock.advance(30_000)
    const count = await world.hosts[2]?.replica('g0')?.query(new Uint8Array(0), { mode: 'local' })
    expect(count?.[0]).toBe(0)
  })

  test('a full host stops limiting its group once it is down', async () => {
    const world = cluster(consensus, [1_000, 1_000, 16], 1)
    await world.start()
    await world.fill(INSERT)
    await Promise.all([world.hosts.pop()?.close(), world.clock.advance(6_000)])
    expect(await world.write(INSERT)).toBe('ok')
  })

  test('the smallest disk limits growth, and deletes free it', async () => {
    const world = cluster(consensus, [1_000, 1_000, 16], 1)
    await world.start()
    const inserted = await world.fill(INSERT)
    expect(await world.write(INSERT)).toMatchObject({ details: { hosts: ['h2'] } })
    expect(world.disks[2]?.freeBytes).toBeGreaterThan(2 * SEGMENT)
    expect(() => world.hosts[0]?.checkDiskSpace(['h1', 'h2'])).toThrow('disk of host h2')
    for (let count = 0; count < inserted; count++) expect(await world.write(DELETE)).toBe('ok')
    await world.clock.advance(5_000)
    expect(await world.write(INSERT)).toBe('ok')
  })
})
