// The limits of a shard, on both sides of each: all replicas of all releases have to draw them at the same place.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import { kvLimits } from '../../src/index.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import type { KvCommand, Op } from '../../src/machine/command.ts'
import { decodeAnswer, encodeQuery, timedQuery } from '../../src/machine/query.ts'
import type { KvQuery } from '../../src/machine/query.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { KvResult } from '../../src/machine/result.ts'
import { sessionTable } from '../../src/machine/sessions.ts'
import {
  EVERYTHING,
  Log,
  add,
  bytes,
  inChunks,
  put,
  read,
  remove,
  rewrite,
  snapshotBytes,
  touch,
} from '../support/machine.ts'

/** A log with one session, whose commands number themselves. */
class Shard extends Log {
  readonly #session = this.open()
  #seq = 0

  do(success: readonly Op[], failure: readonly Op[] = []): KvResult {
    return this.run(this.#session, ++this.#seq, success, { failure })
  }

  plain(command: object): KvResult {
    const header = { shard: 0, epoch: this.machine.epoch, timeMs: 0 }
    return decodeResult(this.raw(encodeCommand({ ...header, ...command } as KvCommand)))
  }

  /** A step of a range transfer. */
  step(command: object): KvResult {
    return this.plain({ handover: 1, ...command })
  }

  /** Goes on with another machine, from a snapshot. */
  async restart(): Promise<void> {
    const image = await snapshotBytes(this.machine)
    this.machine = shardMachine({ shard: 0 })
    await this.machine.restore(inChunks(image, 50))
  }
}

const sized = (key: string, size: number): Op => put(key, 'v'.repeat(size))
const many = (count: number, op: (key: string) => Op): Op[] =>
  Array.from({ length: count }, (_, at) => op(`${at}`.padStart(4, '0')))
const codeOf = (result: KvResult): string => (result.ok ? 'ok' : result.code)
const text = (of: Uint8Array | undefined): string | undefined => of && new TextDecoder().decode(of)

test('the limits are those of the first release, and cannot be changed', () => {
  const MiB = 1_048_576
  expect(kvLimits).toEqual({
    keyBytesMax: 4_096,
    transactionKeysMax: 65_536,
    transactionBytesMax: 16 * MiB,
    reservationMsMax: 5_000,
    valueBytesMax: MiB - 8_192,
    longValueBytesMax: 4 * MiB - 8_192,
    opsMax: 4_096,
    sessionWindowMax: 4_096,
    sessionsMax: 4_096,
    sessionTtlMs: 600_000,
    sessionBytesMax: 4 * MiB,
    sessionsBytesMax: 64 * MiB,
    resultBytesMax: MiB,
    expiredPerCommandMax: 256,
    pageEntriesMax: 4_096,
    pageBytesMax: MiB,
  })
  expect(Object.isFrozen(kvLimits)).toBe(true)
})

describe('a command', () => {
  test.each<[string, number, (size: number) => Op[]]>([
    ['bytes of a key', 4_096, (size) => [remove('k'.repeat(size))]],
    ['operations', 4_096, (size) => many(size, remove)],
    ['bytes of a value', 4_186_112, (size) => [sized('k', size)]],
  ])('has at most so many %s: %i', (_, most, ops) => {
    const shard = new Shard()
    expect([most, most + 1].map((size) => codeOf(shard.do(ops(size))))).toEqual(['ok', 'MALFORMED'])
  })

  test.each<[string, (size: number) => [Op[], Op[]?]]>([
    ['stored', () => [[read('a'), read('b')]]],
    ['written by itself', (size) => [[sized('c', size), read('a'), read('c')]]],
    ['in the other branch', () => [[], [read('a'), read('b')]]],
    ['not removed by itself', () => [[read('b'), remove('b'), read('b'), read('a')]]],
  ])('answers with at most 1 MiB of values that are %s', (name, branches) => {
    const shard = new Shard()
    shard.do([sized('a', 1_000_000)])
    const most = 48_576 - 16 * (name.startsWith('not') ? 3 : 2)
    const codes = [most, most + 1].map((size) => {
      shard.do([sized('b', size)])
      return codeOf(shard.do(...branches(size)))
    })
    expect(codes).toEqual(['ok', 'LIMIT_EXCEEDED'])
  })

  test('for another shard or epoch changes nothing, and a fence never goes back', () => {
    const shard = new Shard()
    expect(codeOf(shard.plain({ type: 'tick', shard: 1, timeMs: 9_000 }))).toBe('INVALID_ARGUMENT')
    for (const next of [5, 3]) shard.plain({ type: 'fence', next })
    for (const epoch of [4, 6]) {
      expect(shard.plain({ type: 'open', epoch })).toMatchObject({
        code: 'EPOCH_MISMATCH',
        epoch: 5,
      })
    }
    expect(shard.machine.info()).toMatchObject({ timeMs: 1_000, sessions: 1, epoch: 5 })
    expect(shardMachine({ shard: 0, epoch: 3 }).epoch).toBe(3)
  })

  test('that was refused by its keys keeps that answer, also after a move and a snapshot', async () => {
    const shard = new Shard()
    shard.do([put('n', 'x')])
    const other = shard.open()
    const command = shard.command(other, 1, [add('n', 1)])
    const answer = shard.raw(command)
    shard.do([put('n', '1')])
    shard.plain({ type: 'fence', next: 2 })
    await shard.restart()
    expect([shard.raw(command), shard.machine.epoch]).toEqual([answer, 2])
    expect(codeOf(decodeResult(answer))).toBe('INVALID_ARGUMENT')
  })

  test.each(['', '+1', '01', '-0', '1.0', '1e3', ' 1', '1\n', '0x1', '9007199254740992'])(
    'does not add to %j',
    (value) => {
      expect(codeOf(new Shard().do([put('n', value), add('n', -1)]))).toBe('INVALID_ARGUMENT')
    },
  )

  test('adds to the least integer, and shows watches only what others can see', () => {
    const shard = new Shard()
    const least = -Number.MAX_SAFE_INTEGER
    const ops = [
      put('n', `${least}`),
      add('n', 1),
      put('x', ''),
      remove('x'),
      touch('y', 1),
      read('n'),
    ]
    expect(shard.do(ops)).toMatchObject({ results: { 1: { value: least + 1 } } })
    const changes: unknown[] = []
    shard.machine.history.read(0, (group) => changes.push(...group) > 0)
    expect(changes).toEqual([{ revision: 2, key: 'n', value: bytes(`${least + 1}`) }])
  })
})

describe('sessions', () => {
  test('admit commands up to 4 MiB of answers, and free them as the floor rises', () => {
    const table = sessionTable()
    table.open(1, 0)
    table.record(1, 1, new Uint8Array(4_194_304))
    expect(table.admit(1, 2, 1, 0).type).toBe('new')
    table.record(1, 2, Uint8Array.of(2))
    table.record(1, 9, Uint8Array.of(9))
    const types = (floor: number): string[] =>
      [3, 9].map((seq) => table.admit(1, seq, floor, 0).type)
    expect(types(1)).toEqual(['full', 'answered'])
    expect([types(2), table.bytes]).toEqual([['new', 'answered'], 2])
    table.admit(1, 9, 9, 0)
    expect([types(1), table.bytes]).toEqual([['expired', 'answered'], 1])
    table.expire(600_001)
    expect([table.size, table.bytes]).toEqual([0, 0])
  })

  test('keep their floor and their time of use in a snapshot', async () => {
    const shard = new Shard()
    const idle = shard.open()
    const first = shard.command(1, 1, [add('n', 1)])
    shard.timeMs += 10
    shard.do([])
    shard.do([])
    await shard.restart()
    shard.tick(601_001)
    expect(codeOf(decodeResult(shard.raw(first)))).toBe('SESSION_EXPIRED')
    expect([shard.run(idle, 1, []), shard.do([])].map(codeOf)).toEqual(['SESSION_EXPIRED', 'ok'])
  })

  test('are in a snapshot as they were when it was taken, and so are keys', async () => {
    const shard = new Shard()
    shard.do([put('k', 'before')])
    const [before, blocks] = [await snapshotBytes(shard.machine), shard.machine.snapshot()]
    shard.timeMs++
    shard.do([put('k', 'after')])
    const chunks: number[] = []
    for await (const chunk of blocks) chunks.push(...chunk)
    expect(chunks).toEqual([...before])
  })
})

test('a snapshot that is damaged, cut, too long or of another shard changes nothing', async () => {
  const source = new Shard()
  source.do([put('k', 'value')])
  const image = await snapshotBytes(source.machine)
  const target = shardMachine({ shard: 0 })
  let calls = 0
  const stop = target.onApplied(() => void calls++)
  const wrong = [...image].flatMap((byte, at) => [image.with(at, byte ^ 1), image.subarray(0, at)])
  const other = await snapshotBytes(shardMachine({ shard: 1 }))
  for (const one of [
    ...wrong,
    other,
    Uint8Array.of(...image, 0),
    Uint8Array.of(...image, ...image),
  ]) {
    await expect(target.restore(inChunks(one, 64))).rejects.toMatchObject({ code: 'MALFORMED' })
  }
  expect([target.revision, target.info().keys, calls]).toEqual([0, 0, 0])
  await target.restore(inChunks(image, 1))
  stop()
  target.apply([{ index: 3, payload: new Uint8Array(0) }])
  expect([target.history.compacted, target.revision, calls]).toEqual([2, 3, 1])
})

describe('lifetimes', () => {
  test('end for 256 keys with each later command, the earliest first', async () => {
    const shard = new Shard()
    shard.do([...many(300, (key) => put(key, '', 20)), put('z', '', 10), put('zz', '', 21)])
    await shard.restart()
    const { machine } = shard
    expect([1_009, 1_010, 1_020].map((timeMs) => machine.dueBy(timeMs, 999))).toEqual([0, 1, 301])
    expect([machine.dueBy(1_020, 7), machine.nextExpiryMs]).toEqual([7, 1_010])
    const left = [1_020, 1_020].map((timeMs) => {
      shard.tick(timeMs)
      return machine.info().keys
    })
    expect([left, machine.nextExpiryMs]).toEqual([[46, 46], 1_020])
  })

  test('that are left count from the time of the host, and are at least 1 ms', () => {
    let now = 0
    const shard = new Shard(shardMachine({ shard: 0, now: () => now }))
    shard.do([put('k', '', 50), put('l', '', Number.MAX_SAFE_INTEGER)])
    const left = [0, 1_020, 2_000].map((timeMs) => {
      now = timeMs
      return shard.query({ type: 'lasting', ...EVERYTHING }).entries[0]?.ttlMs
    })
    expect(left).toEqual([50, 30, 1])
    shard.do([remove('k')])
    expect(shard.machine.nextExpiryMs).toBe(Number.MAX_SAFE_INTEGER)
  })

  test.each<KvQuery>([
    { type: 'get', keys: [bytes('l'), bytes('k')] },
    { type: 'lasting-get', keys: [bytes('l'), bytes('k')] },
    { type: 'range', ...EVERYTHING },
    { type: 'lasting', ...EVERYTHING, reverse: true },
  ])('hide a key from a $type from their last millisecond on', (query) => {
    const shard = new Shard()
    shard.do([put('k', '', 50), put('l', '')])
    const payload = encodeQuery(query)
    const at = (timeMs: number): unknown[] => {
      const answer = decodeAnswer(shard.machine.query(timedQuery(payload, timeMs)))
      const found = 'found' in answer ? answer.found : 'entries' in answer ? answer.entries : []
      return [shard.machine.showsDue(payload, timeMs), found.filter(Boolean).length]
    }
    expect([...at(1_049), ...at(1_050)]).toEqual([false, 2, true, 1])
  })

  test('that a command keeps or changes are remembered as commands above version 1', async () => {
    for (const op of [put('k', '', 1), rewrite('k', ''), touch('k', 1)]) {
      const shard = new Shard()
      shard.do([], [op])
      await shard.restart()
      expect(shard.machine.hasNewerCommands).toBe(op.type !== 'put')
    }
  })
})

describe('an answer', () => {
  const page = (shard: Shard, own: object): unknown[] => {
    const { entries, more } = shard.query({ type: 'range', ...EVERYTHING, ...own })
    return [entries.length, more]
  }

  test('says that a question cannot be read, and finds nothing for a key that cannot be', () => {
    const shard = new Shard()
    const get = (keys: Uint8Array[]) => shard.query({ type: 'get', keys })
    const keys = (count: number): Uint8Array[] => Array.from({ length: count }, () => bytes('k'))
    expect([get(keys(4_096)).type, get(keys(4_097)).type]).toEqual(['get', 'malformed'])
    expect(get([bytes(''), new Uint8Array(200_000)]).found).toEqual([undefined, undefined])
  })

  test('has at most 4,096 entries, and says whether there are more', () => {
    const shard = new Shard()
    shard.do(many(4_096, (key) => put(key, '')))
    expect(page(shard, { limit: 9_999 })).toEqual([4_096, false])
    shard.do([put('z', '')])
    expect(page(shard, { limit: 9_999 })).toEqual([4_096, true])
  })

  test('has at most 1 MiB, or what was asked for, but always one value', () => {
    const shard = new Shard()
    for (const key of ['a', 'b']) shard.do([sized(key, 524_288)])
    shard.do([sized('c', 1), sized('d', 2_000_000)])
    expect(page(shard, { bytesMax: 9_999_999 })).toEqual([1, true])
    expect(page(shard, { bytesMax: 1, reverse: true })).toEqual([1, true])
    expect(page(shard, { bytesMax: 100, keysOnly: true })).toEqual([4, false])
    const found = (keys: string): number =>
      shard.query({ type: 'get', keys: keys.split('').map(bytes) }).found.length
    expect([found('abc'), found('dc'), found('cd')]).toEqual([2, 1, 1])
    const [first] = shard.query({ type: 'range', ...EVERYTHING, keysOnly: true }).entries
    expect(first?.value).toHaveLength(0)
  })

  test.each([
    [[], undefined],
    [[9], undefined],
    [[9, 0], 'b'],
    [[0, 0, 0, 0], 'c'],
    [[0, 0, 0, 9], 'd'],
  ])('for the middle of values of %j bytes is %s', (sizes, key) => {
    const shard = new Shard()
    shard.do(sizes.map((size, at) => sized('abcd'.charAt(at), size)))
    expect(text(shard.query({ type: 'middle' }).key)).toBe(key)
  })
})

test('the history has 4 MiB by default', () => {
  const shard = new Shard()
  const compacted = [1, 2, 3, 4, 5].map(() => {
    shard.do([sized('k', 1_000_000)])
    return shard.machine.history.compacted
  })
  expect(compacted).toEqual([0, 0, 0, 0, 2])
})

describe('a shard of one range', () => {
  const ranged = (): Shard => new Shard(shardMachine({ shard: 0, range: { start: 'c', end: 'm' } }))
  const bounds = (start: string, end: string): object => ({ start: bytes(start), end: bytes(end) })
  const give = (start: string, end: string, rest = {}): object => ({
    type: 'yield',
    to: 1,
    next: 2,
    ...bounds(start, end),
    ...rest,
  })

  test('serves its first key and not its end, in each part of a command and each read', () => {
    const shard = ranged()
    for (const [key, isHere] of Object.entries({ b: false, c: true, l: true, m: false })) {
      const comparisons = [{ on: 'version', key: bytes(key), relation: '=', version: 0 }] as const
      const results = [
        shard.do([remove('d'), remove(key)]),
        shard.do([], [remove(key)]),
        shard.run(shard.open(), 1, [], { comparisons }),
      ]
      expect(new Set(results.map(codeOf))).toEqual(new Set([isHere ? 'ok' : 'CROSS_SHARD']))
      const keys = [bytes('d'), bytes(key)]
      for (const query of [
        { type: 'get', keys },
        { type: 'lasting-get', keys },
        { type: 'range', ...EVERYTHING, ...bounds(key, `${key}\0`) },
        { type: 'lasting', ...EVERYTHING, ...bounds(key, `${key}\0`) },
      ] as const)
        expect(shard.query(query).type).toBe(isHere ? query.type : 'elsewhere')
    }
    expect(shard.query({ type: 'range', ...EVERYTHING, start: bytes('c') }).type).toBe('elsewhere')
  })

  test('gives away only an end of it, one at a time, and receives only what adjoins', () => {
    const shard = ranged()
    const receive = (start: string, end: string): object => ({
      type: 'receive',
      ...bounds(start, end),
    })
    const wrong = [
      give('d', 'e'),
      give('h', 'n'),
      give('h', ''),
      receive('n', ''),
      receive('l', ''),
    ]
    expect(new Set(wrong.map((one) => codeOf(shard.step(one))))).toEqual(new Set(['CONFLICT']))
    const steps = [give('c', 'e'), give('c', 'e'), give('h', 'm', { handover: 2 })]
    expect(steps.map((one) => codeOf(shard.step(one)))).toEqual(['ok', 'ok', 'CONFLICT'])
    expect([shard.machine.range, shard.machine.epoch]).toEqual([{ start: 'e', end: 'm' }, 2])
    const receiving = ranged()
    receiving.step(receive('m', ''))
    expect(codeOf(receiving.step(give('c', 'e', { handover: 2 })))).toBe('CONFLICT')
  })

  test('refuses steps with bounds or entries that no shard can hold', () => {
    const long = 'k'.repeat(4_097)
    const install = (key: string, count = 1): object => {
      const entries = Array.from({ length: count }, () => ({ key: bytes(key) }))
      return { type: 'install', token: 1, piece: 1, entries }
    }
    const wrong = [
      give(long, ''),
      give('c', long),
      give('c', 'c'),
      install(''),
      install(long),
      install('k', 4_097),
    ]
    expect(wrong.map((one) => codeOf(ranged().step(one)))).toEqual(wrong.map(() => 'MALFORMED'))
  })

  test('forgets what it gave in bounded steps, and only for that transfer', () => {
    const shard = ranged()
    shard.do(['c', 'h', 'i', 'j', 'k'].map((key) => put(key, '')))
    shard.step(give('h', 'm'))
    const steps = [2, 1, 1].map((handover) => {
      const result = shard.step({ type: 'forget', max: 2, handover })
      return [result.ok && result.succeeded, shard.machine.info().keys]
    })
    expect(steps.join(' ')).toBe('true,5 false,3 true,1')
    expect(shard.machine.info().ownership.outgoing).toBeUndefined()
  })

  test('takes only keys of the transfer, keeps its own lifetimes, and gives later versions', async () => {
    const shard = ranged()
    shard.do([put('c', 'own', 10)])
    shard.step({ type: 'receive', ...bounds('m', 't') })
    const token = shard.machine.revision
    const stored = { version: 90, expiresMs: 1_020, value: bytes('sent') }
    const entries = ['c', 'm', 't'].map((key) => ({ key: bytes(key), stored }))
    shard.step({ type: 'install', token, piece: 1, entries })
    await shard.restart()
    const own = { type: 'own', token, next: 2, from: 1, revision: 100 }
    const steps = [{ ...own, token: token + 1 }, own, own, { type: 'receive', ...bounds('t', '') }]
    expect(steps.map((one) => codeOf(shard.step(one)))).toEqual([
      'CONFLICT',
      'ok',
      'ok',
      'CONFLICT',
    ])
    await shard.restart()
    shard.epoch = 2
    expect(shard.do([read('c'), read('m')])).toMatchObject({
      revision: 104,
      results: [{ found: { value: bytes('own') } }, { found: { version: 90 } }],
    })
    expect([shard.machine.info().keys, shard.machine.dueBy(1_020, 9)]).toEqual([2, 2])
  })
})

test('states at ticks are kept on request: the last eight, once, for ten minutes', () => {
  const kept = (ticks: number, afterMs: number, asks = true): boolean => {
    const [log, clock] = [new Log(), new ManualClock()]
    if (asks) log.machine.marks.keep(clock)
    for (let count = 0; count < ticks; count++) log.tick(1)
    clock.advance(afterMs)
    const state = log.machine.marks.take(1)
    expect([log.machine.marks.take(1), log.machine.marks.take(2), clock.pending]).toEqual([
      undefined,
      undefined,
      0,
    ])
    return state !== undefined
  }
  expect([kept(8, 599_999), kept(9, 0), kept(1, 600_000), kept(1, 0, false)]).toEqual([
    true,
    false,
    false,
    false,
  ])
})
