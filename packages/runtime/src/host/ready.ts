// Waits until a host can vote in all its groups.
import {
  QuorateError,
  abortError,
  checkSignal,
  checkTimeout,
  rejectUnknownOptions,
  sleep,
} from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { Host } from '../api/host.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'

/** Paxos pauses for ten election timeouts between two readmissions. */
const TIMEOUT_MS = 60_000
const POLL_MS = 25

/**
 * See `StartedHost.ready`.
 *
 * @param obstacle - what the host itself is waiting for; throws if the host has closed
 */
export async function untilReady(
  host: Pick<Host, 'id' | 'clock'>,
  replicas: ReadonlyMap<unknown, HostedReplica>,
  obstacle: () => string | undefined,
  options: CallOptions,
): Promise<void> {
  rejectUnknownOptions(options, ['timeoutMs', 'signal'], 'ready')
  checkTimeout(options.timeoutMs)
  checkSignal(options.signal)
  const { id, clock } = host
  const { timeoutMs = TIMEOUT_MS } = options
  const deadline = clock.now() + timeoutMs
  for (;;) {
    if (options.signal?.aborted) throw abortError(options.signal, 'ready')
    let reason = obstacle()
    for (const replica of replicas.values()) {
      if (replica.failure !== undefined) throw replica.failure
      if (replica.status === 'open') reason ??= obstacleOf(replica)
    }
    if (reason === undefined) return
    if (clock.now() >= deadline)
      throw new QuorateError(
        'TIMEOUT',
        `host ${id} was not ready within ${timeoutMs} ms: ${reason}`,
      )
    await sleep(
      clock,
      Math.min(POLL_MS, Math.max(1, Math.ceil(deadline - clock.now()))),
      options.signal,
    )
  }
}

function obstacleOf(replica: HostedReplica): string | undefined {
  const { obstacle, full, group } = replica
  if (obstacle !== undefined) return obstacle
  if (full) return 'its disk is full'
  return replica.consensus().leader === undefined
    ? `group "${group}" has no known leader`
    : undefined
}
