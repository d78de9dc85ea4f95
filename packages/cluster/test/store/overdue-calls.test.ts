// A response that arrives between two attempts of a call belongs to the next attempt.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { errorReply } from '../../src/protocol/reply.ts'
import type { Reply } from '../../src/protocol/reply.ts'
import type { Attempts } from '../../src/rpc/call-spec.ts'
import type { Link } from '../../src/rpc/link.ts'
import { OverdueCalls } from '../../src/store/remote/overdue-calls.ts'
import type { StoreRequest, StoreWelcome } from '../../src/store/remote/protocol.ts'

const TIMEOUT_MS = 2_000
const TIMED_OUT = errorReply(0, new QuorateError('OUTCOME_UNKNOWN', 'no response in time'))
const RESPONSE: Reply = { ok: true, mapVersion: 0, body: encodeUtf8('late') }

/** A client whose attempt of call `first` has timed out, just before the response arrived. */
function afterLateResponse(kind: 'commands' | 'query') {
  const clock = new ManualClock()
  const calls = new OverdueCalls(clock)
  const sent: { respond(reply: Reply): void; attempts: Attempts }[] = []
  const link = {
    send(_: StoreRequest, _target: string, respond: (reply: Reply) => void, attempts: Attempts) {
      attempts.unanswered.push({ id: sent.push({ respond, attempts }) })
    },
  } as unknown as Link<StoreRequest, StoreWelcome>
  /** Returns the replies that the attempt has got. */
  const attempt = (call: string): Reply[] => {
    const replies: Reply[] = []
    const request = { kind, shard: 0, timeoutMs: TIMEOUT_MS, payload: encodeUtf8(call) }
    calls.send(link, request, (reply) => void replies.push(reply))
    return replies
  }
  attempt('first')
  clock.advance(TIMEOUT_MS)
  sent[0]?.respond(TIMED_OUT)
  sent[0]?.attempts.unanswered.pop()
  sent[0]?.respond(RESPONSE)
  return { clock, sent, attempt }
}

test.each(['commands', 'query'] as const)(
  'a retry of %s takes the late response once, and no other call gets it',
  (kind) => {
    const { sent, attempt } = afterLateResponse(kind)
    expect(attempt('second')).toEqual([])
    expect(attempt('first')).toEqual([RESPONSE])
    expect(sent).toHaveLength(2)
    expect(attempt('first')).toEqual([])
    expect(sent).toHaveLength(3)
  },
)

test('a late response is released if no retry comes', () => {
  const { clock, attempt } = afterLateResponse('query')
  clock.advance(1_000)
  attempt('second')
  expect(attempt('first')).toEqual([])
})
