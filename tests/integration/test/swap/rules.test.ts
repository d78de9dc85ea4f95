// The rules of ADR 104, on pure cores. The cluster checks agreement, durability and read freshness after every step.
import { createRandom, decode, encode, encodeUtf8, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, MembershipTarget } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import { electA, requestSwap, run, statusOf, write } from './cores.ts'
import type { Cores } from './cores.ts'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)

function started(
  consensus: ConsensusFactory,
  members: MembershipTarget = { voters: ['a', 'b', 'c'] },
): Cores {
  const cores = new CoreCluster({ consensus, members })
  electA(cores)
  return cores
}

/** Cuts off some replicas from the others, and drops their messages in flight. */
function isolate(cores: Cores, ...ids: string[]): void {
  cores.partition(cores.ids.filter((id) => !ids.includes(id)))
  for (const flight of cores.matching())
    if (ids.includes(flight.from) || ids.includes(flight.to)) cores.drop(flight)
}

/** Lets the replicas store the seal, without their responses reaching the leader. */
function storeSeal(cores: Cores, ...ids: string[]): void {
  cores.persist('a')
  for (const to of ids) {
    for (const flight of cores.matching({ to })) cores.deliver(flight)
    cores.persist(to)
  }
}

function algorithmsOf(cores: Cores): unknown[] {
  return [...new Set(cores.ids.map((id) => statusOf(cores, id).algorithm))]
}

describe.each<[string, string, ConsensusFactory, ConsensusFactory]>([
  ['raft', 'paxos', raft(), paxos()],
  ['paxos', 'raft', paxos(), raft()],
])('from %s to %s', (from, to, first, second) => {
  const both = switchable(first, second)

  test('a seal that only its leader has is overwritten', () => {
    const cores = started(both)
    requestSwap(cores, to)
    isolate(cores, 'a')
    run(cores, 5_000)
    write(cores, cores.leader()!, 'instead')
    cores.recover()
    expect(algorithmsOf(cores)).toEqual([from])
  })

  test('a seal is not stored as a hint, although the commit index is due with it', () => {
    const cores = started(both)
    run(cores, 1_500)
    const hints: unknown[] = []
    cores.watch = (event) => {
      if (event.type === 'persisted') hints.push(event.batch.isHint)
    }
    requestSwap(cores, to)
    storeSeal(cores, 'b', 'c')
    expect(hints).toEqual([false, false, false])
  })

  test('restarted replicas commit a stored seal, and no entry after it', () => {
    const cores = started(both)
    requestSwap(cores, to)
    storeSeal(cores, 'b', 'c')
    for (const flight of cores.matching({ to: 'a' })) cores.deliver(flight)
    isolate(cores, 'a')
    for (const id of ['b', 'c']) cores.crash(id)
    for (const id of ['b', 'c']) cores.restart(id)
    const epochs = { [from]: 0, [to]: Infinity }
    cores.watch = (event) => {
      if (event.type !== 'step') return
      const { role, algorithm, epoch } = statusOf(cores, event.id)
      if (role === 'leader')
        epochs[algorithm!] = (algorithm === from ? Math.max : Math.min)(epochs[algorithm!]!, epoch)
    }
    run(cores, 8_000)
    expect(algorithmsOf(cores)).toEqual([to])
    expect(epochs[to]).toBeGreaterThan(epochs[from]!)
    cores.recover()
  })

  test('a replica that has missed the seal fetches only entries, and votes without the old leader', () => {
    const cores = started(both)
    requestSwap(cores, to)
    isolate(cores, 'c')
    run(cores, 500)
    isolate(cores, 'a')
    cores.watch = (event) => {
      const { algorithm, algorithmChange, lastIndex } = statusOf(cores, 'c')
      expect(event.type).not.toBe('installed')
      const hasStarted = algorithm === to && algorithmChange === undefined
      expect(lastIndex).toBeGreaterThanOrEqual(hasStarted ? sealIndex : 0)
    }
    const sealIndex = statusOf(cores, 'c').lastIndex + 1
    run(cores, 8_000)
    expect([algorithmsOf(cores), cores.leader()]).toEqual([[to], expect.stringMatching(/b|c/)])
  })

  test('a message of an earlier era with the same algorithm only gets an announcement', () => {
    const cores = started(both)
    requestSwap(cores, to)
    const { message } = cores.matching({ to: 'b' })[0]!
    run(cores, 500)
    requestSwap(cores, from)
    run(cores, 500)
    cores.step('b', { type: 'receive', from: 'a', message })
    expect(cores.messages).toMatchObject([{ message: { swapType: 'announce', era: 2 } }])
  })

  test('a wiped voter stays joining, even if it restarts before it has the seal', () => {
    const cores = started(both)
    requestSwap(cores, to)
    run(cores, 500)
    isolate(cores, 'b')
    cores.loseDisk('c')
    cores.restart('c')
    cores.step('c', { type: 'peerReachable', peer: 'a' })
    while (statusOf(cores, 'c').algorithm !== to) cores.deliver(cores.messages[0]!)
    cores.persist('c')
    cores.crash('c')
    cores.restart('c')
    run(cores, 5_000)
    expect(statusOf(cores, 'c')).toMatchObject({
      algorithm: to,
      algorithmChange: undefined,
      isJoining: true,
    })
    cores.recover()
  })

  test('nothing is accepted after the seal', () => {
    const cores = started(both)
    requestSwap(cores, to)
    const calls = [
      cores.propose('a', encodeUtf8('late')),
      cores.changeMembership('a', { voters: ['a', 'b'] }),
    ]
    expect(calls.map((call) => cores.rejection(call))).toEqual(['PROPOSAL_DROPPED', 'CONFLICT'])
  })

  test('a seal waits for a membership change', () => {
    const cores = started(both)
    cores.changeMembership('a', { voters: ['a', 'b'] })
    requestSwap(cores, to)
    expect(statusOf(cores, 'a').algorithmChange?.reason).toBe('a membership change is in progress')
  })

  test('a seal waits for a silent voter, and then for its readmission', () => {
    const cores = started(both)
    cores.loseDisk('c')
    requestSwap(cores, to)
    expect(statusOf(cores, 'a').algorithmChange?.reason).toBe('host c does not respond')
    cores.restart('c')
    const reasons = new Set<unknown>()
    cores.watch = () => void reasons.add(statusOf(cores, 'a').algorithmChange?.reason)
    cores.persist('c')
    cores.replica('a').running.changeAlgorithm?.(undefined)
    requestSwap(cores, to)
    expect(reasons).toContain('host c is joining, and cannot vote yet')
  })

  test('the plain algorithm can read all before the seal, and nothing with it', () => {
    const cores = started(both)
    const readPlain = (): unknown =>
      cores.messages.map(({ message }) => decode(first.codec, encode(both.codec, message)))
    const plain = started(first)
    expect(cores.replica('b').durable).toEqual(plain.replica('b').durable)
    for (const each of [cores, plain]) each.propose('a', encodeUtf8('second'))
    expect(readPlain()).toEqual(plain.messages.map(({ message }) => message))
    cores.stabilize()
    requestSwap(cores, to)
    expect(readPlain).toThrow('malformed')
  })

  test(`damaged messages are refused as malformed, or decode (seed ${SEED})`, () => {
    const [cores, random, samples] = [
      started(both),
      createRandom(SEED),
      new Map<unknown, Uint8Array>(),
    ]
    cores.watch = (event) => {
      const message = event.type === 'send' ? (event.message.message as { swapType?: string }) : {}
      if (message.swapType !== undefined) samples.set(message.swapType, encode(both.codec, message))
    }
    cores.snapshot('a')
    requestSwap(cores, to)
    run(cores, 500)
    cores.loseDisk('c')
    cores.recover()
    expect(samples.size).toBe(7)
    for (const sample of samples.values())
      for (let left = 300; left > 0; left--) {
        const bytes = sample
          .with(random.below(sample.length), random.below(256))
          .subarray(0, sample.length - random.below(2))
        try {
          decode(both.codec, bytes)
        } catch (error) {
          if (!isQuorateError(error, 'MALFORMED')) throw error
        }
      }
  })
})

test('a group with a witness is refused, and a swapped group cannot add one', () => {
  const members = { voters: ['a', 'b', 'c'], witnesses: ['c'] }
  const witnessed = started(switchable(raft(), paxos()), members)
  requestSwap(witnessed, 'paxos')
  expect(statusOf(witnessed, 'a').algorithmChange).toMatchObject({
    stage: 'refused',
    reason: expect.stringContaining('witnesses'),
  })
  const swapped = started(switchable(paxos(), raft()))
  requestSwap(swapped, 'raft')
  run(swapped, 500)
  expect(swapped.rejection(swapped.changeMembership('a', members))).toBe('NOT_SUPPORTED')
})

test("an application's own algorithm takes part, unless it refuses the members", () => {
  const own: ConsensusFactory = { ...raft(), name: 'own' }
  const create = (): never => {
    throw new Error('needs five voters')
  }
  const cores = started(switchable(paxos(), own, { ...own, name: 'picky', create }))
  requestSwap(cores, 'picky')
  expect(statusOf(cores, 'a').algorithmChange?.reason).toBe(
    'host a cannot run picky: needs five voters',
  )
  requestSwap(cores, 'own')
  run(cores, 500)
  expect(algorithmsOf(cores)).toEqual(['own'])
})

test('Paxos repairs a damaged log in which Raft has repeated a membership', () => {
  const cores = started(switchable(raft(), paxos()))
  cores.loseDisk('c')
  cores.recover()
  run(cores, 1_000)
  requestSwap(cores, 'paxos')
  run(cores, 500)
  cores.damage('b', 2)
  cores.recover()
  expect(statusOf(cores, 'b')).toMatchObject({
    algorithm: 'paxos',
    commitIndex: statusOf(cores, 'a').commitIndex,
  })
})
