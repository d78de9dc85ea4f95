// The graceful shutdown of a host: fail the readiness probe, wait for load balancers, finish the calls in flight, and
// close the parts.
import type { AbortOptions } from '@quorate/core'
import { activeCalls, sleep } from '@quorate/core/internal'
import { CLOSE_TIMEOUT_MS, DRAIN_TIMEOUT_MS } from '@quorate/runtime/internal'
import type { ReadinessRule } from '../sets/readiness.ts'
import { closeParts } from './close-parts.ts'
import type { PartsPlan } from './close-parts.ts'
import type { HostFailure } from './failure.ts'

/** What a shutdown stops, and how long it waits. */
export interface ShutdownPlan extends PartsPlan {
  readonly readiness: ReadinessRule
  readonly failure: HostFailure
  /** Stops the servers of which one request can make several calls, before the stores refuse calls. It must not reject. */
  readonly stopServers: () => Promise<unknown> | undefined
  /** The parts whose calls in flight may finish. */
  readonly stores: readonly object[]
  readonly shutdownDelayMs?: number | undefined
  readonly drainTimeoutMs?: number | undefined
}

/** Makes a host that was asked to stop fail every readiness check. */
export function markShuttingDown(readiness: ReadinessRule): void {
  readiness.add(() => ({ code: 'SHUTTING_DOWN', message: 'this host is about to stop' }))
}

/** Stops a host. Call it once. */
export async function shutDown(plan: ShutdownPlan, how: AbortOptions | undefined): Promise<void> {
  const { host, failure, shutdownDelayMs = 0, closeTimeoutMs = CLOSE_TIMEOUT_MS } = plan
  markShuttingDown(plan.readiness)
  if (shutdownDelayMs > 0) await keepServing(plan, shutdownDelayMs, how?.signal)
  const stopping = plan.stopServers()
  if (stopping !== undefined) await stopping
  const hasFailed = failure.error !== undefined
  await finishCalls(plan, how)
  try {
    await failure.limitClose(closeParts(plan, how), host.clock, closeTimeoutMs)
  } catch (error) {
    // The cause was reported, and must not keep the application from opening the store again.
    if (!hasFailed) throw error
    host.logger.warn({ error }, 'a failed store did not close cleanly')
  }
}

/** Load balancers send requests until their next probe fails. A failed host serves none, so it does not wait. */
async function keepServing(
  { host, failure }: ShutdownPlan,
  delayMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (signal?.aborted === true) return
  host.logger.info({ delayMs }, 'this host stops after its shutdown delay')
  const early = new AbortController()
  const end = (): void => early.abort()
  failure.failed.then(end, end)
  signal?.addEventListener('abort', end)
  await sleep(host.clock, delayMs, early.signal).catch(() => {})
  signal?.removeEventListener('abort', end)
}

/** Refuses new calls, and waits up to `drainTimeoutMs` for those that have begun. Never rejects. */
async function finishCalls(
  { host, stores, drainTimeoutMs = DRAIN_TIMEOUT_MS }: ShutdownPlan,
  options: AbortOptions | undefined,
): Promise<void> {
  const all = stores.map((store) => activeCalls(store))
  // The running handlers of consumers may call any part.
  const stopping = all.flatMap((calls) => calls.stopCallers?.(options) ?? [])
  if (stopping.length > 0) await Promise.allSettled(stopping)
  await Promise.all(all.map((calls) => calls.drain(host.clock, drainTimeoutMs, options)))
}
