// Stops an application's Node HTTP server within a time limit.
import type { Clock } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { OperatedServer } from './api.ts'

const POLL_MS = 20

/** Waits up to `timeoutMs` for the requests in flight, and then ends all connections. Never rejects. */
export async function stopServer(
  server: OperatedServer,
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const state = { isClosed: false }
  server.close(() => (state.isClosed = true))
  const untilMs = clock.now() + timeoutMs
  while (!state.isClosed && clock.now() < untilMs && signal?.aborted !== true) {
    // Node ends only the connections that are idle at `close`, and keeps the others alive after their response.
    server.closeIdleConnections?.()
    await sleep(clock, POLL_MS, signal).catch(() => {})
  }
  server.closeAllConnections?.()
}
