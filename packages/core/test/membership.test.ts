// Validation, comparison and encoding of memberships.
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Membership } from '@quorate/core'
import {
  decode,
  encode,
  equalBytes,
  isMember,
  isQuorateError,
  isVoter,
  membershipCodec,
  membershipOf,
  membersOf,
  sameMembers,
} from '@quorate/core'

describe('membershipOf', () => {
  it('sorts the ids, and returns version 1 with no outgoing voters', () => {
    expect(membershipOf({ voters: ['c', 'a'], learners: ['b'] })).toEqual({
      version: 1,
      voters: ['a', 'c'],
      learners: ['b'],
      witnesses: [],
      outgoing: [],
      learnersNext: [],
    })
  })

  it.each([
    ['no voter', { voters: [] }, 'INVALID_MEMBERSHIP'],
    ['a duplicate voter', { voters: ['a', 'a'] }, 'INVALID_MEMBERSHIP'],
    [
      'a voter who is also a learner',
      { voters: ['a', 'b'], learners: ['b'] },
      'INVALID_MEMBERSHIP',
    ],
    ['a witness that is not a voter', { voters: ['a'], witnesses: ['b'] }, 'INVALID_MEMBERSHIP'],
    ['only witnesses', { voters: ['a'], witnesses: ['a'] }, 'INVALID_MEMBERSHIP'],
    ['an id with a slash', { voters: ['../a'] }, 'INVALID_ARGUMENT'],
    ['an id of 65 characters', { voters: ['a'.repeat(65)] }, 'INVALID_ARGUMENT'],
  ])('refuses %s', (_, target, code) => {
    expect(() => membershipOf(target)).toThrow(expect.objectContaining({ code }))
  })
})

describe('in a joint membership:', () => {
  const joint: Membership = {
    version: 4,
    voters: ['a', 'b'],
    learners: ['d'],
    witnesses: [],
    outgoing: ['b', 'c'],
    learnersNext: ['c'],
  }

  it('isVoter, isMember and membersOf include both the old and the new voters', () => {
    expect(['a', 'b', 'c', 'd', 'e'].map((id) => isVoter(joint, id))).toEqual([
      true,
      true,
      true,
      false,
      false,
    ])
    expect(['a', 'c', 'd', 'e'].map((id) => isMember(joint, id))).toEqual([true, true, true, false])
    expect(membersOf(joint)).toEqual(['a', 'b', 'c', 'd'])
  })

  it('sameMembers compares the member lists and ignores the version', () => {
    expect(sameMembers(joint, { ...joint, version: 9 })).toBe(true)
    expect(sameMembers(joint, { ...joint, learnersNext: [] })).toBe(false)
    expect(sameMembers(joint, { ...joint, voters: ['a', 'c'] })).toBe(false)
  })
})

describe('membershipCodec', () => {
  const ids = fc
    .uniqueArray(fc.stringMatching(/^[A-Za-z0-9_-]{1,64}$/), { maxLength: 6 })
    .map((list) => list.sort((a, b) => (a < b ? -1 : 1)))
  const membership = fc.record({
    version: fc.nat(),
    voters: ids,
    learners: ids,
    witnesses: ids,
    outgoing: ids,
    learnersNext: ids,
  })

  it('round-trips any membership', () => {
    fc.assert(
      fc.property(membership, (value) => {
        expect(decode(membershipCodec, encode(membershipCodec, value))).toEqual(value)
      }),
    )
  })

  it('throws MALFORMED for a flipped bit unless the result is another valid encoding', () => {
    const bytes = encode(
      membershipCodec,
      membershipOf({ voters: ['a', 'b', 'c'], learners: ['d'] }),
    )
    for (let at = 0; at < bytes.length; at++) {
      for (let bit = 0; bit < 8; bit++) {
        const changed = Uint8Array.from(bytes)
        changed[at] = (changed[at] as number) ^ (1 << bit)
        expect(changed).toSatisfy(isCanonicalOrRefused)
      }
    }
  })
})

function isCanonicalOrRefused(bytes: Uint8Array): boolean {
  try {
    return equalBytes(encode(membershipCodec, decode(membershipCodec, bytes)), bytes)
  } catch (error) {
    return isQuorateError(error, 'MALFORMED')
  }
}

describe('member lists:', () => {
  it.each([
    ['a duplicate learner', { voters: ['a'], learners: ['b', 'c', 'b'] }],
    ['a duplicate witness', { voters: ['a', 'b', 'c'], witnesses: ['b', 'b'] }],
    ['a witness that is a learner', { voters: ['a', 'b'], learners: ['c'], witnesses: ['c'] }],
  ])('membershipOf refuses %s', (_, target) => {
    expect(() => membershipOf(target)).toThrow(
      expect.objectContaining({ code: 'INVALID_MEMBERSHIP' }),
    )
  })

  it('membershipOf returns sorted copies of the given lists', () => {
    const target = { voters: ['c', 'a', 'B'], learners: ['e', 'd'], witnesses: ['c', 'a'] }
    const sorted = { voters: ['B', 'a', 'c'], learners: ['d', 'e'], witnesses: ['a', 'c'] }
    expect(membershipOf(target, 4)).toMatchObject({ version: 4, ...sorted })
    expect(target.voters).toEqual(['c', 'a', 'B'])
  })

  it.each(['voters', 'learners', 'witnesses', 'outgoing', 'learnersNext'])(
    'sameMembers detects a difference in the %s list',
    (list) => {
      const of = (...ids: string[]): Membership => ({
        ...membershipOf({ voters: ['a'] }),
        [list]: ids,
      })
      const others = [of('a', 'b'), of('a'), of('a', 'c'), of('a', 'b', 'c')]
      const same = others.map((other) => sameMembers(of('a', 'b'), other))
      expect(same).toEqual([true, false, false, false])
    },
  )
})
