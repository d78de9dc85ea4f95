// A host that needs the snapshots of many groups gets them over a slow line too.
import { createRandom, encodeUtf8 } from '@quorate/core'
import type { Clock, ConsensusFactory, Replica } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, test } from 'vitest'
import { listMachine } from '../../../packages/runtime/test/fixtures/list-machine.ts'
import { manualClock } from '../../../packages/runtime/test/fixtures/manual-clock.ts'
import { createWires, type Wires } from '../../../packages/runtime/test/fixtures/wires.ts'

const GROUPS = 16
const CHUNKS = 4
const CHUNK_BYTES = 1_024
// What 1 Mbit/s is to chunks of the default size.
const CHUNK_MS = 2_000
// What the bulk lane over WebSocket queues by default.
const QUEUE_CHUNKS = 128

const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }

/** Bulk frames leave each host one after the other, and are dropped beyond a queue. */
function narrow(wires: Wires, clock: Clock): void {
  const busyUntil = new Map<string, number>()
  wires.lose = ({ from, to, lane, frame }) => {
    if (lane !== 'bulk') return false
    const waitMs = Math.max(0, (busyUntil.get(from) ?? 0) - clock.now())
    if (waitMs > QUEUE_CHUNKS * CHUNK_MS) return true
    const delayMs = waitMs + (frame.length / CHUNK_BYTES) * CHUNK_MS
    busyUntil.set(from, clock.now() + delayMs)
    clock.setTimer(delayMs, () => wires.inject(from, to, frame))
    return true
  }
}

test.each<[string, ConsensusFactory]>([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('all snapshots arrive in a few times what their bytes take (%s)', async (_name, consensus) => {
  const clock = manualClock()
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
