// A state machine may replace its state in place: no query sees a part of a snapshot.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { ConsensusFactory, ReadMode, Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { createWires } from '@quorate/test-support/runtime/wires'
import { describe, expect, test } from 'vitest'

const RESTORE_MS = 5_000
const voters = ['a', 'b', 'c']

interface Restoring {
  /** The answer to a query that began just before the restore. */
  readonly earlier: Promise<string>
  advance(ms: number): Promise<void>
  /** The answer, or the code of the error. */
  ask(options: Parameters<Replica['query']>[1]): Promise<string>
}

interface Behaviour {
  /** Whether the restore fails at its end. */
  readonly fails?: boolean
  /** Queries read the state after a second; this is what they do if it is empty. */
  readonly slow?: 'answers' | 'throws'
}

/** A follower whose state machine has emptied itself for a restore, which takes a while. */
async function restoring(
  consensus: ConsensusFactory,
  { fails, slow }: Behaviour = {},
): Promise<Restoring> {
  const clock = settlingClock()
  const wires = createWires(clock)
  const replicas: Replica[] = []
  let hasBegun = false
  for (const id of voters) {
    const host = await createHost({
      id,
      clock,
      storage: memoryStorage(),
      transport: wires.transport(id),
    })
    const machine = listMachine()
    const stateMachine: StateMachine = {
      ...machine,
      query(query) {
        if (slow === undefined) return machine.query(query)
        return new Promise<void>((resolve) => clock.setTimer(1_000, resolve)).then(() => {
          if (slow === 'throws' && machine.list.length === 0) throw new Error('no such file')
          return machine.query(query)
        })
      },
      async restore(chunks) {
        hasBegun = true
        machine.list.length = 0
        await new Promise<void>((resolve) => clock.setTimer(RESTORE_MS, resolve))
        if (fails) throw new Error('no room')
        await machine.restore(chunks)
      },
    }
    replicas.push(
      await host.createReplica({ group: 'g', consensus, stateMachine, members: { voters } }),
    )
  }
  await clock.advance(4_000)
  const leads = (replica: Replica): boolean => replica.consensus().role === 'leader'
  const follower = replicas.find((replica) => !leads(replica)) as Replica
  await Promise.all([replicas.find(leads)?.propose(encodeUtf8('written')), clock.advance(500)])
  const ask: Restoring['ask'] = (options) =>
    follower
      .query(new Uint8Array(0), options)
      .then(decodeUtf8, ({ code }: { code: string }) => code)
  const earlier = ask({ mode: 'quorum' })
  await clock.advance(200)
  follower.refill().catch(() => {})
  await clock.advance(1_500)
  expect(hasBegun).toBe(true)
  return { earlier, advance: (ms) => clock.advance(ms), ask }
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft()],
  ['paxos', paxos()],
])('a query during a restore under %s', (_name, consensus) => {
  test('is answered from the whole state, in any mode', async () => {
    const { advance, ask } = await restoring(consensus)
    const modes: readonly ReadMode[] = ['local', { maxStalenessMs: 60_000 }, 'quorum']
    const answers = Promise.all(modes.map((mode) => ask({ mode })))
    await advance(RESTORE_MS)
    expect(await answers).toEqual(modes.map(() => expect.stringContaining('written')))
  })

  test.each(['answers', 'throws'] as const)(
    'is repeated if it began earlier and %s',
    async (slow) => {
      const { advance, earlier } = await restoring(consensus, { slow })
      await advance(RESTORE_MS + 1_000)
      expect(await earlier).toContain('written')
    },
  )

  test('ends with its deadline or its signal', async () => {
    const { advance, ask } = await restoring(consensus)
    const stop = new AbortController()
    const answers = [
      ask({ mode: 'local', timeoutMs: 500 }),
      ask({ mode: 'local', signal: stop.signal }),
    ]
    await advance(500)
    stop.abort()
    expect(await Promise.all(answers)).toEqual(['TIMEOUT', 'ABORTED'])
  })

  test('ends with the replica if the restore fails', async () => {
    const { advance, ask } = await restoring(consensus, { fails: true })
    const answer = ask({ mode: 'local' })
    await advance(RESTORE_MS)
    expect(await answer).toBe('STATE_MACHINE_FAILED')
  })
})
