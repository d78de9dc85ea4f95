// The first step of `store.close()`: the application's calls on keys, topics, blobs and custom stores end before any part closes.
import { activeCalls } from '@quorate/core'
import type { AbortOptions } from '@quorate/core'
import type { HostParts } from './start-host.ts'

/** The default of the host option `drainTimeoutMs`. */
const DRAIN_TIMEOUT_MS = 1_000

/** Refuses new calls, and waits up to `timeoutMs` for those that have begun. Never rejects. */
export async function finishCalls(
  {
    host,
    kv,
    topics,
    blobs,
    stores,
  }: Pick<HostParts, 'host' | 'kv' | 'topics' | 'blobs' | 'stores'>,
  options: AbortOptions | undefined,
  timeoutMs: number = DRAIN_TIMEOUT_MS,
): Promise<void> {
  const all = [kv, topics, blobs, ...stores.hosted.values()].flatMap((part) =>
    part === undefined ? [] : [activeCalls(part)],
  )
  // The running handlers of consumers may call any part.
  const stopping = all.flatMap((calls) => calls.stopCallers?.(options) ?? [])
  if (stopping.length > 0) await Promise.allSettled(stopping)
  await Promise.all(all.map((calls) => calls.drain(host.clock, timeoutMs, options)))
}
