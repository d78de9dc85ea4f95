// A client whose connections take long to open, as while a name server is down.
import type { ClientDialer } from '@quorate/core'
import { abortError, systemClock } from '@quorate/core'
import { afterEach, expect, test, vi } from 'vitest'
import { RemoteChannel } from '../src/client/remote-channel.ts'

afterEach(() => void vi.useRealTimers())

test('a connection that opens after the time of an attempt is used by a later one', async () => {
  vi.useFakeTimers()
  const clock = systemClock()
  const dialer: ClientDialer = {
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
  const channel = new RemoteChannel(dialer, ['a'], clock, 0)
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
