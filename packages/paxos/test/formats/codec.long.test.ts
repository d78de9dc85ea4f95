// The encoding of messages and hard states: valid values survive a round trip, and all other input is refused
// with `MALFORMED`.
import type { Entry, EntryKind } from '@quorate/core'
import { ByteWriter, decode, encode, isQuorateError } from '@quorate/core'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { paxosCodec } from '../../src/wire/codec.ts'
import { ballotOf, ownerOf, partsOf } from '../../src/wire/ballot.ts'
import { NO_CONFIGURATION, hardStateCodec } from '../../src/state/hard-state.ts'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'

const number = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER - 100 })
const flag = fc.boolean()
const id = fc.stringMatching(/^[A-Za-z0-9_-]{1,64}$/)
const ids = fc.uniqueArray(id, { maxLength: 5 }).map((list) => list.sort())
const membership = fc.record({
  version: number,
  voters: ids,
  learners: ids,
  witnesses: ids,
  outgoing: ids,
  learnersNext: ids,
})
const snapshot = fc.record({
  id,
  index: number,
  epoch: number,
  sizeBytes: number,
  checksum: fc.nat(0xffffffff),
  membership,
})
const tail = fc.array(
  fc.record({
    growth: fc.integer({ min: 0, max: 3 }),
    kind: fc.constantFrom<EntryKind>('command', 'noop', 'membership'),
    payload: fc.uint8Array({ maxLength: 40 }),
  }),
  { maxLength: 8 },
)

/** Fills in entries after `prev`, and a ballot that is no smaller than theirs. */
function withEntries<T extends { readonly prev: number }>(
  record: fc.Arbitrary<T>,
): fc.Arbitrary<T & { config: number; ballot: number; entries: readonly Entry[] }> {
  return fc
    .tuple(record, tail, fc.nat(1_000), fc.nat(5), fc.nat(9))
    .map(([rest, items, first, later, config]) => {
      let epoch = first
      const entries = items.map(({ growth, kind, payload }, at): Entry => {
        epoch += growth
        return { index: rest.prev + 1 + at, epoch, kind, payload }
      })
      return { ...rest, config, ballot: epoch + later, entries }
    })
}

function of<K extends PaxosMessage['type'], R extends object>(
  type: K,
  fields: { [F in keyof R]: fc.Arbitrary<R[F]> } = {} as never,
): fc.Arbitrary<PaxosMessage> {
  return fc.record({ type: fc.constant(type), config: number, ballot: number, ...fields }) as never
}

const message: fc.Arbitrary<PaxosMessage> = fc.oneof(
  of('prepare', { accepted: number, length: number, decided: number, transfer: flag }),
  withEntries(
    fc.record({
      type: fc.constant('promise' as const),
      accepted: number,
      length: number,
      decided: number,
      blank: flag,
      floor: fc.option(fc.record({ accepted: number, length: number }), { nil: undefined }),
      prev: number,
    }),
  ),
  withEntries(
    fc.record({
      type: fc.constant('accept' as const),
      prev: number,
      prevEpoch: number,
      syncTo: number,
      decided: number,
    }),
  ),
  withEntries(
    fc.record({
      type: fc.constant('pulled' as const),
      prev: number,
      decided: number,
      base: fc.option(membership, { nil: undefined }),
    }),
  ),
  of('accepted', { index: number, gap: flag, partial: flag, blank: flag }),
  of('decide', { decided: number }),
  of('heartbeat', { round: number, happy: flag, hibernate: flag, decided: number, echo: number }),
  of('heartbeatReply', {
    round: number,
    stamp: number,
    priority: number,
    decided: number,
    blank: flag,
    briefed: flag,
    hibernating: flag,
    starved: fc.array(id),
  }),
  of('ask', { round: number }),
  of('answer', { round: number, happy: flag, led: flag, priority: number, decided: number }),
  of('pull', { first: number, last: number }),
  of('refill', { index: number }),
  of('offer', { snapshot, others: fc.array(id) }),
  of('read', { token: number, lease: flag }),
  of('readReply', { token: number, index: number }),
  of('inspect', { token: number }),
  of('inspected', { token: number, length: number, blank: flag }),
  of('nack'),
  of('takeOver'),
  of('wake'),
)

/** Reads bytes that may be anything; fails only where something other than a refusal is thrown. */
function readAny(bytes: Uint8Array): PaxosMessage | undefined {
  try {
    return decode(paxosCodec, bytes)
  } catch (error) {
    if (isQuorateError(error, 'MALFORMED') || isQuorateError(error, 'INVALID_ARGUMENT'))
      return undefined
    throw error
  }
}

describe('messages', () => {
  test('are unchanged by encoding and decoding', () => {
    fc.assert(
      fc.property(message, (given) => {
        expect(decode(paxosCodec, encode(paxosCodec, given))).toEqual(given)
      }),
      { numRuns: 3_000 },
    )
  })

  test('have exactly one valid encoding', () => {
    fc.assert(
      fc.property(message, fc.nat(), fc.nat(255), (given, at, byte) => {
        const bytes = encode(paxosCodec, given)
        bytes[at % bytes.length] = byte
        const read = readAny(bytes)
        expect(read === undefined ? bytes : encode(paxosCodec, read)).toEqual(bytes)
      }),
      { numRuns: 5_000 },
    )
  })

  test('are refused if they are truncated at any byte', () => {
    fc.assert(
      fc.property(message, fc.nat(), (given, at) => {
        const bytes = encode(paxosCodec, given)
        expect(readAny(bytes.subarray(0, at % bytes.length))).toBeUndefined()
      }),
      { numRuns: 1_000 },
    )
  })

  test('made of random bytes are decoded or refused, but cause no unexpected error', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
        noise[0] = 1
        readAny(noise)
      }),
      { numRuns: 5_000 },
    )
  })

  test('with an unknown version or type are refused', () => {
    expect(readAny(new Uint8Array([1, 18, 1, 0]))).toEqual({ type: 'wake', config: 1, ballot: 0 })
    expect(readAny(new Uint8Array([2, 18, 1, 0]))).toBeUndefined()
    expect(readAny(new Uint8Array([1, 19, 1, 0]))).toBeUndefined()
  })

  test('that declare more entries than their size allows are refused', () => {
    const writer = new ByteWriter()
    for (const byte of [1, 3]) writer.uint8(byte)
    for (const value of [1, 1, 0, 0, 0, 0, 2 ** 40]) writer.varint(value)
    expect(readAny(writer.finish())).toBeUndefined()
  })
})

// Hosts of different releases share a cluster, and a release reads the disks of the one before.
describe('the released format', () => {
  const [yes, no] = [true, false]
  const entries: readonly Entry[] = []
  const floor = { accepted: 10, length: 11 }
  const reply = { round: 3, stamp: 4, priority: 5, decided: 6, starved: ['a'] }
  const promised = { accepted: 3, length: 4, decided: 5, prev: 6, entries }

  test.each<[PaxosMessage['type'], number, object, number[]]>([
    ['prepare', 0, { accepted: 3, length: 4, decided: 5, transfer: yes }, [3, 4, 5, 1]],
    ['promise', 1, { ...promised, blank: no, floor }, [3, 4, 5, 2, 10, 11, 6, 0]],
    ['nack', 2, {}, []],
    ['accept', 3, { prev: 3, prevEpoch: 4, syncTo: 5, decided: 6, entries }, [3, 4, 5, 6, 0]],
    ['accepted', 4, { index: 3, gap: yes, partial: no, blank: no }, [3, 1]],
    ['accepted', 4, { index: 3, gap: no, partial: no, blank: yes }, [3, 4]],
    ['decide', 5, { decided: 3 }, [3]],
    ['heartbeat', 6, { round: 3, decided: 4, echo: 5, happy: yes, hibernate: no }, [3, 4, 5, 1]],
    [
      'heartbeatReply',
      7,
      { ...reply, blank: yes, hibernating: no, briefed: no },
      [3, 4, 5, 6, 1, 1, 1, 97],
    ],
    [
      'heartbeatReply',
      7,
      { ...reply, blank: no, hibernating: no, briefed: yes },
      [3, 4, 5, 6, 4, 1, 1, 97],
    ],
    ['ask', 8, { round: 3 }, [3]],
    ['answer', 9, { round: 3, priority: 4, decided: 5, happy: yes, led: no }, [3, 4, 5, 1]],
    ['pull', 10, { first: 3, last: 4 }, [3, 4]],
    ['pulled', 11, { prev: 3, decided: 4, base: undefined, entries }, [3, 4, 0, 0]],
    ['takeOver', 13, {}, []],
    ['read', 14, { token: 3, lease: yes }, [3, 1]],
    ['readReply', 15, { token: 3, index: 4 }, [3, 4]],
    ['inspect', 16, { token: 3 }, [3]],
    ['inspected', 17, { token: 3, length: 4, blank: yes }, [3, 4, 1]],
    ['refill', 19, { index: 3 }, [3]],
  ])('of the %s message is still decoded', (type, kind, fields, body) => {
    const bytes = Uint8Array.of(1, kind, 7, 9, ...body)
    expect(decode(paxosCodec, bytes)).toEqual({ type, config: 7, ballot: 9, ...fields })
  })

  test('of the hard state is still decoded', () => {
    const read = (...bytes: number[]): unknown => decode(hardStateCodec, Uint8Array.from(bytes))
    const head = { promised: 9, accepted: 8, decided: 7, lostStateUpTo: 6 }
    expect(read(1, 9, 8, 7, 6, 2, 10, 11)).toEqual({ ...head, floor })
    const relearn = { decided: 3, accepted: 4, floor, configMax: 5 }
    expect(read(1, 9, 8, 7, 6, 4, 3, 4, 10, 11, 5)).toEqual({ ...head, relearn })
    const malformed: unknown = expect.objectContaining({ code: 'MALFORMED' })
    expect(() => read(2, 9, 8, 7, 6, 0)).toThrow(malformed)
    expect(() => read(1, 9, 8, 7, 6, 8)).toThrow(malformed)
    expect(paxos()).toMatchObject({ name: 'paxos', wireVersion: 1, format: 1 })
    expect(partsOf(3 * 4_096 + 2 * 32 + 1)).toEqual({ round: 3, priority: 2, rank: 1 })
  })
})

test('a valid hard state is unchanged by encoding and decoding', () => {
  fc.assert(
    fc.property(
      number,
      number,
      number,
      fc.option(membership, { nil: undefined }),
      (a, b, decided, initial) => {
        const [accepted, promised] = a < b ? [a, b] : [b, a]
        const floor = initial === undefined ? undefined : { accepted: decided, length: promised }
        const lost = {
          decided: promised,
          accepted,
          floor: { accepted, length: decided },
          configMax: a,
        }
        const relearn = decided % 2 === 0 ? lost : undefined
        const state = {
          promised,
          accepted,
          decided,
          lostStateUpTo: NO_CONFIGURATION,
          floor,
          relearn,
          initial,
        }
        expect(decode(hardStateCodec, encode(hardStateCodec, state))).toEqual(state)
        if (accepted === promised) return
        const turned = { ...state, promised: accepted, accepted: promised }
        expect(() => decode(hardStateCodec, encode(hardStateCodec, turned))).toThrow('promised')
        const more = { ...state, relearn: { ...lost, accepted: promised + 1 } }
        expect(() => decode(hardStateCodec, encode(hardStateCodec, more))).toThrow('promised')
      },
    ),
  )
})

test("ballots are ordered by round, then by priority, then by the proposer's position among the voters", () => {
  const part = fc.record({
    round: fc.integer({ min: 1, max: 2 ** 40 }),
    priority: fc.nat(100),
    rank: fc.nat(31),
  })
  fc.assert(
    fc.property(part, part, (a, b) => {
      expect(partsOf(ballotOf(a))).toEqual(a)
      const order = a.round - b.round || a.priority - b.priority || a.rank - b.rank
      expect(Math.sign(ballotOf(a) - ballotOf(b))).toBe(Math.sign(order))
    }),
  )
  const voters = ['a', 'b', 'c']
  const members = {
    version: 1,
    voters,
    learners: [],
    witnesses: [],
    outgoing: [],
    learnersNext: [],
  }
  const owner = (round: number, rank: number): string | undefined =>
    ownerOf(ballotOf({ round, priority: 1, rank }), members)
  expect([owner(1, 0), owner(9, 2), owner(1, 3), owner(0, 0), owner(2 ** 40 + 1, 0)]).toEqual([
    'a',
    'c',
    undefined,
    undefined,
    undefined,
  ])
})
