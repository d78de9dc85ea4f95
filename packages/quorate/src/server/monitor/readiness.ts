// The readiness of a started host, for probes, metrics and `store.ready()`. The rule itself is in the cluster layer.
import type { OperatedStore, Readiness, ReadinessRule } from '@quorate/cluster/internal'
import { isStrictlyReady, operatedStoreOf, readinessRuleOf } from '@quorate/cluster/internal'
import type { CallOptions, Clock } from '@quorate/core'
import { QuorateError, abortError, defined } from '@quorate/core'
import {
  activeCalls,
  checkSignal,
  checkTimeout,
  rejectUnknownOptions,
  sleep,
} from '@quorate/core/internal'
import type { HostedKv } from '@quorate/kv'
import { withPeerFaults } from '@quorate/runtime/internal'

const POLL_MS = 50
const REASONS_SHOWN = 3

/** What the cluster layer knows of a host's store. */
export function operatedOf({ cluster }: Pick<HostedKv, 'cluster'>): OperatedStore {
  return defined(operatedStoreOf(cluster), 'a started store is managed')
}

/** The rule of a host's store. */
export function readinessOf({ cluster }: Pick<HostedKv, 'cluster'>): ReadinessRule {
  return defined(readinessRuleOf(cluster), 'a started store is managed')
}

/** Waits for the strict check; see `RunningStore.ready`. */
export async function untilReady(
  kv: HostedKv,
  clock: Clock,
  options: CallOptions = {},
): Promise<void> {
  rejectUnknownOptions(options, ['signal', 'timeoutMs'], 'ready')
  const { signal, timeoutMs = Infinity } = options
  checkTimeout(timeoutMs)
  checkSignal(signal)
  const untilMs = clock.now() + timeoutMs
  for (;;) {
    activeCalls(kv).check()
    if (kv.lifecycle !== 'open' || kv.cluster?.host.status !== 'open')
      throw new QuorateError('CLOSED', 'the store is closed')
    if (signal?.aborted === true) throw abortError(signal, 'waiting for readiness')
    const readiness = readinessOf(kv).evaluate()
    if (isStrictlyReady(readiness)) return
    const leftMs = untilMs - clock.now()
    if (leftMs <= 0) throw notReady(kv.host, clock, timeoutMs, readiness)
    await sleep(clock, Math.min(POLL_MS, leftMs), signal)
  }
}

function notReady(
  host: string,
  clock: Clock,
  timeoutMs: number,
  { reasons }: Readiness,
): QuorateError {
  const shown = reasons
    .slice(0, REASONS_SHOWN)
    .map(({ group, message }) => (group === undefined ? message : `${group}: ${message}`))
  const why = withPeerFaults(clock, shown.join('; '))
  const message = `host ${host} is not ready after ${timeoutMs} ms (${why}); do not stop another host yet`
  return new QuorateError('TIMEOUT', message)
}
