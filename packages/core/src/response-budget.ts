// The one limit of a host on the memory of responses, under construction or unread, over all protocols (ADR 75).
import type { Clock } from './clock.ts'
import { QuorateError } from './errors.ts'
import { fairPool } from './fair-pool.ts'
import type { FairPool, PoolShare } from './fair-pool.ts'
import { memoryLimits, spareBytes } from './memory-limits.ts'
import type { Metrics } from './observability.ts'
import { sharedState } from './shared.ts'

const MIB = 1_048_576
/** Holds the largest response, a Redis reply of 64 MiB. */
const MIB_MIN = 80
const MIB_MAX = 384
const STALLED_AFTER_MS = 5_000

/**
 * Returns the response budget of a host, in bytes. The first call for a host object creates it.
 *
 * @param bytesMax - for the first call. Default: a third of the spare memory, from 80 to 384 MiB.
 */
export function responseBudget(
  host: Readonly<Record<'clock', Clock> & Record<'metrics', Metrics>>,
  bytesMax?: number,
): FairPool {
  const budgets = sharedState('core/response-budgets', () => new WeakMap<object, FairPool>())
  const budget = budgets.get(host) ?? create(host.clock, host.metrics, bytesMax ?? defaultBytes())
  budgets.set(host, budget)
  return budget
}

/** The error for a read whose response, of `size` bytes so far, does not fit the budget. */
export function responseBudgetError(size?: number): QuorateError {
  const message =
    'the host has no memory left for responses: retry, read less at once, or use another host'
  return new QuorateError('LIMIT_EXCEEDED', message, {
    retryable: true,
    details: { reason: 'response-budget', size },
  })
}

/**
 * Charges a share for data that a request has read, or refunds it if `bytes` is negative.
 *
 * @throws QuorateError `LIMIT_EXCEEDED` (`retryable`) if it does not fit, or the share was evicted
 */
export function chargeResponse(share: PoolShare, bytes: number): void {
  if (bytes <= 0) share.set(Math.max(0, share.amount + bytes))
  else if (!share.request(bytes)) throw responseBudgetError(share.amount + bytes)
  share.touch()
}

function defaultBytes(): number {
  const third = Math.floor(spareBytes(memoryLimits()) / 3 / MIB)
  return Math.min(MIB_MAX, Math.max(MIB_MIN, third)) * MIB
}

function create(clock: Clock, metrics: Metrics, bytesMax: number): FairPool {
  metrics.gauge('quorate_response_budget_bytes', 'limit on the memory of responses').set(bytesMax)
  const used = metrics.gauge(
    'quorate_response_bytes',
    'memory of responses that are under construction or unread',
  )
  const overflows = metrics.counter(
    'quorate_response_overflows_total',
    'requests refused and readers dropped because the response budget was full',
  )
  return fairPool(bytesMax, clock, {
    stalledAfterMs: STALLED_AFTER_MS,
    onChange: (bytes) => used.set(bytes),
    onOverflow: () => overflows.add(),
  })
}
