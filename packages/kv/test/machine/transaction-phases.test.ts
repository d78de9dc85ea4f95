// Guards of two-phase commit in the state machine, for commands that a well-behaved caller rarely sends.
import { decodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import { encodeCommand, phaseBody } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import type { Phase } from '../../src/machine/phase.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { Log, put } from '../support/machine.ts'

const PREPARE: Phase = {
  type: 'prepare',
  id: 't',
  primary: 1,
  since: 0,
  graceMs: 0,
  otherwise: 'abort',
}
const RESOLVE: Phase = { type: 'resolve', id: 't', outcome: 'success' }

function openShard(): { log: Log; vote: (phase: Phase, ...success: Op[]) => string | undefined } {
  const log = new Log()
  const session = log.open()
  let seq = 0
  const vote = (phase: Phase, ...success: Op[]): string | undefined => {
    const header = { shard: 0, epoch: 1, timeMs: log.timeMs, session, seq: ++seq, floor: seq }
    const command = encodeCommand({ type: 'transaction', ...header, ...phaseBody(phase), success })
    const result = decodeResult(log.raw(command))
    return result.ok ? result.vote?.status : result.code
  }
  return { log, vote }
}

test('a second prepare with the same ID is rejected and leaves the first one intact', () => {
  const { log, vote } = openShard()
  expect(vote(PREPARE, put('first', ''))).toBe('prepared')
  expect(vote(PREPARE, put('second', ''))).toBe('rejected')
  vote(RESOLVE)
  expect(log.all().map(({ key }) => decodeUtf8(key))).toEqual(['first'])
  expect(log.machine.transactions.bytes).toBe(0)
})

test('a key whose TTL runs out before the resolve is removed by the tick for its expiry', () => {
  const { log, vote } = openShard()
  vote(PREPARE, put('key', '', 100))
  log.tick(5_000)
  vote(RESOLVE)
  expect(log.machine.info().keys).toBe(1)
  log.tick(log.machine.nextExpiryMs)
  expect(log.machine.info().keys).toBe(0)
})

test('a forgotten abort that named a future revision rejects only earlier transactions', () => {
  const { log, vote } = openShard()
  const decide = {
    type: 'decide',
    participants: [],
    ifHolds: 'success',
    otherwise: 'abort',
  } as const
  vote({ type: 'abort', id: 't', since: 1_000_000 })
  vote({ type: 'forget', ids: ['t'] })
  expect(vote({ ...decide, id: 'earlier', since: 1 })).toBe('rejected')
  expect(vote({ ...decide, id: 'later', since: log.machine.revision })).toBe('success')
})
