// Numbers that a double cannot hold: ids of 64 bits must not become one, nor times of nanoseconds one
// moment, or a stale read passes as linearizable.
import { describe, expect, it } from 'vitest'
import { checkText, readNdjson, type ModelName } from '../src/index.ts'
import { parseJson } from '../src/internal.ts'
import { comparableTimes } from '../src/readers/times.ts'
import { decimalOf, exactNumber } from '../src/readers/json.ts'
import { Random } from './random.ts'

const older = '653247040368672701'
const newer = '653247040368672702'

describe('a stale read of ids that a double rounds to one', () => {
  const event = (process: number, type: string, f: string, value: string): string =>
    `{:process ${process} :type :${type} :f :${f} :value ${value}}`
  const histories: readonly [string, string, ModelName][] = [
    [
      'lines of JSON',
      [
        `{"client":"a","call":0,"return":1,"op":"write","value":${older}}`,
        `{"client":"a","call":2,"return":3,"op":"write","value":${newer}}`,
        `{"client":"b","call":4,"return":5,"op":"read","result":${older}}`,
      ].join('\n'),
      'register',
    ],
    [
      'a JSON array',
      `[{"client":"a","call":0,"return":1,"op":"put","key":"k","value":${older}},
        {"client":"a","call":2,"return":3,"op":"put","key":"k","value":${newer}},
        {"client":"b","call":4,"return":5,"op":"get","key":"k","result":${older}}]`,
      'kv',
    ],
    [
      'EDN',
      [
        event(0, 'invoke', 'write', older),
        event(0, 'ok', 'write', older),
        event(0, 'invoke', 'write', `${newer}N`),
        event(0, 'ok', 'write', `${newer}N`),
        event(1, 'invoke', 'read', 'nil'),
        event(1, 'ok', 'read', older),
      ].join('\n'),
      'register',
    ],
    [
      'a log of Jepsen',
      [
        `jepsen.util - 0 :invoke :write ${older}`,
        `jepsen.util - 0 :ok :write ${older}`,
        `jepsen.util - 0 :invoke :write ${newer}`,
        `jepsen.util - 0 :ok :write ${newer}`,
        'jepsen.util - 1 :invoke :read nil',
        `jepsen.util - 1 :ok :read ${older}`,
      ].join('\n'),
      'cas-register',
    ],
  ]

  it.each(histories)('is found in %s', (_, text, model) => {
    expect(checkText(text, { model })).toMatchObject({ exitCode: 1 })
    // The same with the newer value read is linearizable: what is refused above is the stale read.
    const last = text.lastIndexOf(older)
    const fresh = text.slice(0, last) + newer + text.slice(last + older.length)
    expect(checkText(fresh, { model })).toMatchObject({ exitCode: 0 })
  })

  it('is found where only its times are such numbers', () => {
    const at = (nanoseconds: number): string => `17029123456789012${nanoseconds}`
    const text = [
      `{"client":"a","call":${at(10)},"return":${at(11)},"op":"write","value":1}`,
      `{"client":"b","call":${at(12)},"return":${at(13)},"op":"read","result":null}`,
    ].join('\n')
    expect(checkText(text, { model: 'register' }).exitCode).toBe(1)
    expect(readNdjson(text).operations).toMatchObject([
      { call: 0, return: 1 },
      { call: 2, return: 3 },
    ])
  })
})

describe('parseJson', () => {
  it('is JSON.parse but for numbers that a double cannot hold', () => {
    const text = `{"id":${older},"in \\"text\\" ${older}":"${older}","list":[1.50,-0.1,1e3,0.12345678901234567891,1e400],"n":-${newer}}`
    expect(parseJson(text)).toEqual({
      id: older,
      [`in "text" ${older}`]: older,
      list: [1.5, -0.1, 1000, '0.12345678901234567891', '1e400'],
      n: `-${newer}`,
    })
  })

  it.each(['', '{', `{${older}:1}`, `[${older} 1]`, `{"a":${older}`, '[01]', '[1,]'])(
    'refuses what is not JSON: %j',
    (text) => {
      expect(() => parseJson(text)).toThrow(SyntaxError)
    },
  )

  it('keeps numbers apart that differ, and together that do not', () => {
    for (let seed = 1; seed <= 2_000; seed++) {
      const random = new Random(seed)
      const digits = Array.from({ length: 1 + random.below(22) }, () => random.below(10)).join('')
      const number = digits.replace(/^0+(?=.)/, '')
      const next = String(BigInt(number) + 1n)
      expect(exactNumber(number), `seed ${seed}`).not.toBe(exactNumber(next))
      expect(exactNumber(`${number}.00`), `seed ${seed}`).toBe(exactNumber(number))
      expect(exactNumber(`${number}0e-1`), `seed ${seed}`).toBe(exactNumber(number))
      const isSafe = Number.isSafeInteger(Number(number))
      expect(typeof exactNumber(number) === 'number' || !isSafe, `seed ${seed}`).toBe(true)
    }
  })
})

describe('comparableTimes', () => {
  it('leaves numbers as they are', () => {
    expect(comparableTimes([3.5, 1])).toEqual([3.5, 1])
  })
  it('keeps the order of fractions, and of times that are further apart than a double counts', () => {
    expect(comparableTimes(['1702912345.678901234', '1702912345.678901235', 1702912346])).toEqual([
      0, 1, 321098766,
    ])
    expect(comparableTimes([0, '99999999999999999999', '99999999999999999998', 0])).toEqual([
      0, 2, 1, 0,
    ])
  })
  it('refuses times that would need hundreds of digits', () => {
    expect(comparableTimes([1, '1e500'])).toBeUndefined()
    expect(decimalOf('1e500')).toEqual({ negative: false, digits: '1', exponent: 500 })
  })
})
