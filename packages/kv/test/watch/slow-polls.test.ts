// Polls whose pages take longer than their timeouts.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { WatchPolls } from '../../src/operations/watch-polls.ts'
import { encodeWatchPage } from '../../src/protocol/watch-page.ts'
import type { Forward } from '../../src/protocol/wire.ts'
import { withLatePolls, withLateReads } from '../../src/replica/late-reads.ts'
import { AskedRouter, ok, refusal } from '../support/asked-router.ts'

const prefix = new Uint8Array(0)
const page = ok(encodeWatchPage(4, []))

test('a poll gets more time after a timeout', async () => {
  const { router, clock, sent } = new AskedRouter()
  const polls = new WatchPolls(router, { prefix }, new AbortController().signal)
  const revisions: unknown[] = []
  for (let poll = 0; poll < 2; poll++) {
    const polled = outcomeOf(polls.poll(0, 3, {}))
    await pass(clock, 22_000, 500)
    sent.splice(0)[0]?.reply(page)
    await pass(clock, 0)
    revisions.push(polled.value?.revision)
  }
  expect(revisions).toEqual([undefined, 4])
})

test('a poll between hosts stays open after its attempt, for the host and for its clients', () => {
  const host = { id: 'a', clock: new ManualClock(), limits: { pendingCallsMax: 64 } as never }
  const waits: unknown[] = []
  const forward: Forward = (...[, , , waitMs]) => void waits.push(waitMs)
  const poll = { kind: 'watch', shard: 0, epoch: 1, after: 3, prefix, timeoutMs: 5_000 } as const
  withLateReads(host, forward)('b', poll, () => {}, { untilMs: 20_000, unanswered: [] })
  withLatePolls(host, forward)('b', poll, () => {})
  expect(waits).toEqual([20_000, 60_000])
})

test('a poll waits for a cut-off replica if the others no longer have the changes', async () => {
  const { router, clock, sent } = new AskedRouter()
  const poll = outcomeOf(router.watch(0, 3, prefix, {}))
  for (let turn = 0; turn < 60; turn++) {
    const ofA = turn < 30 ? refusal('UNAVAILABLE') : page
    for (const one of sent.splice(0)) one.reply(one.to === 'a' ? ofA : refusal('COMPACTED'))
    await pass(clock, 50)
  }
  expect(poll.state).toBe('done')
})
