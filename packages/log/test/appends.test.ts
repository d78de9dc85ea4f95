// How appends share batches, and how cancellation, deadlines and closing end them, against a broker that the test answers.
import { getEventListeners } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { createRandom, silentLogger, systemClock } from '@quorate/core'
import { text } from '@quorate/test-support/log/records'
import { expect, it, onTestFinished, vi } from 'vitest'
import { LogCalls } from '../src/client/log-calls.ts'
import { LogClient } from '../src/client/log-client.ts'
import type { AppendOptions } from '../src/index.ts'
import { recordsOf } from '../src/wire/batch.ts'
import { pack } from '../src/wire/message.ts'
import { readRequest } from '../src/wire/requests.ts'

function setUp(partitions = 1) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  /** The values of each batch. */
  const sent: string[] = []
  const responders: (() => void)[] = []
  const answer = async (request: Uint8Array): Promise<Uint8Array> => {
    const { head, body } = readRequest(request)
    if (head.op === 'topic') return pack({ id: 1, name: 't', partitions })
    const offset = sent.join('').length
    sent.push(
      Array.from(recordsOf({ base: 0, records: body }), ({ value }) => text(value)).join(''),
    )
    await new Promise<void>((resolve) => responders.push(resolve))
    return pack({ offset })
  }
  const calls = new LogCalls({
    target: { answer, close: async () => {} },
    clock: systemClock(),
    random: createRandom(1),
    logger: silentLogger,
    newId: () => 'session',
  })
  const log = new LogClient(calls, 1e6)
  /** Appends a record per letter. Resolves with the first offset, or the error code. */
  const append = (letters: string, options?: AppendOptions): Promise<unknown> =>
    log
      .append(
        't',
        Array.from(letters, (key) => ({ key, value: key })),
        options,
      )
      .then(
        ([position]) => position?.offset,
        ({ code }: { code: string }) => code,
      )
  const acknowledge = async (batch: number): Promise<void> => {
    while (sent.length <= batch) await turn()
    responders[batch]!()
  }
  return { log, sent, append, acknowledge }
}

it('concurrent appends share a batch, and an acknowledged caller joins the next', async () => {
  const { sent, append, acknowledge } = setUp()
  const { signal } = new AbortController()
  const results = [append('a').then(() => append('d')), append('b', { signal })]
  await turn()
  results.push(append('c'))
  for (const batch of [0, 1]) await acknowledge(batch)
  expect(sent).toEqual(['ab', 'cd'])
  expect(await Promise.all(results)).toEqual([3, 1, 2])
  expect([vi.getTimerCount(), getEventListeners(signal, 'abort')]).toEqual([0, []])
})

it.each(['ABORTED', 'TIMEOUT'])(
  '%s withdraws a queued append, and spares the rest of a batch',
  async (code) => {
    const { sent, append, acknowledge } = setUp()
    const stop = new AbortController()
    const options = { signal: stop.signal, timeoutMs: 50 }
    const [inFlight, spared] = [append('a', options), append('b')]
    await turn()
    const [queued, later] = [append('c', options), append('d')]
    await turn()
    if (code === 'ABORTED') stop.abort()
    else vi.advanceTimersByTime(50)
    expect([await inFlight, await queued]).toEqual(['OUTCOME_UNKNOWN', code])
    for (const batch of [0, 1]) await acknowledge(batch)
    expect([await spared, await later, sent]).toEqual([1, 2, ['ab', 'd']])
  },
)

it('an append that times out at one partition fails no later batch of any partition', async () => {
  const { append, acknowledge } = setUp(2)
  const partial = append('abcdef', { timeoutMs: 50 })
  await acknowledge(0)
  await turn()
  const later = append('abcdef')
  await turn()
  vi.advanceTimersByTime(50)
  expect(await partial).toBe('OUTCOME_UNKNOWN')
  for (const batch of [2, 3]) await acknowledge(batch)
  expect(await later).toBe(6)
})

it('closing ends appends that are in flight or queued, and leaves no timer', async () => {
  const { log, append } = setUp()
  const inFlight = append('a')
  await turn()
  const queued = append('b')
  await log.close()
  expect([await inFlight, await queued, vi.getTimerCount()]).toEqual([
    'OUTCOME_UNKNOWN',
    'CLOSED',
    0,
  ])
})
