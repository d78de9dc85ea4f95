// Entries fill the disk of a follower while it writes a snapshot: it waits for that, compacts its log and catches up.
import { createRandom } from '@quorate/core'
import type { Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { memoryStorage } from '@quorate/storage-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, test } from 'vitest'

const SEGMENT = 16_384
const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }

test.each([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('a %s follower frees the disk that was filled during its snapshot', async (_, consensus) => {
  const clock = settlingClock()
  const wires = createWires(clock)
  const fs = crashFs()
  fs.freeBytes = 10 * SEGMENT
  const platform = { fs, pace: () => Promise.resolve(), newStore: () => new Uint8Array(16).fill(1) }
  let finish = (): void => {}
  const finished = new Promise<void>((resolve) => (finish = resolve))
  const slow = (): StateMachine => ({
    ...listMachine(),
    async *snapshot() {
      await finished
      yield new Uint8Array(100)
    },
  })
  const start = async (id: string): Promise<Replica> => {
    const isSmall = id === 'b'
    const host = await createHost({
      id,
      clock,
      random: createRandom(1).fork(id),
      // To these segments what the default is to those of 32 MiB.
      limits: { inflightBytesMax: SEGMENT / 4 },
      storage: isSmall
        ? fsStorageOn(platform, '/data', { segmentBytes: SEGMENT })
        : memoryStorage(),
      transport: wires.transport(id),
    })
    return host.createReplica({
      group: 'g',
      consensus,
      stateMachine: slow(),
      members: { voters: ['a'], learners: ['b'] },
      snapshots: isSmall ? { keepEntries: 0, everyEntries: 50 } : {},
    })
  }
  const [leader, follower] = [await start('a'), await start('b')]
  await clock.advance(10_000)
  for (let count = 0; count < 130; count++)
    await Promise.all([leader.propose(new Uint8Array(1_000).fill(65)), clock.advance(200)])
  await clock.advance(60_000)
  expect(follower.consensus().appliedIndex).toBeLessThan(leader.consensus().appliedIndex)
  finish()
  await clock.advance(30_000)
  expect(follower.consensus().appliedIndex).toBe(leader.consensus().appliedIndex)
})
