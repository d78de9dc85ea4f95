// Limits that a host accepts work up to their bounds, with the real algorithms.
import { createRandom, encodeUtf8 } from '@quorate/core'
import type { ConsensusFactory, Limits, Replica } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { describe, expect, test } from 'vitest'

interface Group {
  readonly leader: Replica
  /** Proposes commands in one turn; returns `ok` or the code of the error for each. */
  write(...commands: readonly string[]): Promise<string[]>
  /** Starts the third voter; returns the number of commands that it has applied some seconds later. */
  catchUp(): Promise<number>
}

/** Three voters, of which two run. */
async function group(consensus: ConsensusFactory, limits: Partial<Limits>): Promise<Group> {
  const clock = settlingClock()
  const network = memoryNetwork()
  const start = async (id: string, stateMachine = listMachine()): Promise<Replica> => {
    const transport = network.transport()
    const random = createRandom(1).fork(id)
    const host = await createHost({
      id,
      clock,
      random,
      limits,
      storage: memoryStorage(),
      transport,
    })
    const members = { voters: ['a', 'b', 'c'] }
    const snapshots = { keepEntries: 0 }
    return host.createReplica({
      group: 'g',
      consensus,
      stateMachine,
      members,
      snapshots,
      isNew: true,
    })
  }
  const replicas = [await start('a'), await start('b')]
  await clock.advance(6_000)
  const leader = replicas.find((replica) => replica.consensus().role === 'leader') as Replica
  const outcome = (command: string): Promise<string> =>
    leader.propose(encodeUtf8(command)).then(
      () => 'ok',
      ({ code }: { code: string }) => code,
    )
  return {
    leader,
    async write(...commands) {
      const outcomes = Promise.all(commands.map(outcome))
      await clock.advance(200)
      return outcomes
    },
    async catchUp() {
      const machine = listMachine()
      await start('c', machine)
      await clock.advance(5_000)
      return machine.list.length
    },
  }
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft()],
  ['paxos', paxos()],
])('under %s', (_name, consensus) => {
  test('the largest command is applied, and a larger one is refused alone', async () => {
    const { write } = await group(consensus, { commandBytesMax: 100 })
    expect(await write('small', 'x'.repeat(100))).toEqual(['ok', 'ok'])
    expect(await write('small', 'x'.repeat(101))).toEqual(['ok', 'LIMIT_EXCEEDED'])
  })

  test('a snapshot arrives in frames that are smaller than the default chunk', async () => {
    const limits = { commandBytesMax: 4_096, messageBytesMax: 4_096, frameBytesMax: 8_192 }
    const { leader, write, catchUp } = await group(consensus, limits)
    await write(...Array.from({ length: 10 }, () => 'x'.repeat(1_000)))
    await Promise.all([leader.takeSnapshot(), write('after')])
    expect(await catchUp()).toBe(11)
  })

  test('many small entries arrive in frames that are little larger than a message', async () => {
    const limits = { commandBytesMax: 100, messageBytesMax: 32_768, frameBytesMax: 36_864 }
    const { write, catchUp } = await group(consensus, limits)
    for (let batch = 0; batch < 3; batch++) await write(...Array.from({ length: 1_000 }, () => 'x'))
    expect(await catchUp()).toBe(3_000)
  })

  test('a command is committed that is larger than the send queue', async () => {
    const { leader, write } = await group(consensus, { sendQueueBytesMax: 524_288 })
    const before = leader.consensus().commitIndex
    leader.propose(new Uint8Array(600_000)).catch(() => {})
    await write()
    expect(leader.consensus().commitIndex).toBe(before + 1)
  })

  test('a follower catches up where more may be in flight than the send queue holds', async () => {
    const { write, catchUp } = await group(consensus, { sendQueueBytesMax: 4_194_304 })
    for (let batch = 0; batch < 6; batch++) {
      await write(...Array.from({ length: 10 }, () => 'x'.repeat(100_000)))
    }
    expect(await catchUp()).toBe(60)
  })
})
