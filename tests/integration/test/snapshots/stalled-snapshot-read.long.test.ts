// A leader whose disk writes but answers no read, while the voters that it needs wait for its snapshot.
import type {
  ConsensusFactory,
  MembershipTarget,
  NodeId,
  Replica,
  StateMachine,
} from '@quorate/core'
import { createRandom } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { describe, expect, test } from 'vitest'

const voters = ['a', 'b', 'c', 'd', 'e']

const stateMachine: StateMachine = {
  apply: (commands) => commands.map(({ payload }) => payload),
  query: (query) => query,
  snapshot: () => [new Uint8Array(100)],
  restore: () => Promise.resolve(),
}

const neverRead: AsyncIterable<Uint8Array> = {
  [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }),
}

type Algorithm = (priority: number) => ConsensusFactory

/** A group that `first` leads. The voters c and d are cut off, and need a snapshot that a cannot read. */
async function started(algorithm: Algorithm, first: NodeId) {
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const replicas = new Map<NodeId, Replica>()
  for (const id of voters) {
    const storage = memoryStorage()
    const open = storage.group.bind(storage)
    if (id === 'a')
      storage.group = (...args) => Object.assign(open(...args), { readSnapshot: () => neverRead })
    const random = createRandom(voters.indexOf(id))
    const host = await createHost({ id, clock, random, storage, transport: network.transport() })
    const consensus = algorithm(id === first ? 3 : id === 'a' ? 2 : 1)
    const options = { group: 'g', consensus, stateMachine, members: { voters } }
    replicas.set(id, await host.createReplica({ ...options, snapshots: { keepEntries: 0 } }))
  }
  const replica = (id: NodeId): Replica => replicas.get(id) as Replica
  const leader = (): NodeId => replica('b').consensus().leader ?? 'b'
  /** Whether a call succeeds within some time. */
  async function succeeds(call: Promise<unknown>, ms: number): Promise<boolean> {
    let isDone = false
    call.then(
      () => (isDone = true),
      () => undefined,
    )
    await clock.advance(ms)
    return isDone
  }
  const write = (ms: number): Promise<boolean> =>
    succeeds(replica(leader()).propose(Uint8Array.of(1)), ms)

  await clock.advance(20_000)
  expect(leader()).toBe(first)
  for (const id of ['c', 'd']) network.cut(id)
  for (let count = 0; count < 20; count++) await write(200)
  expect(await succeeds(replica('a').takeSnapshot(), 500)).toBe(true)
  async function expectWriteWithoutE(change?: MembershipTarget): Promise<void> {
    network.cut('e')
    for (const id of ['c', 'd']) network.heal(id)
    await clock.advance(5_000)
    expect(replica('a').consensus().role).toBe('leader')
    network.heal('b')
    if (change !== undefined) await succeeds(replica('a').changeMembership(change), 1_000)
    for (let count = 0; count < 20; count++) await write(2_000)
    expect(await write(1_000)).toBe(true)
    expect(leader()).not.toBe('a')
  }
  return { network, replica, succeeds, write, expectWriteWithoutE }
}

describe.each<[string, Algorithm]>([
  ['raft', (priority) => raft({ priority }) as ConsensusFactory],
  ['paxos', (priority) => paxos({ priority }) as ConsensusFactory],
])('%s', (name, algorithm) => {
  test('another voter leads if the read of a snapshot never ends', async () => {
    const { expectWriteWithoutE } = await started(algorithm, 'a')
    await expectWriteWithoutE()
  })

  test('a leader that cannot read its snapshot leaves before its first commit', async () => {
    const { network, write, expectWriteWithoutE } = await started(algorithm, 'e')
    network.cut('b')
    await write(200)
    await expectWriteWithoutE()
  })

  test('a leader that cannot read its snapshot leaves during a change of members', async () => {
    const { expectWriteWithoutE } = await started(algorithm, 'a')
    await expectWriteWithoutE({ voters: ['a', 'b', 'c', 'd'] })
  })

  test('a leader that cannot read its snapshot leaves between attempts to add a voter', async () => {
    const { replica, succeeds, expectWriteWithoutE } = await started(algorithm, 'a')
    const leader = replica('a')
    // In Raft the first attempt commits f as a learner. In Paxos no attempt needs an entry.
    if (name === 'raft') await succeeds(leader.changeMembership({ voters, learners: ['f'] }), 1_000)
    async function repeat(): Promise<void> {
      for (let count = 0; count < 10; count++) {
        const change = leader.changeMembership({ voters: [...voters, 'f'] }, { timeoutMs: 60_000 })
        await change.catch(() => undefined)
      }
    }
    void repeat()
    await expectWriteWithoutE()
  })
})
