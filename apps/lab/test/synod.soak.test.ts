// The log of single-decree Paxos instances is a consensus core like the others, and costs what its README says.
import { createRandom, defaultLimits, membershipOf, noTracer } from '@quorate/core'
import { registerMap, registerWorkload, simulate } from '@quorate/sim'
import { expect, it } from 'vitest'
import {
  consensusChecks,
  runConsensusCheck,
} from '../../../packages/conformance/src/consensus/index.ts'
import { readScript } from '../src/engine/commands.ts'
import { createLab } from '../src/engine/lab.ts'
import type { LabOptions } from '../src/engine/settings.ts'
import { synodLog, synodPromises } from '../src/synod/core.ts'
import type { Message } from '../src/synod/messages.ts'
import { SMALL } from './support.ts'

/** Checks that assume one write for each entry, the refill input, or that safety depends on the election. */
const NOT_APPLICABLE = new Set([
  'a group of one commits once its disk has the entry, and not before',
  'no replica leads before a quorum has its votes on disk',
  'a replica that asks for it is refilled from a snapshot, and keeps what it acknowledged',
])

const checks = consensusChecks.filter(({ name }) => !NOT_APPLICABLE.has(name))

it.each(checks.map((check) => [check.name, check] as const))('%s', (_, check) => {
  const harness = { consensus: synodLog(), promises: synodPromises, supports: { logWindow: false } }
  expect(runConsensusCheck(check, harness)).toBe(check.needs !== 'logWindow')
})

it('keeps what it has promised and accepted in the open slot, also over a restart', () => {
  const empty = { snapshot: undefined, firstIndex: 1, lastIndex: 0, tail: [], faulty: [] }
  let hardState: Uint8Array | undefined
  /** Starts an acceptor from its disk, and gives it one message. */
  const replyTo = (message: Message): unknown => {
    const core = synodLog().create({
      id: 'c',
      group: 'g',
      recovered: { ...empty, hardState, epochs: [], membershipEntries: [] },
      bootstrap: membershipOf({ voters: ['a', 'b', 'c'] }),
      appliedIndex: 0,
      now: 0,
      random: createRandom(1),
      limits: defaultLimits,
      tracer: noTracer,
    })
    const { persist, sendAfterPersist } = core.step({ type: 'receive', from: 'a', message }, 0)
    hardState = persist?.hardState ?? hardState
    return sendAfterPersist[0]?.message
  }
  const value = { index: 1, epoch: 1, kind: 'command', payload: Uint8Array.of(7) } as const
  const ballot = { attempt: 1, proposer: 'a' }
  const accept = { type: 'accept', slot: 1, ballot, value } as const
  expect(replyTo(accept)).toMatchObject({ type: 'accepted' })
  const prepare = { type: 'prepare', slot: 1, ballot: { ...ballot, attempt: 2 } } as const
  expect(replyTo(prepare)).toMatchObject({ type: 'promise', accepted: { ballot, value } })
  expect(replyTo(accept)).toMatchObject({ type: 'refuse' })
})

// 20 changes its members as its leader resigns; 25 and 54 lose a voter just after another was added.
it.each([20, 25, 54])('survives the faults of seed %i', async (seed) => {
  const { failure } = await simulate({
    seed,
    consensus: synodLog(),
    promises: synodPromises,
    stateMachine: registerMap,
    workload: registerWorkload(),
  })
  expect(failure?.error).toBeUndefined()
})

async function loadOf(settings: Partial<LabOptions>, forMs: number) {
  const options = { ...SMALL, shards: 1, managed: false, ...settings }
  const lab = await createLab(options, readScript('0.network.slow'))
  await lab.advance(forMs)
  const { load } = lab.state()
  expect(lab.verdict().why).toBeUndefined()
  lab.close()
  return load
}

it('needs a round trip more than Multi-Paxos for the slowest calls', async () => {
  // A second has only a few calls, and each message a random delay, so twenty seconds are averaged.
  const p99 = async (consensus: 'paxos' | 'synod'): Promise<number> => {
    const { seconds } = await loadOf({ consensus, clients: 1 }, 25_000)
    return seconds.slice(-20).reduce((sum, { p99Ms = NaN }) => sum + p99Ms / 20, 0)
  }
  expect((await p99('synod')) - (await p99('paxos'))).toBeGreaterThan(80)
})

it('leads at once where it is the only voter, as the marks of a rejoining host need', async () => {
  const lab = await createLab({
    ...SMALL,
    consensus: 'synod',
    hosts: 1,
    replicas: 1,
    managed: false,
  })
  await lab.advance(50)
  expect(lab.state().shards.map(({ leader }) => leader)).toEqual(['a', 'a'])
  lab.close()
})
