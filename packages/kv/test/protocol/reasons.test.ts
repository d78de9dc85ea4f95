// Replies carry a reason, in the bytes that release 0.8.0 reads.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { expect, test } from 'vitest'
import { sendable } from '../../src/protocol/watch-page.ts'
import { errorReply, okReply, readReply, writeReply } from '../../src/protocol/wire.ts'

function encoded(code: ErrorCode, message: string, details = {}): Uint8Array {
  const writer = new ByteWriter()
  writeReply(writer, errorReply(1, new QuorateError(code, message, { details })))
  return writer.finish()
}

const CASES = [
  ['exceeds-frame', 'OUTCOME_UNKNOWN', 0],
  ['quota-exceeded', 'NO_SPACE', 1],
  ['unchecked-host', 'UNAVAILABLE', 2],
] as const

test.each(CASES)(
  '%s travels with any message, in the field of the epoch',
  (reason, code, number) => {
    const bytes = encoded(code, 'reworded', { reason })
    expect(readReply(bytes)).toMatchObject({ error: { reason, epoch: 0 } })
    const old = new ByteReader(bytes.subarray(2))
    expect([old.text(), old.text(), old.text(), old.varint(), old.remaining]).toEqual([
      code,
      'reworded',
      '',
      2 ** 52 + number,
      0,
    ])
  },
)

test('a quota error of 0.8.0 that states no reason gets it from its code and message', () => {
  const message = 'quota exceeded: host a holds 1.0 MiB'
  expect(readReply(encoded('NO_SPACE', message))).toMatchObject({
    error: { reason: 'quota-exceeded' },
  })
  expect(readReply(encoded('INVALID_ARGUMENT', message))).not.toHaveProperty('error.reason')
})

test('a reason of a later release is ignored', () => {
  const reply = readReply(encoded('NO_SPACE', '', { epoch: 2 ** 52 + 999 }))
  expect(reply).toEqual(readReply(encoded('NO_SPACE', '')))
})

test.each(['command', 'status'] as const)(
  'an oversized %s response has its reason, and says what it exceeds',
  (kind) => {
    const payload = new Uint8Array(2_000)
    expect(sendable({ kind, timeoutMs: 1, payload }, okReply(1, payload), 1_000)).toMatchObject({
      error: {
        reason: 'exceeds-frame',
        message: expect.stringMatching(/^the answer exceeds a frame/),
      },
    })
  },
)
