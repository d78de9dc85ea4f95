// A client whose connections take long to open, as while a name server is down.
import type { ClientDialer, Clock } from '@quorate/core'
import { abortError, createRandom, silentLogger, systemClock } from '@quorate/core'
import { afterEach, expect, test, vi } from 'vitest'
import { RemoteChannel } from '../src/client/remote-channel.ts'
import { Requester } from '../src/client/requester.ts'

afterEach(() => void vi.useRealTimers())

/** Its connections open after 5,050 ms, and send back each frame. */
function slowDialer(clock: Clock): ClientDialer {
  return {
    dial: (_address, handlers, { signal } = {}) =>
      new Promise((resolve, reject) => {
        signal?.addEventListener('abort', () => reject(abortError(signal, 'connecting')))
        clock.setTimer(5_050, () =>
          resolve({
            close() {},
            send(frame) {
              queueMicrotask(() => handlers.onFrame(frame))
              return 'queued'
            },
          }),
        )
      }),
  }
}

test('a connection that opens after the time of an attempt is used by a later one', async () => {
  vi.useFakeTimers()
  const clock = systemClock()
  const channel = new RemoteChannel(slowDialer(clock), ['a'], clock, 0)
  const outcomes: string[] = []
  for (let attempt = 0; attempt < 2; attempt++) {
    channel.send(Uint8Array.of(1)).then(
      () => outcomes.push('answered'),
      () => outcomes.push('failed'),
    )
    await vi.advanceTimersByTimeAsync(6_000)
  }
  expect(outcomes).toEqual(['failed', 'answered'])
  await channel.close()
})

test.each([4, 5, 9])(
  'the first call is answered in its default time with %i slow hosts',
  async (count) => {
    vi.useFakeTimers()
    const clock = systemClock()
    const addresses = Array.from({ length: count }, (_, at) => `host-${at}`)
    const channel = new RemoteChannel(slowDialer(clock), addresses, clock, 0)
    const requester = new Requester({
      channel,
      clock,
      random: createRandom(1),
      logger: silentLogger,
      newId: () => 'id',
    })
    const outcome = requester
      .call({}, (signal) => requester.ask('topics', {}, signal))
      .then(() => 'answered', String)
    await vi.advanceTimersByTimeAsync(10_000)
    expect(await outcome).toBe('answered')
    await requester.close()
  },
)
