// The parser of commands, fed with chunks that are cut anywhere. RESP_SEED repeats one run, RESP_SEEDS
// makes more of them.
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { ProtocolError, RequestParser } from '../src/protocol/requests.ts'
import type { Request, RequestLimits } from '../src/protocol/requests.ts'
import { encodeCommand } from '@quorate/test-support/resp/raw-client'

const count = Number(process.env['RESP_SEEDS'] ?? 100)
const only = process.env['RESP_SEED']
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)
const seeds =
  only === undefined ? Array.from({ length: count }, (_, at) => firstSeed + at) : [Number(only)]
const limits: RequestLimits = { argumentBytesMax: 300, argumentsMax: 8, commandBytesMax: 700 }

function bytes(random: Random, length: number): Buffer {
  // Bytes that mean something to the protocol are frequent.
  const special = Buffer.from('\r\n*$ "\'\\\0')
  return Buffer.from(
    Array.from({ length }, () =>
      random.below(3) === 0 ? (special[random.below(special.length)] as number) : random.below(256),
    ),
  )
}

/** What a request comes to, in a form that can be compared. */
function shown(request: Request): readonly string[] | string {
  return 'refused' in request ? 'refused' : request.args.map((word) => word.toString('latin1'))
}

function parsed(
  parser: RequestParser,
  sent: Buffer,
  random: Random,
): (readonly string[] | string)[] {
  const found: (readonly string[] | string)[] = []
  for (let at = 0; at < sent.length;) {
    const size = 1 + random.below(random.below(3) === 0 ? 400 : 6)
    // The socket's buffer is not used again, but neither are its other parts to be read.
    parser.push(Buffer.from(sent.subarray(at, at + size)))
    at += size
    for (let next = parser.next(); next !== undefined; next = parser.next()) found.push(shown(next))
  }
  return found
}

function command(random: Random): {
  readonly sent: Buffer
  readonly means: readonly string[] | string
} {
  if (random.below(8) === 0) {
    return { sent: Buffer.from("set \"a b\\x41\" 'c\\'' d\r\n"), means: ['set', 'a bA', "c'", 'd'] }
  }
  const words = Array.from({ length: 1 + random.below(8) }, () =>
    bytes(random, random.below(random.below(4) === 0 ? 420 : 20)),
  )
  const total = words.reduce((sum, { length }) => sum + length, 0)
  const isOver = total > 700 || words.some(({ length }) => length > 300)
  const means = isOver ? 'refused' : words.map((word) => word.toString('latin1'))
  return { sent: encodeCommand(words), means }
}

describe('the parser', () => {
  test('finds every command, however the bytes are cut', () => {
    for (const seed of seeds) {
      const random = createRandom(seed)
      const commands = Array.from({ length: 30 }, () => command(random))
      const sent = Buffer.concat(commands.map((each) => each.sent))
      const found = parsed(new RequestParser(limits), sent, random)
      expect(found, `RESP_SEED=${seed}`).toEqual(commands.map((each) => each.means))
    }
  })

  test('ends with an error of the protocol, or goes on, whatever comes', () => {
    for (const seed of seeds) {
      const random = createRandom(seed)
      const sent = Buffer.concat([
        ...Array.from({ length: 5 }, () => command(random).sent),
        bytes(random, 50),
        command(random).sent,
      ])
      sent[random.below(sent.length)] = random.below(256)
      let failure: unknown
      try {
        parsed(new RequestParser(limits), sent, random)
      } catch (error) {
        failure = error
      }
      const isExpected = failure === undefined || failure instanceof ProtocolError
      expect(isExpected, `RESP_SEED=${seed}: ${String(failure)}`).toBe(true)
    }
  })

  test('keeps nothing of an argument that is too long', () => {
    const parser = new RequestParser(limits)
    parser.push(Buffer.from('*3\r\n$3\r\nset\r\n$1\r\na\r\n$20000000\r\n'))
    expect(parser.next()).toBeUndefined()
    for (let left = 20_000_000; left > 0; left -= 50_000) {
      parser.push(Buffer.alloc(50_000))
      expect(parser.next()).toBeUndefined()
      expect(parser.waiting).toBe(0)
    }
    parser.push(Buffer.from('\r\nPING\r\n'))
    expect(parser.next()).toMatchObject({ refused: expect.stringContaining('at most 300 bytes') })
    expect(parser.next()).toMatchObject({ args: [Buffer.from('PING')] })
  })

  test.each([
    ['more arguments than allowed', '*9\r\n', 'at most 8 arguments'],
    ['a count that is no number', '*x\r\n', 'invalid multibulk length'],
    ['no length of an argument', '*1\r\nPING\r\n', "expected '$', got 'P'"],
    ['a length below zero', '*1\r\n$-5\r\n', 'invalid bulk length'],
    ['a length beyond that of Redis', '*1\r\n$536870913\r\n', 'invalid bulk length'],
    ['an argument longer than its length', '*1\r\n$1\r\nabc\r\n', 'longer than its length says'],
    ['a quote that is not closed', 'set "a\r\n', 'unbalanced quotes in request'],
    ['a line without an end', 'x'.repeat(65_537), 'too big inline request'],
  ])('refuses %s', (_what, sent, message) => {
    const parser = new RequestParser(limits)
    parser.push(Buffer.from(sent))
    expect(() => parser.next()).toThrow(message)
  })
})
