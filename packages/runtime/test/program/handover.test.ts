// The entries with which a reshard fills, opens, seals and clears a shard of records.
import { assert, expect, test } from 'vitest'
import { sealedResponse } from '../../src/program/batches/batch.ts'
import { EXPIRED, MOVED, POSTPONED } from '../../src/program/calls/messages.ts'
import { programOf } from '../../src/program/program.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import type { Header } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { ItemDigest } from '../../src/program/store/records/item-digests.ts'
import { RecordFeed } from '../../src/program/store/records/record-feed.ts'

const program = programOf(
  { initial: { n: 0 }, commands: {}, queries: { n: (state: { n: number }) => state.n } },
  'perKey',
)
const declared = { version: 1, initial: program.initial }
const timers = { soon: { at: 5, name: 'ring', args: { length: 0 } } }
const put = (key: string, n: number): string =>
  `${JSON.stringify([['set', ['state'], key, { version: 1, state: { n }, timers }]])}\n`

class Shard {
  machine = this.#newMachine()
  #index = 0

  apply(header: Header, text?: string): boolean {
    const [result] = this.machine.apply([
      { index: ++this.#index, payload: encodeEntry(header, text) },
    ]) as Uint8Array[]
    return result![0] === 1
  }

  batch(text: string): boolean {
    return this.apply({ type: 'page', base: this.machine.ledger!.revision }, text)
  }

  read(key: string): string {
    return this.machine.answer({ name: 'n', args: [], key })
  }

  async restart(): Promise<void> {
    const snapshot = [...(this.machine.snapshot() as Iterable<Uint8Array>)]
    this.machine = this.#newMachine()
    await this.machine.restore(snapshot)
    assert.deepEqual([...(this.machine.snapshot() as Iterable<Uint8Array>)], snapshot)
  }

  #newMachine(): ProgramMachine {
    return new ProgramMachine(
      program,
      { defer: queueMicrotask },
      { shard: 0, shardOf: () => 0, isAdded: true },
    )
  }
}

function serving(): Shard {
  const shard = new Shard()
  shard.apply({ type: 'receive', token: 'a' })
  shard.apply({ type: 'install', token: 'a', piece: 1 }, put('k', 1))
  shard.apply({ type: 'own', copy: { token: 'a', pieces: 1 }, declared })
  return shard
}

test('a new shard serves nothing and fires no timer until it is opened, also across restarts', async () => {
  const shard = new Shard()
  expect([shard.read('k'), shard.apply({ type: 'declareRecords', ...declared })]).toEqual([
    POSTPONED,
    false,
  ])
  shard.apply({ type: 'receive', token: 'a' })
  for (const [at, text] of [
    put('k', 1) + put('l', 2).slice(0, 9),
    put('l', 2).slice(9, 20),
    put('l', 2).slice(20),
  ].entries()) {
    shard.apply({ type: 'install', token: 'a', piece: at + 1 }, text)
    await shard.restart()
  }
  expect([shard.read('k'), shard.machine.timers.nextAt]).toEqual([POSTPONED, Infinity])
  expect(shard.apply({ type: 'own', copy: { token: 'a', pieces: 3 }, declared })).toBe(true)
  expect([shard.read('l'), shard.machine.timers.nextAt]).toEqual(['{"value":2}', 5])
})

test('a new attempt discards the copy of an earlier attempt, and refuses its entries', () => {
  const shard = new Shard()
  shard.apply({ type: 'receive', token: 'a' })
  shard.apply({ type: 'install', token: 'a', piece: 1 }, put('deleted', 1))
  shard.apply({ type: 'receive', token: 'b' })
  expect(shard.apply({ type: 'install', token: 'a', piece: 1 }, put('late', 1))).toBe(false)
  expect(shard.apply({ type: 'own', copy: { token: 'a', pieces: 0 }, declared })).toBe(false)
  expect(shard.machine.records.size).toBe(0)
})

test('an attempt that lacks an old shard keeps the records of an earlier attempt', () => {
  const shard = new Shard()
  shard.apply({ type: 'receive', token: 'a' })
  shard.apply({ type: 'install', token: 'a', piece: 1 }, put('k', 1))
  shard.apply({ type: 'receive', token: 'b', keepsRecords: true })
  shard.apply({ type: 'own', declared })
  expect(shard.read('k')).toBe('{"value":1}')
})

test('pieces apply once and in order, and a shard opens only with all of them', () => {
  const shard = new Shard()
  const install = (piece: number): boolean =>
    shard.apply({ type: 'install', token: 'a', piece }, put('k', piece))
  shard.apply({ type: 'receive', token: 'a' })
  expect([1, 2, 1, 4].map(install)).toEqual([true, true, true, false])
  shard.apply({ type: 'receive', token: 'a' })
  const own = (pieces: number): boolean =>
    shard.apply({ type: 'own', copy: { token: 'a', pieces }, declared })
  expect([own(3), own(2), shard.read('k')]).toEqual([false, true, '{"value":2}'])
})

test('an open shard is neither filled again nor cleared', () => {
  const shard = serving()
  const entries: Header[] = [
    { type: 'receive', token: 'b' },
    { type: 'install', token: 'a', piece: 2 },
    { type: 'clear' },
  ]
  expect([...entries.map((entry) => shard.apply(entry, put('k', 9))), shard.read('k')]).toEqual([
    false,
    false,
    false,
    '{"value":1}',
  ])
})

test('a sealed shard never changes, and still knows which calls have run', async () => {
  const shard = serving()
  shard.batch('[["open","7"],["respond","1-7",2,2,"{}"]]\n')
  shard.apply({ type: 'seal' })
  await shard.restart()
  expect([shard.batch(put('k', 2)), shard.read('k'), shard.machine.timers.nextAt]).toEqual([
    false,
    MOVED,
    Infinity,
  ])
  expect([shard.apply({ type: 'clear' }), shard.apply({ type: 'seal' })]).toEqual([true, true])
  await shard.restart()
  const respond = (seq: number, session = '1-7'): string =>
    sealedResponse(shard.machine, JSON.stringify({ type: 'call', session, seq }))
  expect([respond(1), respond(2), respond(3), respond(3, '2-7')]).toEqual([
    EXPIRED,
    '{}',
    MOVED,
    EXPIRED,
  ])
  expect([shard.machine.records.size, shard.machine.handover]).toEqual([0, { stage: 'cleared' }])
})

test('a feed has the changes behind its scan, and is lost when the state is replaced', async () => {
  const shard = serving()
  const feed = new RecordFeed(shard.machine, () => 9)
  expect(feed.read(1_000)).toBe(`9 ${put('k', 1)}`)
  shard.batch(`${put('k', 2)}${put('k', 3)}[["row","charges","[\\"k\\",null]",8]]\n`)
  expect([feed.backlog, feed.read(1_000)]).toEqual([
    2,
    `9 ${put('k', 3)}9 [["row","charges","[\\"k\\",null]",8]]\n`,
  ])
  await shard.machine.restore([...(shard.machine.snapshot() as Iterable<Uint8Array>)])
  expect(feed.isLost).toBe(true)
})

test('the digests of similar values differ', () => {
  const texts = ['', 'a', 'a\0', 'ab', 'ba', 'abc', 'abd', '1', 'null']
  const values = [...texts, 1, null, [], {}, [1], { 0: 1 }, [[1], 2], [[1, 2]], ['a', 'b']]
  const digests = values.flatMap((value) =>
    ['k', 'l'].map((id) => new ItemDigest(id).add(value).text),
  )
  expect(new Set(digests).size).toBe(digests.length)
})
