// The graceful shutdown of a host: fail the readiness probe, wait for load balancers, finish the calls in flight, and
// close the parts.
import { closeAll } from '@quorate/core'
import type { AbortOptions } from '@quorate/core'
import { activeCalls, sleep } from '@quorate/core/internal'
import { CLOSE_TIMEOUT_MS, DRAIN_TIMEOUT_MS } from '@quorate/runtime/internal'
import { markShuttingDown } from '../server/monitor/readiness.ts'
import type { HostParts } from './host-parts.ts'
import type { StoreOptions } from './options.ts'
import type { StartedHost } from './start-host.ts'

/** Stops a host. Call it once. */
export async function shutDown(
  started: StartedHost,
  options: StoreOptions,
  how: AbortOptions | undefined,
): Promise<void> {
  const { host, kv, clients, redis, failure, open } = started
  const { shutdownDelayMs = 0 } = options
  const { drainTimeoutMs = DRAIN_TIMEOUT_MS, closeTimeoutMs = CLOSE_TIMEOUT_MS } =
    options.host ?? {}
  markShuttingDown(kv)
  clients?.endKeepAlive?.()
  if (shutdownDelayMs > 0) await keepServing(started, shutdownDelayMs, how?.signal)
  // One Redis command can make several calls of `kv`, so it must end before `kv` refuses calls. `closeAll` reports any error.
  if (redis !== undefined) await redis.close(how).catch(() => {})
  const hasFailed = failure.error !== undefined
  await finishCalls(started, drainTimeoutMs, how)
  try {
    await failure.limitClose(closeAll(open, how), host.clock, closeTimeoutMs)
  } catch (error) {
    // The cause was reported, and must not keep the application from opening the store again.
    if (!hasFailed) throw error
    host.logger.warn({ error }, 'a failed store did not close cleanly')
  }
}

/** Load balancers send requests until their next probe fails. A failed host serves none, so it does not wait. */
async function keepServing(
  { host, failure }: HostParts,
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

/** Refuses new calls, and waits up to `timeoutMs` for those that have begun. Never rejects. */
async function finishCalls(
  { host, kv, topics, blobs, stores }: HostParts,
  timeoutMs: number,
  options: AbortOptions | undefined,
): Promise<void> {
  const all = [kv, topics, blobs, ...stores.hosted.values()].flatMap((part) =>
    part === undefined ? [] : [activeCalls(part)],
  )
  // The running handlers of consumers may call any part.
  const stopping = all.flatMap((calls) => calls.stopCallers?.(options) ?? [])
  if (stopping.length > 0) await Promise.allSettled(stopping)
  await Promise.all(all.map((calls) => calls.drain(host.clock, timeoutMs, options)))
}
