// Counts the tokens that expire soon, for the alert that asks to replace them.
import { warningStart } from '@quorate/cluster/internal'
import type { Host } from '@quorate/runtime'
import type { KvAccess } from '../access/access.ts'

const NOTICE_MS = 14 * 24 * 3_600_000

/** The number of valid tokens that are due for replacement. */
function expiringTokens(access: KvAccess, nowMs: number): number {
  return (access.tokens?.() ?? []).filter(
    ({ createdMs, expiresMs }) =>
      nowMs >= warningStart(createdMs, expiresMs, NOTICE_MS) && nowMs < expiresMs,
  ).length
}

/** Registers the gauge, and returns a function that updates it. */
export function tokenGauge({ metrics, clock }: Host, access: KvAccess): () => void {
  const gauge = metrics.gauge(
    'quorate_tokens_expiring',
    'tokens with less than 14 days and less than a quarter of their validity left',
  )
  return () => gauge.set(expiringTokens(access, clock.wallNow()))
}
