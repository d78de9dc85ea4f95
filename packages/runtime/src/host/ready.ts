// Waits until a host can vote in all its groups.
import { QuorateError, abortError } from '@quorate/core'
import type { CallOptions, Clock } from '@quorate/core'
import { checkSignal, checkTimeout, rejectUnknownOptions, sleep } from '@quorate/core/internal'
import type { Host } from '../api/host.ts'
import { withPeerFaults } from '../time/diagnostics.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { replayNoticeIn } from '../time/replay-notice.ts'
import { within } from '../time/waiting.ts'

/** Paxos pauses for ten election timeouts between two readmissions. */
const TIMEOUT_MS = 60_000
const POLL_MS = 25

/**
 * See `Host.ready`.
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
    const left = { ...options, timeoutMs: Math.max(1, Math.ceil(deadline - clock.now())) }
    if (reason === undefined) {
      const pairs = [...replicas.values()].filter(isInPair)
      const failures = await Promise.all([
        ...pairs.map((replica) => confirm(replica, left)),
        awaitDurable(clock, [...replicas.values()], left),
      ])
      reason = failures.find((failure) => failure !== undefined)
    }
    if (reason === undefined) return
    if (clock.now() >= deadline)
      throw new QuorateError(
        'TIMEOUT',
        withPeerFaults(clock, `host ${id} was not ready within ${timeoutMs} ms: ${reason}`),
      )
    await sleep(
      clock,
      Math.min(POLL_MS, Math.max(1, Math.ceil(deadline - clock.now()))),
      options.signal,
    )
  }
}

/** A replica votes as soon as it is admitted, but a crash takes that vote away until the admission is stored. */
async function awaitDurable(
  clock: Clock,
  replicas: readonly HostedReplica[],
  options: CallOptions & { readonly timeoutMs: number },
): Promise<string | undefined> {
  const open = replicas.filter(({ status }) => status === 'open')
  const writes = Promise.all(open.map((replica) => replica.pendingWrites()))
  const end = await within(clock, writes, options.timeoutMs, options).catch(() => 'failed')
  return end === 'done' ? undefined : 'its writes are not durable yet'
}

/** Whether the replica is the only possible successor of its leader. */
function isInPair(replica: HostedReplica): boolean {
  const { voters, witnesses } = replica.consensus().membership
  const isVoter = replica.status === 'open' && voters.includes(replica.id)
  return isVoter && voters.length === 2 && witnesses.length === 0
}

/**
 * A leader learns of a readmission later than the voter does, and cannot hand over to it until then. Two voters do not
 * survive the loss of their last leader's disk, so a read forces the exchange. Resolves with the reason of a failure.
 */
function confirm(replica: HostedReplica, options: CallOptions): Promise<string | undefined> {
  return replica.readBarrier('quorum', options).then(
    () => undefined,
    (error: Error) => `the leader of group "${replica.group}" is not confirmed: ${error.message}`,
  )
}

function obstacleOf(replica: HostedReplica): string | undefined {
  const { obstacle, full, group } = replica
  // A replica votes while it replays its log.
  if (obstacle !== undefined && replayNoticeIn(obstacle) === undefined) return obstacle
  if (full) return 'its disk is full'
  return replica.consensus().leader === undefined
    ? `group "${group}" has no known leader`
    : undefined
}
