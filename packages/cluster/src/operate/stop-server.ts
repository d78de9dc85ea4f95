// Stops an application's Node HTTP server within a time limit.
import type { Clock } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { OperatedServer } from './api.ts'

const POLL_MS = 20

/** Waits up to `timeoutMs` for the requests in flight, and then ends all connections. Never rejects. */
export type StopServer = (timeoutMs: number, signal: AbortSignal | undefined) => Promise<void>

/** Counts the requests of a server, because its own `close` also waits for WebSockets, which are closed later. */
export function followServer(server: OperatedServer, clock: Clock): StopServer {
  const isCounted = !server.listening && server.prependListener !== undefined
  const state = { isClosed: false, requests: isCounted ? 0 : Infinity }
  server.prependListener?.('request', (_, response) => {
    state.requests++
    response.once('close', () => state.requests--)
  })
  return async (timeoutMs, signal) => {
    // Such requests bypass the event.
    if (server.listenerCount?.('checkContinue')) state.requests = Infinity
    server.close(() => (state.isClosed = true))
    const untilMs = clock.now() + timeoutMs
    do {
      // Node ends only the connections that are idle at `close`, and keeps the others alive after their response.
      server.closeIdleConnections?.()
      await sleep(clock, POLL_MS, signal).catch(() => {})
    } while (!state.isClosed && state.requests > 0 && clock.now() < untilMs && !signal?.aborted)
    server.closeAllConnections?.()
  }
}
