// Edge cases for a replica that starts with an empty disk, and so may have forgotten earlier votes.
import { decode, encodeUtf8, membershipOf } from '@quorate/core'
import type { Effects } from '@quorate/core'
import { expect } from 'vitest'
import {
  Bench,
  abc,
  accept,
  accepted,
  ballot,
  entriesOf,
  hardState,
  heartbeat,
  heartbeatReply,
  promise,
  pulled,
  snapshotAt,
  stopSign,
} from './edge-bench.ts'
import type { PaxosMessage } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import type { Scenario } from '../scenarios/scenarios.ts'

const b1 = ballot(1, 'b')
const c2 = ballot(2, 'c')
const more = { ...abc, learners: ['l'] }

/** A replica that began with nothing, and was told by c of the first members and one entry. */
function told(context: Parameters<Scenario>[0]): Bench {
  const bench = new Bench(context.tracer, { joins: true })
  const base = membershipOf(abc)
  bench.from('c', { ...pulled(b1, 0, 1, entriesOf(1, b1)), base } as PaxosMessage)
  bench.persisted()
  expect(bench.core.status()).toMatchObject({ commitIndex: 1, membership: { version: 1 } })
  return bench
}

/** The token of the read that it asks for. */
function askedIn({ send }: Effects<PaxosMessage>): number | undefined {
  const asked = send.find(({ message }) => message.type === 'read')?.message
  return asked?.type === 'read' && !asked.lease ? asked.token : undefined
}

function readReply(token: number | undefined, index: number, config = 1): PaxosMessage {
  return { type: 'readReply', config, ballot: b1, token: token ?? 0, index }
}

/** The first configuration that it may vote in, as it is written. */
function votesFrom({ persist }: Effects<PaxosMessage>): number | undefined {
  if (persist?.hardState === undefined) return undefined
  const { lostStateUpTo } = decode(hardStateCodec, persist.hardState)
  return lostStateUpTo === Number.MAX_SAFE_INTEGER ? undefined : lostStateUpTo + 1
}

/** Whether it says that it counts for nothing, where another leader asks for a promise. */
function isBlank(bench: Bench, config: number): boolean {
  bench.now += 5_000
  const standing = { accepted: 0, length: 0, decided: 0, transfer: true }
  const { sendAfterPersist } = bench.from('c', { type: 'prepare', config, ballot: c2, ...standing })
  const answer = sendAfterPersist[0]?.message
  if (answer?.type !== 'promise') throw new Error('it does not promise')
  return answer.blank
}

export const lostStateEdges: Readonly<Record<string, Scenario>> = {
  "a replica with an empty disk may vote only in configurations after the leader's current configuration"(
    context,
  ) {
    const bench = told(context)
    const token = askedIn(bench.from('b', heartbeat(b1, 1, 1)))
    expect(token).toBeDefined()
    // What the leader calls decided is not known here yet.
    expect(votesFrom(bench.from('b', readReply(token, 2)))).toBeUndefined()
    const last = bench.from('b', pulled(b1, 1, 2, entriesOf(2, b1)))
    expect(votesFrom(last)).toBe(2)
    const news = last.sendAfterPersist.map(({ to, message }) => [to, message])
    expect(news).toMatchObject([['b', { type: 'heartbeatReply', round: 0, briefed: true }]])
    // Only what is durable is told.
    const early = bench.from('b', heartbeat(b1, 2, 2)).send.map(({ message }) => message)
    expect(early).toMatchObject([{ type: 'heartbeatReply', briefed: false }])
    bench.persisted()
    const after = bench.from('b', heartbeat(b1, 3, 2)).send.map(({ message }) => message)
    expect(after).toMatchObject([{ type: 'heartbeatReply', briefed: true, blank: true }])
    bench.from('b', pulled(b1, 2, 3, [stopSign(3, b1, more, 2)], 2))
    bench.persisted()
    expect(isBlank(bench, 2)).toBe(false)
  },

  'a replica with an empty disk does not regain its vote through a lagging peer'(context) {
    const bench = told(context)
    expect(isBlank(bench, 1)).toBe(true)
    bench.from('c', pulled(c2, 1, 2, [stopSign(2, b1, more, 2)], 2))
    bench.persisted()
    expect(bench.core.status()).toMatchObject({ membership: { version: 2 } })
    const answer = bench.from('c', { ...heartbeat(c2, 1, 2), config: 2 }).send
    expect(answer.find(({ message }) => message.type === 'heartbeatReply')?.message).toMatchObject({
      blank: true,
      briefed: false,
    })
  },

  'a replica with an empty disk does not regain its vote through a response to a request from an earlier configuration'(
    context,
  ) {
    const bench = told(context)
    const first = askedIn(bench.from('b', heartbeat(b1, 1, 1)))
    bench.from('c', pulled(b1, 1, 2, [stopSign(2, b1, more, 2)], 2))
    expect(votesFrom(bench.from('b', readReply(first, 2)))).toBeUndefined()
    const again = askedIn(bench.from('b', { ...heartbeat(b1, 1, 2), config: 2 }))
    expect(again).not.toBe(first)
    expect(votesFrom(bench.from('b', readReply(first, 2, 2)))).toBeUndefined()
    expect(votesFrom(bench.from('b', readReply(again, 2, 2)))).toBe(3)
    bench.persisted()
    expect(isBlank(bench, 2)).toBe(true)
  },

  'a replica with an empty disk does not regain its vote through an already decided stop-sign'(
    context,
  ) {
    const bench = told(context)
    const token = askedIn(bench.from('b', heartbeat(b1, 1, 1)))
    bench.from('b', readReply(token, 3))
    const rest = [stopSign(2, b1, more, 2), ...entriesOf(3, b1)]
    expect(votesFrom(bench.from('b', pulled(b1, 1, 3, rest, 2)))).toBeUndefined()
    bench.persisted()
    expect(isBlank(bench, 2)).toBe(true)
  },

  'a replica offers its snapshot to a joining peer even if no entries are compacted'({ tracer }) {
    const snapshot = { ...snapshotAt(3, b1, 2), membership: membershipOf(more, 2) }
    const recovered = {
      hardState: hardState(b1, 0, 3),
      snapshot,
      lastIndex: 3,
      epochs: [
        { from: 0, epoch: 0 },
        { from: 1, epoch: b1 },
      ],
      tail: [...entriesOf(1, b1), stopSign(2, b1, more, 2), ...entriesOf(3, b1)],
      membershipEntries: [stopSign(2, b1, more, 2)],
    }
    const bench = new Bench(tracer, { recovered, appliedIndex: 3 })
    const pull = { type: 'pull', ballot: 0, first: 1, last: 0 } as const
    const told = bench.from('d', { ...pull, config: 0 })
    expect([...told.send, ...told.sendAfterPersist].map(({ message }) => message)).toMatchObject([
      { type: 'offer', snapshot: { index: 3 } },
    ])
    // A replica that knows them is given what the log holds.
    const known = bench.from('c', { ...pull, config: 1 })
    expect(known.send.map(({ message }) => message)).toMatchObject([
      { type: 'pulled', prev: 0, base: undefined },
    ])
  },

  'a replica with an empty disk keeps asking the leader to confirm the current configuration'(
    context,
  ) {
    const bench = told(context)
    const first = askedIn(bench.from('b', heartbeat(b1, 1, 1)))
    expect(askedIn(bench.from('b', heartbeat(b1, 2, 1)))).toBeUndefined()
    bench.now += 5_000
    expect(askedIn(bench.from('b', heartbeat(b1, 3, 1)))).toBe(first)
    bench.now += 5_000
    bench.from('c', heartbeat(c2, 1, 1))
    bench.persisted()
    expect(askedIn(bench.from('c', heartbeat(c2, 1, 1)))).toBe(first)
    expect(votesFrom(bench.from('c', { ...readReply(first, 1), ballot: c2 }))).toBe(2)
  },

  'a replica that has lost its disk reports the loss in its first acceptance'(context) {
    const bench = told(context)
    const { sendAfterPersist } = bench.from('b', accept(b1, [1, b1], entriesOf(2, b1)))
    const acceptance = { type: 'accepted', index: 2, blank: true }
    expect(sendAfterPersist.map(({ message }) => message)).toMatchObject([acceptance])
  },

  'delayed messages do not make a leader count acceptances from a voter that lost its disk'({
    tracer,
  }) {
    const bench = new Bench(tracer)
    bench.lead()
    const { epoch } = bench.core.status()
    const put = (id: number): void => {
      bench.step({ type: 'propose', id, commands: [encodeUtf8('x')] })
      bench.persisted()
    }
    put(1)
    bench.from('b', accepted(epoch, 1, true))
    expect(bench.core.status().commitIndex).toBe(0)
    bench.from('b', accepted(epoch, 1))
    bench.from('b', heartbeatReply(epoch, 1, { briefed: false }))
    bench.from('b', promise(epoch))
    put(2)
    bench.from('b', accepted(epoch, 2))
    expect(bench.core.status().commitIndex).toBe(0)
    bench.from('c', promise(epoch))
    bench.from('c', accepted(epoch, 2))
    expect(bench.core.status().commitIndex).toBe(2)
  },

  'a leader delays a stop-sign until a voter with a lost disk has learned the current configuration'({
    tracer,
  }) {
    const bench = new Bench(tracer)
    bench.lead()
    const { epoch } = bench.core.status()
    bench.from('c', promise(epoch))
    for (const id of ['b', 'c']) bench.from(id, accepted(epoch, 0, id === 'b'))
    const stopSigns = ({ persist }: Effects<PaxosMessage>): unknown[] =>
      (persist?.append ?? []).filter(({ kind }) => kind === 'membership')
    const tell = (briefed: boolean): Effects<PaxosMessage> =>
      bench.from('b', heartbeatReply(epoch, 1, { blank: true, briefed }))
    expect(stopSigns(tell(false))).toEqual([])
    const target = { voters: ['b'] }
    const change = { type: 'changeMembership', id: 1, target, expectedVersion: undefined } as const
    expect(stopSigns(bench.step(change))).toEqual([])
    expect(stopSigns(tell(false))).toEqual([])
    expect(stopSigns(tell(true))).toHaveLength(1)
  },
}
