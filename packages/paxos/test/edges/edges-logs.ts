// Edge cases in which a log is damaged, compacted or replaced while an election or a disk read still depends on it.
import { encode, encodeUtf8, membershipOf } from '@quorate/core'
import type { Effects } from '@quorate/core'
import { expect } from 'vitest'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import type { PaxosMessage } from '../../src/wire/messages.ts'
import {
  Bench,
  abc,
  accept,
  accepted,
  answer,
  ballot,
  entriesOf,
  hardState,
  promise,
  pulled,
  snapshotAt,
  stopSign,
} from './edge-bench.ts'
import type { Scenario } from '../scenarios/scenarios.ts'

const b1 = ballot(1, 'b')
const c2 = ballot(2, 'c')
const b3 = ballot(3, 'b')
const members2 = { ...abc, learners: ['l'] }
const epochs = [
  { from: 0, epoch: 0 },
  { from: 1, epoch: b1 },
]

export const logEdges: Readonly<Record<string, Scenario>> = {
  'a proposer does not lead if all its peers report that they lost accepted entries'({ tracer }) {
    const bench = new Bench(tracer)
    bench.tick()
    for (const from of ['b', 'c']) bench.from(from, { ...answer(1), ballot: b1 })
    bench.persisted()
    const { epoch } = bench.core.status()
    const entries = entriesOf(1, b1, b1, b1)
    const floor = { accepted: b1, length: 4 }
    bench.from('c', promise(epoch, { accepted: b1, length: 3, floor, entries }))
    bench.from('b', promise(epoch, { accepted: b1, length: 1, floor: { ...floor, length: 3 } }))
    // b and c had accepted three entries, and so decided them. This replica holds none.
    expect(bench.core.status()).toMatchObject({ role: 'candidate', lastIndex: 0 })
  },

  'a leader offers a snapshot instead of entries that were compacted during their disk read'({
    tracer,
  }) {
    const bench = new Bench(tracer, { limits: { logWindowBytesMax: 100 } })
    bench.lead()
    const { epoch } = bench.core.status()
    bench.from('b', accepted(epoch, 0))
    for (let n = 1; n <= 4; n++) {
      bench.step({ type: 'propose', id: n, commands: [encodeUtf8('x')] })
      bench.persisted()
      bench.from('b', accepted(epoch, n))
      bench.step({ type: 'applied', index: n })
    }
    const { readEntries } = bench.from('c', promise(epoch, { length: 1, decided: 1 }))
    expect(readEntries[0]).toMatchObject({ first: 2 })
    const id = readEntries[0]?.id as number
    const pull = { type: 'pull', config: 1, ballot: 0, first: 2, last: 3 } as const
    const [read] = bench.from('b', pull).readEntries
    bench.step({ type: 'snapshotTaken', snapshot: snapshotAt(4, epoch), compactTo: 3 })
    const entries = entriesOf(2, epoch, epoch)
    const { send } = bench.step({ type: 'entriesRead', id, entries })
    expect(send.map(({ to, message }) => [to, message.type])).toEqual([['c', 'offer']])
    // The same for one that pulls.
    const given = bench.step({ type: 'entriesRead', id: read?.id as number, entries }).send
    expect(given.map(({ to, message }) => [to, message.type])).toEqual([['b', 'offer']])
  },

  'a proposer still becomes leader if it installs a snapshot while adopting a log'({ tracer }) {
    const bench = new Bench(tracer)
    bench.tick()
    // b has decided two entries, and a asks for them.
    bench.from('b', { ...answer(1, 2), ballot: b1 })
    bench.from('c', { ...answer(1), ballot: b1 })
    bench.persisted()
    const { epoch } = bench.core.status()
    // c promises, and has four entries, of which three come along.
    const all = entriesOf(1, b1, b1, b1, b1)
    const standing = { accepted: b1, length: 4, entries: all.slice(0, 3) }
    const { send } = bench.from('c', promise(epoch, standing))
    expect(send.map(({ to, message }) => [to, message])).toMatchObject([
      ['c', { type: 'pull', first: 4 }],
    ])
    // b has what it was asked for only as a snapshot.
    const snapshot = snapshotAt(2, b1)
    const offer: PaxosMessage = { type: 'offer', config: 1, ballot: b1, snapshot, others: [] }
    expect(bench.from('b', offer).fetchSnapshot?.snapshot.index).toBe(2)
    bench.step({ type: 'snapshotFetched', snapshot })
    bench.persisted()
    bench.from('c', pulled(epoch, 3, 0, all.slice(3)))
    expect(bench.core.status()).toMatchObject({ role: 'leader', lastIndex: 4, commitIndex: 2 })
  },

  'a follower ignores a fetched snapshot after requesting another snapshot from a newer leader'({
    tracer,
  }) {
    const bench = new Bench(tracer)
    const offer = (index: number, by: number): PaxosMessage => {
      return { type: 'offer', config: 1, ballot: by, snapshot: snapshotAt(index, b1), others: [] }
    }
    bench.from('b', offer(3, b1))
    bench.from('c', offer(4, c2))
    // What b had promised when it offered the first is forgotten, and the first of no use alone.
    bench.step({ type: 'snapshotFetched', snapshot: snapshotAt(3, b1) })
    expect(bench.core.status()).toMatchObject({ commitIndex: 0, epoch: 0 })
    bench.step({ type: 'snapshotFetched', snapshot: snapshotAt(4, b1) })
    expect(bench.core.status()).toMatchObject({ commitIndex: 4, epoch: c2 })
  },

  'an acceptor does not send entries that a later ballot replaced during their disk read'({
    tracer,
  }) {
    const bench = new Bench(tracer, { limits: { logWindowBytesMax: 64 } })
    const prepare = (of: number): PaxosMessage => {
      const standing = { accepted: 0, length: 0, decided: 0, transfer: false }
      return { type: 'prepare', config: 1, ballot: of, ...standing }
    }
    const old = entriesOf(1, b1, b1, b1, b1, b1, b1)
    bench.from('b', prepare(b1))
    bench.persisted()
    bench.from('b', accept(b1, [0, 0], old, { syncTo: 0 }))
    bench.persisted()
    expect(bench.core.status()).toMatchObject({ lastIndex: 6, commitIndex: 0 })
    // c wants to lead, and asks for the log; it has left memory and is read back.
    bench.from('c', prepare(c2))
    bench.persisted()
    const pull = { type: 'pull', config: 1, ballot: c2, first: 1, last: 6 } as const
    const [read] = bench.from('c', pull).readEntries
    expect(read).toMatchObject({ first: 1 })
    // Meanwhile b leads again, and decides others from the second entry on.
    bench.from('b', prepare(b3))
    bench.persisted()
    const others = entriesOf(2, b3, b3, b3, b3, b3)
    bench.from('b', accept(b3, [1, b1], others, { syncTo: 6, decided: 6 }))
    expect(bench.core.status()).toMatchObject({ lastIndex: 6, commitIndex: 6 })
    const { id, last } = read ?? { id: 0, last: 0 }
    const given: Effects<PaxosMessage> = bench.step({
      type: 'entriesRead',
      id,
      entries: old.slice(0, last),
    })
    expect(given.send.map(({ to, message }) => [to, message])).toMatchObject([
      ['c', { type: 'pulled', prev: 0, decided: 6, entries: [{ index: 1, epoch: b1 }] }],
    ])
  },

  'a replica that has lost applied entries can restart after fetching a lost stop-sign'({
    tracer,
  }) {
    // Six entries were applied; of the log only the first two can be read.
    const faulty = [{ first: 3, last: 6 }]
    const recovered = { hardState: hardState(b1, b1, 1), lastIndex: 6, epochs, tail: [], faulty }
    const bench = new Bench(tracer, { recovered, appliedIndex: 6 })
    // Of the last entry applied it cannot tell the ballot, and so not where a snapshot would stand.
    expect(bench.core.appliedPosition()).toMatchObject({ index: 0 })
    // It is given two of the others, of which the second is a stop-sign.
    const sign = stopSign(4, b1, members2, 2)
    const given = [...entriesOf(3, b1), sign]
    const { persist } = bench.from('b', pulled(b1, 2, 6, given, 2))
    expect(persist).toMatchObject({ truncateFrom: 3, append: [{ index: 3 }, { index: 4 }] })
    expect(bench.core.status()).toMatchObject({ commitIndex: 4, membership: { version: 2 } })
    // It crashes once that is durable.
    const after = {
      hardState: persist?.hardState,
      lastIndex: 4,
      epochs,
      tail: [...entriesOf(1, b1, b1), ...given],
      membershipEntries: [sign],
    }
    const again = new Bench(tracer, { recovered: after, appliedIndex: 6 })
    expect(again.core.status()).toMatchObject({ commitIndex: 4, appliedIndex: 6, lastIndex: 4 })
    // Until its log reaches as far its vote counts only beside one that does.
    again.now = 2_000
    const standing = { accepted: 0, length: 4, decided: 4, transfer: false } as const
    const prepare: PaxosMessage = { type: 'prepare', config: 2, ballot: c2, ...standing }
    expect(again.from('c', prepare).sendAfterPersist.map(({ message }) => message)).toMatchObject([
      { type: 'promise', blank: false, floor: { accepted: 0, length: 6 } },
    ])
  },

  'a voter that has recovered its lost entries can campaign after a membership change'({ tracer }) {
    // It had lost what it accepted up to 3, has it again, and has applied it; a crash came before its
    // hard state told that the stop-sign is decided. Its state machine keeps its own state.
    const sign = stopSign(3, b1, members2, 2)
    const saved = encode(hardStateCodec, {
      promised: b1,
      accepted: b1,
      decided: 0,
      lostStateUpTo: 0,
      floor: { accepted: b1, length: 3 },
      relearn: undefined,
      initial: membershipOf(abc),
    })
    const tail = [...entriesOf(1, b1, b1), sign]
    const recovered = { hardState: saved, lastIndex: 3, epochs, tail, membershipEntries: [sign] }
    const bench = new Bench(tracer, { recovered, appliedIndex: 3 })
    expect(bench.core.status()).toMatchObject({ commitIndex: 3, membership: { version: 2 } })
    // b misses a leader as well, and c is down.
    for (let n = 0; n < 20 && bench.core.status().role !== 'candidate'; n++) {
      const asks = bench.tick().send.find(({ message }) => message.type === 'ask')?.message
      if (asks?.type === 'ask') bench.from('b', { ...answer(asks.round, 3), config: 2 })
    }
    expect(bench.core.status().role).toBe('candidate')
  },
}
