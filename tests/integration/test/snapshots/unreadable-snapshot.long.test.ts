// A leader's snapshot is damaged and at the commit index, and the next commit needs the follower that fetches it.
import type { ConsensusFactory, Replica } from '@quorate/core'
import { createRandom, encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires } from '@quorate/test-support/runtime/wires'
import { describe, expect, test } from 'vitest'

const FOLDER = '/data/snapshots'
const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 1_000 }
const sizes = { segmentBytes: 262_144, ringBytes: 65_536, lowWaterBytes: 0, ballastBytes: 0 }

describe.each<[string, ConsensusFactory]>([
  ['raft', raft(timing)],
  ['paxos', paxos(timing)],
])('%s', (_name, consensus) => {
  test.each([
    ['the same bytes', false],
    ['other bytes', true],
  ])('writes go on after the snapshot is taken again, with %s', async (_bytes, differs) => {
    const clock = settlingClock()
    const wires = createWires(clock)
    let taken = 0
    const start = async (id: string, fs = crashFs()) => {
      const platform = { fs, pace: async () => {}, newStore: () => new Uint8Array(16) }
      const storage = fsStorageOn(platform, '/data', sizes)
      const random = createRandom(1).fork(id)
      const host = await createHost({ id, clock, random, storage, transport: wires.transport(id) })
      const machine = listMachine()
      // Empty lines are no part of the state.
      machine.snapshot = () => [
        encodeUtf8(machine.list.join('\n') + '\n'.repeat(differs ? taken++ : 0)),
      ]
      const replica = await host.createReplica({
        group: 'g',
        consensus,
        stateMachine: machine,
        members: { voters: ['a', 'b', 'c'] },
        snapshots: { keepEntries: 0 },
      })
      return { id, fs, machine, replica }
    }
    const write = async (replica: Replica, text: string, ms: number): Promise<string> => {
      const written = { state: 'pending' }
      replica.propose(encodeUtf8(text), { timeoutMs: ms }).then(
        () => (written.state = 'done'),
        (error: Error) => (written.state = error.message),
      )
      for (let left = ms; left >= 0 && written.state === 'pending'; left -= 1_000)
        await clock.advance(1_000)
      return written.state
    }
    const isolate = (id: string): void => {
      wires.lose = ({ from, to }) => from === id || to === id
    }
    const hosts = [await start('a'), await start('b'), await start('c')]
    await clock.advance(10_000)
    const leader = hosts.find(({ replica }) => replica.consensus().role === 'leader')!
    const [behind, other] = hosts.filter((host) => host !== leader)
    isolate(behind!.id)
    for (const text of ['x', 'y']) expect(await write(leader.replica, text, 5_000)).toBe('done')
    await Promise.all([leader.replica.takeSnapshot(), clock.advance(1_000)])
    const file = leader.fs.open(`${FOLDER}/${leader.fs.readdir(FOLDER)[0]}`, 'r+')
    file.writev([new Uint8Array(8).fill(255)], 0)
    file.sync()
    file.close()

    isolate(other!.id)
    expect(await write(leader.replica, 'z', 120_000)).toBe('done')
    await clock.advance(2_000)
    expect(behind!.machine.list).toEqual(['x', 'y', 'z'])
  })
})
