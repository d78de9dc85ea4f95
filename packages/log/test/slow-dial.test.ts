// A client whose connections take long to open, as while a name server is down.
import type { ClientDialer, Clock } from '@quorate/core'
import { abortError, systemClock } from '@quorate/core'
import { afterEach, expect, test, vi } from 'vitest'
import { connectLog } from '../src/index.ts'
import { numbered, pack, unnumbered } from '../src/wire/message.ts'

afterEach(() => void vi.useRealTimers())

/** Its connections open after 5,050 ms, and accept every request. */
function slowDialer(clock: Clock): ClientDialer {
  return {
    dial: (address, handlers, { signal } = {}) =>
      new Promise((resolve, reject) => {
        signal?.addEventListener('abort', () => reject(abortError(signal, 'connecting')))
        clock.setTimer(5_050, () =>
          resolve({
            close() {},
            send(frame) {
              const reply = numbered(unnumbered(frame)?.head as number, pack({ instance: address }))
              queueMicrotask(() => handlers.onFrame(reply))
              return 'queued'
            },
          }),
        )
      }),
  }
}

test.each([1, 4, 9])(
  'connectLog succeeds within its default timeout with %i slow hosts',
  async (count) => {
    vi.useFakeTimers()
    const addresses = Array.from({ length: count }, (_, at) => `host-${at}`)
    const connecting = connectLog({ addresses, dialer: slowDialer(systemClock()) })
    await vi.advanceTimersByTimeAsync(10_000)
    await using log = await connecting
    expect(log.status).toBe('open')
  },
)
