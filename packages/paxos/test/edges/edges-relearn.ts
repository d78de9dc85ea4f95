// A replica whose decided entries are damaged does not know in which configuration it last voted. It takes no part in
// elections until it has fetched those entries again.
import { membershipOf } from '@quorate/core'
import type { DurableState, Effects, Entry } from '@quorate/core'
import { expect } from 'vitest'
import {
  Bench,
  abc,
  accept,
  answer,
  ballot,
  entriesOf,
  hardState,
  heartbeat,
  pulled,
  snapshotAt,
  stopSign,
} from './edge-bench.ts'
import type { PaxosMessage } from '../../src/index.ts'
import type { Scenario, ScenarioContext } from '../scenarios/scenarios.ts'

const b1 = ballot(1, 'b')
const c2 = ballot(2, 'c')

/** A log of five entries, three of which were known to be decided, and the second cannot be read. */
const damaged: Partial<DurableState> = {
  hardState: hardState(b1, b1, 3),
  lastIndex: 5,
  epochs: [
    { from: 0, epoch: 0 },
    { from: 1, epoch: b1 },
  ],
  tail: entriesOf(3, b1, b1, b1),
  faulty: [{ first: 2, last: 2 }],
}

function start({ tracer }: ScenarioContext, recovered = damaged, appliedIndex = 0): Bench {
  return new Bench(tracer, { recovered, appliedIndex })
}

function prepare(config = 1): PaxosMessage {
  const standing = { accepted: 0, length: 0, decided: 0, transfer: true } as const
  return { type: 'prepare', config, ballot: c2, ...standing }
}

function saidIn({ send, sendAfterPersist }: Effects<PaxosMessage>): PaxosMessage[] {
  return [...send, ...sendAfterPersist].map(({ message }) => message)
}

/** What it promises of, once no lease of before its start can hold. */
function standingOf(bench: Bench, config: number): PaxosMessage | undefined {
  bench.now += 5_000
  return saidIn(bench.from('c', prepare(config))).find(({ type }) => type === 'promise')
}

function decidedBy(ballotOf: number, entries: readonly Entry[], config: number): PaxosMessage {
  const last = entries[entries.length - 1]?.index ?? 0
  return pulled(ballotOf, (entries[0]?.index ?? 0) - 1, last, entries, config)
}

/** What a snapshot that stands where all is known again says of the members, and what comes of it. */
function standingAfterSnapshot(context: ScenarioContext, version: number): unknown {
  const bench = start(context)
  const snapshot = { ...snapshotAt(4, b1), membership: membershipOf(abc, version) }
  bench.from('b', { type: 'offer', config: version, ballot: b1, snapshot, others: [] })
  bench.step({ type: 'snapshotFetched', snapshot })
  expect(bench.core.status()).toMatchObject({ commitIndex: 4, membership: { version } })
  return standingOf(bench, version)
}

export const relearnEdges: Readonly<Record<string, Scenario>> = {
  'a replica with a damaged decided entry sends only fetch requests until the entry is recovered'(
    context,
  ) {
    const bench = start(context)
    expect(bench.core.status()).toMatchObject({ lastIndex: 1, commitIndex: 1, epoch: b1 })
    expect(saidIn(bench.tick())).toMatchObject([{ type: 'pull', first: 2, last: 0 }])
    bench.now = 5_000
    const heard: PaxosMessage[] = [
      prepare(),
      accept(b1, [1, b1], entriesOf(2, b1)),
      accept(b1, [5, b1], []),
      heartbeat(b1, 1, 3),
      { type: 'inspect', config: 1, ballot: b1, token: 1 },
      { type: 'ask', config: 1, ballot: b1, round: 1 },
    ]
    const said = heard.flatMap((message) => saidIn(bench.from('b', message)))
    expect(new Set(said.map(({ type }) => type))).toEqual(new Set(['pull']))
    const first = bench.from('b', pulled(b1, 1, 4, entriesOf(2, b1)))
    expect(first.persist).toMatchObject({ truncateFrom: 2, append: [{ index: 2 }] })
    bench.from('b', pulled(b1, 2, 4, entriesOf(3, b1)))
    const floor = { accepted: b1, length: 5 }
    const standing = { accepted: b1, length: 3, decided: 3, blank: false, floor }
    expect(standingOf(bench, 1)).toMatchObject(standing)
  },

  'a replica that restarts while recovering decided entries makes no promise until the recovery completes'(
    context,
  ) {
    const before = start(context)
    const { persist } = before.from('b', pulled(b1, 1, 4, entriesOf(2, b1)))
    const { hardState: written } = persist ?? {}
    const recovered = { ...damaged, hardState: written, lastIndex: 2, faulty: [] }
    // The state machine may have applied what the log then lost.
    const bench = start(context, { ...recovered, tail: entriesOf(1, b1, b1) }, 3)
    expect(standingOf(bench, 1)).toBeUndefined()
    bench.from('b', pulled(b1, 2, 4, entriesOf(3, b1)))
    const floor = { accepted: b1, length: 5 }
    expect(standingOf(bench, 1)).toMatchObject({ accepted: b1, blank: false, floor })
  },

  'a replica votes immediately if its damaged log is fully readable again at the next start'(
    context,
  ) {
    const before = start(context)
    const { persist } = before.from('b', pulled(c2, 1, 2, entriesOf(2, b1)))
    const whole = { ...damaged, hardState: persist?.hardState, faulty: [] }
    const standing = { accepted: b1, length: 5, blank: false, floor: undefined }
    expect(standingOf(start(context, whole, 3), 1)).toMatchObject(standing)
    expect(standingOf(start(context, whole, 2), 1)).toMatchObject(standing)
    const short = { ...whole, lastIndex: 2, tail: entriesOf(1, b1, b1) }
    expect(standingOf(start(context, short, 2), 1)).toBeUndefined()
  },

  'a replica keeps its accepted ballot after recovering the stop-sign that began the current configuration'(
    context,
  ) {
    const bench = start(context)
    const entries = [stopSign(2, b1, abc, 2), ...entriesOf(3, b1)]
    bench.from('b', decidedBy(b1, entries, 2))
    const floor = { accepted: b1, length: 5 }
    expect(standingOf(bench, 2)).toMatchObject({ accepted: b1, blank: false, floor })
  },

  'a replica that recovers a damaged stop-sign still waits for leases from before its restart to expire'(
    context,
  ) {
    const bench = start(context)
    bench.from('b', decidedBy(b1, [stopSign(2, b1, abc, 2), ...entriesOf(3, b1)], 2))
    bench.persisted()
    expect(saidIn(bench.from('c', { ...prepare(2), transfer: false } as PaxosMessage))).toEqual([])
    bench.now = 1_100
    const late = saidIn(bench.from('c', { ...prepare(2), transfer: false } as PaxosMessage))
    expect(late).toMatchObject([{ type: 'promise', blank: false }])
  },

  'a restarted replica waits for earlier leases to expire even after learning of a new configuration'({
    tracer,
  }) {
    // It had learned a ballot of the second configuration before it knew of that, and granted a lease in it.
    const recovered = { ...damaged, hardState: hardState(b1, b1, 1), faulty: [] }
    const bench = new Bench(tracer, { recovered })
    bench.from('b', pulled(b1, 5, 6, [stopSign(6, b1, abc, 2)], 2))
    bench.from('b', pulled(b1, 1, 6, [...entriesOf(2, b1, b1, b1, b1), stopSign(6, b1, abc, 2)], 2))
    expect(bench.core.status()).toMatchObject({ membership: { version: 2 } })
    bench.persisted()
    const ask = { ...prepare(2), transfer: false } as PaxosMessage
    expect(saidIn(bench.from('c', ask))).toEqual([])
    bench.now = 1_100
    expect(saidIn(bench.from('c', ask))).toMatchObject([{ type: 'promise' }])
  },

  'a damaged replica resets its accepted ballot when it fetches a newly decided stop-sign'(
    context,
  ) {
    const bench = start(context)
    bench.from('b', decidedBy(b1, [...entriesOf(2, b1, b1), stopSign(4, b1, abc, 2)], 2))
    expect(standingOf(bench, 2)).toMatchObject({ accepted: 0, blank: false, floor: undefined })
  },

  'a damaged replica keeps its accepted ballot after it installs a snapshot of the same configuration'(
    context,
  ) {
    const floor = { accepted: b1, length: 5 }
    expect(standingAfterSnapshot(context, 1)).toMatchObject({ accepted: b1, blank: false, floor })
  },

  'a damaged replica loses its vote on installing a snapshot of a configuration where it may have voted'(
    context,
  ) {
    expect(standingAfterSnapshot(context, 2)).toMatchObject({ accepted: 0, blank: true })
  },

  'a damaged replica may vote after installing a snapshot of a configuration where it cannot have voted'(
    context,
  ) {
    const standing = { accepted: 0, blank: false, floor: undefined }
    expect(standingAfterSnapshot(context, 3)).toMatchObject(standing)
  },

  'a damaged replica does not restore its state machine from a snapshot below the applied index'(
    context,
  ) {
    const ahead = start(context, damaged, 5)
    const snapshot = snapshotAt(4, b1)
    ahead.from('b', { type: 'offer', config: 1, ballot: b1, snapshot, others: [] })
    const { persist, install } = ahead.step({ type: 'snapshotFetched', snapshot })
    expect(persist).toMatchObject({ snapshot, compactTo: 4, truncateFrom: 2 })
    expect(install).toBeUndefined()
    expect(ahead.core.status()).toMatchObject({ commitIndex: 4, appliedIndex: 5 })
    const { apply } = ahead.from('b', pulled(b1, 4, 6, entriesOf(5, b1, b1)))
    const { apply: later } = ahead.persisted()
    expect([...apply, ...later].map(({ index }) => index)).toEqual([6])
    const behind = start(context, damaged, 1)
    behind.from('b', { type: 'offer', config: 1, ballot: b1, snapshot, others: [] })
    expect(behind.step({ type: 'snapshotFetched', snapshot }).install).toEqual(snapshot)
  },

  'a replica requests its damaged decided entries from each member in turn'(context) {
    const bench = start(context)
    const asked = new Set<string>()
    for (let n = 0; n < 6; n++) {
      for (const { to, message } of bench.tick().send) {
        expect(message).toMatchObject({ type: 'pull', first: 2 })
        asked.add(to)
      }
    }
    expect(asked).toEqual(new Set(['b', 'c']))
    for (const id of ['b', 'c']) bench.from(id, answer(1))
    expect(bench.core.status()).toMatchObject({ role: 'follower', epoch: b1 })
  },
}
