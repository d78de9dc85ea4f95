// A dial that began during an outage can hang long after the network is back, if its dialer has a long timeout or none.
// It may also be merely slow, so it continues while a second attempt runs beside it.
import type { ClientDialer, Clock, Connection, ConnectionHandlers } from '@quorate/core'

/** Above the default timeout of the WebSocket dialers, which therefore rarely need a second attempt. */
const HEDGE_EVERY_MS = 7_000
/** A load balancer may pass a dial to the frozen host that the client is leaving, while calls wait. */
const URGENT_PAUSES_MS = [1_000, 1_000, 1_000, 1_000]

/** Resolves with the first connection that opens, and rejects if the first attempt fails before that. */
export function hedgedDial(
  { dialer, address, clock }: { dialer: ClientDialer; address: string; clock: Clock },
  handlers: ConnectionHandlers,
  signal: AbortSignal,
  isUrgent: boolean,
): Promise<Connection> {
  const pausesMs = isUrgent ? [...URGENT_PAUSES_MS] : []
  const nextPauseMs = (): number => pausesMs.shift() ?? HEDGE_EVERY_MS
  return new Promise((resolve, reject) => {
    const first = new AbortController()
    let second: AbortController | undefined
    let winner: AbortController | undefined
    const stopOthers = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', stopOthers)
      for (const attempt of [first, second]) if (attempt !== winner) attempt?.abort(signal.reason)
    }
    const dial = async (attempt: AbortController): Promise<void> => {
      const own: ConnectionHandlers = {
        onFrame: (frame) => (attempt === winner ? handlers.onFrame(frame) : undefined),
        onClose: (reason) => (attempt === winner ? handlers.onClose(reason) : undefined),
      }
      const connection = await dialer.dial(address, own, { signal: attempt.signal })
      if (attempt.signal.aborted) connection.close('the connection is no longer needed')
      attempt.signal.throwIfAborted()
      winner = attempt
      stopOthers()
      resolve(connection)
    }
    let timer = clock.setTimer(nextPauseMs(), function hedge() {
      timer = clock.setTimer(nextPauseMs(), hedge)
      second?.abort()
      second = new AbortController()
      dial(second).catch(() => {})
    })
    signal.addEventListener('abort', stopOthers)
    dial(first).catch((error: Error) => {
      stopOthers()
      reject(error)
    })
  })
}
